#include "tools/shell/commands.h"

#include "tools/common/advice.h"
#include "tools/shell/command_help.h"
#include "tools/shell/commands_member.h"
#include "tools/shell/data_commands/commands_types.h"
#include "tools/shell/data_commands/notes.h"
#include "tools/shell/handlers.h"
#include "tools/shell/keyspace/keyspace.h"
#include "tools/shell/status/commands_health.h"
#include "tools/shell/status/status.h"

#include "base/assert.h"
#include "base/limits.h"
#include "tools/shell/shard_admin/commands_shard.h"
#include "tools/shell/status/cluster_map.h"

#include <stdio.h>
#include <unistd.h>

enum {
    STATUS_WAIT_MS = 1000, /* a member that does not reply within this time is unreachable */
};

/* ---- replies and errors ---- */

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
    /* A stale read has an index. It must work without a leader, so it does not wait for a note. */
    if (reply->status == KV_ERR_NOT_FOUND && key.size > 0 && reply->applied_index == 0) {
        elsewhere_note(cli, &key);
    }
    return output_exit_status(reply->status);
}

enum exit_status cli_show_error(struct cli *cli, int status)
{
    const enum exit_status exit_status =
        output_error(&cli->output, status, kvapp_client_error(cli->client));
    if (status == KV_ERR_LOGIN && cli->keyspace == KEYSPACE_ETCD && cli->etcd == NULL) {
        notes_warn(cli, "this command needs an ACL user; etcd users can run only key commands");
    }
    return exit_status;
}

enum exit_status cli_show_usage_with(struct cli *cli, const struct cli_command *command,
                                     const char *explanation)
{
    return output_usage(&cli->output, "Usage: %s%s%s%s%s%s", output_program(&cli->output),
                        command->name, command->arguments[0] == '\0' ? "" : " ", command->arguments,
                        explanation == NULL ? "" : "\n", explanation == NULL ? "" : explanation);
}

