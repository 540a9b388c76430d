/*
 * The commands of `kvapp client`, on the command line and in the shell. Dispatch, help, usage
 * messages and tab completion all use one table.
 */
#ifndef TOOLS_SHELL_COMMANDS_H
#define TOOLS_SHELL_COMMANDS_H

#include "config/options.h"
#include "tools/common/cli.h"
#include "tools/connection/links.h"
#include "tools/connection/shard_discovery.h"
#include "tools/connection/transaction.h"
#include "tools/shell/output.h"

/* The transaction of the shell: tools/shell/data_commands/multi.h. */
struct cli_multi {
    struct transaction transaction;
    struct buf lines;  /* a u64 for each queued command: its line in the file */
    size_t line;       /* of MULTI */
    unsigned keyspace; /* selected at MULTI */
    bool is_open;
    bool is_aborted;
    bool has_failed_watch;
};

/* What the shell knows about the shards: shard_admin/scope.h. */
struct cli_shards {
    struct shard_discovery found;
    struct redis_link *links[SHARDS_MAX]; /* NULL until first use */
    uint32_t waited_ms;                   /* before this command, for servers that are silent */
    bool is_one_of_all;                   /* The command is running on each shard in turn. */
};

/* The state that all commands share. */
struct cli {
    struct kvapp_client *client;
    struct cli_connection *connection; /* the settings of `client`; NULL in tests */
    struct output output;
    unsigned keyspace;        /* the selected one: keyspace/keyspace.h */
    struct redis_link *redis; /* NULL until first use */
    struct grpc_link *etcd;   /* NULL until first use */
    unsigned notes_used;      /* of the limit in tools/shell/data_commands/notes.c */
    unsigned warnings_used;   /* of the same limit */
    struct cli_multi multi;
    struct cli_shards shards;
    bool is_script;            /* The lines come from a file or a pipe. */
    bool has_redis_syntax;     /* --redis-syntax */
    bool is_multi_ahead;       /* During `watch`: a later line of the input begins a transaction. */
    bool has_failed_login;     /* Commands are refused until `auth` succeeds. */
    bool is_cluster_confirmed; /* by the user: dispatch.c */
    uint32_t timeout_ms;
    bool verbose;     /* after each command, print the leader and the time it took */
    FILE *remarks;    /* where `verbose` prints */
    struct buf steps; /* what steps_print prints there */
    /* Long commands call this to check for Ctrl-C. NULL: they never stop early */
    bool (*interrupted)(void);
    const struct backup_functions *backups;
    uint64_t give_up_ns; /* deadline of the current request; 0: none */
    bool quit;           /* set by the commands that end the shell */
};

/* Whether Ctrl-C was pressed. */
static inline bool cli_is_interrupted(const struct cli *cli)
{
    return cli->interrupted != NULL && cli->interrupted();
}

/* Waits until clock_now_ns reaches `until_ns`. Returns false after Ctrl-C. */
bool cli_wait_until(struct cli *cli, uint64_t until_ns);

/* For long-running commands: replaces the client if the password file or a TLS file has changed. If
 * the new files are unusable, prints a note and keeps the old client. */
void cli_read_login_again(struct cli *cli);

/* Prepares a cli with the same servers, login and output, for another thread. That thread calls
 * cli_copy_connect, which returns 0 or an error with connection->reason, and cli_copy_done. */
void cli_copy_init(struct cli *copy, struct cli_connection *connection, const struct cli *cli);
int cli_copy_connect(struct cli *copy);
void cli_copy_done(struct cli *copy);

/* After a failure, prints hints about the servers or the password. */
void cli_explain_failure(const struct cli *cli);

struct cli_command;

/* A command as the user typed it. */
struct cli_call {
    const struct cli_command *command;
    const struct slice *arguments; /* without the command's name and options */
    size_t count;
    const struct options *options;
    bool has_capitals; /* in the command's name, as Redis users type it */
};

/* In which keyspaces a command works. */
enum cli_keys {
    KEYS_NONE, /* It does not depend on the selected keyspace. */
    KEYS_OF_REDIS,
    KEYS_OF_ALL,
};

