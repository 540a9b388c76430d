/*
 * What the Redis protocol adds to the table of commands (store/commands/command_table.h): the
 * handlers of commands that a connection executes itself, and the checks of a request, with
 * redis-server's errors.
 */
#ifndef REDIS_STATE_HANDLERS_H
#define REDIS_STATE_HANDLERS_H

#include "redis/state/resp/resp_decode.h"
#include "redis/state/resp/resp_write.h"
#include "store/commands/command_table.h"
#include "store/users/accounts.h"

struct handler_call; /* redis/execute.h */

/* Redis lets clients send such a command while it loads its data, or has lost its primary. */
enum { ROW_ANY_TIME = ROW_LOADING | ROW_STALE };

/* The commands that features and scripts must recognise. A command needs an id only for that. */
enum redis_id {
    REDIS_OTHER,
    REDIS_FOR_STORE, /* The store executes the command, not the connection. */
    REDIS_ACL_DRYRUN,
    REDIS_ACL_GETUSER,
    REDIS_ACL_LIST,
    REDIS_ACL_USERS,
    REDIS_AUTH,
    REDIS_CLIENT_CACHING,
    REDIS_CLIENT_SETINFO,
    REDIS_CONFIG_SET,
    REDIS_DEBUG,
    REDIS_DISCARD,
    REDIS_ECHO,
    REDIS_EVAL,
    REDIS_EVAL_RO,
    REDIS_EVALSHA,
    REDIS_EVALSHA_RO,
    REDIS_FCALL,
    REDIS_FCALL_RO, /* The last of those that run a script; the first is REDIS_EVAL. */
    REDIS_FT_CONFIG,
    REDIS_EXEC,
    REDIS_FUNCTION_KILL,
    REDIS_FUNCTION_STATS,
    REDIS_HELLO,
    REDIS_INFO,
    REDIS_KV_FENCE,
    REDIS_KV_GUEST,
    REDIS_MULTI,
    REDIS_PING,
    REDIS_PSUBSCRIBE,
    REDIS_PUBLISH,
    REDIS_PUNSUBSCRIBE,
    REDIS_QUIT,
    REDIS_RESET,
    REDIS_SCRIPT_KILL,
    REDIS_SCRIPT_LOAD,
    REDIS_SELECT,
    REDIS_SPUBLISH,
    REDIS_SSUBSCRIBE,
    REDIS_SUBSCRIBE,
    REDIS_SUNSUBSCRIBE,
    REDIS_TIME,
    REDIS_UNSUBSCRIBE,
    REDIS_WATCH,
    REDIS_ID_COUNT,
};

/* These append the reply to the writer. The request has passed redis_check. */
typedef void redis_function(const struct handler_call *call);
typedef void redis_describe_function(const struct redis_index *index,
                                     const struct resp_request *request,
                                     const struct resp_writer *writer);

/* How the connection executes a command itself. Without a function or a refusal, a feature takes
 * the request by its id, as for MULTI and EVAL. */
struct redis_handler {
    redis_function *execute;
    redis_describe_function *describe; /* It needs only the table, so scripts can use it, too. */
    const char *refusal; /* why the command is always refused, and what to do instead */
    enum redis_id id;
};

#define HANDLER(...) (&(const struct redis_handler){__VA_ARGS__})

static inline enum redis_id redis_id(const struct command_row *row)
{
    return row->redis != NULL ? row->redis->id : REDIS_FOR_STORE;
}

static inline bool redis_runs_script(const struct command_row *row)
{
    return redis_id(row) >= REDIS_EVAL && redis_id(row) <= REDIS_FCALL_RO;
}

/* Whether a command may change anything. Publishing counts, because Redis replicates it. */
static inline bool redis_may_write(const struct command_row *row)
{
    return (row->flags & ROW_WRITES) != 0 || redis_id(row) == REDIS_PUBLISH ||
           redis_id(row) == REDIS_SPUBLISH ||
           (redis_runs_script(row) && (row->flags & ROW_READS) == 0);
}

/* The rows that the files in this directory define. */
extern const struct command_rows redis_command_rows;
extern const struct command_rows redis_container_rows;
extern const struct command_rows redis_refused_rows;

/* ---- checking a request ---- */

/*
 * Returns true if the command is known and has a valid number of arguments. Otherwise appends
 * redis-server's error. `row` is the result of redis_find.
 */
bool redis_check(const struct redis_index *index, const struct command_row *row,
                 const struct resp_request *request, const struct resp_writer *writer);

/* Whether the user may run a SORT with patterns, which can read any key. If not, appends
 * redis-server's error. */
bool accounts_check_sort(const struct accounts *accounts, const struct account *account,
                         const struct command_row *row, const struct resp_request *request,
                         const struct resp_writer *writer);

/* Appends an error with Redis 8's text for a request that the user may not make. */
void account_put_denial(const struct account *account, const struct command_row *row,
                        enum access_result result, const char *prefix,
                        const struct resp_writer *writer);

/* Stores the places of at most `max` keys, and returns how many it stored. */
size_t redis_keys(const struct command_row *row, const struct resp_request *request, size_t *places,
                  size_t max);

/* ---- describing commands: cmd_command.c, syntax.c ---- */

/* Replies to the HELP subcommand of a container. */
extern redis_describe_function redis_describe_container;

/* Appends the arguments in the form of COMMAND DOCS. The row has a syntax. */
void redis_put_arguments(const struct command_row *row, const struct resp_writer *writer);

/* ---- reading arguments ---- */

/* Reads the number of a database, or appends an error. */
bool redis_parse_database(struct slice argument, const struct resp_writer *writer,
                          uint8_t *ret_database);

/* As number_parse (base/number.h), but rejects negative numbers. */
bool redis_parse_number(struct slice argument, uint64_t *ret_number);

#endif
