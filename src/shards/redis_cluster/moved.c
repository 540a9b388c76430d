#include "shards/redis_cluster/moved.h"

#include "redis/execute.h"
#include "shards/direct_port.h"
#include "shards/proxy/proxy.h"
#include "shards/shards.h"
#include "wire/peer_frames/script_request.h"

void moved_put_error(const struct client_connection *connection, unsigned slot,
                     const struct resp_writer *writer)
{
    if (connection->is_guest) {
        guest_put_moved(redis_of(connection), writer);
        return;
    }
    const struct front *front = connection->front;
    const unsigned shard = front->shards->directory->owners[slot];
    const struct member_address primary =
        direct_port_address(front, shard, shards_view(front->shards, shard).primary);
    /* Clients split the address at its last colon, and do not remove brackets. */
    (void)WITH_ERROR(0, writer, "MOVED %u %s:%u", slot, primary.host, primary.port);
}

/* The directory may be ahead of this server's state. */
static struct shard_state own_slots(const struct shards *shards)
{
    struct shard_state own = {.is_set = true};
    pins_copy(&own.pins, &shards->pins);
    for (unsigned slot = 0; slot <= SLOT_OF_FIRST_SHARD; slot++) {
        shard_state_set(&own, slot, shards->directory->owners[slot] == shards->number);
    }
    return own;
}

/* Appends an error if one of a request's commands has a foreign key. Unlike its arguments, they
 * include the keys that an EXEC watches. They begin at `offset` among those of the batch. */
static bool find_move(const struct client_connection *connection, const struct shard_state *own,
                      const struct redis_request *request, size_t offset, struct buf *error)
{
    const uint8_t *commands = redis_of(connection)->batch.commands.data + BATCH_HEADER_MAX + offset;
    const struct resp_writer writer = {.out = error, .version = 2};
    for (struct reader reader = reader_of(slice_of(commands, request->commands_size));
         reader.left > 0;) {
        const int slot = script_request_foreign_slot(reader_sized(&reader), own);
        /* A client would follow MOVED without its SELECT. */
        if (!connection->is_guest &&
            (slot == SLOT_OF_FIRST_SHARD || (slot >= 0 && request->database != 0))) {
            resp_error(&writer,
                       "ERR the key belongs to another shard, and databases 1 to 15 to shard 0");
        } else if (slot >= 0) {
            moved_put_error(connection, (unsigned)slot, &writer);
        }
        if (slot >= 0) {
            return true;
        }
    }
    return false;
}

/* The batch has been executed. A flush is repeated at all shards, but a transaction cannot be. */
static bool redirect_all_keys(struct client_connection *connection)
{
    struct pipeline_batch *batch = &redis_of(connection)->batch;
    for (size_t i = batch->answered; i < pipeline_batch_count(batch); i++) {
        const struct redis_request *request = &pipeline_batch_requests(batch)[i];
        if (request->kind == REPLY_EXEC) {
            pipeline_batch_answer(
                batch, i,
                slice_of_string("-UNKNOWN the cluster was split during the transaction, which may "
                                "have covered only shard 0\r\n"));
            pipeline_batch_tidy(batch);
            return true;
        }
    }
    return !proxy_may_use_batch(connection);
}

bool moved_redirect_batch(struct client_connection *connection)
{
    struct shards *shards = connection->front->shards;
    struct redis_connection *redis = redis_of(connection);
    struct pipeline_batch *batch = &redis->batch;
    shards_refresh(shards);
    if (shards->directory == NULL) {
        return false;
    }
    if ((batch->traits & TRAIT_ALL_KEYS) != 0) {
        return route_forwards(connection) && redirect_all_keys(connection);
    }
    const struct shard_state own = own_slots(shards);
    bool has_redirected = false;
    size_t offset = batch->answered_size;
    for (size_t i = batch->answered; i < pipeline_batch_count(batch);) {
        struct redis_request *request = &pipeline_batch_requests(batch)[i];
        struct buf error = {0};
        const bool has_moved =
            request->form.count > 0 && find_move(connection, &own, request, offset, &error);
        if (has_moved && route_forwards(connection)) {
            request->traits |= TRAIT_RELAYED;
            has_redirected = true;
        } else if (has_moved) {
            redis->transaction.has_failed_watch |=
                request->kind == REPLY_WATCH && !redis_is_moved(&error);
            pipeline_batch_answer(batch, i, buf_slice(&error));
            request->is_rejected = has_redirected = true;
        }
        buf_done(&error);
        offset += request->commands_size;
        i += 1 + request->queued_count;
    }
    pipeline_batch_tidy(batch);
    return has_redirected;
}

/* ---- after a split ---- */

static void redirect_blocked(struct client_connection *connection, const struct shard_state *own)
{
    const struct pipeline_batch *batch = &redis_of(connection)->batch;
    const struct redis_request *first = &pipeline_batch_requests(batch)[batch->answered];
    struct buf error = {0};
    if (find_move(connection, own, first, batch->answered_size, &error)) {
        redis_redirect_blocked(connection);
    }
    buf_done(&error);
}

static void unsubscribe_moved(struct redis_connection *redis, const struct shard_state *own)
{
    struct subscriber *subscriber = &redis->pubsub->subscriber;
    const struct list *all = &subscriber->subscriptions[CHANNEL_SHARD];
    struct buf text = {0};
    const struct resp_writer writer = {.out = &text, .version = redis->version};
    for (const struct list *at = all->next; at != all;) {
        /* The channel exists until the next pubsub_step. */
        const struct slice name =
            channel_name(CONTAINER_OF(at, struct subscription, of_subscriber)->channel);
        at = at->next;
        if (!shard_state_owns(own, key_slot(name))) {
            subscriptions_remove(&pubsub_of(redis->connection->front)->subscriptions, subscriber,
                                 CHANNEL_SHARD, name);
            resp_push(&writer, 3);
            resp_bulk_string(&writer, "sunsubscribe");
            resp_bulk(&writer, name);
            resp_integer(&writer, subscriber->counts[CHANNEL_SHARD]);
        }
    }
    if (text.size > 0) {
        pubsub_update_mode(redis);
        pubsub_send(redis->pubsub, buf_slice(&text));
    }
    buf_done(&text);
}

void moved_step(struct front *front)
{
    if (front->redis->slot_losses == front->shards->slot_losses) {
        return;
    }
    front->redis->slot_losses = front->shards->slot_losses;
    const struct shard_state own = own_slots(front->shards);
    const struct list *all = &front->clients->connections;
    for (const struct list *at = all->next; at != all;) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        at = at->next;
        if (connection->protocol != &redis_protocol || !connection_is_open(connection)) {
            continue;
        }
        redis_of(connection)->sent.may_have_moved = true;
        if (connection->caller.wait != 0) {
            redirect_blocked(connection, &own);
        }
        if (redis_of(connection)->pubsub != NULL && !route_forwards(connection) &&
            !connection->is_guest) {
            unsubscribe_moved(redis_of(connection), &own);
        }
    }
    tracking_forget_all(tracking_of(front));
    node_wake(front->node);
}
