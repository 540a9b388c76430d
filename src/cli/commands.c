#include "cli/commands.h"

#include "cli/advice.h"
#include "cli/backup/commands_backup.h"
#include "cli/clock.h"
#include "cli/command_help.h"
#include "cli/commands_config.h"
#include "cli/commands_health.h"
#include "cli/commands_member.h"
#include "cli/commands_types.h"
#include "cli/commands_users.h"
#include "cli/commands_write.h"
#include "cli/range/commands_range.h"
#include "cli/range/commands_watch.h"
#include "cli/status.h"
#include "cli/steps.h"
#include "cli/top/top.h"

#include "base/assert.h"
#include "base/limits.h"

#include <stdio.h>

enum {
    STATUS_WAIT_MS = 1000, /* a member that does not reply within this time is unreachable */
};

/* ---- single keys ---- */

enum exit_status cli_show_reply(struct cli *cli, struct slice key, const struct kvapp_reply *reply,
                                show_reply_fn show)
{
    if (reply->status != 0) {
        return cli_show_failure(cli, "string", key, reply);
    }
    show(&cli->output, key, reply);
    output_age(&cli->output, reply);
    return EXIT_DONE;
}

enum exit_status cli_show_failure(struct cli *cli, const char *group, struct slice key,
                                  const struct kvapp_reply *reply)
{
    char detail[512];
    (void)snprintf(detail, sizeof detail, "%s", kvapp_client_error(cli->client));
    if (reply->status == KV_ERR_WRONG_TYPE) {
        commands_types_explain(cli, group, key, detail, sizeof detail);
    }
    output_failure(&cli->output, key, reply, detail);
    output_age(&cli->output, reply);
    return output_exit_status(reply->status);
}

static enum exit_status run_get(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_reply reply = {0};
    struct slice key = call->arguments[0];
    reply.status = kvapp_get(cli->client, key.data, key.size, &reply);
    return cli_show_reply(cli, key, &reply, output_value);
}

static enum exit_status run_delete(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_reply reply = {0};
    struct slice key = call->arguments[0];
    reply.status = kvapp_delete(cli->client, key.data, key.size, &reply);
    return cli_show_reply(cli, key, &reply, output_ok);
}

enum exit_status cli_show_error(struct cli *cli, int status)
{
    const struct kvapp_reply reply = {.status = status};
    output_failure(&cli->output, slice_of(NULL, 0), &reply, kvapp_client_error(cli->client));
    return output_exit_status(status);
}

/* Prints the usage and, unless it is NULL, a line with an explanation. */
static enum exit_status show_usage_with(struct cli *cli, const struct cli_command *command,
                                        const char *explanation)
{
    return output_usage(&cli->output, "Usage: %s%s%s%s%s%s", output_program(&cli->output),
                        command->name, command->arguments[0] == '\0' ? "" : " ", command->arguments,
                        explanation == NULL ? "" : "\n", explanation == NULL ? "" : explanation);
}

enum exit_status cli_show_usage(struct cli *cli, const struct cli_command *command)
{
    return show_usage_with(cli, command, NULL);
}

bool cli_parse_number(struct cli *cli, enum option_type type, const char *what, struct slice word,
                      uint64_t *ret_number)
{
    const struct option number = {.type = type, .max = INT64_MAX};
    char sentence[OPTIONS_ERROR_SIZE];
    if (option_check(&number, what, word, ret_number, sentence, sizeof sentence) != 0) {
        (void)output_usage(&cli->output, "Error: %s", sentence);
        return false;
    }
    return true;
}

static enum exit_status run_delete_if(struct cli *cli, const struct cli_call *call)
{
    uint64_t expected;
    if (!cli_parse_number(cli, OPTION_U64, "the revision", call->arguments[1], &expected)) {
        return EXIT_USAGE;
    }
    struct kvapp_reply reply = {0};
    struct slice key = call->arguments[0];
    reply.status = kvapp_delete_if(cli->client, key.data, key.size, expected, &reply);
    return cli_show_reply(cli, key, &reply, output_ok);
}

/* ---- the cluster and the shell ---- */

bool cli_get_status(struct cli *cli, struct kvapp_member *members, size_t *ret_count)
{
    uint32_t wait_ms = cli->timeout_ms < STATUS_WAIT_MS ? cli->timeout_ms : STATUS_WAIT_MS;
    size_t count = 0;
    if (kvapp_status(cli->client, wait_ms, members, &count) != 0) {
        return false;
    }
    if (members[0].reachable) {
        commands_health_ask_members(cli, wait_ms, members, &count);
    }
    CHECK(count <= MEMBERS_MAX);
    bool any = false;
    for (size_t i = 0; i < count; i++) {
        any = any || members[i].reachable;
    }
    *ret_count = count;
    return any;
}

