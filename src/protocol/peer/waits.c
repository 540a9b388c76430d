/*
 *     Wait        id u64 │ term u64 │ applied u64 │ waited_ms u64 │ flags u32 │
 *                 command (size u32, bytes)
 *     WaitEnd     id u64 │ applied u64 │ reason u32
 *     WaitOffer   id u64 │ key u32 │ reason u32
 */
#include "protocol/peer/waits.h"

enum { FLAG_AGAIN = 1 << 0, FLAG_OVER = 1 << 1, FLAG_TAKES_OFFERS = 1 << 2 };

void wait_message_encode(const struct wait_message *message, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_WAIT);
    buf_put_u64(out, message->id);
    buf_put_u64(out, message->term);
    buf_put_u64(out, message->applied);
    buf_put_u64(out, message->waited_ms);
    buf_put_u32(out, (message->is_again ? FLAG_AGAIN : 0) | (message->is_over ? FLAG_OVER : 0) |
                         (message->takes_offers ? FLAG_TAKES_OFFERS : 0));
    buf_put_sized(out, message->command);
    frame_end(out, mark);
}

int wait_message_decode(struct slice payload, struct wait_message *ret_message)
{
    struct reader reader = reader_of(payload);
    struct wait_message message = {.id = reader_u64(&reader)};
    message.term = reader_u64(&reader);
    message.applied = reader_u64(&reader);
    message.waited_ms = reader_u64(&reader);
    const uint32_t flags = reader_u32(&reader);
    message.is_again = (flags & FLAG_AGAIN) != 0;
    message.is_over = (flags & FLAG_OVER) != 0;
    message.takes_offers = (flags & FLAG_TAKES_OFFERS) != 0;
    message.command = reader_sized(&reader);
    if (!reader_finished(&reader) || flags > (FLAG_AGAIN | FLAG_OVER | FLAG_TAKES_OFFERS) ||
        message.id == 0 || message.command.size == 0) {
        return KV_ERR_MALFORMED;
    }
    *ret_message = message;
    return 0;
}

void wait_end_message_encode(const struct wait_end_message *message, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_WAIT_END);
    buf_put_u64(out, message->id);
    buf_put_u64(out, message->applied);
    buf_put_u32(out, message->reason);
    frame_end(out, mark);
}

int wait_end_message_decode(struct slice payload, struct wait_end_message *ret_message)
{
    struct reader reader = reader_of(payload);
    struct wait_end_message message = {.id = reader_u64(&reader)};
    message.applied = reader_u64(&reader);
    message.reason = (enum wait_end_reason)reader_u32(&reader);
    if (!reader_finished(&reader) || message.id == 0 ||
        (unsigned)message.reason >= WAIT_END_REASONS) {
        return KV_ERR_MALFORMED;
    }
    *ret_message = message;
    return 0;
}

void wait_offer_encode(const struct wait_offer *offer, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_WAIT_OFFER);
    buf_put_u64(out, offer->id);
    buf_put_u32(out, offer->key);
    buf_put_u32(out, offer->reason);
    frame_end(out, mark);
}

int wait_offer_decode(struct slice payload, struct wait_offer *ret_offer)
{
    struct reader reader = reader_of(payload);
    struct wait_offer offer = {.id = reader_u64(&reader)};
    offer.key = reader_u32(&reader);
    offer.reason = (enum wait_offer_reason)reader_u32(&reader);
    if (!reader_finished(&reader) || offer.id == 0 ||
        (unsigned)offer.reason >= WAIT_OFFER_REASONS) {
        return KV_ERR_MALFORMED;
    }
    *ret_offer = offer;
    return 0;
}
