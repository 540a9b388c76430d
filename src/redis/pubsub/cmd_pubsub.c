/*
 * Redis's "pubsub" commands. pubsub.c delivers the messages. A row's variant is the channel_kind.
 */
#include "redis/pubsub/pubsub.h"

#include "base/glob.h"
#include "redis/execute.h"
#include "redis/members.h"
#include "redis/pubsub/confirmation.h"
#include "redis/pubsub/large_publish.h"
#include "redis/state/message_limit.h"
#include "server/connections/front.h"
#include "server/route.h"

static struct subscriptions *subscriptions_of(const struct front *front)
{
    return &front->redis->pubsub.subscriptions;
}

/* ---- the state of a connection ---- */

bool pubsub_has_subscriptions(const struct redis_connection *redis)
{
    const struct pubsub_client *client = redis->pubsub;
    uint32_t count = 0;
    for (size_t kind = 0; client != NULL && kind < CHANNEL_KINDS; kind++) {
        count += client->subscriber.counts[kind];
    }
    return count > 0;
}

void pubsub_update_mode(struct redis_connection *redis)
{
    if (redis->mode != REDIS_MODE_MULTI) {
        redis->mode = pubsub_has_subscriptions(redis) && pubsub_version(redis) < 3
                          ? REDIS_MODE_SUBSCRIBED
                          : REDIS_MODE_NORMAL;
    }
}

static void reset(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    if (redis->pubsub != NULL) {
        subscriptions_remove_all(subscriptions_of(redis->connection->front),
                                 &redis->pubsub->subscriber);
        node_wake(redis->connection->front->node);
    }
    pubsub_update_mode(redis);
}

static char listens(const struct redis_connection *redis)
{
    return pubsub_has_subscriptions(redis) ? 'P' : 0;
}

/* Whether the user may still have everything that the connection has subscribed to. */
static bool may_listen(const struct redis_connection *redis, const struct account *account)
{
    for (unsigned kind = 0; redis->pubsub != NULL && kind < CHANNEL_KINDS; kind++) {
        const struct list *all = &redis->pubsub->subscriber.subscriptions[kind];
        LIST_EACH (const struct subscription, subscription, all, of_subscriber) {
            if (!user_may_subscribe(account->user, channel_name(subscription->channel),
                                    kind == CHANNEL_PATTERN)) {
                return false;
            }
        }
    }
    return true;
}

/* ---- subscribing ---- */

/* Appends a confirmation with the number of subscriptions. Shard channels are counted apart. */
static void put_confirmation(const struct handler_call *call, const struct subscriber *subscriber,
                             const struct slice *name)
{
    const struct resp_writer *writer = call->writer;
    const uint32_t *counts = subscriber->counts;
    resp_push(writer, 3);
    resp_bulk_string(writer, call->row->name);
    if (name == NULL) {
        resp_null(writer);
    } else {
        resp_bulk(writer, *name);
    }
    resp_integer(writer, call->row->variant == CHANNEL_SHARD
                             ? counts[CHANNEL_SHARD]
                             : counts[CHANNEL_PLAIN] + counts[CHANNEL_PATTERN]);
}

static void tell_shards(const struct handler_call *call, struct slice name, bool is_subscribed)
{
    if (route_forwards(call->connection)) {
        call->front->redis->relaying->on_subscription(call->connection, call->row->variant, name,
                                                      is_subscribed);
    }
}

/* The other servers store the channels, too, so the limit does not depend on free memory. */
static bool has_memory(const struct front *front, const struct slice *names, size_t count)
{
    enum { SHARES = 8, SUBSCRIPTION_COST = 256, PATTERN_COST = 192 };
    const struct subscriptions *subscriptions = &front->redis->pubsub.subscriptions;
    uint64_t size = subscriptions->names_size +
                    (subscriptions->table.count + count) * SUBSCRIPTION_COST +
                    subscriptions->patterns.count * PATTERN_COST;
    for (size_t i = 0; i < count; i++) {
        size += names[i].size;
    }
    return size / SHARES <= memory_share(front->memory, UINT64_MAX);
}