void cli_show_unreachable(struct cli *cli)
{
    const char *reasons = kvapp_client_error(cli->client);
    const struct kvapp_reply reply = {.status = advice_unreachable_status(reasons)};
    output_failure(&cli->output, slice_of(NULL, 0), &reply, reasons);
}

static enum exit_status run_status(struct cli *cli, const struct cli_call *call)
{
    (void)call;
    struct kvapp_member members[MEMBERS_MAX] = {0};
    size_t count = 0;
    bool any = cli_get_status(cli, members, &count);
    struct cluster_health health;
    commands_health_collect(cli, members, count, &health);
    status_print(&cli->output, members, count, commands_health_json(&health));
    if (!cli->output.json) {
        /* Programs read the table from standard output, so the problems go elsewhere. */
        (void)fflush(cli->output.out);
        commands_health_print(cli->output.complaints, &health);
        if (status_leader(members, count) != 0) {
            status_show_old_address(cli, members, count);
        }
    }
    if (!any && !cli->output.json) {
        (void)fflush(cli->output.out);
        cli_show_unreachable(cli);
    }
    return any ? EXIT_DONE : EXIT_NO_ANSWER;
}

static enum exit_status run_quit(struct cli *cli, const struct cli_call *call)
{
    (void)call;
    cli->quit = true;
    if (!cli->output.json && !cli->output.quiet) {
        (void)fputs("Goodbye!\n", cli->output.out);
    }
    return EXIT_DONE;
}

