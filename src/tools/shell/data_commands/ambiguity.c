#include "tools/shell/data_commands/ambiguity.h"

#include "base/number.h"

static enum exit_status check_expire(struct cli *cli, const struct cli_call *call)
{
    uint64_t number = 0;
    if (!(cli->is_script || call->has_capitals) ||
        !number_parse_digits(call->arguments[1], &number)) {
        return EXIT_DONE;
    }
    if (number == 0) {
        return output_usage(&cli->output,
                            "Error: expire with 0 is ambiguous: write 'persist KEY' to remove the "
                            "expiry or 'del KEY' to delete the key, or pass --redis-syntax");
    }
    return output_usage(&cli->output,
                        "Error: expire needs a unit here: write %llus for seconds, as in Redis, or "
                        "%llums. For commands that were written for redis-cli, pass --redis-syntax",
                        (unsigned long long)number, (unsigned long long)number);
}

static enum exit_status check_ttl(struct cli *cli, const struct cli_call *call)
{
    return call->has_capitals
               ? output_usage(&cli->output, "Error: TTL is ambiguous: write ttl or PTTL for "
                                            "milliseconds, or pass --redis-syntax for seconds")
               : EXIT_DONE;
}

/* 0 is the first cursor of Redis's SCAN. */
static enum exit_status check_scan(struct cli *cli, const struct cli_call *call)
{
    return call->has_capitals && call->count > 0 && slice_is_word(call->arguments[0], "0")
               ? output_usage(&cli->output,
                              "Error: scan takes a prefix, not a cursor: write 'keys PATTERN', or "
                              "pass --redis-syntax. For the prefix 0, write scan in lower case")
               : EXIT_DONE;
}

/* `put` joins its words, so options of SET would become a part of the value. */
static enum exit_status check_put(struct cli *cli, const struct cli_call *call)
{
    static const struct {
        const char *word;
        size_t from_end;
    } options[] = {{"ex", 2}, {"px", 2}, {"exat", 2},   {"pxat", 2},
                   {"nx", 1}, {"xx", 1}, {"keepttl", 1}};
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        uint64_t time = 0;
        if (call->count >= 2 + options[i].from_end &&
            slice_is_word(call->arguments[call->count - options[i].from_end], options[i].word) &&
            (options[i].from_end == 1 ||
             number_parse_digits(call->arguments[call->count - 1], &time))) {
            return output_usage(&cli->output,
                                "Error: put would store all words as the value: quote the value, "
                                "use --ttl 60s and --if-absent, or write 'set KEY VALUE EX 60 NX'");
        }
    }
    return EXIT_DONE;
}

enum exit_status ambiguity_check(struct cli *cli, const struct cli_call *call)
{
    static const struct {
        const char *name;
        enum exit_status (*check)(struct cli *cli, const struct cli_call *call);
    } checks[] = {
        {"expire", check_expire}, {"ttl", check_ttl}, {"scan", check_scan}, {"put", check_put}};
    for (size_t i = 0; call->command->group == NULL && i < sizeof checks / sizeof checks[0]; i++) {
        if (strcmp(call->command->name, checks[i].name) == 0) {
            return checks[i].check(cli, call);
        }
    }
    return EXIT_DONE;
}
