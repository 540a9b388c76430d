#include "redis/pubsub/script_messages.h"

#include "base/amounts.h"
#include "base/mutation.h"
#include "redis/connection.h"
#include "server/connections/front.h"

enum {
    WAIT_MS = 500,   /* After this time, a Publication is left to the log, and others go on. */
    DEFER_MS = 1000, /* After a part, the next one is expected within this time. */
    DEFERRED_MS_MAX = 30 * 1000, /* A message from the log waits no longer for its Publication. */
};

static struct script_messages *messages_of(const struct front *front)
{
    return &front->redis->pubsub.scripts;
}

/* Reads the next message that a script has published. Returns false at the end. */
static bool next_message(struct reader *messages, struct publication *publication)
{
    publication->kind = reader_u32(messages) == CHANNEL_SHARD ? CHANNEL_SHARD : CHANNEL_PLAIN;
    publication->channel = reader_sized(messages);
    publication->message = reader_sized(messages);
    return !messages->failed;
}

/* ---- messages that are not logged ---- */

/* Large messages are not copied: the buffer becomes their owner, whose header overwrites the kind
 * and the channel size of the first message. */
void script_messages_queue_unlogged(struct front *front, struct buf *messages)
{
    STATIC_CHECK(sizeof(struct shared_bytes) <= 2 * sizeof(uint32_t), "the header fits");
    struct reader reader = reader_of(buf_slice(messages));
    struct pubsub_message message = {.source = FROM_SCRIPT};
    CHECK(next_message(&reader, &message.publication));
    struct shared_bytes *owner = (void *)messages->data;
    owner->references = 1;
    *messages = (struct buf){0};
    do {
        message.owner = pubsub_message_size(&message) > MESSAGE_COPIED_MAX ? owner : NULL;
        pubsub_queue_message(front, &message);
    } while (next_message(&reader, &message.publication));
    shared_bytes_release(owner);
}

/* ---- each logged message once, and in order ---- */

static bool is_after(const struct publication *publication, struct message_id id)
{
    return publication->index > id.index ||
           (publication->index == id.index && publication->number > id.number);
}

/* Returns whether a logged message is newer than all before it, and makes it the newest. */
static bool take_if_new(struct script_messages *messages, const struct publication *publication)
{
    if (!is_after(publication, messages->newest)) {
        return false;
    }
    messages->newest = (struct message_id){publication->index, publication->number};
    return true;
}

/* Queues the deferred messages up to `last`, and those that need not wait any longer. */
static void pass_on_deferred(struct front *front, struct message_id last)
{
    struct script_messages *messages = messages_of(front);
    struct pubsub_message message;
    while (message_queue_peek(&messages->deferred, &message) &&
           (!is_after(&message.publication, last) ||
            front_now_ms(front) >=
                least(messages->defer_until_ms, message.received_ms + DEFERRED_MS_MAX))) {
        pubsub_queue_message(front, &message);
        message_queue_pop(&messages->deferred);
    }
}

/* Queues a Publication, or returns false if it has to wait. The log has brought its messages up to
 * the entry `logged_index`. */
static bool pass_on(struct front *front, struct pubsub_message message, uint64_t logged_index)
{
    const struct publication *publication = &message.publication;
    const bool is_left_to_log = publication->index > logged_index &&
                                view_of(front->node).follows_log && !MUTATION(messages_overtake);
    if (is_left_to_log && front_now_ms(front) < message.received_ms + WAIT_MS) {
        return false;
    }
    pass_on_deferred(front, (struct message_id){publication->index, publication->number});
    const bool is_new = publication->index == 0 ||
                        (!is_left_to_log && take_if_new(messages_of(front), publication));
    messages_of(front)->early_count += is_new && publication->index > logged_index;
    message.source = is_new ? message.source : FROM_NOWHERE;
    pubsub_queue_message(front, &message);
    return true;
}

static void pass_on_waiting(struct front *front, uint64_t logged_index)
{
    struct message_queue *waiting = &messages_of(front)->waiting;
    struct pubsub_message message;
    while (message_queue_peek(waiting, &message) && pass_on(front, message, logged_index)) {
        message_queue_pop(waiting);
    }
}

/* The sender gets no progress for what waits, so it limits the size of `waiting`. */
void script_messages_receive(struct front *front, struct pubsub_message message)
{
    struct message_queue *waiting = &messages_of(front)->waiting;
    message.received_ms = front_now_ms(front);
    if (waiting->size > 0 || !pass_on(front, message, kv_applied_index(view_keys(front->node)))) {
        message_queue_push(waiting, message);
    }
}

void script_messages_defer(struct front *front)
{
    messages_of(front)->defer_until_ms = front_now_ms(front) + DEFER_MS;
}

void script_messages_step(struct front *front)
{
    pass_on_waiting(front, kv_applied_index(view_keys(front->node)));
    pass_on_deferred(front, (struct message_id){0});
}

static void take_from_log(struct front *front, const struct publication *publication)
{
    struct script_messages *messages = messages_of(front);
    const struct pubsub_message message = {
        .publication = *publication, .source = FROM_LOG, .received_ms = front_now_ms(front)};
    if (messages->deferred.size > 0 || message.received_ms < messages->defer_until_ms) {
        message_queue_push(&messages->deferred, message);
    } else {
        pubsub_queue_message(front, &message);
    }
}

static void on_applied(struct kvapp_node *node, const struct applied_entry *entry)
{
    struct front *front = front_of(node);
    if (entry->messages.size == 0) {
        return;
    }
    struct reader reader = reader_of(entry->messages);
    struct publication publication = {.index = entry->index};
    pass_on_waiting(front, entry->index - 1);
    const bool has_audience = front->redis->pubsub.subscriptions.table.count > 0 && !entry->is_old;
    for (; next_message(&reader, &publication); publication.number++) {
        const bool is_new = take_if_new(messages_of(front), &publication);
        if (entry->is_own) {
            pass_on_deferred(front, messages_of(front)->newest);
            pubsub_queue(front, FROM_SCRIPT, &publication);
        } else if (is_new && has_audience) {
            take_from_log(front, &publication);
        }
    }
}

const struct observer script_messages_observer = {.before_reply = on_applied};

void script_messages_done(struct front *front)
{
    message_queue_done(&messages_of(front)->waiting);
    message_queue_done(&messages_of(front)->deferred);
}
