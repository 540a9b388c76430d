/*
 * Keyspace notifications. Each server applies the same log, so each tells its own clients what
 * happened to keys, and nothing is sent between servers:
 *
 *     SET planet earth ─► entry is applied ─┬─► __keyspace@0__:planet  "set"
 *                                           └─► __keyevent@0__:set     "planet"
 *
 * One entry can have a million events. They are queued as a single message, whose channel holds the
 * enabled classes, and are published over as many turns as it takes.
 */
#include "redis/pubsub/pubsub.h"

#include "redis/connection.h"
#include "server/connections/front.h"
#include "store/values/events.h"

static void publish(struct front *front, const char *kind, unsigned database, struct slice name,
                    struct slice message)
{
    struct buf channel = {0};
    buf_print(&channel, "__%s@%u__:", kind, database);
    buf_append_slice(&channel, name);
    const struct pubsub_message notification = {
        .publication = {.kind = CHANNEL_PLAIN, .channel = buf_slice(&channel), .message = message},
        .source = FROM_EVENTS,
    };
    (void)pubsub_publish_here(front, &notification);
    buf_done(&channel);
}

bool pubsub_publish_event(struct front *front, const struct publication *events)
{
    struct pubsub *pubsub = &front->redis->pubsub;
    const uint32_t classes = get_u32(events->channel.data);
    struct reader reader = reader_of(events->message);
    (void)reader_bytes(&reader, pubsub->events_at);
    const unsigned database = reader_u8(&reader);
    const struct slice event = reader_sized(&reader);
    const struct slice key = reader_sized(&reader);
    if ((classes & EVENT_KEYSPACE) != 0) {
        publish(front, "keyspace", database, key, event);
    }
    if ((classes & EVENT_KEYEVENT) != 0) {
        publish(front, "keyevent", database, event, key);
    }
    pubsub->events_at = reader.left == 0 ? 0 : events->message.size - reader.left;
    return reader.left == 0;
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
    uint8_t classes[sizeof(uint32_t)];
    put_u32(classes, kv_notify(view_keys(front->node)));
    const struct publication events = {.channel = slice_of(classes, sizeof classes),
                                       .message = entry->events};
    pubsub_queue(front, FROM_EVENTS, &events);
    node_wake(front->node);
}

const struct observer keyspace_events_observer = {.before_reply = on_applied};
