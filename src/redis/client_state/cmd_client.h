/* What CLIENT LIST (cmd_client.c) and CLIENT KILL (client_kill.c) share. */
#ifndef REDIS_CLIENT_STATE_CMD_CLIENT_H
#define REDIS_CLIENT_STATE_CMD_CLIENT_H

#include "redis/execute.h"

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
bool client_has_type(const struct client_connection *client, enum client_type type);

/* Returns the address of the port to which the client has connected. */
struct client_address client_local_address(const struct client_connection *client);

extern redis_function cmd_client_kill;

#endif
