#include "store/commands/rendering.h"

#include "store/large_values/loans.h"

static inline struct reply next_reply(struct store_replies *replies, const struct value_sink *sink)
{
    struct reply reply = {.status = KV_ERR_MALFORMED};
    if (replies->alone != NULL) {
        reply = *replies->alone;
        replies->alone = NULL;
    } else if (replies->reader.left > 0) {
        struct slice bytes = reader_sized(&replies->reader);
        /* If this fails, `reply` keeps the status KV_ERR_MALFORMED. */
        (void)reply_decode(bytes, &reply);
    } else if (replies->continuation != NULL) {
        reply = replies->next(replies->continuation, sink);
    }
    return reply;
}

struct reply store_replies_next(struct store_replies *replies)
{
    return next_reply(replies, NULL);
}

struct reply rendering_next(struct rendering *rendering, unsigned accepted)
{
    struct reply reply = next_reply(rendering->replies, rendering->sink);
    rendering->taken++;
    bool has_value = reply.status == 0 ||
                     (reply.status == KV_ERR_NOT_FOUND && (accepted & ACCEPT_NOT_FOUND) != 0) ||
                     (reply.status == KV_ERR_CONDITION && (accepted & ACCEPT_CONDITION) != 0) ||
                     (reply.status == KV_ERR_WRONG_TYPE && (accepted & ACCEPT_WRONG_TYPE) != 0);
    if (!has_value && rendering->status == 0) {
        rendering->status = reply.status;
    }
    return reply;
}

bool rendering_next_stat(struct rendering *rendering, struct reply *ret_reply,
                         struct key_stat *ret_stat)
{
    struct reply reply = rendering_next(rendering, ACCEPT_NOT_FOUND);
    if (reply.status != 0) {
        return false;
    }
    int err = key_stat_decode(reply.data, ret_stat);
    if (err != 0) {
        rendering->status = err;
        return false;
    }
    *ret_reply = reply;
    return true;
}

/* ---- values ---- */

static void put(const struct rendering *rendering, struct reply_value value)
{
    rendering->sink->put(rendering->sink, &value);
}

void rendering_null(const struct rendering *rendering)
{
    put(rendering, (struct reply_value){.kind = VALUE_NULL});
}

void rendering_ok(const struct rendering *rendering)
{
    put(rendering, (struct reply_value){.kind = VALUE_OK});
}

void rendering_status(const struct rendering *rendering, const char *word)
{
    put(rendering, (struct reply_value){.kind = VALUE_STATUS, .bytes = slice_of_string(word)});
}

void rendering_integer(const struct rendering *rendering, int64_t integer)
{
    put(rendering, (struct reply_value){.kind = VALUE_INTEGER, .integer = integer});
}

void rendering_bytes(const struct rendering *rendering, struct slice bytes)
{
    put(rendering, (struct reply_value){.kind = VALUE_BYTES, .bytes = bytes});
}

void rendering_many(const struct rendering *rendering, enum reply_value_kind kind, uint64_t count)
{
    put(rendering, (struct reply_value){.kind = kind, .integer = (int64_t)count});
}

void rendering_string(struct rendering *rendering, const struct reply *reply)
{
    if (reply->is_loan) {
        rendering_loan(rendering, reply->data);
    } else {
        rendering_bytes(rendering, reply->data);
    }
}

void rendering_loan(struct rendering *rendering, struct slice encoded)
{
    const struct value_sink *sink = rendering->sink;
    struct loan loan;
    if (!loan_decode(encoded, &loan)) {
        rendering->status = KV_ERR_MALFORMED;
    } else if (sink->put_loan == NULL || !sink->put_loan(sink, &loan)) {
        rendering->status = KV_ERR_REPLY_TOO_LARGE;
    }
}

void rendering_data(struct rendering *rendering, const struct reply *reply)
{
    if (reply->status == 0) {
        rendering_string(rendering, reply);
    } else {
        rendering_null(rendering);
    }
}

/* ---- what several commands return ---- */

void render_ok(struct rendering *rendering)
{
    (void)rendering_next(rendering, 0);
    rendering_ok(rendering);
}

void render_count(struct rendering *rendering)
{
    struct reply reply = rendering_next(rendering, ACCEPT_NOT_FOUND);
    rendering_integer(rendering, (int64_t)reply.count);
}

void render_done(struct rendering *rendering)
{
    struct reply reply = rendering_next(rendering, ACCEPT_CONDITION | ACCEPT_NOT_FOUND);
    rendering_integer(rendering, reply.status == 0 && reply.count != 0);
}

void render_value(struct rendering *rendering)
{
    struct reply reply = rendering_next(rendering, ACCEPT_NOT_FOUND);
    rendering_data(rendering, &reply);
}

void render_bytes(struct rendering *rendering)
{
    struct reply reply = rendering_next(rendering, ACCEPT_NOT_FOUND);
    rendering_string(rendering, &reply);
}

void render_call(struct rendering *rendering)
{
    const struct reply reply = rendering_next(rendering, 0);
    struct reader reader = reader_of(reply.data);
    struct reply_value value;
    if (reply.is_loan) {
        rendering_string(rendering, &reply);
    } else if (reply.status == 0 && reply_value_next(&reader, &value)) {
        put(rendering, value);
    } else if (rendering->status == 0) {
        rendering->status = KV_ERR_MALFORMED;
    }
}