static void cmd_subscribe(const struct handler_call *call)
{
    const enum channel_kind kind = call->row->variant;
    struct redis_connection *redis = call->redis;
    struct subscriptions *subscriptions = subscriptions_of(call->front);
    struct subscriber *subscriber = &pubsub_client_of(redis)->subscriber;
    const struct slice *names = call->request->arguments + 1;
    const size_t count = call->request->count - 1;
    for (size_t i = 0; i < count; i++) {
        if (names[i].size > CHANNEL_NAME_MAX) {
            resp_error(call->writer, "ERR a channel or pattern can have at most %d bytes",
                       CHANNEL_NAME_MAX);
            return;
        }
    }
    if (!has_memory(call->front, names, count)) {
        resp_error(call->writer, "OOM subscriptions are limited to a tenth of this server's "
                                 "memory: unsubscribe, or add memory");
        return;
    }
    for (size_t i = 0; i < count; i++) {
        subscriptions_add(subscriptions, subscriber, kind, names[i]);
        tell_shards(call, names[i], true);
        put_confirmation(call, subscriber, &names[i]);
    }
    confirmation_begin(call);
    pubsub_update_mode(redis);
    node_wake(call->front->node); /* pubsub_step tells the other servers. */
}

static void cmd_unsubscribe(const struct handler_call *call)
{
    const enum channel_kind kind = call->row->variant;
    struct subscriptions *subscriptions = subscriptions_of(call->front);
    struct subscriber *subscriber = &pubsub_client_of(call->redis)->subscriber;
    for (size_t i = 1; i < call->request->count; i++) {
        subscriptions_remove(subscriptions, subscriber, kind, call->request->arguments[i]);
        tell_shards(call, call->request->arguments[i], false);
        put_confirmation(call, subscriber, &call->request->arguments[i]);
    }
    if (call->request->count == 1 && subscriber->counts[kind] == 0) {
        put_confirmation(call, subscriber, NULL);
    }
    const struct subscription *first = NULL;
    while (call->request->count == 1 && (first = subscriber_first(subscriber, kind)) != NULL) {
        /* The channel exists until the next pubsub_step. */
        const struct slice name = channel_name(first->channel);
        subscriptions_remove(subscriptions, subscriber, kind, name);
        tell_shards(call, name, false);
        put_confirmation(call, subscriber, &name);
    }
    pubsub_update_mode(call->redis);
    node_wake(call->front->node);
}

/* ---- publishing ---- */

static void cmd_publish(const struct handler_call *call)
{
    struct pubsub_message message = {
        .publication = {.kind = call->row->variant,
                        .channel = call->request->arguments[1],
                        .message = call->request->arguments[2]},
        .source = FROM_SCRIPT,
    };
    large_publish_resolve(call->redis, &message);
    const uint64_t elsewhere =
        route_forwards(call->connection) && message.publication.kind == CHANNEL_PLAIN
            ? subscriptions_receivers(&pubsub_of(call->front)->shards.foreign, CHANNEL_PLAIN,
                                      message.publication.channel)
            : 0;
    resp_integer(call->writer, (int64_t)(pubsub_publish(call->front, message) + elsewhere));
}

/* ---- taking requests ---- */

static bool has_turn(struct client_connection *connection)
{
    return !pubsub_is_busy(connection->front);
}

static bool may_publish_anywhere(struct client_connection *connection)
{
    return has_turn(connection) && !pubsub_is_congested(connection->front);
}

static const struct redis_wait for_turn = {.is_over = has_turn, .end = redis_mark_ready};
static const struct redis_wait for_messages = {.is_over = may_publish_anywhere,
                                               .end = redis_mark_ready};

/* The messages of a batch are published when it is answered, which cannot wait. So the batch waits
 * before it is sent. */
static bool may_use_batch(struct client_connection *connection)
{
    const bool waits = (redis_of(connection)->batch.traits & TRAIT_MESSAGE) != 0 &&
                       pubsub_is_congested(connection->front);
    if (waits) {
        redis_wait(connection, &for_messages, 0);
    }
    return !waits;
}

