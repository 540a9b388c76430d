/* FT.HYBRID's ranking: the best matches of a text query and of a vector query, as one list. */
#ifndef SEARCH_STATE_EXECUTION_FUSION_H
#define SEARCH_STATE_EXECUTION_FUSION_H

#include "search/state/execution/search.h"

enum hybrid_part { HYBRID_TEXT, HYBRID_VECTOR, HYBRID_PARTS };

struct fusion {
    enum {
        FUSION_RANKS,  /* Each list adds 1 / (constant + rank), with ranks from 1 on. */
        FUSION_LINEAR, /* Each list adds its weight times its score. */
    } method;
    double constant;
    double weights[HYBRID_PARTS];
    uint64_t window; /* hits that each query contributes */
};

/* As search_match and search_sort together, with the highest combined score first. The vector query
 * has a KNN, or else its last vector clause decides. A part that is NULL is left out. */
bool search_fuse(struct search *search, const struct query *const queries[HYBRID_PARTS],
                 const struct fusion *fusion);

/* Returns the score of a document in the vector query. For unit vectors, it is between 0 and 1. */
double fusion_similarity(const struct query *query, double distance);

/* Returns what a hit adds to its combined score. The best hit of a query has the rank 0. */
double fusion_amount(const struct fusion *fusion, enum hybrid_part part, size_t rank, double score);

/* Returns the score of a hit in one of the queries, or NaN if that query has not found it. In a
 * shard's part, the vector query has the distance instead. */
double search_hit_part_score(const struct search *search, size_t hit, enum hybrid_part part);

#endif