static const struct cli_command own_commands[] = {
    {
        .name = "get",
        .arguments = "<key>",
        .help = "Print the value of a key",
        .details = "-x writes the exact bytes of the value, without a newline:\n"
                   "    kvapp client get KEY -x > FILE",
        .arguments_min = 1,
        .arguments_max = 1,
        .prints_value = true,
        .run = run_get,
    },
    {
        .name = "put",
        .arguments = "<key> <value> [--ttl MS] [--if-absent]",
        .help = "Store a value; several arguments are joined with spaces",
        .details = "\"\" is an empty value, and -- precedes a value that starts with a dash.\n"
                   "Outside the shell, -x reads the value from a file:\n"
                   "    kvapp client put KEY -x < FILE",
        .arguments_min = 2,
        .arguments_max = SIZE_MAX,
        .options = OWNER_PUT,
        .run = commands_write_put,
    },
    {
        .name = "delete",
        .arguments = "<key>",
        .help = "Delete a key",
        .arguments_min = 1,
        .arguments_max = 1,
        .run = run_delete,
    },
    {
        .name = "list",
        .arguments = "[prefix] [--limit N] [--start KEY] [--end KEY] [--values]",
        .help = "Print the keys that begin with prefix, in order",
        .arguments_max = 1,
        .options = OWNER_RANGE | OWNER_LIST,
        .run = commands_range_list,
    },
    {
        .name = "scan",
        .arguments = "[prefix] [--limit N] [--start KEY] [--end KEY]",
        .help = "Print keys and values, separated by a tab",
        .arguments_max = 1,
        .options = OWNER_RANGE | OWNER_LIST,
        .run = commands_range_scan,
    },
    {
        .name = "delete-range",
        .arguments = "[prefix] [--start KEY] [--end KEY]",
        .help = "Delete all keys with a prefix, or from --start to --end",
        .arguments_max = 1,
        .options = OWNER_RANGE,
        .run = commands_range_delete,
    },
    {
        .name = "put-if",
        .other_name = "cas",
        .arguments = "<key> <revision> <value> [--ttl MS]",
        .help = "Store a value if the key has this revision; 0: if it does not exist",
        .arguments_min = 3,
        .arguments_max = SIZE_MAX,
        .options = OWNER_PUT_IF,
        .run = commands_write_put_if,
    },
    {
        .name = "delete-if",
        .arguments = "<key> <revision>",
        .help = "Delete a key if it has this revision",
        .arguments_min = 2,
        .arguments_max = 2,
        .run = run_delete_if,
    },
    {
        .name = "incr",
        .arguments = "<key> [number]",
        .help = "Add 1, or this number, to the number in a key, and print the result",
        .arguments_min = 1,
        .arguments_max = 2,
        .run = commands_write_incr,
    },
    {
        .name = "append",
        .arguments = "<key> <value>",
        .help = "Append to the value of a key",
        .details = "\"\" is an empty value, and -- precedes a value that starts with a dash.\n"
                   "Outside the shell, -x reads the value from a file:\n"
                   "    kvapp client append KEY -x < FILE",
        .arguments_min = 2,
        .arguments_max = SIZE_MAX,
        .run = commands_write_append,
    },
    {
        .name = "expire",
        .arguments = "<key> <ms>",
        .help = "Delete a key automatically after this time; 0: never",
        .details = "The time is in milliseconds unless it has a unit: 250ms, 60s, 5m, 2h, 1d.",
        .arguments_min = 2,
        .arguments_max = 2,
        .run = commands_write_expire,
    },
    {
        .name = "ttl",
        .arguments = "<key>",
        .help = "Print the milliseconds until a key expires, or never",
        .arguments_min = 1,
        .arguments_max = 1,
        .run = commands_write_ttl,
    },
    {
        .name = "watch",
        .arguments = "[prefix] [--from REVISION] [--limit N]",
        .help = "Print each change to keys that begin with prefix, until Ctrl-C",
        .details = "Each line shows the revision, database, event and key. The change stream must "
                   "be enabled, and the user needs permission to read it:\n"
                   "    kvapp client config set changes-stream changes",
        .arguments_max = 1,
        .needs_no_session = true,
        .options = OWNER_WATCH,
        .run = commands_watch_run,
    },
    {
        .name = "outcome",
        .arguments = "<session> <sequence>",
        .help = "Show whether a write with an unknown outcome was applied",
        .arguments_min = 2,
        .arguments_max = 2,
        .run = commands_write_outcome,
    },
    {
        .name = "cancel",
        .arguments = "<session> <sequence>",
        .help = "Make sure that a write with an unknown outcome is not applied later",
        .arguments_min = 2,
        .arguments_max = 2,
        .run = commands_write_cancel,
    },
    {
        .name = "backup",
        .arguments = "<file> [--force] | <directory> [--every 1h] [--keep 24]",
        .help = "Save all acknowledged writes to a file; -: to standard output",
        .details =
            "To back up to S3, use s3://BUCKET/PREFIX as the directory. The settings come from the "
            "variables AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, AWS_REGION, "
            "AWS_ENDPOINT_URL, AWS_S3_ADDRESSING_STYLE and AWS_CA_BUNDLE, or from the file named "
            "by AWS_SHARED_CREDENTIALS_FILE. HTTPS_PROXY and NO_PROXY apply.\n"
            "\n"
            "With --every, the command may run on several machines: one takes the backups, and "
            "another takes over if it stops. `health` reports the age of the newest backup.",
        .needs_no_session = true,
        .options = OWNER_BACKUP,
        .arguments_min = 1,
        .arguments_max = 1,
        .run = commands_backup_run,
    },
    {
        .name = "status",
        .arguments = "",
        .help = "Show all members with their role, term and progress",
        .run = run_status,
    },
    {
        .name = "health",
        .arguments = "",
        .help = "Report whether the cluster serves reads and writes, and any problems",
        .run = commands_health_run,
    },
    {
        .name = "top",
        .arguments = "[--once]",
        .help = "Show the hottest keys, the largest keys, and the busiest clients",
        .details = "On a terminal, the report refreshes every second, until Ctrl-C.\n"
                   "The user needs permission to read all keys and to run INFO.",
        .options = OWNER_TOP,
        .run = top_run,
    },
    {
        .name = "config",
        .arguments = "get [pattern] | set <option> <value> | save",
        .help =
            "Show or change options and cluster-wide settings; save writes the configuration files",
        .arguments_min = 1,
        .arguments_max = 3,
        .options = OWNER_CLIENT_CONFIG,
        .run = commands_config_run,
    },
    {
        .name = "acl",
        .arguments = "list|getuser|whoami|setuser|deluser ...",
        .help = "Show or change users and their permissions",
        .details = "    acl list                     all users with their rules\n"
                   "    acl getuser NAME             one user\n"
                   "    acl whoami                   the current user\n"
                   "    acl setuser NAME [RULE...]   changes a user, or creates one\n"
                   "    acl deluser NAME...          deletes users, and closes their connections\n"
                   "Rules use the Redis ACL syntax:\n"
                   "    setuser app on '>its password' '~orders:*' +@all -@dangerous\n"
                   "Outside the shell, -x reads the last rule from a file, which keeps a password "
                   "out of the history.",
        .ignores_case = true,
        .arguments_min = 1,
        .arguments_max = SIZE_MAX,
        .run = commands_users_run,
    },
    {
        .name = "member",
        .arguments = "list|add|promote|remove|replace|move ...",
        .help = "Show or change the members; --dry-run only shows what would happen",
        .arguments_min = 1,
        .arguments_max = 3,
        .options = OWNER_MEMBER,
        .run = commands_member_run,
    },
    {
        .name = "leader",
        .arguments = "transfer [ID]",
        .help = "Make another voter the leader; without ID, the most up-to-date one",
        .arguments_min = 1,
        .arguments_max = 2,
        .run = commands_member_leader,
    },
    {
        .name = "snapshot",
        .arguments = "",
        .help = "Make every member take a snapshot now",
        .details = "Snapshots stay on the servers. `backup` saves the data to a file.",
        .run = commands_member_snapshot,
    },
    {
        .name = "quarantine",
        .arguments = "void [INDEX]",
        .help = "Skip a held entry that crashes servers; --dry-run shows what could be lost",
        .arguments_min = 1,
        .arguments_max = 2,
        .options = OWNER_QUARANTINE,
        .run = commands_health_quarantine,
    },
    {
        .name = "upgrade",
        .arguments = "[finish]",
        .help = "Show each member's feature level; finish: raise it and refuse older servers",
        .arguments_max = 1,
        .run = commands_member_upgrade,
    },
    {
        .name = "help",
        .arguments = "[command]",
        .help = "Show this help, or the help of one command",
        .arguments_max = SIZE_MAX, /* `help member add` is about member */
        .run = command_help_run,
    },
    {
        .name = "quit",
        .other_name = "exit",
        .arguments = "",
        .help = "Exit the shell",
        .run = run_quit,
    },
    {0},
};

