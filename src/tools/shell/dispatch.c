/* Checks the options and arguments of a command, and runs it. */
#include "tools/shell/commands.h"

#include "base/memory.h"
#include "base/number.h"
#include "config/program/clock.h"
#include "config/review.h"
#include "store/commands/call.h"
#include "tools/common/terminal.h"
#include "tools/common/unnamed_cluster.h"
#include "tools/shell/command_help.h"
#include "tools/shell/data_commands/notes.h"
#include "tools/shell/keyspace/keyspace.h"
#include "tools/shell/shard_admin/scope.h"
#include "tools/shell/withdrawals.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- confirmations ---- */

/* The confirmation that a flush needs in the interactive shell, and that a harmful command needs if
 * its cluster is unnamed (common/unnamed_cluster.h). */

/* The first matching row counts. For other commands, the flags in the command table decide. */
static const struct {
    const char *commands;
    const char *subcommands; /* NULL: any arguments */
    enum harm harm;
} harms[] = {
    {"flushall flushdb swapdb delete-range ft.drop ft.dropindex", NULL, HARM_DESTROYS},
    {"eval evalsha fcall debug shutdown", NULL, HARM_DESTROYS},
    {"function", "flush delete restore", HARM_DESTROYS},
    {"quarantine", "void", HARM_DESTROYS},
    {"put put-if delete delete-if cancel user revoke leader failover", NULL, HARM_CHANGES},
    {"publish spublish found", NULL, HARM_CHANGES},
    {"acl", "setuser deluser", HARM_CHANGES},
    {"client", "kill pause unblock", HARM_CHANGES},
    {"config ft.config", "set save", HARM_CHANGES},
    {"function script", "load flush kill", HARM_CHANGES},
    {"member", "add promote remove replace move convert", HARM_CHANGES},
    {"snapshot", "compact", HARM_CHANGES},
    {"shard", "assemble move split cancel", HARM_CHANGES},
    {"upgrade", "finish", HARM_CHANGES},
};

static enum harm harm_of(const struct cli_call *call)
{
    const struct slice name = slice_of_string(call->command->name);
    const struct slice first = call->count > 0 ? call->arguments[0] : slice_of_string("");
    if (call->options != NULL && options_number(call->options, OPTION_DRY_RUN) != 0) {
        return HARM_NONE;
    }
    if (slice_is_word(name, "shard") && slice_is_word(first, "pins") && call->count > 1) {
        return HARM_CHANGES;
    }
    for (size_t i = 0; i < sizeof harms / sizeof harms[0]; i++) {
        if (slice_is_one_of(name, harms[i].commands) &&
            (harms[i].subcommands == NULL || slice_is_one_of(first, harms[i].subcommands))) {
            return harms[i].harm;
        }
    }
    const struct command_row *row = command_row_of(name, first);
    row = row != NULL ? row : command_row_named(name);
    return row != NULL && (row->flags & ROW_WRITES) != 0 ? HARM_CHANGES : HARM_NONE;
}

static enum exit_status ask_about_flush(struct cli *cli, bool is_all)
{
    char databases[32] = "all databases";
    if (!is_all) {
        (void)snprintf(databases, sizeof databases, "database %u", cli->keyspace);
    }
    char shard[32] = "";
    if (cli->connection->options.has_shard) {
        (void)snprintf(shard, sizeof shard, "shard %u of ", cli->connection->options.shard);
    }
    return question_ask("Delete every key in %s of %sthe cluster %s?", databases, shard,
                        cli->connection->options.cluster)
               ? EXIT_DONE
               : output_refusal(&cli->output, "cancelled", "not confirmed, so nothing was deleted");
}

/* Returns EXIT_DONE if the command may run; otherwise it has printed an error. A refusal also ends
 * a file of commands, because its other lines are meant for the same cluster. */
