/*
 * Some messages arise only in one shard: keyspace notifications, those of SPUBLISH, and the
 * invalidations of BCAST. So a client's guests listen for it there, and push what they hear through
 * their tunnels. While a shard has no leader, its messages are lost, and caches are flushed.
 */
#include "shards/proxy/internal.h"

#include "redis/state/resp/resp_client.h"

static const char events_prefix[] = "__key"; /* of "__keyspace@" and "__keyevent@" */

/* Whether a subscription may get messages that only the shard has. */
static bool concerns(const struct shards *shards, unsigned shard, enum channel_kind kind,
                     struct slice name)
{
    if (shard == shards->number || kind == CHANNEL_SHARD) {
        return shard != shards->number && shards->directory->owners[key_slot(name)] == shard;
    }
    size_t same = 0;
    while (same < name.size && events_prefix[same] != '\0' &&
           name.data[same] == (uint8_t)events_prefix[same]) {
        same++;
    }
    return events_prefix[same] == '\0' || (kind == CHANNEL_PATTERN && same < name.size &&
                                           byte_is_one_of(name.data[same], "*?[\\"));
}

static bool is_broadcast(const struct redis_connection *redis)
{
    return redis->tracking != NULL && redis->tracking->is_broadcast;
}

/* ---- telling the guests ---- */

static void put_subscription(struct buf *out, enum channel_kind kind, struct slice name,
                             bool is_subscribed)
{
    guest_order_put(out, is_subscribed ? GUEST_SUBSCRIBE : GUEST_UNSUBSCRIBE, kind, 1);
    request_add(out, name);
}

static void put_prefixes(struct buf *out, const struct redis_connection *redis)
{
    struct buf prefixes = {0};
    size_t count = 0;
    if (is_broadcast(redis)) {
        LIST_EACH (const struct prefix_client, one, &redis->tracking->prefixes, of_client) {
            request_add(&prefixes, tracked_prefix_text(one->prefix));
            count++;
        }
    }
    guest_order_put(out, GUEST_BROADCAST, count > 0 && redis->tracking->is_no_loop, count);
    buf_append_slice(out, buf_slice(&prefixes));
    buf_done(&prefixes);
}

/* Appends all that the client listens to at a shard. */
static void put_all(struct buf *out, const struct client_connection *connection, unsigned shard)
{
    const struct shards *shards = connection->front->shards;
    const struct redis_connection *redis = redis_of(connection);
    if (!route_forwards(connection) || shard == shards->number) {
        return;
    }
    if (is_broadcast(redis)) {
        put_prefixes(out, redis);
    }
    for (unsigned kind = 0; redis->pubsub != NULL && kind < CHANNEL_KINDS; kind++) {
        const struct list *all = &redis->pubsub->subscriber.subscriptions[kind];
        LIST_EACH (const struct subscription, subscription, all, of_subscriber) {
            if (concerns(shards, shard, kind, channel_name(subscription->channel))) {
                put_subscription(out, kind, channel_name(subscription->channel), true);
            }
        }
    }
}

static void put_sync(struct tunnel *tunnel)
{
    guest_order_put(&tunnel->preface, GUEST_SYNC, 0, 0);
    tunnel->sync_count++;
    tunnel->needs_sync = false;
}

void mirrors_restore(struct tunnel *tunnel)
{
    const size_t size_before = tunnel->preface.size;
    put_all(&tunnel->preface, tunnel->relay->connection, tunnel->shard);
    tunnel->is_mirror = tunnel->preface.size > size_before;
    if (tunnel->needs_sync || tunnel->owes_flush) {
        put_sync(tunnel);
    }
}

/* Returns the tunnel to a shard at which the client begins to listen to something. */
static struct tunnel *begin_mirror(struct client_connection *connection, unsigned shard)
{
    struct tunnel *tunnel = tunnel_to(relay_of(connection), shard);
    tunnel->is_mirror = tunnel->needs_sync = true;
    return tunnel;
}

/* Returns the tunnel to a shard at which the client may listen, or NULL. */
static struct tunnel *find_mirror(const struct client_connection *connection, unsigned shard)
{
    const struct relay *relay = redis_of(connection)->relay;
    struct tunnel *tunnel = relay == NULL ? NULL : relay->tunnels[shard];
    return tunnel != NULL && tunnel->is_mirror ? tunnel : NULL;
}

static size_t shard_count(const struct client_connection *connection)
{
    const struct shard_directory *directory = connection->front->shards->directory;
    return directory == NULL ? 0 : directory->count;
}

void mirrors_on_subscription(struct client_connection *connection, enum channel_kind kind,
                             struct slice name, bool is_subscribed)
{
    for (unsigned shard = 0; shard < shard_count(connection); shard++) {
        struct tunnel *tunnel = !concerns(connection->front->shards, shard, kind, name) ? NULL
                                : is_subscribed ? begin_mirror(connection, shard)
                                                : find_mirror(connection, shard);
        if (tunnel != NULL) {
            put_subscription(&tunnel->preface, kind, name, is_subscribed);
            tunnel_send(tunnel);
        }
    }
}

