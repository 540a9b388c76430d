/*
 * The table of Redis's commands. One row says everything that is known of a command
 * (commands/command_row.h). The rows of commands about keys are in src/commands. Those here are of
 * commands about the connection or the server, and of scripts. They have an id: the connection
 * executes them itself.
 */
#ifndef REDIS_COMMAND_TABLE_H
#define REDIS_COMMAND_TABLE_H

#include "commands/command_row.h"
#include "redis/resp_decode.h"
#include "redis/resp_write.h"
#include "tree/item.h"

/* The version of Redis whose commands these are, for clients that ask. */
#define REDIS_VERSION_SPOKEN "7.0.15"
#define REDIS_VERSION_NUMBER 0x07000f /* one byte for each part of the version */

/* The commands that the connection executes itself. execute.c names the function for each id. */
enum redis_id {
    REDIS_FOR_STORE, /* The store executes the command, not the connection. */
    REDIS_ACL_CAT,
    REDIS_ACL_DRYRUN,
    REDIS_ACL_GENPASS,
    REDIS_ACL_GETUSER,
    REDIS_ACL_LIST,
    REDIS_ACL_LOAD,
    REDIS_ACL_LOG,
    REDIS_ACL_SAVE,
    REDIS_ACL_USERS,
    REDIS_ACL_WHOAMI,
    REDIS_AUTH,
    REDIS_BGREWRITEAOF,
    REDIS_BGSAVE,
    REDIS_CLIENT_CACHING,
    REDIS_CLIENT_GETNAME,
    REDIS_CLIENT_GETREDIR,
    REDIS_CLIENT_ID,
    REDIS_CLIENT_INFO,
    REDIS_CLIENT_KILL,
    REDIS_CLIENT_LIST,
    REDIS_CLIENT_NO_EVICT,
    REDIS_CLIENT_NO_TOUCH,
    REDIS_CLIENT_PAUSE,
    REDIS_CLIENT_REPLY,
    REDIS_CLIENT_SETINFO,
    REDIS_CLIENT_SETNAME,
    REDIS_CLIENT_TRACKING,
    REDIS_CLIENT_TRACKINGINFO,
    REDIS_CLIENT_UNBLOCK,
    REDIS_CLIENT_UNPAUSE,
    REDIS_CLUSTER_INFO,
    REDIS_CLUSTER_KEYSLOT,
    REDIS_CLUSTER_MYID,
    REDIS_CLUSTER_MYSHARDID,
    REDIS_CLUSTER_NODES,
    REDIS_CLUSTER_SHARDS,
    REDIS_CLUSTER_SLOTS,
    REDIS_COMMAND,
    REDIS_COMMAND_COUNT,
    REDIS_COMMAND_DOCS,
    REDIS_COMMAND_GETKEYS,
    REDIS_COMMAND_GETKEYSANDFLAGS,
    REDIS_COMMAND_INFO,
    REDIS_COMMAND_LIST,
    REDIS_CONFIG_GET,
    REDIS_CONFIG_RESETSTAT,
    REDIS_CONFIG_REWRITE,
    REDIS_CONFIG_SET,
    REDIS_CONTAINER, /* any that has only subcommands, so it has no function */
    REDIS_DEBUG,
    REDIS_DISCARD,
    REDIS_ECHO,
    REDIS_EVAL,
    REDIS_EVAL_RO,
    REDIS_EVALSHA,
    REDIS_EVALSHA_RO,
    REDIS_EXEC,
    REDIS_FAILOVER,
    REDIS_FCALL,
    REDIS_FCALL_RO,
    REDIS_FUNCTION_KILL,
    REDIS_FUNCTION_STATS,
    REDIS_HELLO,
    REDIS_HELP, /* of any container */
    REDIS_INFO,
    REDIS_KV_FENCE,
    REDIS_KV_SLOWLOG,
    REDIS_LASTSAVE,
    REDIS_LATENCY_DOCTOR,
    REDIS_LATENCY_GRAPH,
    REDIS_LATENCY_HISTOGRAM,
    REDIS_LATENCY_HISTORY,
    REDIS_LATENCY_LATEST,
    REDIS_LATENCY_RESET,
    REDIS_MEMORY_DOCTOR,
    REDIS_MEMORY_MALLOC_STATS,
    REDIS_MEMORY_PURGE,
    REDIS_MEMORY_STATS,
    REDIS_MODULE_LIST,
    REDIS_MONITOR,
    REDIS_MULTI,
    REDIS_PING,
    REDIS_PSUBSCRIBE,
    REDIS_PUBLISH,
    REDIS_PUBSUB_CHANNELS,
    REDIS_PUBSUB_NUMPAT,
    REDIS_PUBSUB_NUMSUB,
    REDIS_PUBSUB_SHARDCHANNELS,
    REDIS_PUBSUB_SHARDNUMSUB,
    REDIS_PUNSUBSCRIBE,
    REDIS_QUIT,
    REDIS_READONLY,
    REDIS_READWRITE,
    REDIS_REFUSED, /* any that has a refusal */
    REDIS_RESET,
    REDIS_ROLE,
    REDIS_SAVE,
    REDIS_SCRIPT_EXISTS,
    REDIS_SCRIPT_FLUSH,
    REDIS_SCRIPT_KILL,
    REDIS_SCRIPT_LOAD,
    REDIS_SELECT,
    REDIS_SENTINEL_ADDRESS, /* get-master-addr-by-name */
    REDIS_SENTINEL_MASTER,
    REDIS_SENTINEL_MASTERS,
    REDIS_SENTINEL_MYID,
    REDIS_SENTINEL_REPLICAS,
    REDIS_SENTINEL_SENTINELS,
    REDIS_SENTINEL_SLAVES, /* the old name of REPLICAS, which clients still use */
    REDIS_SHUTDOWN,
    REDIS_SLOWLOG_GET,
    REDIS_SLOWLOG_LEN,
    REDIS_SLOWLOG_RESET,
    REDIS_SPUBLISH,
    REDIS_SSUBSCRIBE,
    REDIS_SUBSCRIBE,
    REDIS_SUNSUBSCRIBE,
    REDIS_TIME,
    REDIS_UNSUBSCRIBE,
    REDIS_UNWATCH,
    REDIS_WAIT,
    REDIS_WAITAOF,
    REDIS_WATCH,
    REDIS_ID_COUNT,
};

