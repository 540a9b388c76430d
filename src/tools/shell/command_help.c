#include "tools/shell/command_help.h"

#include "base/escape.h"
#include "base/number.h"
#include "config/other_tools.h"
#include "config/wrap.h"
#include "tools/shell/commands_member.h"
#include "tools/shell/data_commands/notes.h"

#include "base/assert.h"
#include "base/edit_distance.h"

#include <ctype.h>
#include <stdio.h>

/* ---- help ---- */

static void print_entry(FILE *out, const struct cli_command *command)
{
    const char *options = strstr(command->arguments, " [--"); /* only in the command's help */
    size_t size =
        options == NULL ? strlen(command->arguments) : (size_t)(options - command->arguments);
    wrap_entry(
        out, command->help, "%s%s%s %.*s", command->name, command->other_name == NULL ? "" : "|",
        command->other_name == NULL ? "" : command->other_name, (int)size, command->arguments);
}

struct group {
    const char *name;
    struct buf commands; /* command names, each preceded by a space */
};

/* Collects all groups in one pass, because cli_command_at takes linear time. */
static void print_groups(FILE *out)
{
    enum { GROUPS_MAX = 32 };
    struct group groups[GROUPS_MAX + 1] = {0};
    struct cli_row_command scratch;
    const struct cli_command *command = NULL;
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        if (command->group == NULL) {
            continue;
        }
        struct group *group = groups;
        while (group->name != NULL && strcmp(group->name, command->group) != 0) {
            group++;
        }
        CHECK(group < groups + GROUPS_MAX);
        group->name = command->group;
        buf_print(&group->commands, " %s", command->name);
    }
    (void)fputs("These Redis commands are also available, in any letter case:\n", out);
    for (struct group *group = groups; group->name != NULL; group++) {
        buf_put_u8(&group->commands, 0);
        wrap_entry(out, (const char *)group->commands.data + 1, "%s", group->name);
        buf_done(&group->commands);
    }
}

/* Prints the list of all commands. `program` goes before the command in an example: "kvapp client "
 * or "". */
static void command_help_print_list(FILE *out, const char *program)
{
    (void)fputs("Available commands:\n", out);
    struct cli_row_command scratch;
    const struct cli_command *command = NULL;
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        if (command->group == NULL) {
            print_entry(out, command);
        }
    }
    print_groups(out);
    (void)fprintf(out, "'%shelp COMMAND' describes a command and its options.\n", program);
}

void command_help_print(FILE *out, const struct cli_command *command, const char *program)
{
    const int column = fprintf(out, "Usage: %s%s%s", program, command->name,
                               command->arguments[0] == '\0' ? "" : " ");
    (void)wrap_text(out, command->arguments, (size_t)column, (size_t)column);
    (void)fputc('\n', out);
    wrap_paragraphs(out, command->help);
    if (command->details != NULL) {
        wrap_paragraphs(out, command->details);
    }
    if (command->complexity != NULL) {
        const int indent = fprintf(out, "Time: ");
        (void)wrap_text(out, command->complexity, (size_t)indent, (size_t)indent);
        (void)fputc('\n', out);
    }
    if (command->run == commands_member_run) {
        commands_member_print_help(out);
    }
    if (command->options != OWNER_NOBODY) {
        (void)fputs("\nOptions:\n", out);
        options_print_list(out, command->options);
    }
}

static enum exit_status explain(struct cli *cli, const struct cli_command *command)
{
    if (cli->output.json) {
        output_json(&cli->output,
                    json_pack("{s:s, s:s, s:s}", "command", command->name, "arguments",
                              command->arguments, "help", command->help));
    } else {
        command_help_print(cli->output.out, command, output_program(&cli->output));
    }
    return EXIT_DONE;
}

enum exit_status command_help_run(struct cli *cli, const struct cli_call *call)
{
    if (call->count > 0) {
        struct cli_row_command scratch;
        const struct cli_command *command = cli_command_find(call->arguments[0], &scratch);
        return command == NULL ? command_help_reject(cli, call->arguments[0])
                               : explain(cli, command);
    }
    if (!cli->output.json) {
        command_help_print_list(cli->output.out, output_program(&cli->output));
        return EXIT_DONE;
    }
    json_t *commands = json_array();
    struct cli_row_command scratch;
    const struct cli_command *command = NULL;
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        output_add(commands, json_string(command->name));
    }
    output_json(&cli->output, json_pack("{s:o}", "commands", commands));
    return EXIT_DONE;
}

/* ---- unknown commands ---- */

/* Returns the command whose name is closest to a mistyped one, or NULL. Those of kvapp's own come
 * first, and of several that are equally close the first one is returned. */