enum exit_status cli_show_usage(struct cli *cli, const struct cli_command *command)
{
    return cli_show_usage_with(cli, command, NULL);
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

/* ---- the cluster and the shell ---- */

bool cli_get_status(struct cli *cli, struct kvapp_member *members, size_t *ret_count)
{
    uint32_t wait_ms = cli->timeout_ms < STATUS_WAIT_MS ? cli->timeout_ms : STATUS_WAIT_MS;
    wait_ms -= cli->shards.waited_ms * 3 / 4; /* That wait was no longer than this one. */
    size_t count = 0;
    if (kvapp_status(cli->client, wait_ms, members, &count) != 0) {
        return false;
    }
    if (members[0].reachable) {
        cluster_map_expand(cli, wait_ms, members, &count);
    }
    CHECK(count <= MEMBERS_MAX);
    /* A witness checks no login, so its reply must not hide that the data members deny access. */
    const bool is_denied = advice_for(0, kvapp_client_error(cli->client), false) != NULL;
    bool any = false;
    for (size_t i = 0; i < count; i++) {
        any = any || (members[i].reachable && !(members[i].witness && is_denied));
    }
    *ret_count = count;
    return any;
}

void cli_show_unreachable(struct cli *cli)
{
    const char *reasons = kvapp_client_error(cli->client);
    (void)output_error(&cli->output, advice_unreachable_status(reasons), reasons);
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

static enum exit_status run_clear(struct cli *cli, const struct cli_call *call)
{
    (void)call;
    if (isatty(fileno(cli->output.out))) {
        (void)fputs("\033[H\033[2J", cli->output.out);
    }
    return EXIT_DONE;
}

static const struct cli_command own_commands[] = {
    {
        .name = "get",
        .has_namesake = true,
        .arguments = "<key>",
        .help = "Print the value of a key",
        .details = "-x writes the exact bytes of the value, without a newline:\n"
                   "    kvapp client get KEY -x > FILE",
        .arguments_min = 1,
        .arguments_max = 1,
        .prints_value = true,
        .keys = KEYS_OF_ALL,
        .run = commands_keys_get,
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
        .keys = KEYS_OF_ALL,
        .run = commands_keys_put,
    },
    {
        .name = "delete",
        .arguments = "<key>",
        .help = "Delete a key",
        .arguments_min = 1,
        .arguments_max = 1,
        .keys = KEYS_OF_ALL,
        .run = commands_keys_delete,
    },
    {
        .name = "list",
        .arguments = "[prefix] [--limit N] [--start KEY] [--end KEY] [--values]",
        .help = "Print the keys that begin with prefix, in order",
        .arguments_max = 1,
        .options = OWNER_RANGE | OWNER_LIST,
        .keys = KEYS_OF_ALL,
        .run = commands_range_list,
    },
    {
        .name = "scan",
        .has_namesake = true,
        .yields_to_namesake = true,
        .arguments = "[prefix] [--limit N] [--start KEY] [--end KEY]",
        .help = "Print string keys and their values, separated by a tab",
        .arguments_max = 1,
        .options = OWNER_RANGE | OWNER_LIST,
        .keys = KEYS_OF_ALL,
        .run = commands_range_scan,
    },
    {
        .name = "delete-range",
        .arguments = "[prefix] [--start KEY] [--end KEY]",
        .help = "Delete all keys with a prefix, or from --start to --end",
        .arguments_max = 1,
        .options = OWNER_RANGE,
        .keys = KEYS_OF_ALL,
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
        .keys = KEYS_OF_ALL,
        .run = commands_keys_put_if,
    },
    {
        .name = "delete-if",
        .arguments = "<key> <revision>",
        .help = "Delete a key if it has this revision",
        .arguments_min = 2,
        .arguments_max = 2,
        .keys = KEYS_OF_ALL,
        .run = commands_keys_delete,
    },
    {
        .name = "incr",
        .has_namesake = true,
        .yields_to_namesake = true,
        .arguments = "<key> [number]",
        .help = "Increment a key by 1 or by the given number, and print the result",
        .arguments_min = 1,
        .arguments_max = 2,
        .keys = KEYS_OF_REDIS,
        .run = commands_keys_incr,
    },
    {
        .name = "append",
        .has_namesake = true,
        .yields_to_namesake = true,
        .arguments = "<key> <value>",
        .help = "Append to the value of a key",
        .details = "\"\" is an empty value, and -- precedes a value that starts with a dash.\n"
                   "Outside the shell, -x reads the value from a file:\n"
                   "    kvapp client append KEY -x < FILE",
        .arguments_min = 2,
        .arguments_max = SIZE_MAX,
        .keys = KEYS_OF_REDIS,
        .run = commands_keys_append,
    },
    {
        .name = "expire",
        .has_namesake = true,
        .yields_to_namesake = true,
        .arguments = "<key> <ms>",
        .help = "Delete a key automatically after this time; 0: never",
        .details = "The time is in milliseconds unless it has a unit: 250ms, 60s, 5m, 2h, 1d.\n"
                   "A file or pipe must give the unit.",
        .arguments_min = 2,
        .arguments_max = 2,
        .keys = KEYS_OF_REDIS,
        .run = commands_keys_expire,
    },
    {
        .name = "ttl",
        .has_namesake = true,
        .yields_to_namesake = true,
        .arguments = "<key>",
        .help = "Print the milliseconds until a key expires, or never",
        .arguments_min = 1,
        .arguments_max = 1,
        .keys = KEYS_OF_ALL,
        .run = commands_keys_ttl,
    },
    {
        .name = "select",
        .has_namesake = true,
        .arguments = "<keyspace>",
        .help = "Use a Redis database from 0 to 15, or etcd's keyspace: select etcd",
        .details =
            "Outside the shell, use --keyspace. Unlike a database, " KEYSPACE_ETCD_COMMANDS ".",
        .arguments_min = 1,
        .arguments_max = 1,
        .run = keyspace_run_select,
    },
    {
        .name = "watch",
        .has_namesake = true,
        .arguments = "[prefix] [--from REVISION] [--limit N]",
        .help = "Print each change to keys that begin with prefix, until Ctrl-C",
        .details =
            "Each line shows the revision, database, event and key. The change stream must "
            "be enabled, and the user needs permission to read it:\n"
            "    kvapp client config set changes-stream changes\n"
            "In the shell, this is Redis's WATCH if it has several keys, or if a later line of the "
            "file is MULTI.",
        .arguments_max = SIZE_MAX,
        .needs_no_session = true,
        .options = OWNER_WATCH,
        .keys = KEYS_OF_REDIS,
        .run = commands_watch_run,
    },
    {
        .name = "outcome",
        .arguments = "<session> <sequence>",
        .help = "Show whether a write with an unknown outcome was applied",
        .arguments_min = 2,
        .arguments_max = 2,
        .run = commands_keys_outcome,
    },
    {
        .name = "cancel",
        .arguments = "<session> <sequence>",
        .help = "Prevent a write with an unknown outcome from being applied later",
        .arguments_min = 2,
        .arguments_max = 2,
        .run = commands_keys_cancel,
    },
    {
        .name = "backup",
        .arguments = "<file> [--force] | <directory> [--every 1h] [--keep 24]",
        .help = "Save all acknowledged writes to a file (- for standard output)",
        .details =
            "To back up to S3, use s3://BUCKET/PREFIX as the directory. Credentials come from the "
            "variables AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN; from "
            "AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE; or from the keys, role or "
            "credential_process "
            "of AWS_PROFILE in AWS_SHARED_CREDENTIALS_FILE, AWS_CONFIG_FILE or ~/.aws. AWS_S3_SSE "
            "and AWS_S3_SSE_KMS_KEY_ID request server-side encryption. AWS_REGION, "
            "AWS_ENDPOINT_URL, AWS_S3_ADDRESSING_STYLE, AWS_CA_BUNDLE, HTTPS_PROXY and NO_PROXY "
            "apply.\n"
            "\n"
            "With --every, the command may run on several machines: one takes the backups, and "
            "another takes over if it stops. `health` reports the age of the newest backup; with "
            "shards, add --shard N.\n"
            "\n"
            "With --log-every, it also archives the log, from which `kvapp rewind` restores any "
            "moment.\n"
            "\n"
            "A sharded cluster needs a directory, which gets a file for each shard and a manifest.",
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
        .run = status_run,
    },
    {
        .name = "health",
        .arguments = "",
        .help = "Report whether the cluster serves reads and writes, and any problems",
        .details = "All members are asked, even if --cluster lists only some of them.\n"
                   "The user needs +info to see how their security options differ.",
        .run = commands_health_run,
    },
    {
        .name = "top",
        .arguments = "[--once]",
        .help = "Show the hottest keys, the busiest clients, and what fills the memory",
        .details =
            "On a terminal, the report refreshes every second, until Ctrl-C. With shards, that "
            "needs "
            "--shard.\n"
            "A single report waits up to --timeout for the memory scan to finish.\n"
            "The user needs permission to read all keys and to run INFO. Databases other than 0 "
            "need +select. etcd's keys need +kv.etcd, and after `etcdctl auth enable` also +sync.",
        .options = OWNER_TOP,
        .run = top_run,
    },
    {
        .name = "config",
        .has_namesake = true,
        .arguments = "get [pattern] | set <option> <value> | save",
        .help =
            "Show or change options and cluster-wide settings; save writes the configuration files",
        .arguments_min = 1,
        .arguments_max = SIZE_MAX,
        .options = OWNER_CLIENT_CONFIG,
        .has_subcommands = true,
        .run = commands_config_run,
    },
    {
        .name = "user",
        .arguments = "add|password NAME [RULE...]",
        .help = "Create a user with a random password, and show how to connect",
        .details = "    user add NAME [RULE...]   creates a user for an application\n"
                   "    user password NAME        replaces a user's passwords\n"
                   "By default, a new user may use all keys, including etcd's, but no "
                   "administrative commands. Rules in the Redis ACL syntax replace that default:\n"
                   "    user add shop '~orders:*' +@all -@dangerous\n"
                   "To start an application from a working program:\n"
                   "    user add app --example python > app.py\n"
                   "If you replace your own password, the administrator's file gets the new one. "
                   "`acl` lists, changes and deletes users.",
        .arguments_min = 2,
        .arguments_max = SIZE_MAX,
        .options = OWNER_USER,
        .has_subcommands = true,
        .run = commands_login_run,
    },
    {
        .name = "machines",
        .arguments = "",
        .help = "Show the enrolled machines, and when their certificates expire",
        .run = machines_run_list,
    },
    {
        .name = "revoke",
        .arguments = "user NAME|server ID|server HOST|file CERTIFICATE|reapply",
        .help = "Revoke a leaked key, and close its connections at every member",
        .details = "    revoke user NAME          revokes all of a user's certificates\n"
                   "    revoke server ID|HOST     revokes all keys of a machine\n"
                   "    revoke file CERTIFICATE   revokes any certificate, also of your own CA\n"
                   "    revoke reapply            repeats what revoked.txt and withdrawn.txt list\n"
                   "In the directory of `kvapp init`, the first two also issue a new key. A "
                   "revocation cannot be undone.",
        .arguments_min = 1,
        .arguments_max = 2,
        .has_subcommands = true,
        .run = commands_revoke_run,
    },
    {
        .name = "acl",
        .has_namesake = true,
        .arguments = "list|getuser|whoami|setuser|deluser ...",
        .help = "Show or change users and their permissions",
        .details = "    acl list                     all users with their rules\n"
                   "    acl getuser NAME             one user\n"
                   "    acl whoami                   the current user\n"
                   "    acl setuser NAME [RULE...]   creates or changes a user\n"
                   "    acl deluser NAME...          deletes users, and closes their connections\n"
                   "Rules use the Redis ACL syntax:\n"
                   "    setuser app on '>its password' '~orders:*' +@all -@dangerous\n"
                   "Outside the shell, -x reads further rules from standard input, which keeps "
                   "passwords out of the shell history.",
        .arguments_min = 1,
        .arguments_max = SIZE_MAX,
        .target = REDIS_TO_FIRST,
        .run = commands_users_run,
    },
    {
        .name = "member",
        .arguments = "list|add|promote|remove|replace|move|convert ...",
        .help = "Show or change the members; --dry-run only shows what would happen",
        .details = "A new server gets the options of the running members. In a cluster of `kvapp "
                   "init`, add, replace and move write the server's file, and the new id and the "
                   "port 8080 may be omitted:\n"
                   "    member replace 2 db4",
        .arguments_min = 1,
        .arguments_max = 3,
        .options = OWNER_MEMBER,
        .has_subcommands = true,
        .run = commands_member_run,
    },
    {
        .name = "leader",
        .arguments = "transfer [ID]",
        .help = "Make another voter the leader; without ID, the most up-to-date one",
        .arguments_min = 1,
        .arguments_max = 2,
        .has_subcommands = true,
        .run = commands_cluster_leader,
    },
    {
        .name = "snapshot",
        .arguments = "[compact]",
        .help = "Make every member take a snapshot now",
        .details = "Snapshots stay on the servers. `backup` saves the data to a file.\n"
                   "`snapshot compact` also drops the previous snapshots and the log, which frees "
                   "the disk space of deleted keys. `kvapp undo` can then restore those keys only "
                   "from an archive.",
        .arguments_max = 1,
        .has_subcommands = true,
        .run = commands_cluster_snapshot,
    },
    {
        .name = "quarantine",
        .arguments = "void [INDEX]",
        .help = "Skip a held entry that crashes servers; --dry-run shows what could be lost",
        .arguments_min = 1,
        .arguments_max = 2,
        .options = OWNER_QUARANTINE,
        .has_subcommands = true,
        .run = commands_health_quarantine,
    },
    {
        .name = "shard",
        .arguments = "list|assemble|check|pins|move|split|cancel ...",
        .help = "Show, assemble, move and split shards, or check applications for them",
        .details =
            "    shard list           each shard's state, slots, keys, memory and load\n"
            "    shard assemble       assigns the slots; --cluster must list every shard\n"
            "    shard check [reset]  what would fail with shards, as check-slots counts it\n"
            "    shard pins           the prefix rules that keep keys together in shard 0\n"
            "    shard pins apply     adds the rules that `shard check` proposes\n"
            "    shard pins pin|spread|loose|remove PREFIX ...\n"
            "                         changes the rules\n"
            "    shard pins cancel    ends a change that was interrupted\n"
            "    shard move N FROM TO moves the member of shard N to another host\n"
            "    shard split N HOST... [--witness HOST]\n"
            "                         moves half of N's slots to a new shard on these hosts\n"
            "    shard split          follows a split until it ends\n"
            "    shard cancel         ends a split whose slots have not moved yet\n"
            "status, health, config, upgrade and similar commands cover all shards. With "
            "--shard N, any command applies to that shard only.",
        .arguments_min = 1,
        .arguments_max = SIZE_MAX,
        .has_subcommands = true,
        .options = OWNER_SHARD,
        .run = commands_shard,
    },
    {
        .name = "found",
        .arguments = "",
        .help = "Start a new, empty cluster on servers that wait for it; all must be empty",
        .run = commands_cluster_found,
    },
    {
        .name = "upgrade",
        .arguments = "[finish]",
        .help = "Show each member's feature level; finish: raise it and refuse older servers",
        .arguments_max = 1,
        .has_subcommands = true,
        .run = commands_cluster_upgrade,
    },
    {
        .name = "help",
        .arguments = "[command]",
        .help = "Show this help, or the help of one command",
        .arguments_max = SIZE_MAX, /* `help member add` is about member */
        .is_local = true,
        .run = command_help_run,
    },
    {
        .name = "clear",
        .arguments = "",
        .help = "Clear the screen",
        .is_local = true,
        .run = run_clear,
    },
    {
        .name = "quit",
        .other_name = "exit",
        .arguments = "",
        .help = "Exit the shell",
        .is_local = true,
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

const struct cli_command *cli_command_find_own(struct slice name)
{
    for (const struct cli_command *command = own_commands; command->name != NULL; command++) {
        if (slice_is_word(name, command->name) ||
            (command->other_name != NULL && slice_is_word(name, command->other_name))) {
            return command;
        }
    }
    return NULL;
}

const struct cli_command *cli_command_find(struct slice name, struct cli_row_command *scratch)
{
    const struct cli_command *own = cli_command_find_own(name);
    return own != NULL ? own : commands_types_find(name, scratch);
}

const struct cli_command *cli_command_resolve(const struct cli *cli, struct slice name,
                                              struct cli_row_command *scratch)
{
    const struct cli_command *command = cli_command_find(name, scratch);
    return command != NULL && command->yields_to_namesake && cli->has_redis_syntax
               ? commands_types_find(name, scratch)
               : command;
}