static enum exit_status confirmation_get(struct cli *cli, const struct cli_call *call)
{
    const char *name = call->command->name;
    const enum harm harm = cli->connection == NULL ? HARM_NONE : harm_of(call);
    if (harm == HARM_NONE) {
        return EXIT_DONE;
    }
    const struct options *given = cli->connection->given;
    const bool is_at_risk = !cli->is_cluster_confirmed && unnamed_cluster_is_at_risk(given, harm);
    /* A command line that names its cluster may be part of a script, which must not stop to ask. */
    if (slice_is_one_of(slice_of_string(name), "flushall flushdb") && question_is_possible() &&
        (is_at_risk || cli->output.program == NULL)) {
        (void)fflush(cli->output.out);
        return ask_about_flush(cli, strcmp(name, "flushall") == 0);
    }
    if (!is_at_risk) {
        return EXIT_DONE;
    }
    char error[OPTIONS_ERROR_SIZE];
    (void)fflush(cli->output.out);
    cli->is_cluster_confirmed = unnamed_cluster_confirm(given, harm, name, error, sizeof error);
    if (cli->is_cluster_confirmed) {
        return EXIT_DONE;
    }
    cli->quit = !question_is_possible();
    return output_refusal(&cli->output, "cancelled", "%s", error);
}

/* ---- ambiguous lines ---- */

/*
 * Some lines mean one thing to this client and another to redis-cli, such as `EXPIRE key 60`. Where
 * the author may have meant either, the line is refused before it changes anything. The error names
 * the unambiguous spellings. --redis-syntax chooses redis-cli's meaning for all lines.
 */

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

/* Returns EXIT_DONE, or prints an error and returns EXIT_USAGE. */
static enum exit_status ambiguity_check(struct cli *cli, const struct cli_call *call)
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

/* ---- dispatch ---- */

/* Returns an option that belongs to another command, or NULL. On the command line, the
 * options of all commands are parsed together. */
static const struct option *misplaced_option(const struct cli_command *command,
                                             const struct options *options)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        unsigned owners = option_table[i].owners & OWNERS_OF_COMMANDS;
        if (owners != 0 && (owners & command->options) == 0 &&
            options_given(options, (enum option_id)i)) {
            return &option_table[i];
        }
    }
    return NULL;
}

/* Reports an option that belongs to other commands, and names these commands. */
static enum exit_status refuse_misplaced(struct cli *cli, const struct cli_command *command,
                                         const struct option *option)
{
    struct buf owners = {0};
    const char *joint = "; it belongs to ";
    struct cli_row_command scratch;
    const struct cli_command *other = NULL;
    for (size_t i = 0; (other = cli_command_at(i, &scratch)) != NULL && other->group == NULL; i++) {
        if ((other->options & option->owners) != 0) {
            buf_print(&owners, "%s%s", joint, other->name);
            joint = ", ";
        }
    }
    (void)output_usage(&cli->output, "Error: %s has no option --%s%.*s", command->name,
                       option->name, (int)owners.size, (const char *)owners.data);
    buf_done(&owners);
    return EXIT_USAGE;
}

/* Runs a command with its subcommand in lower case. */
static enum exit_status run_subcommand(struct cli *cli, const struct cli_call *call)
{
    char name[16] = "";
    if (call->count == 0 || call->arguments[0].size >= sizeof name) {
        return scope_run(cli, call);
    }
    struct slice *arguments = memory_new(call->count, sizeof *arguments);
    memcpy(arguments, call->arguments, call->count * sizeof arguments[0]);
    for (size_t i = 0; i < arguments[0].size; i++) {
        name[i] = (char)tolower(arguments[0].data[i]);
    }
    arguments[0] = slice_of(name, arguments[0].size);
    struct cli_call lowered = *call;
    lowered.arguments = arguments;
    const enum exit_status exit_status = scope_run(cli, &lowered);
    free(arguments);
    return exit_status;
}

enum exit_status cli_admit(struct cli *cli, const struct cli_call *call)
{
    const struct cli_command *command = call->command;
    if (cli->has_failed_login && !command->is_local && command->run != cli_run_auth) {
        return output_usage(&cli->output,
                            "Error: %s was not run, because an earlier change of user or server "
                            "failed; log in with 'auth USER PASSWORD', or restart the shell",
                            command->name);
    }
    return keyspace_enter(cli, command) ? confirmation_get(cli, call) : EXIT_USAGE;
}

