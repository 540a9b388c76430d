/*
 * All connections of a server, whatever their port and protocol, as CLIENT LIST shows them and
 * CLIENT KILL selects them. A connection is indexed from when it is accepted until it is freed.
 */
#ifndef SERVER_CONNECTIONS_CLIENT_INDEX_H
#define SERVER_CONNECTIONS_CLIENT_INDEX_H

#include "base/bytes.h"
#include "base/hash_table.h"
#include "base/list.h"

struct client_connection;

struct client_index {
    struct list all; /* in the order of the ids */
    struct hash_table ids;
    struct hash_table addresses;
    uint64_t last_id;
};

/* The part of a connection that belongs to the index. */
struct client_index_entry {
    struct list link;
    struct hash_node by_id;
    struct hash_node by_address;
    struct buf users;    /* the names of client_note_user, each followed by NUL */
    size_t last_user;    /* the offset of the most recent name */
    bool has_many_users; /* Some names did not fit, so the connection matches every user. */
};

void client_index_init(struct client_index *index);
void client_index_done(struct client_index *index);

/* Assigns the connection's id. Its stream must be open. */
void client_index_add(struct client_connection *connection);
void client_index_remove(struct client_connection *connection);

/* Returns the open connection with this id, or NULL. */
struct client_connection *client_index_find(const struct client_index *index, uint64_t id);

/* Returns the next open connection after `previous` (NULL: the first), or NULL. Unless `address` is
 * NULL, returns only connections from that address. `previous` may have been aborted. */
struct client_connection *client_index_next(const struct client_index *index,
                                            const struct slice *address,
                                            const struct client_connection *previous);

/* Records that the user has authenticated a request. This is for etcd and HTTP, where each request
 * has its own credentials, so that one connection can carry the requests of several users. */
void client_note_user(struct client_connection *connection, struct slice name);
void client_forget_users(struct client_connection *connection);

/* Whether client_note_user was called. */
bool client_has_noted_users(const struct client_connection *connection);

/* Returns the name of the connection's most recent user. */
const char *client_user(const struct client_connection *connection);

/* Whether the connection is logged in as this user, or has carried one of its requests. */
bool client_has_user(const struct client_connection *connection, struct slice name);

#endif