struct cli_command {
    const char *name;
    const char *other_name; /* NULL: none */
    const char *arguments;  /* the arguments as the usage message shows them */
    const char *help;
    const char *group;      /* the value type that it is for; NULL: one of kvapp's own commands */
    const char *complexity; /* such as O(1); NULL: not documented */
    /* More text for `help COMMAND`, or NULL. Also follows the usage message if the last argument is
     * missing, or if the command takes none. */
    const char *details;
    size_t arguments_min;
    size_t arguments_max;
    enum cli_keys keys;
    enum redis_target target;  /* if the command is sent in the Redis protocol */
    bool has_subcommands;      /* The first argument is a subcommand, in any letter case. */
    bool has_namesake;         /* Redis has a command of this name. */
    bool yields_to_namesake;   /* With --redis-syntax, that command runs instead. */
    bool is_local;             /* It also runs in a transaction, and after a failed login. */
    bool prints_value;         /* Given all its arguments and -x, it prints the exact bytes. */
    bool needs_no_session;     /* Its writes may be applied twice. */
    enum option_owner options; /* the command's own options, such as OWNER_RANGE; 0: none */
    enum exit_status (*run)(struct cli *cli, const struct cli_call *call);
};

/* A Redis command from the rows of store/commands/call.h. Its texts are in this struct, so it must
 * not be copied. */
struct cli_row_command {
    struct cli_command command;
    char name[40];
    char arguments[1024];
    char details[1024];
};

/*
 * Returns the command with this index, or NULL after the last one. kvapp's own commands come
 * first, then Redis's, without internal ones. A Redis command may be written to `scratch`, so it
 * is valid until the next use of `scratch`.
 */
const struct cli_command *cli_command_at(size_t index, struct cli_row_command *scratch);

/* Finds one of kvapp's own commands, which shadow Redis commands of the same name. */
const struct cli_command *cli_command_find_own(struct slice name);

/* Finds a command by either of its names, in any letter case. Returns NULL if there is none. */
const struct cli_command *cli_command_find(struct slice name, struct cli_row_command *scratch);

/* The same for a command that is about to run, which obeys --redis-syntax. */
const struct cli_command *cli_command_resolve(const struct cli *cli, struct slice name,
                                              struct cli_row_command *scratch);

/*
 * Executes the command in words[0], prints its reply and returns its exit status. `options` is the
 * parsed command line, or NULL in the shell: then `words` may contain options.
 */
enum exit_status cli_command_run(struct cli *cli, const struct slice *words, size_t count,
                                 const struct options *options);

/* The same in the shell, where all of `words` are arguments. */
enum exit_status cli_command_run_verbatim(struct cli *cli, const struct slice *words, size_t count);

/* Returns EXIT_DONE if the command can run with the current login and keyspace, and the user has
 * confirmed it where that is needed. Otherwise prints why not. */
enum exit_status cli_admit(struct cli *cli, const struct cli_call *call);

/* Redis's AUTH: replaces the client by one with another login. */
enum exit_status cli_run_auth(struct cli *cli, const struct cli_call *call);

/* Replaces the client by one that logs in with the user's new password. */
enum exit_status cli_use_password(struct cli *cli, struct slice password);
/* Replaces the client by a new one, which reads the certificate files again. */
enum exit_status cli_reconnect(struct cli *cli);

/* Returns the path of the client's configuration file, or NULL if it uses none, or a server's. */
const char *cli_config_path(const struct cli *cli);

/* Prints the usage and, unless it is NULL, a line with an explanation. Returns EXIT_USAGE. */
enum exit_status cli_show_usage_with(struct cli *cli, const struct cli_command *command,
                                     const char *explanation);

/* Prints "Usage: ..." for the command, as an error. Returns EXIT_USAGE. */
enum exit_status cli_show_usage(struct cli *cli, const struct cli_command *command);

typedef void (*show_reply_fn)(struct output *output, struct slice key,
                              const struct kvapp_reply *reply);

/* Prints a reply with `show` if the call succeeded, and as an error otherwise. */
enum exit_status cli_show_reply(struct cli *cli, struct slice key, const struct kvapp_reply *reply,
                                show_reply_fn show);

/* Prints why a command for this type of value (`group` of a command) failed. If the key has another
 * type, names the command that reads it. */
enum exit_status cli_show_failure(struct cli *cli, const char *group, struct slice key,
                                  const struct kvapp_reply *reply);

/* Prints why a request that concerns no key failed. */
enum exit_status cli_show_error(struct cli *cli, int status);

/* Parses a numeric argument; `type` is OPTION_U64 or OPTION_MS. If the number is invalid, prints an
 * error that refers to it as `what`, such as "the revision", and returns false. */
bool cli_parse_number(struct cli *cli, enum option_type type, const char *what, struct slice word,
                      uint64_t *ret_number);

/* Gets the status of all members. Returns false if none replied. */
bool cli_get_status(struct cli *cli, struct kvapp_member *members, size_t *ret_count);

/* Prints why cli_get_status has reached no server. */
void cli_show_unreachable(struct cli *cli);

/* ---- --trace, which prints the steps that the servers report for each request ---- */

/* Enables tracing for subsequent requests. */
void steps_begin(struct cli *cli);

/* Prints the steps reported since the last call. */
void steps_print(struct cli *cli);

#endif