static enum exit_status run_checked(struct cli *cli, const struct cli_call *call)
{
    const struct option *misplaced = misplaced_option(call->command, call->options);
    if (misplaced != NULL) {
        return refuse_misplaced(cli, call->command, misplaced);
    }
    if (call->count < call->command->arguments_min || call->count > call->command->arguments_max) {
        bool lacks_last = call->count > 0 && call->count + 1 == call->command->arguments_min;
        bool takes_none = call->command->arguments_max == 0;
        (void)cli_show_usage_with(cli, call->command,
                                  lacks_last || takes_none ? call->command->details : NULL);
        notes_after_usage(cli, call);
        return EXIT_USAGE;
    }
    enum exit_status exit_status = ambiguity_check(cli, call);
    exit_status = exit_status != EXIT_DONE ? exit_status : cli_admit(cli, call);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    uint64_t start_ns = clock_now_ns();
    exit_status =
        withdrawals_record(cli, call, call->command->has_subcommands ? run_subcommand : scope_run);
    if (exit_status == EXIT_DONE) {
        notes_after_success(cli, call);
    } else if (exit_status == EXIT_USAGE) {
        notes_after_usage(cli, call);
    }
    steps_print(cli);
    if (cli->verbose) {
        (void)fflush(cli->output.out);
        (void)fprintf(cli->remarks, "(leader %llu, %.3f ms)\n",
                      (unsigned long long)kvapp_client_leader(cli->client),
                      (double)(clock_now_ns() - start_ns) / 1e6);
    }
    return exit_status;
}

/* `put --help` in the shell. The parser rejects it, since only `kvapp client` has that option. */
static bool asks_for_help(const struct slice *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (slice_equal(words[i], slice_of_string("--help")) ||
            slice_equal(words[i], slice_of_string("-h"))) {
            return true;
        }
    }
    return false;
}

static enum exit_status run(struct cli *cli, const struct slice *words, size_t count,
                            const struct options *options, bool is_verbatim)
{
    if (count == 0) {
        return EXIT_DONE;
    }
    struct cli_row_command scratch;
    const struct cli_command *command = cli_command_resolve(cli, words[0], &scratch);
    if (command == NULL) {
        return command_help_reject(cli, words[0]);
    }
    struct cli_call call = {.command = command,
                            .arguments = words + 1,
                            .count = count - 1,
                            .options = options,
                            .has_capitals = isupper(words[0].data[0]) != 0};
    if (options != NULL) {
        return run_checked(cli, &call);
    }
    struct options parsed;
    char sentence[OPTIONS_ERROR_SIZE];
    is_verbatim = is_verbatim || options_precede_rules(words, count); /* such as -@dangerous */
    if (options_parse_words(command->options, call.arguments, is_verbatim ? 0 : call.count, &parsed,
                            sentence, sizeof sentence) != 0) {
        if (asks_for_help(call.arguments, call.count)) {
            command_help_print(cli->output.out, command, output_program(&cli->output));
            return EXIT_DONE;
        }
        return output_usage(&cli->output, "Error: %s", sentence);
    }
    if (!is_verbatim) {
        call.arguments = parsed.arguments;
        call.count = parsed.argument_count;
    }
    call.options = &parsed;
    const enum exit_status exit_status = review_tool(&parsed, NULL, sentence, sizeof sentence) == 0
                                             ? run_checked(cli, &call)
                                             : output_usage(&cli->output, "Error: %s", sentence);
    options_done(&parsed);
    return exit_status;
}

enum exit_status cli_command_run(struct cli *cli, const struct slice *words, size_t count,
                                 const struct options *options)
{
    return run(cli, words, count, options, false);
}

enum exit_status cli_command_run_verbatim(struct cli *cli, const struct slice *words, size_t count)
{
    return run(cli, words, count, NULL, true);
}

/* ---- --trace ---- */

static void add(void *context, const struct kvapp_step *step)
{
    struct cli *cli = context;
    buf_print(&cli->steps, "%10.3f ms  %s\n", (double)step->after_us / 1000, step->text);
}

void steps_begin(struct cli *cli)
{
    kvapp_client_trace(cli->client, add, cli);
}

void steps_print(struct cli *cli)
{
    if (cli->steps.size > 0) {
        (void)fflush(cli->output.out); /* The result comes first. */
        (void)fwrite(cli->steps.data, 1, cli->steps.size, cli->remarks);
        buf_done(&cli->steps);
    }
}
