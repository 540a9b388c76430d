/* PUBLISH and SPUBLISH requests that are larger than other requests of a connection may be. */
#include "front/redis/pubsub/pubsub.h"

#include "front/front.h"
#include "front/redis/connection.h"
#include "redis/message_limit.h"

bool pubsub_check_request(const struct front *front, const struct resp_request *request,
                          const struct resp_writer *writer)
{
    const struct slice channel = request->arguments[1];
    const struct slice text = request->arguments[2];
    if (!message_limit_check(channel, text, writer)) {
        return false;
    }
    if (channel.size + text.size > RESP_REQUEST_SIZE_MAX &&
        view_level(front->node) < LEVEL_MESSAGE_PARTS) {
        resp_error(writer,
                   "ERR a message of more than %d bytes needs feature level %d: upgrade all "
                   "servers, then run `kvapp client upgrade finish`",
                   RESP_REQUEST_SIZE_MAX, LEVEL_MESSAGE_PARTS);
        return false;
    }
    return true;
}

void pubsub_shorten_request(struct redis_connection *redis, const struct resp_request *request)
{
    enum { SHOWN_SIZE = 64 };
    struct buf *text = &redis->connection->front->redis->pubsub.text;
    const struct resp_writer writer = {.out = text, .version = 2};
    struct buf shown = {0};
    buf_clear(text);
    resp_array(&writer, request->count);
    for (size_t i = 0; i < request->count; i++) {
        const struct slice argument = request->arguments[i];
        buf_clear(&shown);
        if (argument.size <= CHANNEL_NAME_MAX) {
            buf_append_slice(&shown, argument);
        } else {
            buf_append(&shown, argument.data, SHOWN_SIZE);
            buf_print(&shown, "... (%zu more bytes)", argument.size - SHOWN_SIZE);
        }
        resp_bulk(&writer, buf_slice(&shown));
    }
    buf_done(&shown);
    redis->request_text = buf_slice(text);
}
