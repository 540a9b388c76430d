/* Writes a map of a reply, whose size is not known in advance. */
#ifndef SEARCH_STATE_RESULTS_REPLY_PAIRS_H
#define SEARCH_STATE_RESULTS_REPLY_PAIRS_H

#include "store/encoding/reply_value.h"

struct reply_pairs {
    struct buf *out;
    size_t count_at;
    size_t count;
};

static inline struct reply_pairs pairs_begin(struct buf *out)
{
    return (struct reply_pairs){.out = out, .count_at = reply_put_many(out, VALUE_MAP, 0)};
}

/* Returns where to put the value. */
static inline struct buf *pairs_add(struct reply_pairs *pairs, const char *name)
{
    reply_set_count(pairs->out, pairs->count_at, ++pairs->count);
    reply_put_status(pairs->out, name);
    return pairs->out;
}

static inline void pairs_put_count(struct reply_pairs *pairs, const char *name, uint64_t count)
{
    reply_put_integer(pairs_add(pairs, name), (int64_t)count);
}

#endif
