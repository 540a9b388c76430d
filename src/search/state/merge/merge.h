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

/* Sets the error for a part that cannot be decoded, and returns false. */
bool merge_fail_malformed(struct search *search);

/* Puts the reply to FT.INFO. Each part has one hit, whose payload is that shard's reply. */
void merge_put_info(struct search *search);

#endif
