/* Checks the options and arguments of a command, and runs it. */
#include "tools/shell/commands.h"

#include "base/memory.h"
#include "config/program/clock.h"
#include "config/review.h"
#include "tools/shell/command_help.h"
#include "tools/shell/confirmation.h"
#include "tools/shell/data_commands/ambiguity.h"
#include "tools/shell/data_commands/notes.h"
#include "tools/shell/keyspace/keyspace.h"
#include "tools/shell/shard_admin/scope.h"
#include "tools/shell/steps.h"
#include "tools/shell/withdrawals.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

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
