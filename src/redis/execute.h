/*
 * Commands that a connection executes itself, without a command of the store.
 *
 * The row of such a command is defined next to its function, in the file of its group:
 * cmd_connection.c, cmd_server.c, cmd_cluster.c ... This header has what these files share.
 */
#ifndef REDIS_EXECUTE_H
#define REDIS_EXECUTE_H

#include "base/pause.h"
#include "redis/connection.h"
#include "redis/state/secrets.h"

#include <stdint.h>

/* What a redis_function gets. It is valid until the function returns. */
struct handler_call {
    struct client_connection *connection;
    struct redis_connection *redis; /* of the connection */
    struct front *front;
    const struct command_row *row;
    const struct resp_request *request;
    const struct resp_writer *writer;
};

/* Replies OK. For commands that are no-ops in kvapp. */
extern redis_function cmd_ok;

/* Executes a request whose command is not for the store. */
void redis_execute(struct client_connection *connection, const struct command_row *row,
                   const struct resp_request *request, const struct resp_writer *writer);

/* Returns what identifies a request if it crashes the server. */
static inline struct raw_request redis_words(const struct command_row *row,
                                             const struct resp_request *request)
{
    return (struct raw_request){
        .name = row->name, .at = request->arguments, .count = request->count};
}

/* Whether a command needs the store: it reads or writes keys, or runs a script. */
static inline bool redis_needs_store(const struct command_row *row)
{
    return redis_id(row) == REDIS_FOR_STORE || redis_runs_script(row);
}

/* If this server does not lead and must not forward writes (--redis-writes), appends the error that
 * sends the client to the leader, and returns true. */
bool redis_redirect_write(const struct client_connection *connection, const struct command_row *row,
                          const struct resp_request *request, const struct resp_writer *writer);

/* Whether the request has an argument at `place` that equals `text`: see slice_is_word. */
static inline bool argument_is(const struct resp_request *request, size_t place, const char *text)
{
    return place < request->count && slice_is_word(request->arguments[place], text);
}

/* Appends redis-server's error about a subcommand that is unknown or has too many arguments.
 * `command` is in upper case. */
void refuse_subcommand(const struct resp_request *request, const char *command,
                       const struct resp_writer *writer);

/* Returns the arguments that logs must not show. `row` is NULL for an unknown command. */
struct request_secrets redis_secrets_of(const struct front *front, const struct command_row *row,
                                        const struct resp_request *request);

/* Appends a number as a string, as Redis does in some replies. */
void put_number_string(const struct resp_writer *writer, uint64_t number);

/* For a `before` hook: replaces the client's request with another one. */
void redis_substitute(struct handler_call *call, struct resp_request request);

/* Builds a request from the `count` words in `first` and the size-prefixed words in `rest`. It is
 * valid until the next call. */
struct resp_request redis_prepared_request(struct front *front, const struct slice *first,
                                           size_t count, struct slice rest);

/* Appends the text as a verbatim string, and frees it. */
void put_text_and_free(const struct resp_writer *writer, struct buf *text);

/* ---- cmd_acl.c ---- */

/* Prepares an ACL SETUSER for the log: removes plaintext passwords, and rejects rules that are
 * invalid whatever the user's state. Returns false after it has appended an error. The request is
 * valid until the next one. */
bool acl_prepare(struct client_connection *connection, struct resp_request *request,
                 const struct resp_writer *writer);

/* ---- login_redis.c ---- */

/* Appends the error for a connection that protected mode denies, and returns false. */
bool login_put_denial(const struct client_connection *connection, const char *prefix,
                      const struct resp_writer *writer);

/* AUTH and HELLO. Appends an error and returns false if the login is refused. */
bool login_with(struct client_connection *connection, const struct resp_request *request,
                struct slice name, struct slice password, const struct resp_writer *writer);

/* See user_changed in server/connections/connections.h. */
void login_redis_renew(struct client_connection *connection, bool has_new_rules, bool is_gone);

/* Records in ACL LOG and the audit log that the user lacks a permission. */
void login_note_denial(struct client_connection *connection, const char *missing,
                       struct slice object);

/* ---- redis/client_state/cmd_client.c, redis/client_state/pause.c ---- */

/* Appends what CLIENT INFO tells about a connection, without the end of the line. */
void client_describe(const struct client_connection *connection, struct buf *out);

extern const char client_unblocked_text[]; /* the error of CLIENT UNBLOCK with ERROR */

/* Appends an error and returns false if the name is too long, or contains spaces or special
 * characters. */
bool client_set_name(struct redis_connection *redis, struct slice name,
                     const struct resp_writer *writer);

/* ---- redis/client_state/monitor.c: the commands of scripts, on the leader ---- */

/* Keeps the line for a command until its script has ended. */
void monitor_script_called(struct front *front, uint8_t database,
                           const struct resp_request *request);

/* Shows the kept lines if the run counts, and otherwise drops them. */
void monitor_script_ended(struct front *front, bool counts);

/* ---- redis/administration/cmd_admin.c ---- */

extern redis_function cmd_save;

/* Returns when this server took its newest snapshot, as Unix time. Without one, that is when it
 * started, as in Redis. */
uint64_t last_save_s(const struct front *front);

/* ---- redis/administration/cmd_debug.c ---- */

/* Whether `text` is one of DEBUG's built-in scripts. These bypass the user's ACL rules, so the user
 * only needs the permission for DEBUG. */
bool debug_owns_script(struct slice text);

/* ---- redis/administration/cmd_config.c ---- */

extern redis_function cmd_config_set;

/* ---- cmd_pubsub.c ---- */

/* Call it after the number of subscriptions or the protocol version has changed. */
void pubsub_update_mode(struct redis_connection *redis);

/* ---- cmd_wait.c ---- */

/* CLIENT UNBLOCK: ends a waiting WAIT with an error, or as if its time were up. Returns false if
 * the client is in no WAIT. */
bool wait_unblock(struct client_connection *connection, bool is_error);

/* ---- cmd_transactions.c ---- */

/* Records the revisions of a WATCH's keys from the store's replies, and writes the reply to the
 * WATCH. */
void watch_note_revisions(struct redis_connection *redis, const struct resp_request *request,
                          struct store_replies *replies, const struct resp_writer *writer);

/* Appends the reply to an EXEC that was refused with this error. */
void transaction_put_aborted(struct slice error, const struct resp_writer *writer);

static inline bool redis_is_moved(const struct buf *reply)
{
    return slice_has_prefix(buf_slice(reply), slice_of_string("-MOVED "));
}

#endif