void mirrors_on_tracking(struct client_connection *connection)
{
    for (unsigned shard = 0; shard < shard_count(connection); shard++) {
        struct tunnel *tunnel = shard == connection->front->shards->number ? NULL
                                : is_broadcast(redis_of(connection))
                                    ? begin_mirror(connection, shard)
                                    : find_mirror(connection, shard);
        if (tunnel != NULL) {
            put_prefixes(&tunnel->preface, redis_of(connection));
            tunnel->owes_flush |= !tunnel->relay->proxy->carriers[shard].is_ready &&
                                  tunnel->relay->proxy->carriers[shard].is_wanted;
            tunnel_send(tunnel);
        }
    }
}

bool mirrors_are_synced(struct client_connection *connection)
{
    bool are_synced = true;
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        struct tunnel *tunnel = find_mirror(connection, shard);
        if (tunnel != NULL && tunnel->needs_sync && tunnel->id != 0) {
            put_sync(tunnel);
            tunnel_send(tunnel);
        }
        are_synced &= tunnel == NULL || (!tunnel->needs_sync && tunnel->sync_count == 0);
    }
    return are_synced;
}

static void extend(struct client_connection *connection, unsigned shard)
{
    struct buf orders = {0};
    put_all(&orders, connection, shard);
    if (orders.size > 0) {
        struct tunnel *tunnel = begin_mirror(connection, shard);
        tunnel->owes_flush = true;
        if (tunnel->id != 0) {
            mirrors_restore(tunnel);
        }
        tunnel_send(tunnel);
    }
    buf_done(&orders);
}

void mirrors_step(struct proxy *proxy)
{
    const struct shards *shards = &proxy->server->shared;
    const struct list *all = &front_of(proxy->server->host.node)->clients->connections;
    const size_t count = shards->directory->count;
    if (shards->has_direct_port && !proxy->had_direct_port) {
        proxy->mirrored_count = 0; /* The client port has begun to forward. */
    }
    proxy->had_direct_port = shards->has_direct_port;
    for (; proxy->mirrored_count < count; proxy->mirrored_count++) {
        LIST_EACH (struct client_connection, connection, all, link) {
            if (connection->protocol == &redis_protocol && connection_is_open(connection)) {
                extend(connection, (unsigned)proxy->mirrored_count);
            }
        }
    }
    proxy->mirrored_count = count;
}

/* ---- pushes ---- */

void mirrors_flush_cache(struct relay *relay)
{
    if (redis_of(relay->connection)->tracking != NULL) {
        buf_print(&relay->pushes, ">2\r\n$10\r\ninvalidate\r\n_\r\n");
    }
}

void mirrors_take_push(struct tunnel *tunnel)
{
    const struct slice push = buf_slice(&tunnel->push);
    if (slice_equal_string(push, GUEST_SYNCED)) {
        tunnel->sync_count -= tunnel->sync_count > 0;
        if (tunnel->owes_flush) {
            mirrors_flush_cache(tunnel->relay);
        }
        tunnel->owes_flush = false;
    } else if (slice_equal_string(push, GUEST_LACKS_SCRIPT)) {
        tunnel->scripts.size = tunnel->shared_size = 0;
    } else if (slice_has_prefix(push, slice_of_string(GUEST_FIXED_IDS))) {
        struct slice string = slice_after(push, strlen(GUEST_FIXED_IDS));
        struct response ids = {0};
        (void)response_decode(&string, &ids);
        tunnel_take_ids(tunnel, ids.text);
    } else {
        buf_append_slice(&tunnel->relay->pushes, push);
    }
    redis_clear_buffer(&tunnel->push);
}

/* `push` begins like an array. The client may have stopped listening since it was sent. */
static void deliver(struct redis_connection *redis, uint8_t *push, size_t size)
{
    struct response array = {0};
    (void)response_decode(&(struct slice){push, size}, &array);
    const struct slice word = response_next(&array).text;
    if (slice_equal_string(word, "invalidate")) {
        if (redis->tracking != NULL && array.text.size > 0) {
            tracking_tell(redis->tracking,
                          array.text.data[0] == '_' ? slice_of(NULL, 0) : array.text);
        }
        return;
    }
    const enum channel_kind kind = slice_equal_string(word, "pmessage")   ? CHANNEL_PATTERN
                                   : slice_equal_string(word, "smessage") ? CHANNEL_SHARD
                                                                          : CHANNEL_PLAIN;
    if (redis->pubsub != NULL &&
        subscriptions_has(&pubsub_of(redis->connection->front)->subscriptions,
                          &redis->pubsub->subscriber, kind, response_next(&array).text)) {
        push[0] = redis->version >= 3 ? '>' : '*';
        pubsub_check_rules(redis->pubsub);
        pubsub_send(redis->pubsub, slice_of(push, size));
    }
}

void mirrors_deliver(struct relay *relay)
{
    for (size_t at = 0; at < relay->pushes.size;) {
        const size_t size =
            resp_scan(&(struct resp_scanner){0}, slice_after(buf_slice(&relay->pushes), at));
        relay->pushes.data[at] = '*';
        deliver(redis_of(relay->connection), relay->pushes.data + at, size);
        at += size;
    }
    redis_clear_buffer(&relay->pushes);
}
