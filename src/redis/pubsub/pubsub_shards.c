#include "redis/pubsub/pubsub_shards.h"

#include "base/amounts.h"
#include "redis/connection.h"
#include "redis/state/message_limit.h"
#include "server/route.h"
#include "wire/native_frames/frame_reader.h"

enum {
    WINDOW_PARTS = 4,
    BACKLOG_FULL = 1024 * 1024,    /* bytes after which clients wait, */
    BACKLOG_MAX = 8 * 1024 * 1024, /* and after which messages are dropped */
    COUNTS_SIZE_MAX = 64 * 1024,
    STALLED_MS = 1000, /* how long clients and messages wait for a shard */
};

struct arriving_message {
    uint64_t link;
    struct message_parts parts;
};

static struct pubsub_shards *own_of(const struct front *front)
{
    return &pubsub_of(front)->shards;
}

/* ---- sending ---- */

/* The oldest message does not count, so that other publishers continue while a large one is being
 * sent. */
static size_t load_of(const struct shard_backlog *backlog)
{
    struct pubsub_message oldest;
    return message_queue_peek(&backlog->queue, &oldest)
               ? backlog->queue.size - pubsub_message_size(&oldest)
               : 0;
}

void pubsub_shards_send(struct front *front, const struct pubsub_message *message)
{
    const struct shards *shards = front->shards;
    struct pubsub_message copy = {
        .publication = {.channel = message->publication.channel,
                        .message = message->publication.message},
        .owner = message->owner,
    };
    pubsub_message_ref(&copy); /* All backlogs share a large message. */
    for (unsigned shard = 0; shard < shards->directory->count; shard++) {
        struct shard_backlog *backlog = &own_of(front)->backlogs[shard];
        if (shard != shards->number && load_of(backlog) <= BACKLOG_MAX) {
            backlog->progress_ms =
                backlog->queue.size == 0 ? front_now_ms(front) : backlog->progress_ms;
            message_queue_push(&backlog->queue, copy);
            own_of(front)->has_backlog = true;
        }
    }
    pubsub_message_unref(&copy);
}

static void drop_oldest(struct shard_backlog *backlog)
{
    backlog->sent_size = 0;
    message_queue_pop(&backlog->queue);
}

static void send_backlog(struct front *front, unsigned shard, struct shard_backlog *backlog)
{
    const size_t part_size = pubsub_of(front)->part_size;
    uint64_t link = 0;
    struct send_buffer *out = own_of(front)->link_to(front, shard, &link);
    struct pubsub_message message;
    if (out == NULL && front_now_ms(front) >= backlog->progress_ms + STALLED_MS) {
        message_queue_done(&backlog->queue);
        *backlog = (struct shard_backlog){0};
    }
    /* The receiver has dropped the earlier parts with their link. */
    backlog->sent_size = link == backlog->link ? backlog->sent_size : 0;
    backlog->link = link;
    while (out != NULL && send_buffer_size(out) < WINDOW_PARTS * part_size &&
           message_queue_peek(&backlog->queue, &message)) {
        if (backlog->sent_size > 0) {
            (void)publication_split(&message.publication, backlog->sent_size);
        }
        struct publication part = publication_split(&message.publication, part_size);
        part.position = 1; /* TCP does the flow control, but a position must not be 0. */
        publication_encode(&part, send_buffer_begin(out));
        send_buffer_end(out);
        backlog->sent_size += part.channel.size + part.message.size;
        backlog->progress_ms = front_now_ms(front);
        if (!part.is_continued) {
            drop_oldest(backlog);
        }
    }
}

void pubsub_shards_step(struct front *front)
{
    struct pubsub_shards *own = own_of(front);
    if (!own->has_backlog) {
        return;
    }
    own->has_backlog = false;
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        if (own->backlogs[shard].queue.size > 0) {
            send_backlog(front, shard, &own->backlogs[shard]);
            own->has_backlog |= own->backlogs[shard].queue.size > 0;
        }
    }
}

/* A shard without a link holds up nobody, because its outage must not affect the others. */
bool pubsub_shards_are_full(const struct front *front)
{
    const struct pubsub_shards *own = own_of(front);
    for (unsigned shard = 0; own->has_backlog && shard < SHARDS_MAX; shard++) {
        const struct shard_backlog *backlog = &own->backlogs[shard];
        if (backlog->link != 0 && load_of(backlog) > BACKLOG_FULL &&
            front_now_ms(front) < backlog->progress_ms + STALLED_MS) {
            return true;
        }
    }
    return false;
}

/* ---- receiving ---- */

static struct arriving_message *find_arriving(const struct pubsub_shards *own, uint64_t link)
{
    struct arriving_message *all = (struct arriving_message *)own->arriving.data;
    for (size_t i = 0; i < own->arriving.size / sizeof *all; i++) {
        if (all[i].link == link) {
            return &all[i];
        }
    }
    return NULL;
}

void pubsub_shards_forget(struct kvapp_node *node, uint64_t link)
{
    struct pubsub_shards *own = own_of(front_of(node));
    struct arriving_message *arriving = find_arriving(own, link);
    if (arriving != NULL) {
        message_parts_done(&arriving->parts);
        own->arriving.size -= sizeof *arriving;
        memmove(arriving, own->arriving.data + own->arriving.size, sizeof *arriving);
    }
}