enum { OWN_COMMANDS = sizeof own_commands / sizeof own_commands[0] - 1 };

const struct cli_command *cli_command_at(size_t index, struct cli_row_command *scratch)
{
    if (index < OWN_COMMANDS) {
        return &own_commands[index];
    }
    return commands_types_at(index - OWN_COMMANDS, scratch);
}

const struct cli_command *cli_command_find(struct slice name, struct cli_row_command *scratch)
{
    for (const struct cli_command *command = own_commands; command->name != NULL; command++) {
        if (slice_equal(name, slice_of_string(command->name)) ||
            (command->ignores_case && slice_is_word(name, command->name)) ||
            (command->other_name != NULL &&
             slice_equal(name, slice_of_string(command->other_name)))) {
            return command;
        }
    }
    return commands_types_find(name, scratch);
}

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
    for (const struct cli_command *other = own_commands; other->name != NULL; other++) {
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

static enum exit_status run_checked(struct cli *cli, const struct cli_call *call)
{
    const struct option *misplaced = misplaced_option(call->command, call->options);
    if (misplaced != NULL) {
        return refuse_misplaced(cli, call->command, misplaced);
    }
    if (call->count < call->command->arguments_min || call->count > call->command->arguments_max) {
        bool lacks_last = call->count > 0 && call->count + 1 == call->command->arguments_min;
        bool takes_none = call->command->arguments_max == 0;
        return show_usage_with(cli, call->command,
                               lacks_last || takes_none ? call->command->details : NULL);
    }
    uint64_t start_ns = clock_now_ns();
    enum exit_status exit_status = call->command->run(cli, call);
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

enum exit_status cli_command_run(struct cli *cli, const struct slice *words, size_t count,
                                 const struct options *options)
{
    if (count == 0) {
        return EXIT_DONE;
    }
    struct cli_row_command scratch;
    const struct cli_command *command = cli_command_find(words[0], &scratch);
    if (command == NULL) {
        return command_help_reject(cli, words[0]);
    }
    struct cli_call call = {
        .command = command, .arguments = words + 1, .count = count - 1, .options = options};
    if (options != NULL) {
        return run_checked(cli, &call);
    }
    struct options parsed;
    char sentence[OPTIONS_ERROR_SIZE];
    const bool has_rules = options_precede_rules(words, count); /* such as -@dangerous */
    if (options_parse_words(command->options, call.arguments, has_rules ? 0 : call.count, &parsed,
                            sentence, sizeof sentence) != 0) {
        if (asks_for_help(call.arguments, call.count)) {
            command_help_print(cli->output.out, command, output_program(&cli->output));
            return EXIT_DONE;
        }
        return output_usage(&cli->output, "Error: %s", sentence);
    }
    if (!has_rules) {
        call.arguments = parsed.arguments;
        call.count = parsed.argument_count;
    }
    call.options = &parsed;
    enum exit_status exit_status = run_checked(cli, &call);
    options_done(&parsed);
    return exit_status;
}
