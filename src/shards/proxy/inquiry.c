/*
 * An inquiry is a relay without a batch, whose rounds have one KV.GUEST request each. The guest
 * delays that request until it has the reply:
 *
 *     linearizable read ─► the handler's steps ─► the request is taken again, and gets the reply
 */
#include "shards/proxy/inquiry.h"

#include "base/memory.h"
#include "redis/state/resp/resp_client.h"
#include "shards/proxy/internal.h"

#include <stdlib.h>

/* ---- the client's server ---- */

struct inquiry {
    struct relay relay; /* It has a tunnel to each shard whose reply is outstanding. */
    struct io_timer *timer;
    struct buf replies[SHARDS_MAX]; /* RESP */
};

struct inquiry *inquiry_new(struct client_connection *connection, struct io_timer *timer)
{
    struct inquiry *inquiry = memory_new(1, sizeof *inquiry);
    inquiry->timer = timer;
    inquiry->relay = (struct relay){.connection = connection,
                                    .proxy = proxy_of(connection->front),
                                    .is_inquiry = true,
                                    .started_ms = front_now_ms(connection->front)};
    list_init(&inquiry->relay.due);
    return inquiry;
}

void inquiry_free(struct inquiry *inquiry)
{
    if (inquiry == NULL) {
        return;
    }
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        if (inquiry->relay.tunnels[shard] != NULL) {
            tunnel_free(inquiry->relay.tunnels[shard]);
        }
        buf_done(&inquiry->replies[shard]);
    }
    list_remove(&inquiry->relay.due);
    free(inquiry);
}

void inquiry_ask(struct inquiry *inquiry, unsigned shard, struct slice question)
{
    struct tunnel *tunnel = tunnel_to(&inquiry->relay, shard);
    struct buf *out = tunnel_add(tunnel, 0, false);
    guest_order_put(out, GUEST_INQUIRY, 0, 1);
    request_add(out, question);
    tunnel_send(tunnel);
    node_wake(inquiry->relay.connection->front->node);
}

bool inquiry_is_done(const struct inquiry *inquiry)
{
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        if (inquiry->relay.tunnels[shard] != NULL) {
            return false;
        }
    }
    return true;
}

void inquiry_step(struct relay *relay)
{
    struct inquiry *inquiry = CONTAINER_OF(relay, struct inquiry, relay);
    struct io *io = relay->connection->front->io;
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        struct tunnel *tunnel = relay->tunnels[shard];
        if (tunnel != NULL && tunnel_ready_count(tunnel) > 0) {
            buf_set(&inquiry->replies[shard], tunnel_take_reply(tunnel));
            tunnel_free(tunnel);
        } else if (tunnel != NULL && relay->must_close && tunnel->id == 0) {
            tunnel_free(tunnel);
        } else if (tunnel != NULL) {
            tunnel_tidy(tunnel, true);
        }
    }
    if (inquiry_is_done(inquiry)) {
        io_timer_set(io, inquiry->timer, io_now_us(io));
    }
}

bool inquiry_reply(const struct inquiry *inquiry, unsigned shard, struct slice *ret_text)
{
    struct slice bytes = buf_slice(&inquiry->replies[shard]);
    struct response reply;
    if (bytes.size == 0 || response_decode(&bytes, &reply) != 0) {
        *ret_text = slice_of_string("its leader has not replied");
        return false;
    }
    if (reply.type != '$') {
        (void)text_split(&reply.text, ' '); /* the error's code */
    }
    *ret_text = reply.text;
    return reply.type == '$';
}

/* ---- the shard's leader ---- */

void inquiries_set_handler(struct front *front, const struct inquiry_handler *handler)
{
    proxy_of(front)->inquiry_handler = handler;
}

static bool has_reply(struct client_connection *connection)
{
    struct guest *guest = redis_of(connection)->guest;
    return connection->ended ||
           guest->proxy->inquiry_handler->step(guest->inquiry, &guest->inquiry_reply);
}

static void on_read(struct client_connection *connection, const struct request *,
                    const struct result *result)
{
    static const struct redis_wait stepping = {.is_over = has_reply, .end = redis_end_delay};
    if (result->reply.status == 0) {
        redis_wait(connection, &stepping, 0);
    } else {
        redis_end_delay(connection);
    }
    node_wake(connection->front->node);
}

enum redis_taken inquiry_take(const struct handler_call *call, struct slice question)
{
    static const struct redis_wait reading = {.on_result = on_read};
    struct guest *guest = call->redis->guest;
    if (guest->proxy->inquiry_handler == NULL) {
        return WITH_ERROR(REDIS_TAKEN, call->writer,
                          "ERR its leader was built without the console");
    }
    if (!pipeline_batch_is_empty(&call->redis->batch)) {
        return REDIS_NEXT_BATCH;
    }
    if (guest->inquiry == NULL) {
        guest->inquiry = guest->proxy->inquiry_handler->begin(call->connection, question);
        redis_wait(call->connection, &reading, 0);
        call->connection->waiting++;
        submit_barrier(&call->connection->caller, 0, true);
        return REDIS_NEXT_BATCH;
    }
    if (guest->inquiry_reply.size > 0) {
        resp_bulk(call->writer, buf_slice(&guest->inquiry_reply));
    } else {
        resp_error(call->writer, "TRYAGAIN its leader cannot confirm that its keys are current");
    }
    inquiry_forget(guest);
    return REDIS_TAKEN;
}

void inquiry_forget(struct guest *guest)
{
    if (guest->inquiry != NULL) {
        guest->proxy->inquiry_handler->end(guest->inquiry);
        guest->inquiry = NULL;
    }
    buf_done(&guest->inquiry_reply);
}
