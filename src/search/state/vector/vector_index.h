/*
 * The index of one VECTOR field. It keeps only quantized vectors, and asks its caller for the exact
 * distances of the best candidates. A document may have several vectors, of which the nearest
 * counts. These functions are for the main thread, and may pause.
 */
#ifndef SEARCH_STATE_VECTOR_VECTOR_INDEX_H
#define SEARCH_STATE_VECTOR_VECTOR_INDEX_H

#include "search/state/vector/vector.h"

struct vector_index;

/* All vector indexes of a server. The node links and saves their graphs. */
struct vector_pool;

struct vector_pool *vector_pool_new(void);
void vector_pool_free(struct vector_pool *pool);

/* Returns the bytes that the pool holds beside its open indexes, such as dropped ones. */
uint64_t vector_pool_memory(const struct vector_pool *pool);

/* `identity` is the same for this field after a restart or a rebuild, and names its saved graph. */
struct vector_index *vector_index_new(struct vector_pool *pool,
                                      const struct vector_options *options, uint64_t identity);

/* Hands the index back to the pool, which frees it. Takes little time, and does not pause. */
void vector_index_drop(struct vector_index *index);

/* Replaces the vectors of a document; with a `count` of 0, removes them. An unchanged vector keeps
 * its place in the graph. Document ids are dense, and are reused. `key_hash` is a hash of the key.
 */
void vector_index_put(struct vector_index *index, uint32_t document, uint64_t key_hash,
                      const struct slice blobs[], size_t count);

/* Call it once, when all keys that existed at vector_index_new have been put. */
void vector_index_end_scan(struct vector_index *index);

struct vector_figures {
    uint64_t count;
    uint64_t unlinked; /* vectors that are not in the graph yet; 0 without a graph */
    uint64_t deleted;  /* vectors whose memory has not been reclaimed yet */
    uint64_t memory;
};

/* Takes constant time, and may be called while another function is paused. */
struct vector_figures vector_index_figures(const struct vector_index *index);

enum { VECTOR_PREFETCH_MAX = 12 };

/* The caller embeds this struct. */
struct vector_search {
    const struct vector_query *query;
    const uint32_t *filter; /* the only documents to consider, in any order; NULL: all */
    size_t filter_count;
    /* Is called at most once for each document that may be a result. It returns the document's
     * exact distance, and the caller collects the results there. */
    double (*on_candidate)(struct vector_search *search, uint32_t document);
    /* Counts work (work_budget.h) and scratch memory that is about to be allocated, and may pause.
     * Returns false if the search must stop. */
    bool (*spend)(struct vector_search *search, uint64_t work, uint64_t scratch_size);
    /* Announces up to VECTOR_PREFETCH_MAX likely candidates; or NULL. */
    void (*prefetch)(struct vector_search *search, const uint32_t documents[], size_t count);
};

/* Reports at least `k` candidates if there are that many. In an exact search, they include the `k`
 * nearest documents and all that tie with the last one. */
void vector_index_nearest(struct vector_index *index, struct vector_search *search);

/* Reports candidates that include every document within the radius. */
void vector_index_within(struct vector_index *index, struct vector_search *search);

#endif
