/* What Redis and gRPC links share: a channel to the client port of one of a client's servers. */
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

/* Unless the channel is still up, connects to `server`. If that is empty, tries all servers, the
 * leader first, until `greet` succeeds on a new connection. Only a failure of the connection leads
 * to the next server. */
int link_open(struct channel *channel, const char *server, int (*greet)(struct channel *channel));

/* These two explain the failure to the client, close the channel, and return the status. */
int link_fail(struct channel *channel);
int link_fail_malformed(struct channel *channel);

/* Explains a refused login in the words of the native client, and returns KV_ERR_LOGIN. */
int link_fail_login(struct channel *channel);

#endif