static const char *nearest_command(struct slice typed)
{
    char lower[64] = "";
    const struct slice name =
        slice_of(lower, typed.size < sizeof lower ? typed.size : sizeof lower);
    for (size_t i = 0; i < name.size; i++) {
        lower[i] = (char)tolower(typed.data[i]);
    }
    const char *nearest = NULL;
    size_t nearest_distance = SIZE_MAX;
    struct cli_row_command scratch;
    const struct cli_command *command = NULL;
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        /* Names with a prefix such as "json." are all near each other, so compare them all. */
        if (command->group != NULL && nearest != NULL && strchr(nearest, '.') == NULL) {
            break;
        }
        if (command->name == scratch.name) {
            continue; /* The name does not outlive this function. */
        }
        struct slice other = slice_of_string(command->name);
        size_t distance = slice_has_prefix(other, name) ? 1 : edit_distance(name, other);
        if (distance < nearest_distance && edit_is_near(name, other)) {
            nearest = command->name;
            nearest_distance = distance;
        }
    }
    return nearest;
}

const char *command_help_suggest(struct slice name)
{
    struct cli_row_command scratch;
    const struct cli_command *command = cli_command_find(name, &scratch);
    if (command != NULL && command->name != scratch.name) {
        return command->name;
    }
    if (other_tools_needs_connection(name)) {
        return NULL;
    }
    const struct other_word *word = other_tools_command(name);
    return word != NULL ? word->instead : nearest_command(name);
}

/* Whether the word is the address of a server: host:port. */
static bool is_address(struct slice word)
{
    static const struct option address = {.type = OPTION_ADDRESS};
    uint64_t number = 0;
    char error[OPTIONS_ERROR_SIZE];
    return option_check(&address, "", word, &number, error, sizeof error) == 0;
}

enum exit_status command_help_reject(struct cli *cli, struct slice name)
{
    struct buf sentence = {0};
    const char *program = output_program(&cli->output);
    const char *likely = command_help_suggest(name);
    const struct other_word *word = other_tools_command(name);
    buf_print(&sentence, "Unknown command: ");
    escape_text(name, &sentence);
    if (cli->output.program == NULL) {
        buf_print(&sentence, ". Type 'help' for available commands.");
    } else {
        buf_print(&sentence, ". '%shelp' lists the commands.", program);
    }
    uint64_t count = 0;
    if (number_parse_digits(name, &count)) {
        buf_print(&sentence,
                  cli->output.program == NULL
                      ? " A repeat count must be at least 1, and a command must follow it."
                      : " A repeat count works only in the shell and in command files.");
    } else if (likely != NULL) {
        buf_print(&sentence, " Did you mean '%s%s'?", program, likely);
    } else if (word != NULL) {
        buf_print(&sentence, " %s", word->sentence);
    } else if (other_tools_needs_connection(name)) {
        char text[REDIS_CLI_TEXT_SIZE];
        buf_print(&sentence, " It needs a dedicated connection, so use a Redis client: %s.",
                  notes_redis_cli(cli->client, text));
    } else if (is_address(name)) {
        buf_print(&sentence, " Put --cluster before a server's address.");
    }
    (void)output_usage(&cli->output, "%.*s", (int)sentence.size, (const char *)sentence.data);
    buf_done(&sentence);
    return EXIT_USAGE;
}

/* ---- `kvapp client --help` ---- */

void cli_print_help(FILE *out, const struct subcommand *subcommand)
{
    if (subcommand->owner != OWNER_CLIENT) {
        options_print_help(out, subcommand);
        return;
    }
    options_print_about(out, subcommand);
    (void)fputc('\n', out);
    command_help_print_list(out, CLIENT_PROGRAM);
    (void)fputs("\nOptions:\n", out);
    options_print_list(out, OWNER_CLIENT);
}

bool cli_print_command_help(FILE *out, struct slice name)
{
    struct cli_row_command scratch;
    const struct cli_command *command = cli_command_find(name, &scratch);
    if (command != NULL) {
        command_help_print(out, command, CLIENT_PROGRAM);
        (void)fputs("\n`kvapp client --help` lists the options that all commands have.\n", out);
    }
    return command != NULL;
}

void cli_print_help_for(const struct options *options)
{
    bool has_command = options->subcommand->owner == OWNER_CLIENT && options->argument_count > 0;
    if (has_command && cli_print_command_help(stdout, options->arguments[0])) {
        return;
    }
    cli_print_help(stdout, options->subcommand);
    if (has_command) { /* `kvapp client -h 127.0.0.1 get k`, as for redis-cli */
        (void)fflush(stdout);
        (void)fputs(
            "kvapp client: -h prints this help; --cluster HOST:PORT specifies the servers\n",
            stderr);
    }
}
