/*
 * Merges the hits of all shards. They then become the hits of the search, so the code that builds a
 * reply is the same as without shards. Functions fail as described in execution/search.h.
 */
#ifndef SEARCH_STATE_MERGE_MERGE_H
#define SEARCH_STATE_MERGE_MERGE_H

#include "search/state/execution/fusion.h"
#include "search/state/merge/part.h"

struct merge {
    const struct search_parts *parts;
    struct shard_hit *all; /* NULL until the parts are read */
    size_t all_count;
    struct shard_hit **hits; /* of the search */
    bool wants_stubs;        /* The contents of some stubs are missing from the result. */
};

/* As search_match and search_sort together. The order is the one in which the shards have sorted.
 * `query` may be NULL. */
bool merge_hits(struct search *search, const struct query *query, bool is_descending,
                uint64_t count);

/* As search_fuse. */
bool merge_fuse(struct search *search, const struct query *const queries[HYBRID_PARTS],
                const struct fusion *fusion);

static inline struct slice merge_payload(const struct search *search, size_t hit)
{
    return search->merge->hits[hit]->payload;
}

/* Notes that the result needs the contents of a hit. Returns false from the first stub on. */
static inline bool merge_want(struct search *search, size_t hit)
{
    struct merge *merge = search->merge;
    merge->hits[hit]->is_wanted = true;
    merge->wants_stubs |= merge->hits[hit]->is_stub;
    return !merge->wants_stubs;
}

/* Call it after the last merge_want. If a stub was wanted, this stops the search. */
bool merge_has_contents(struct search *search);

/* Replaces the reply with a follow-up, if merge_has_contents has stopped the search. */
void merge_put_follow_up(struct search *search);

/* Sets the error for a part that cannot be decoded, and returns false. */
bool merge_fail_malformed(struct search *search);

/* Puts the reply to FT.INFO. Each part has one hit, whose payload is that shard's reply. */
void merge_put_info(struct search *search);

#endif