static enum redis_taken take_publish(const struct handler_call *call)
{
    struct client_connection *connection = call->connection;
    struct redis_connection *redis = redis_of(connection);
    if (pubsub_has_subscriptions(redis) && !pipeline_batch_is_empty(&redis->batch)) {
        return REDIS_NEXT_BATCH; /* The client may get the message, after these replies. */
    }
    if (redis->request.is_relayed && redis->batch.command_count > 0 &&
        pipeline_batch_requests(&redis->batch)[pipeline_batch_count(&redis->batch) - 1].form.row !=
            call->row) {
        return REDIS_NEXT_BATCH; /* The message must not overtake writes to other shards. */
    }
    if (redis->request.is_relayed) {
        redis->request.kind = REPLY_STORE;
        redis->request.traits = TRAIT_RELAYED | TRAIT_WRITES;
        redis->request.form.count = 1;
        return REDIS_TAKEN;
    }
    if (redis->batch.command_count > 0) {
        /* Subscribers must see the effects of the writes before the message. */
        redis->request.kind = REPLY_LOCAL;
        redis->request.traits = TRAIT_MESSAGE;
        return REDIS_TAKEN;
    }
    const struct publication publication = {.kind = call->row->variant,
                                            .channel = call->request->arguments[1]};
    const bool awaits_server = pubsub_awaits_server(connection->front, &publication);
    if (has_turn(connection) && !awaits_server) {
        return REDIS_NOT_HANDLED;
    }
    node_wake(connection->front->node);
    return redis_delay(connection, awaits_server ? &for_messages : &for_turn, 0);
}

static enum redis_taken before(struct handler_call *call)
{
    const enum redis_id id = redis_id(call->row);
    if (call->redis->mode == REDIS_MODE_SUBSCRIBED && !changes_subscriptions(call->row) &&
        id != REDIS_PING && id != REDIS_QUIT && id != REDIS_RESET) {
        return WITH_ERROR(
            REDIS_REJECTED, call->writer,
            "%s Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / "
            "RESET are allowed in this context",
            id == REDIS_EXEC ? "EXECABORT Transaction discarded because of:" : "ERR",
            call->row->name);
    }
    return redis_publishes(call->row) ? take_publish(call) : REDIS_NOT_HANDLED;
}

static void taken(const struct handler_call *call)
{
    struct redis_request *record = &call->redis->request;
    large_publish_taken(call->redis);
    /* A client gets confirmations even if it has turned replies off. */
    if (record->is_silent && !record->is_rejected && !record->is_uncounted &&
        changes_subscriptions(record->form.row)) {
        record->is_silent = call->writer->out->size > 0 && call->writer->out->data[0] == '-';
    }
    confirmation_keep_order(call);
}

static bool is_subscribed(const struct redis_connection *redis)
{
    return redis->mode == REDIS_MODE_SUBSCRIBED;
}

static void closed(struct client_connection *connection)
{
    pubsub_client_free(connection);
    large_publish_free(redis_of(connection));
}

const struct redis_hooks pubsub_hooks = {
    .init = pubsub_init,
    .step = pubsub_step,
    .done = pubsub_done,
    .reset = reset,
    .closed = closed,
    .listens = listens,
    .may_listen = may_listen,
    .watches = is_subscribed,
    .before = before,
    .taken = taken,
    .may_use_batch = may_use_batch,
    .after_replies = large_publish_answered,
};

/* ---- PUBSUB: scripts call these functions too, without a connection ---- */

/* Cluster clients add up the replies of all nodes, so each must count only its own subscribers. */
static bool counts_only_own(const struct handler_call *call)
{
    const struct shards *shards = call->front->shards;
    return shards->has_direct_port ? call->connection != NULL && call->connection->is_at_direct_port
                                   : shards->is_sharded;
}

static uint64_t count_subscribers(const struct handler_call *call, enum channel_kind kind,
                                  struct slice name)
{
    const struct subscriptions *all = subscriptions_of(call->front);
    if (counts_only_own(call)) {
        return subscriptions_count_own(all, kind, name);
    }
    const struct subscriptions *foreign = &pubsub_of(call->front)->shards.foreign;
    return subscriptions_count(all, kind, name) +
           (members_sees_all_shards(call->front, call->connection)
                ? subscriptions_count(foreign, kind, name)
                : 0);
}

/* Returns how many channels of a kind have subscribers and match the glob, and appends their names.
 * `glob` and `names` may be NULL. */
