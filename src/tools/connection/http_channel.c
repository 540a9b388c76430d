#include "tools/connection/http_channel.h"

static bool take_response(struct channel *channel, const struct http_bodies *bodies,
                          struct http_response *response)
{
    struct reader reader = reader_of(buf_slice(&channel->in));
    while (response->state < RESPONSE_COMPLETE && reader.left > 0) {
        const struct slice chunk = http_response_next(response, &reader);
        if (chunk.size > 0 && bodies != NULL && !bodies->on_body(channel, chunk)) {
            return false;
        }
    }
    buf_clear(&channel->in);
    if (channel->failure == CHANNEL_CLOSED) {
        http_response_close(response);
    }
    return true;
}

bool channel_exchange_http(struct channel *channel, const struct http_bodies *bodies,
                           struct http_response *response)
{
    uint64_t since_us = io_clock_us(channel->io);
    while (response->state < RESPONSE_COMPLETE) {
        if (bodies != NULL && channel_is_drained(channel)) {
            if (!bodies->on_drained(channel)) {
                return false;
            }
            since_us = channel->out.size > 0 ? io_clock_us(channel->io) : since_us;
        }
        if (!channel_wait(channel, since_us) || !take_response(channel, bodies, response)) {
            return false;
        }
    }
    return true;
}
