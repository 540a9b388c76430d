/*
 * The activity report of this server: the busiest keys, prefixes and clients, and a breakdown of
 * memory usage (size_report.h).
 *
 * A server counts only while the report is being polled: each poll (a "look") keeps it counting for
 * a few seconds. It samples the requests and scales up the counts. A look returns the counts of the
 * window since the previous look:
 *
 *     look ──window──► look ──window──► look ──► ... ──► nobody looks: all memory is freed
 *      │                │ of the first window
 *      └ begins         └ begins the second one
 */
#ifndef SERVER_CONNECTIONS_ACTIVITY_H
#define SERVER_CONNECTIONS_ACTIVITY_H

#include "server/connections/connections.h"
#include "wire/native_frames/activity.h"

struct activity; /* front->activity; NULL while the report is not being polled */

/* Counts the keys of a command, or of all commands in a batch. Call it only while front->activity
 * is set. `name` is the client's name, or empty. */
void activity_note(const struct client_connection *connection, struct slice name,
                   struct slice command);

/* The same for one key of etcd's keyspace. */
void activity_note_etcd_key(const struct client_connection *connection, struct slice name,
                            struct slice key, bool is_write);

/* Counts the keys that a script may change. `keys` has the size and the bytes of each. */
void activity_note_script(const struct client_connection *connection, struct slice name,
                          uint8_t database, struct slice keys);

/* Returns the report for the connection's user, without the request's id. The entries are written
 * to `entries`. The busiest keys and prefixes of etcd get the database `etcd_database`. */
struct activity_response activity_look(const struct client_connection *connection,
                                       uint32_t etcd_database, struct buf *entries);

/* Call it after activity_look. Restarts the memory scan unless it was restarted since the client
 * connected, so that the client's later reports do not show keys that it deleted before. */
void activity_refresh_sizes(const struct client_connection *connection);

/* Continues the memory scan, and stops counting once polling has stopped. Call it once per turn. */
void activity_step(struct kvapp_node *node);
/* Returns when the counting ends, or UINT64_MAX. */
uint64_t activity_next_us(struct kvapp_node *node);

void activity_free(struct activity *activity);

#endif