static size_t list_channels(const struct handler_call *call, enum channel_kind kind,
                            struct glob *glob, const struct resp_writer *names)
{
    const struct subscriptions *own = subscriptions_of(call->front);
    const struct subscriptions *const tables[] = {own, &pubsub_of(call->front)->shards.foreign};
    size_t count = 0;
    for (size_t i = 0; i < 1U + members_sees_all_shards(call->front, call->connection); i++) {
        LIST_EACH (const struct channel, channel, &tables[i]->active[kind], active) {
            const struct slice name = channel_name(channel);
            const bool is_listed = tables[i] == own
                                       ? channel->subscriber_count > 0 || !counts_only_own(call)
                                       : subscriptions_count(own, kind, name) == 0;
            if (!is_listed || (glob != NULL && !glob_fits(glob, name))) {
                continue;
            }
            if (names != NULL) {
                resp_bulk(names, name);
            }
            count++;
        }
    }
    return count;
}

static void cmd_pubsub_channels(const struct handler_call *call)
{
    const struct resp_request *request = call->request;
    const enum channel_kind kind = call->row->variant;
    if (request->count > 3) {
        refuse_subcommand(request, "PUBSUB", call->writer);
        return;
    }
    if (request->count == 3 && request->arguments[2].size > CHANNEL_NAME_MAX) {
        resp_error(call->writer,
                   "ERR the pattern is larger than %d bytes, which kvapp does not allow",
                   CHANNEL_NAME_MAX);
        return;
    }
    struct glob *glob = request->count == 3 ? glob_new(request->arguments[2]) : NULL;
    struct buf names = {0};
    const struct resp_writer name_writer = {.out = &names, .version = call->writer->version};
    const size_t count = list_channels(call, kind, glob, &name_writer);
    glob_free(glob);
    resp_array(call->writer, count);
    buf_append_slice(call->writer->out, buf_slice(&names));
    buf_done(&names);
}

static void cmd_pubsub_numsub(const struct handler_call *call)
{
    const enum channel_kind kind = call->row->variant;
    resp_array(call->writer, 2 * (call->request->count - 2));
    for (size_t i = 2; i < call->request->count; i++) {
        const struct slice name = call->request->arguments[i];
        resp_bulk(call->writer, name);
        resp_integer(call->writer, (int64_t)count_subscribers(call, kind, name));
    }
}

