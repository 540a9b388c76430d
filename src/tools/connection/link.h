/* Code shared by Redis and gRPC links: a channel to the client port of one server. */
#ifndef TOOLS_CONNECTION_LINK_H
#define TOOLS_CONNECTION_LINK_H

#include "client/client.h"
#include "tools/connection/channel.h"

/* Returns a closed channel with the client's event loop, TLS, timeout and interrupt check. */
struct channel link_channel(struct kvapp_client *client);

static inline struct kvapp_client *link_client(const struct channel *channel)
{
    return channel->context;
}

/* Connects to `server`, unless the channel is still up. If `server` is empty, tries all servers,
 * the leader first, until `greet` succeeds on a new connection. Moves on to the next server only
 * after a connection error or a timeout. */
int link_open(struct channel *channel, const char *server, int (*greet)(struct channel *channel));

/* Both set kvapp_client_error, close the channel, and return the status. */
int link_fail(struct channel *channel);
int link_fail_malformed(struct channel *channel);

/* Reports a rejected login with the native client's message, and returns KV_ERR_LOGIN. */
int link_fail_login(struct channel *channel);

#endif
