/* The Redis protocol on a channel. */
#ifndef TOOLS_CONNECTION_RESP_CHANNEL_H
#define TOOLS_CONNECTION_RESP_CHANNEL_H

#include "redis/state/resp/resp_client.h"
#include "tools/connection/channel.h"

struct decimal {
    char text[24];
};

/* Formats a number for WORDS. The result of the call lives until the end of the statement. */
struct decimal decimal(uint64_t number);

/* Closes the previous connection, connects to host:port and logs in. */
bool channel_open(struct channel *channel, const char *address);

/* Returns the next reply if it has arrived. A reply is valid until the io runs again. */
bool channel_poll(struct channel *channel, struct response *ret_reply);
/* Waits for the next reply. An error reply is not a failure. */
bool channel_read(struct channel *channel, struct response *ret_reply);
/* Sends a command, as in channel_call(channel, WORDS("GET", "a"), &reply), and reads a reply. */
bool channel_call(struct channel *channel, const char *const *words, struct response *ret_reply);
/* The same, but an error reply is a failure. Retries transient errors until the timeout, so the
 * request must be idempotent. */
bool channel_demand(struct channel *channel, const char *const *words, struct response *ret_reply);

/* Whether the error is caused by a failover or a restart, so that a retry can succeed. */
bool error_is_transient(const struct response *reply);

#endif
