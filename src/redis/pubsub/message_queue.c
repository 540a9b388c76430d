#include "redis/pubsub/message_queue.h"

#include "base/amounts.h"

enum { IDLE_CAPACITY = 64 * 1024 }; /* bytes that an empty queue may keep */

/* Points the message's slices at a channel that is followed by the text. */
static void point_at(struct pubsub_message *message, const uint8_t *bytes)
{
    message->publication.channel.data = bytes;
    message->publication.message.data = bytes + message->publication.channel.size;
}

void pubsub_message_ref(struct pubsub_message *message)
{
    const struct slice channel = message->publication.channel;
    const struct slice text = message->publication.message;
    if (message->owner != NULL) {
        message->owner->references++;
    } else if (pubsub_message_size(message) > MESSAGE_COPIED_MAX) {
        message->owner = shared_bytes_new(pubsub_message_size(message));
        memcpy(message->owner->data, channel.data, channel.size);
        memcpy(message->owner->data + channel.size, text.data, text.size);
        point_at(message, message->owner->data);
    }
}

void pubsub_message_unref(const struct pubsub_message *message)
{
    if (message->owner != NULL) {
        shared_bytes_release(message->owner);
    }
}

/* ---- the queue ---- */

void message_queue_done(struct message_queue *queue)
{
    while (queue->size > 0) {
        message_queue_pop(queue);
    }
    buf_done(&queue->records);
}

void message_queue_push(struct message_queue *queue, struct pubsub_message message)
{
    pubsub_message_ref(&message);
    buf_append(&queue->records, &message, sizeof message);
    if (message.owner == NULL) {
        buf_append_slice(&queue->records, message.publication.channel);
        buf_append_slice(&queue->records, message.publication.message);
    }
    queue->size += sizeof message + pubsub_message_size(&message);
}

bool message_queue_peek(const struct message_queue *queue, struct pubsub_message *ret_message)
{
    if (queue->size == 0) {
        return false;
    }
    const uint8_t *record = queue->records.data + queue->at;
    memcpy(ret_message, record, sizeof *ret_message);
    if (ret_message->owner == NULL) {
        point_at(ret_message, record + sizeof *ret_message);
    }
    return true;
}

void message_queue_pop(struct message_queue *queue)
{
    struct pubsub_message message;
    CHECK(message_queue_peek(queue, &message));
    queue->size -= sizeof message + pubsub_message_size(&message);
    queue->at += sizeof message + (message.owner == NULL ? pubsub_message_size(&message) : 0);
    pubsub_message_unref(&message);
    if (queue->at >= queue->records.size / 2) {
        buf_consume(&queue->records, queue->at);
        buf_shrink(&queue->records, IDLE_CAPACITY);
        queue->at = 0;
    }
}

/* ---- parts ---- */

void message_parts_done(struct message_parts *parts)
{
    buf_done(&parts->bytes);
    parts->channel_size = 0;
}

enum { DOUBLED_SIZE_MAX = 15 * 1024 * 1024, ULIMIT_STEP = 256 * 1024 };

/* With some allocators realloc copies, and copying the largest message outlasts an election
 * timeout. So a large message gets all its address space in one step. Under `ulimit`, unused
 * address space counts as memory, but a large block is remapped, so it grows in small steps. */
static void reserve(struct buf *bytes, size_t needed, size_t capacity_max)
{
    if (needed <= bytes->capacity) {
        return;
    }
    const size_t capacity = memory_has_ulimit()         ? needed + ULIMIT_STEP
                            : needed > DOUBLED_SIZE_MAX ? capacity_max
                                                        : 2 * needed;
    bytes->capacity = least(capacity, capacity_max);
    bytes->data = memory_grow(bytes->data, bytes->capacity);
}

bool message_parts_add(struct message_parts *parts, const struct publication *part, size_t size_max)
{
    if (parts->bytes.size == 0) {
        (void)buf_extend(&parts->bytes, sizeof(struct shared_bytes));
    }
    const size_t size = parts->bytes.size - sizeof(struct shared_bytes);
    if ((part->channel.size > 0 && size > parts->channel_size) ||
        size + part->channel.size + part->message.size > size_max) {
        return false;
    }
    reserve(&parts->bytes, parts->bytes.size + part->channel.size + part->message.size,
            sizeof(struct shared_bytes) + size_max);
    buf_append_slice(&parts->bytes, part->channel);
    buf_append_slice(&parts->bytes, part->message);
    parts->channel_size += part->channel.size;
    return true;
}

struct slice message_parts_channel(const struct message_parts *parts)
{
    return slice_of(parts->bytes.data + sizeof(struct shared_bytes), parts->channel_size);
}

void message_parts_finish(struct message_parts *parts, struct pubsub_message *message)
{
    const size_t size = parts->bytes.size - sizeof(struct shared_bytes);
    const bool is_oversized = parts->bytes.capacity - size > size / 4;
    message->owner = is_oversized ? memory_grow(parts->bytes.data, parts->bytes.size)
                                  : (void *)parts->bytes.data;
    message->owner->references = 1;
    message->publication.channel.size = parts->channel_size;
    message->publication.message.size = size - parts->channel_size;
    point_at(message, message->owner->data);
    *parts = (struct message_parts){0};
}
