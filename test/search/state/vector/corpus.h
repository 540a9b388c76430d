/* Random documents in a vector index, and searches that are compared with brute force. */
#ifndef TEST_SEARCH_STATE_VECTOR_CORPUS_H
#define TEST_SEARCH_STATE_VECTOR_CORPUS_H

#include "base/prng.h"
#include "search/state/vector/vector_pool.h"

enum { CORPUS_VECTORS_MAX = 3 }; /* of a document */

enum shape {
    SHAPE_CLUSTERS,
    SHAPE_OFFSET,     /* All vectors share a large offset. */
    SHAPE_OUTLIERS,   /* Two dimensions vary far more than the others. */
    SHAPE_LENGTHS,    /* The norms differ widely. */
    SHAPE_DUPLICATES, /* Half of the vectors are zero, or one of a few others. */
    SHAPE_TIGHT,      /* The clusters are smaller than the quantization error. */
    SHAPE_EXTREMES,   /* The magnitudes span the range of the type. */
};

struct corpus {
    struct prng prng;
    struct vector_options options;
    enum shape shape;
    uint32_t size;   /* documents, including those without vectors */
    uint8_t *counts; /* vectors of each document */
    uint8_t *blobs;
    struct vector_pool *pool;
    struct vector_index *index;
    void (*on_pause)(struct corpus *corpus); /* is called during searches; may be NULL */
    /* Of all searches so far: */
    uint64_t work;
    uint64_t rescored;
};

void corpus_init(struct corpus *corpus, struct vector_options options, enum shape shape,
                 uint32_t size, uint64_t seed);
void corpus_done(struct corpus *corpus);

/* Gives a document `count` new vectors. */
void corpus_change(struct corpus *corpus, uint32_t document, size_t count);
void corpus_change_any(struct corpus *corpus);
/* Gives each document one new vector. */
void corpus_fill(struct corpus *corpus);
/* Puts a document again, as it is. */
void corpus_put(struct corpus *corpus, uint32_t document);
/* Replaces the index with a new one, which scans the documents in reverse order. */
void corpus_reopen(struct corpus *corpus);

/* Runs one step of the pool with its job, or all of them. */
bool corpus_step(struct corpus *corpus);
void corpus_settle(struct corpus *corpus);

/* Searches near a random vector among `percent` of the documents, checks the guarantees of
 * vector_index.h, and returns the recall. A `k` of 0 searches a random range. */
double corpus_search(struct corpus *corpus, struct vector_query query, unsigned percent);

/* Returns the mean recall of some searches for ten documents. */
double corpus_recall(struct corpus *corpus, uint32_t ef, unsigned percent);

#endif
