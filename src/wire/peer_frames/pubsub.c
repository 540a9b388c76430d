/*
 *     Subscriptions         tag u64 │ first u32 │ count u32 │ changes
 *     SubscriptionChange    subscribers u32 │ kind u32 │ name (size u32, bytes)
 *     Publication           position u64 │ kind u32 │ channel (size u32, bytes)
 *                           │ message (size u32, bytes) │ [index u64 │ number u32]
 *     PubsubProgress        tag u64 │ position u64 │ [applied u64]
 */
#include "wire/peer_frames/pubsub.h"

#include "wire/native_frames/message.h"

enum { KIND_CONTINUED = 0x100, KIND_CONTINUES = 0x200 }; /* flags in the kind of a Publication */

void subscription_change_encode(const struct subscription_change *change, struct buf *out)
{
    buf_put_u32(out, change->subscribers);
    buf_put_u32(out, change->kind);
    buf_put_sized(out, change->name);
}

bool subscription_change_next(struct reader *changes, struct subscription_change *ret_change)
{
    if (changes->left == 0) {
        return false;
    }
    ret_change->subscribers = reader_u32(changes);
    ret_change->kind = (enum channel_kind)reader_u32(changes);
    ret_change->name = reader_sized(changes);
    return !changes->failed;
}

/* Checks that there are exactly `count` changes. */
static bool are_changes(struct slice changes, uint32_t count)
{
    struct reader reader = reader_of(changes);
    struct subscription_change change;
    while (count > 0 && subscription_change_next(&reader, &change)) {
        if ((unsigned)change.kind >= CHANNEL_KINDS) {
            return false;
        }
        count--;
    }
    return count == 0 && reader_finished(&reader);
}

static void subscriptions_message_fields(struct codec *codec, struct subscriptions_message *message)
{
    codec_u64(codec, &message->tag);
    codec_flags(codec, &message->is_first, NULL, NULL);
    codec_u32(codec, &message->count);
    codec_rest(codec, &message->changes);
    codec_require(codec, are_changes(message->changes, message->count));
}

DEFINE_MESSAGE(subscriptions_message, FRAME_SUBSCRIPTIONS)

void publication_encode(const struct publication *publication, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_PUBLICATION);
    buf_put_u64(out, publication->position);
    buf_put_u32(out, (uint32_t)publication->kind |
                         (publication->is_continued ? KIND_CONTINUED : 0u) |
                         (publication->continues ? KIND_CONTINUES : 0u));
    buf_put_sized(out, publication->channel);
    buf_put_sized(out, publication->message);
    if (publication->index != 0) {
        buf_put_u64(out, publication->index);
        buf_put_u32(out, publication->number);
    }
    frame_end(out, mark);
}

int publication_decode(struct slice payload, struct publication *ret_publication)
{
    struct reader reader = reader_of(payload);
    struct publication publication = {.position = reader_u64(&reader)};
    const uint32_t flagged = reader_u32(&reader);
    const uint32_t kind = flagged & ~(uint32_t)(KIND_CONTINUED | KIND_CONTINUES);
    publication.kind = (enum channel_kind)kind;
    publication.is_continued = (flagged & KIND_CONTINUED) != 0;
    publication.continues = (flagged & KIND_CONTINUES) != 0;
    publication.channel = reader_sized(&reader);
    publication.message = reader_sized(&reader);
    const bool is_logged = reader.left > 0;
    if (is_logged) {
        publication.index = reader_u64(&reader);
        publication.number = reader_u32(&reader);
    }
    if (!reader_finished(&reader) || is_logged != (publication.index != 0) ||
        (kind != CHANNEL_PLAIN && kind != CHANNEL_SHARD)) {
        return KV_ERR_MALFORMED;
    }
    *ret_publication = publication;
    return 0;
}

static struct slice take_front(struct slice *bytes, size_t size_max)
{
    struct reader reader = reader_of(*bytes);
    const struct slice front =
        reader_bytes(&reader, size_max < bytes->size ? size_max : bytes->size);
    *bytes = reader_bytes(&reader, reader.left);
    return front;
}

struct publication publication_split(struct publication *rest, size_t size)
{
    struct publication part = *rest;
    part.channel = take_front(&rest->channel, size);
    part.message = take_front(&rest->message, size - part.channel.size);
    part.is_continued = rest->channel.size + rest->message.size > 0;
    rest->continues = true;
    return part;
}

static void pubsub_progress_fields(struct codec *codec, struct pubsub_progress *progress)
{
    codec_u64(codec, &progress->tag);
    codec_u64(codec, &progress->position);
    if (codec_has_more(codec, progress->applied != 0)) {
        codec_u64(codec, &progress->applied);
        codec_require(codec, progress->applied != 0);
    }
}

DEFINE_MESSAGE(pubsub_progress, FRAME_PUBSUB_PROGRESS)