/* How the connection executes a command itself. */
struct redis_handler {
    enum redis_id id;
    void (*describe)(const struct resp_request *request, const struct resp_writer *writer);
    const char *refusal; /* why the command is always refused, and what to do instead; or NULL */
};

#define HANDLER(...) (&(const struct redis_handler){__VA_ARGS__})

static inline enum redis_id redis_id(const struct command_row *row)
{
    return row->redis != NULL ? row->redis->id : REDIS_FOR_STORE;
}

/* The rows that the files of this folder define. command_table.c lists them all. */
extern const struct command_rows redis_acl_rows;
extern const struct command_rows redis_admin_rows;
extern const struct command_rows redis_connection_rows;
extern const struct command_rows redis_help_rows;
extern const struct command_rows redis_server_rows;
extern const struct command_rows redis_command_rows;
extern const struct command_rows redis_pubsub_rows;
extern const struct command_rows redis_script_rows;

/* ---- finding a command ---- */

/*
 * Returns the row of a request's command, in any case of letters. For a container it returns the
 * row of the subcommand, or the container's own if the subcommand is missing. Returns NULL if the
 * command or the subcommand is unknown.
 */
const struct command_row *redis_find(const struct resp_request *request);

/* The same faster, for the requests of clients: a table of hashes. */
enum { REDIS_INDEX_SIZE = 1024 };

struct redis_index {
    const struct command_row *rows[REDIS_INDEX_SIZE]; /* NULL: the place is free */
};

void redis_index_init(struct redis_index *index);
const struct command_row *redis_index_find(const struct redis_index *index,
                                           const struct resp_request *request);

/* Returns the row with a name, which may be a subcommand's, "client|list"; or NULL. */
const struct command_row *redis_find_name(struct slice name);

/* Returns the row at a position, or NULL after the last row. */
const struct command_row *redis_row(size_t index);
size_t redis_row_count(void);

/* Returns the position of a row, so that redis_row finds it. */
size_t redis_row_index(const struct command_row *row);

/* ---- checking a request ---- */

/*
 * Returns true if the command is known and has a right number of arguments. Otherwise appends
 * redis-server's error. `row` is the result of redis_find.
 */
bool redis_check(const struct command_row *row, const struct resp_request *request,
                 const struct resp_writer *writer);

/* Returns the places of a request's keys; none if the number of arguments is wrong. */
struct key_places redis_key_places(const struct command_row *row,
                                   const struct resp_request *request);

/* Stores the places of at most `max` keys, and returns how many it stored. */
size_t redis_keys(const struct command_row *row, const struct resp_request *request, size_t *places,
                  size_t max);

/* Returns Redis Cluster's slot of a key: the CRC16 of the key, or of its part in braces, modulo
 * 16384. */
unsigned redis_slot(struct slice key);

/* Whether an argument may be a password of this or another server, which nobody else may see. It
 * looks at no argument behind `place`, and the request may be wrong. */
bool redis_is_secret(const struct slice *arguments, size_t place);

/* ---- describing commands: cmd_command.c, argument_spec.c ---- */

/* Answers HELP of a container. */
void redis_describe_container(const struct resp_request *request, const struct resp_writer *writer);

/* Answers COMMAND and its subcommands, and HELP of any container. The request has passed
 * redis_check. */
void redis_describe(const struct command_row *row, const struct resp_request *request,
                    const struct resp_writer *writer);

/* Appends the arguments in the form of COMMAND DOCS. The row has a syntax. */
void redis_put_arguments(const struct command_row *row, const struct resp_writer *writer);

/* ---- reading arguments ---- */

/* Compares an argument with `text`, which is in lower case. Upper and lower case are equal. */
static inline bool redis_argument_is(struct slice argument, const char *text)
{
    return slice_is_word(argument, text);
}

/* Reads the number of a database, or appends an error. */
bool redis_parse_database(struct slice argument, const struct resp_writer *writer,
                          uint8_t *ret_database);

/* As number_parse (base/number.h), but rejects negative numbers. */
bool redis_parse_number(struct slice argument, uint64_t *ret_number);

#endif
