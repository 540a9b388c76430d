/* HTTP/1.1 on a channel. The response is read while the request is sent, because a server that
 * refuses a request does not wait for the rest of it. */
#ifndef TOOLS_CONNECTION_HTTP_CHANNEL_H
#define TOOLS_CONNECTION_HTTP_CHANNEL_H

#include "tools/connection/channel.h"
#include "wire/http/http_response.h"

/* Streams the bodies. A callback that returns false ends the exchange. */
struct http_bodies {
    /* May append the next chunk of the request to `out`. */
    bool (*on_drained)(struct channel *channel);
    /* Gets the next chunk of the response. */
    bool (*on_body)(struct channel *channel, struct slice chunk);
};

/* Sends `out`, and waits until the response is complete or malformed. Returns false if the channel
 * or a callback fails first. `bodies` is NULL for CONNECT. */
bool channel_exchange_http(struct channel *channel, const struct http_bodies *bodies,
                           struct http_response *response);

#endif
