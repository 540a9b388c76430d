/*
 * The audit log: one line of JSON for each event. The embedding program stores the lines.
 *
 *     {"time": "2026-03-01T08:30:00.125Z", "node": 1, "event": "write",
 *      "address": "10.0.0.5:49152", "user": "alice", "command": "put", "database": 0,
 *      "key": "user:7", "revision": 1234}
 *
 * A request is recorded when it ends, so that the record has its outcome: call an audit_expect_
 * function first, and audit_ended at the end. Writes are recorded only for keys that have a prefix
 * in the option audit_keys.
 *
 * The console's writes are recorded whatever their keys, and twice: also before they are submitted,
 * with "pending": true. So a write has a record even if the server dies before it knows the
 * outcome.
 */
#ifndef SERVER_CONNECTIONS_AUDIT_H
#define SERVER_CONNECTIONS_AUDIT_H

#include "base/hash_table.h"
#include "server/connections/connections.h"
#include "wire/native_frames/admin.h"

/* Begins a record about a client. Returns NULL if the audit log is off; the following functions
 * accept a NULL record. */
struct buf *audit_begin(const struct client_connection *connection, const char *event);
void audit_text(struct buf *record, const char *name, struct slice text);
void audit_number(struct buf *record, const char *name, uint64_t number);
/* Emits the record, and frees it. */
void audit_end(const struct client_connection *connection, struct buf *record);

/* The same for an event of the server itself, which has no client. */
struct buf *audit_begin_own(const struct front *front, const char *event);
void audit_end_own(const struct front *front, struct buf *record);

/* Records that a client's user may not use something: a "command", "key" or "channel". */
void audit_refusal(const struct client_connection *connection, const char *kind, struct slice name);

/* Records that a client has changed an option of the server, or tried to. */
void audit_option(const struct client_connection *connection, struct slice name, struct slice value,
                  int status);

/* Requests that will be recorded when they end. */
struct audit {
    struct hash_table expected; /* struct expected_end */
};

void audit_done(struct audit *audit);

/* `part` is the place of the command in a request that has several parts, such as scripts and
 * transactions, and whose reply is that of a batch. It is AUDIT_WHOLE for other requests. */
#define AUDIT_WHOLE UINT32_MAX

void audit_expect_write(struct client_connection *connection, const struct request *request,
                        uint32_t part, struct slice command);
/* Like audit_expect_write, for a key that the client has passed to a script. */
void audit_expect_key(struct client_connection *connection, const struct request *request,
                      uint32_t part, const char *command, uint8_t database, struct slice key);
/* The same for a key of etcd's keyspace, or for a range if it has an end. */
void audit_expect_range(struct client_connection *connection, const struct request *request,
                        const char *command, struct slice key, struct slice end);
/* The same for a change of etcd's users or roles. */
void audit_expect_user(struct client_connection *connection, const struct request *request,
                       const char *command, struct slice name);
void audit_expect_admin(struct client_connection *connection, const struct request *request,
                        const struct admin_request *admin);
/* Call it for every request that ends. */
void audit_ended(struct client_connection *connection, const struct request *request,
                 const struct result *result);

#endif
