/*
 * Keyspace notifications. Each server applies the same log, so each tells its own clients what
 * happened to keys, and nothing is sent between servers:
 *
 *     SET planet earth ─► entry is applied ─┬─► __keyspace@0__:planet  "set"
 *                                           └─► __keyevent@0__:set     "planet"
 */
#include "front/redis/pubsub/pubsub.h"

#include "front/front.h"
#include "front/redis/connection.h"
#include "values/events.h"

static void queue(struct front *front, const char *kind, unsigned database, struct slice name,
                  struct slice message)
{
    struct buf channel = {0};
    buf_print(&channel, "__%s@%u__:", kind, database);
    buf_append_slice(&channel, name);
    const struct publication publication = {
        .kind = CHANNEL_PLAIN, .channel = buf_slice(&channel), .message = message};
    pubsub_queue(front, FROM_HERE, &publication);
    buf_done(&channel);
}

/* Whether anybody could have subscribed: most servers have no subscribers. */
static bool has_subscribers(const struct front *front)
{
    const struct subscriptions *subscriptions = &front->redis->pubsub.subscriptions;
    return subscriptions->active_count[CHANNEL_PLAIN] > 0 ||
           subscriptions->active_count[CHANNEL_PATTERN] > 0;
}

static void on_applied(struct kvapp_node *node, const struct applied_entry *entry)
{
    struct front *front = front_of(node);
    if (entry->events.size == 0 || entry->is_old || !has_subscribers(front)) {
        return;
    }
    const uint32_t classes = kv_notify(view_keys(front->node));
    struct reader reader = reader_of(entry->events);
    while (reader.left > 0) {
        const unsigned database = reader_u8(&reader);
        const struct slice event = reader_sized(&reader);
        const struct slice key = reader_sized(&reader);
        if ((classes & EVENT_KEYSPACE) != 0) {
            queue(front, "keyspace", database, key, event);
        }
        if ((classes & EVENT_KEYEVENT) != 0) {
            queue(front, "keyevent", database, event, key);
        }
    }
    node_wake(front->node);
}

const struct observer keyspace_events_observer = {.before_reply = on_applied};
