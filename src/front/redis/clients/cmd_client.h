/* What CLIENT LIST (cmd_client.c) and CLIENT KILL (client_kill.c) share. */
#ifndef FRONT_REDIS_CLIENTS_CMD_CLIENT_H
#define FRONT_REDIS_CLIENTS_CMD_CLIENT_H

#include "front/redis/execute.h"

enum client_type {
    CLIENT_ANY,
    CLIENT_NORMAL,
    CLIENT_PUBSUB,
    CLIENT_REPLICA,
    CLIENT_MASTER, /* matches no client */
};

/* Returns false if there is no such type; then it has appended an error. */
bool client_read_type(struct slice name, const struct resp_writer *writer,
                      enum client_type *ret_type);
bool client_has_type(const struct redis_connection *redis, enum client_type type);

/* Returns the next Redis client after `at` in the list of all connections, or NULL. */
struct client_connection *client_next(const struct list *all, const struct list **at);

extern redis_function cmd_client_kill;

#endif
