/* Encodes and decodes replies. command.h shows the format. */
#include "store/encoding/command.h"

enum {
    REPLY_MORE = 1 << 0,
    REPLY_LOAN = 1 << 1,
    REPLY_HAS_LOANS = 1 << 2,
    REPLY_CONTINUED = 1 << 3
};
enum { REPLY_HEADER_SIZE = BATCH_EMPTY_REPLY_SIZE - 4 };

void key_stat_encode(const struct key_stat *stat, struct buf *out)
{
    buf_put_u64(out, stat->create);
    buf_put_u64(out, stat->modify);
    buf_put_u64(out, stat->version);
    buf_put_u64(out, stat->expires_ms);
    buf_put_u64(out, stat->now_ms);
}

int key_stat_decode(struct slice bytes, struct key_stat *ret_stat)
{
    struct reader reader = reader_of(bytes);
    struct key_stat stat;
    stat.create = reader_u64(&reader);
    stat.modify = reader_u64(&reader);
    stat.version = reader_u64(&reader);
    stat.expires_ms = reader_u64(&reader);
    stat.now_ms = reader_u64(&reader);
    if (!reader_finished(&reader)) {
        return KV_ERR_MALFORMED;
    }
    *ret_stat = stat;
    return 0;
}

struct slice key_stat_later(struct slice bytes, uint64_t now_ms, uint8_t out[KEY_STAT_SIZE])
{
    struct key_stat stat;
    int err = key_stat_decode(bytes, &stat);
    CHECK(err == 0);
    memcpy(out, bytes.data, KEY_STAT_SIZE);
    if (now_ms > stat.now_ms) {
        put_u64(out + KEY_STAT_SIZE - 8, now_ms);
    }
    return slice_of(out, KEY_STAT_SIZE);
}

void lcs_match_encode(const struct lcs_match *match, struct buf *out)
{
    for (size_t side = 0; side < 2; side++) {
        buf_put_u32(out, match->first[side]);
        buf_put_u32(out, match->last[side]);
    }
}

bool lcs_match_next(struct reader *reader, struct lcs_match *ret_match)
{
    if (reader->left == 0) {
        return false;
    }
    for (size_t side = 0; side < 2; side++) {
        ret_match->first[side] = reader_u32(reader);
        ret_match->last[side] = reader_u32(reader);
    }
    return !reader->failed;
}

void reply_encode(const struct reply *reply, struct buf *out)
{
    CHECK(reply->status <= 0 && reply->data.size <= UINT32_MAX);
    uint8_t *at = buf_extend(out, REPLY_HEADER_SIZE + reply->data.size);
    put_u32(at, (uint32_t)reply->status);
    put_u32(at + 4, (reply->more ? REPLY_MORE : 0) | (reply->is_loan ? REPLY_LOAN : 0) |
                        (reply->has_loans ? REPLY_HAS_LOANS : 0) |
                        (reply->is_continued ? REPLY_CONTINUED : 0));
    put_u64(at + 8, reply->revision);
    put_u64(at + 16, reply->count);
    put_u32(at + 24, (uint32_t)reply->data.size);
    if (reply->data.size > 0) {
        memcpy(at + REPLY_HEADER_SIZE, reply->data.data, reply->data.size);
    }
}

int reply_decode(struct slice bytes, struct reply *ret_reply)
{
    const uint8_t *at = bytes.data;
    if (bytes.size < REPLY_HEADER_SIZE || (int32_t)get_u32(at) > 0 ||
        get_u32(at + 4) > REPLY_CONTINUED || get_u32(at + 24) != bytes.size - REPLY_HEADER_SIZE) {
        return KV_ERR_MALFORMED;
    }
    *ret_reply = (struct reply){
        .status = (int32_t)get_u32(at),
        .more = (at[4] & REPLY_MORE) != 0,
        .is_loan = (at[4] & REPLY_LOAN) != 0,
        .has_loans = (at[4] & REPLY_HAS_LOANS) != 0,
        .is_continued = at[4] == REPLY_CONTINUED,
        .revision = get_u64(at + 8),
        .count = get_u64(at + 16),
        .data = slice_of(at + REPLY_HEADER_SIZE, bytes.size - REPLY_HEADER_SIZE),
    };
    return 0;
}
