#include "cli/redis/notes.h"

#include "base/number.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

void notes_print(struct cli *cli, const char *format, ...)
{
    if (cli->output.quiet) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    (void)fflush(cli->output.out);
    (void)fputs("Note: ", cli->remarks);
    (void)vfprintf(cli->remarks, format, arguments);
    (void)fputc('\n', cli->remarks);
    va_end(arguments);
}

bool notes_are_watched(const struct cli *cli)
{
    return isatty(fileno(cli->remarks)) != 0;
}

/* A number looks like seconds if it is small, or whole minutes such as 86400. */
static void note_time(struct cli *cli, struct slice time)
{
    uint64_t ms = 0;
    if (number_parse_digits(time, &ms) && ms > 0 &&
        (ms < 10000 || (ms % 60 == 0 && ms % 1000 != 0))) {
        notes_print(cli,
                    "the key expires in %llu milliseconds; for seconds, as in Redis, write %llus",
                    (unsigned long long)ms, (unsigned long long)ms);
    }
}

/* Notes a value that ends with options of SET. */
static void note_set_options(struct cli *cli, const struct cli_call *call)
{
    static const struct {
        const char *word;
        size_t from_end;
    } options[] = {{"ex", 2}, {"px", 2}, {"exat", 2},   {"pxat", 2},
                   {"nx", 1}, {"xx", 1}, {"keepttl", 1}};
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        if (call->count >= 2 + options[i].from_end &&
            slice_is_word(call->arguments[call->count - options[i].from_end], options[i].word)) {
            notes_print(cli, "put has stored all words as the value; for options, use --ttl 60s "
                             "and --if-absent, "
                             "or Redis's command: set KEY VALUE EX 60 NX");
            return;
        }
    }
}

void notes_compare_with_redis(struct cli *cli, const struct cli_call *call)
{
    const char *name = call->command->name;
    if (options_given(call->options, OPTION_TTL) && cli->keyspace < DATABASES) {
        note_time(cli, call->options->values[OPTION_TTL].text);
    }
    if (strcmp(name, "put") == 0) {
        note_set_options(cli, call);
    } else if (strcmp(name, "expire") == 0) {
        note_time(cli, call->arguments[1]);
        if (slice_equal(call->arguments[1], slice_of_string("0"))) {
            notes_print(cli, "the key now never expires; in Redis, EXPIRE with 0 deletes it");
        }
    } else if (strcmp(name, "ttl") == 0 && (call->has_capitals || notes_are_watched(cli))) {
        notes_print(cli, "ttl counts milliseconds, like Redis's PTTL");
    } else if (strcmp(name, "scan") == 0 && call->count == 1 &&
               slice_equal(call->arguments[0], slice_of_string("0"))) {
        notes_print(cli, "scan takes a prefix, not a cursor; 'list' prints all keys, and 'keys "
                         "PATTERN' those that match");
    }
}