/* Returns whether the part has completed its message. The caller must then unref that. */
static bool add_part(struct front *front, uint64_t link, const struct publication *part,
                     struct pubsub_message *ret_message)
{
    struct pubsub_shards *own = own_of(front);
    if (!part->continues) {
        pubsub_shards_forget(front->node, link);
        buf_append(&own->arriving, &(struct arriving_message){.link = link},
                   sizeof(struct arriving_message));
    }
    struct arriving_message *arriving = find_arriving(own, link);
    if (arriving == NULL) {
        return false; /* The message was dropped. */
    }
    const bool has_room =
        arriving->parts.bytes.size <= PUBLICATION_SIZE_MAX || pubsub_has_room_for_part(front, part);
    if (!has_room) {
        TRACE(front->trace, TRACE_WARN,
              "dropped a large pub/sub message from another shard: not enough memory; publish "
              "smaller messages, or add memory");
        pubsub_cut_subscribers(front, part->kind, message_parts_channel(&arriving->parts));
    }
    const bool is_added = has_room && message_parts_add(&arriving->parts, part, PUBLISHED_SIZE_MAX);
    if (is_added && !part->is_continued) {
        message_parts_finish(&arriving->parts, ret_message);
    }
    if (!is_added || !part->is_continued) {
        pubsub_shards_forget(front->node, link);
    }
    return is_added && !part->is_continued;
}

int pubsub_shards_receive(struct kvapp_node *node, uint64_t link, struct slice payload)
{
    struct front *front = front_of(node);
    struct publication part;
    if (publication_decode(payload, &part) != 0 || part.kind != CHANNEL_PLAIN || part.index != 0) {
        return KV_ERR_MALFORMED;
    }
    if (pubsub_of(front)->queue.size > BACKLOG_FULL) {
        return FRAME_READER_RETRY;
    }
    struct pubsub_message message = {.source = FROM_SHARD};
    if (!part.continues && !part.is_continued) {
        message.publication.channel = part.channel;
        message.publication.message = part.message;
        pubsub_queue_message(front, &message);
    } else if (add_part(front, link, &part, &message)) {
        pubsub_queue_message(front, &message);
        pubsub_message_unref(&message);
    }
    return 0;
}

/* ---- both ---- */

size_t pubsub_shards_memory(const struct front *front)
{
    const struct pubsub_shards *own = own_of(front);
    const struct arriving_message *all = (const struct arriving_message *)own->arriving.data;
    size_t size = 0;
    for (unsigned shard = 0; own->has_backlog && shard < SHARDS_MAX; shard++) {
        size = larger(size, own->backlogs[shard].queue.size); /* They share large messages. */
    }
    for (size_t i = 0; i < own->arriving.size / sizeof *all; i++) {
        size += all[i].parts.bytes.size;
    }
    return size;
}

/* ---- subscriber counts ---- */

void pubsub_shards_put_counts(const struct front *front, struct buf *out)
{
    struct buf changes = {0};
    uint32_t count = 0;
    for (enum channel_kind kind = 0; kind < CHANNEL_KINDS; kind++) {
        LIST_EACH (const struct channel, channel, &pubsub_of(front)->subscriptions.active[kind],
                   active) {
            if (changes.size >= COUNTS_SIZE_MAX) {
                break;
            }
            const uint64_t subscribers = channel->subscriber_count + channel->remote_count;
            subscription_change_encode(
                &(struct subscription_change){(uint32_t)subscribers, kind, channel_name(channel)},
                &changes);
            count++;
        }
    }
    subscriptions_message_encode(&(struct subscriptions_message){.is_first = true,
                                                                 .count = count,
                                                                 .changes = buf_slice(&changes)},
                                 out);
    buf_done(&changes);
}

void pubsub_shards_forget_counts(struct front *front, unsigned shard)
{
    struct pubsub_shards *own = own_of(front);
    (void)subscriptions_forget_remote(&own->foreign, &own->subscribers_of[shard], SIZE_MAX);
    (void)subscriptions_settle(&own->foreign, SIZE_MAX);
}

int pubsub_shards_take_counts(struct front *front, unsigned shard, struct slice payload)
{
    struct pubsub_shards *own = own_of(front);
    struct subscriptions_message message;
    if (subscriptions_message_decode(payload, &message) != 0 || !message.is_first) {
        return KV_ERR_MALFORMED;
    }
    pubsub_shards_forget_counts(front, shard);
    struct subscription_change change;
    for (struct reader changes = reader_of(message.changes);
         subscription_change_next(&changes, &change);) {
        subscriptions_set_remote(&own->foreign, &own->subscribers_of[shard], &change);
    }
    return 0;
}

/* ---- start and end ---- */

void pubsub_shards_init(struct front *front)
{
    subscriptions_init(&own_of(front)->foreign);
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        remote_server_init(&own_of(front)->subscribers_of[shard]);
    }
}

void pubsub_shards_done(struct front *front)
{
    struct pubsub_shards *own = own_of(front);
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        message_queue_done(&own->backlogs[shard].queue);
        pubsub_shards_forget_counts(front, shard);
    }
    subscriptions_done(&own->foreign);
    buf_done(&own->arriving); /* All links are closed, so it is empty. */
}