static void cmd_pubsub_numpat(const struct handler_call *call)
{
    const size_t count = call->front->shards->is_sharded
                             ? list_channels(call, CHANNEL_PATTERN, NULL, NULL)
                             : subscriptions_of(call->front)->active_count[CHANNEL_PATTERN];
    resp_integer(call->writer, (int64_t)count);
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "pubsub"
#define LIKE_PUBSUB_CHANNELS                                                                       \
    .arity = -2, .flags = ROW_PUBSUB | ROW_ANY_TIME, .syntax = "[pattern]",                        \
    .redis = HANDLER(.execute = cmd_pubsub_channels)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("psubscribe"),
     .arity = -2,
     .flags = ROW_PUBSUB | ROW_NOSCRIPT | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .since = "2.0.0",
     .complexity = "O(N), N patterns",
     .summary = "Subscribes to all channels that match a pattern",
     .syntax = "{pattern}...",
     .variant = CHANNEL_PATTERN,
     .redis = HANDLER(.execute = cmd_subscribe, .id = REDIS_PSUBSCRIBE)},
    {.name = WITH_DEFAULTS("publish"),
     .arity = 3,
     .flags = ROW_PUBSUB | ROW_ANY_TIME | ROW_FAST,
     .since = "2.0.0",
     .complexity = "O(N+M), N subscribers of the channel and M patterns",
     .summary = "Sends a message to the subscribers of a channel on all servers",
     .syntax = "channel message",
     .variant = CHANNEL_PLAIN,
     .redis = HANDLER(.execute = cmd_publish, .id = REDIS_PUBLISH)},
    {.name = WITH_DEFAULTS("pubsub|channels"),
     .since = "2.8.0",
     .complexity = "O(N), N channels",
     .summary = "Returns the channels with subscribers",
     .variant = CHANNEL_PLAIN,
     LIKE_PUBSUB_CHANNELS},
    {.name = WITH_DEFAULTS("pubsub|numpat"),
     .arity = 2,
     .flags = ROW_PUBSUB | ROW_ANY_TIME,
     .since = "2.8.0",
     .complexity = "O(1)",
     .summary = "Returns the number of patterns with subscribers",
     .redis = HANDLER(.execute = cmd_pubsub_numpat)},
    {.name = WITH_DEFAULTS("pubsub|numsub"),
     .arity = -2,
     .flags = ROW_PUBSUB | ROW_ANY_TIME,
     .since = "2.8.0",
     .complexity = "O(N), N channels",
     .summary = "Returns the number of subscribers of each channel",
     .syntax = "[channel...]",
     .variant = CHANNEL_PLAIN,
     .redis = HANDLER(.execute = cmd_pubsub_numsub)},
    {.name = WITH_DEFAULTS("pubsub|shardchannels"),
     .since = "7.0.0",
     .complexity = "O(N), N shard channels",
     .summary = "Returns the shard channels with subscribers",
     .variant = CHANNEL_SHARD,
     LIKE_PUBSUB_CHANNELS},
    {.name = WITH_DEFAULTS("pubsub|shardnumsub"),
     .arity = -2,
     .flags = ROW_PUBSUB | ROW_ANY_TIME,
     .since = "7.0.0",
     .complexity = "O(N), N shard channels",
     .summary = "Returns the number of subscribers of each shard channel",
     .syntax = "[shardchannel...]",
     .variant = CHANNEL_SHARD,
     .redis = HANDLER(.execute = cmd_pubsub_numsub)},
    {.name = WITH_DEFAULTS("punsubscribe"),
     .arity = -1,
     .flags = ROW_PUBSUB | ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "2.0.0",
     .complexity = "O(N), N patterns",
     .summary = "Unsubscribes from the given patterns, or from all",
     .syntax = "[pattern...]",
     .variant = CHANNEL_PATTERN,
     .redis = HANDLER(.execute = cmd_unsubscribe, .id = REDIS_PUNSUBSCRIBE)},
    {.name = WITH_DEFAULTS("spublish"),
     .arity = 3,
     .flags = ROW_PUBSUB | ROW_ANY_TIME | ROW_FAST,
     .keys = {1, 1, 1},
     .key_uses = {"not_key"},
     .since = "7.0.0",
     .complexity = "O(N), N subscribers",
     .summary = "Sends a message to the subscribers of a shard channel on all servers",
     .syntax = "shardchannel message",
     .variant = CHANNEL_SHARD,
     .redis = HANDLER(.execute = cmd_publish, .id = REDIS_SPUBLISH)},
    {.name = WITH_DEFAULTS("ssubscribe"),
     .arity = -2,
     .flags = ROW_PUBSUB | ROW_NOSCRIPT | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .keys = {1, -1, 1},
     .key_uses = {"not_key"},
     .since = "7.0.0",
     .complexity = "O(N), N shard channels",
     .summary = "Subscribes to shard channels",
     .syntax = "shardchannel...",
     .variant = CHANNEL_SHARD,
     .redis = HANDLER(.execute = cmd_subscribe, .id = REDIS_SSUBSCRIBE)},
    {.name = WITH_DEFAULTS("subscribe"),
     .arity = -2,
     .flags = ROW_PUBSUB | ROW_NOSCRIPT | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .since = "2.0.0",
     .complexity = "O(N), N channels",
     .summary = "Subscribes to channels",
     .syntax = "channel...",
     .variant = CHANNEL_PLAIN,
     .redis = HANDLER(.execute = cmd_subscribe, .id = REDIS_SUBSCRIBE)},
    {.name = WITH_DEFAULTS("sunsubscribe"),
     .arity = -1,
     .flags = ROW_PUBSUB | ROW_NOSCRIPT | ROW_ANY_TIME,
     .keys = {1, -1, 1},
     .key_uses = {"not_key"},
     .since = "7.0.0",
     .complexity = "O(N), N shard channels",
     .summary = "Unsubscribes from the given shard channels, or from all",
     .syntax = "[shardchannel...]",
     .variant = CHANNEL_SHARD,
     .redis = HANDLER(.execute = cmd_unsubscribe, .id = REDIS_SUNSUBSCRIBE)},
    {.name = WITH_DEFAULTS("unsubscribe"),
     .arity = -1,
     .flags = ROW_PUBSUB | ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "2.0.0",
     .complexity = "O(N), N channels",
     .summary = "Unsubscribes from the given channels, or from all",
     .syntax = "[channel...]",
     .variant = CHANNEL_PLAIN,
     .redis = HANDLER(.execute = cmd_unsubscribe, .id = REDIS_UNSUBSCRIBE)},
};

const struct command_rows redis_pubsub_rows = COMMAND_ROWS(rows);
