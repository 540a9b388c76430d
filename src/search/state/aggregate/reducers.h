/* The functions of REDUCE. QUANTILE and COUNT_DISTINCTISH are exact, unlike those of Redis. */
#ifndef SEARCH_STATE_AGGREGATE_REDUCERS_H
#define SEARCH_STATE_AGGREGATE_REDUCERS_H

#include "base/hash_table.h"
#include "base/prng.h"
#include "search/state/aggregate/step.h"

enum { BUCKET_MEMORY = 2 * sizeof(void *) }; /* of a hash table, for each entry */

struct reducer {
    const struct reducer_function *function;
    struct aggregation *aggregation;
    struct slice name; /* of its result */
    size_t column;
    double parameter; /* the quantile, or the size of the sample */
    struct {
        bool is_set;
        bool is_descending;
        size_t column;
    } by;                       /* of FIRST_VALUE */
    struct hash_table distinct; /* the values of all groups */
    struct prng random;
    struct buf scratch;
};

/* The state of a reducer for one group, which begins zeroed. */
struct reduction {
    uint64_t count;
    double number;
    union {
        double squares; /* of the deviations from the mean */
        int64_t rest;   /* of a sum or an extreme: its difference from `number` */
    };
    struct buf kept;
};

/* Fills a zeroed reducer. */
bool reducer_init(struct reducer *reducer, struct aggregation *aggregation,
                  const struct planned_step *planned);
void reducer_done(struct reducer *reducer);

/* Adds the current row. */
bool reducer_add(struct reducer *reducer, struct reduction *reduction);

/* The result is valid until the next call, and meaningless if the aggregation has failed. */
struct datum reducer_result(struct reducer *reducer, const struct reduction *reduction);

void reduction_done(const struct reducer *reducer, struct reduction *reduction);

/* Whether the result follows from the reductions of several shards, without their rows. */
bool reducer_can_combine(const struct reducer *reducer);

/* A shard appends such a reduction to its part, and the coordinator adds it to its own. */
bool reduction_send(const struct reducer *reducer, const struct reduction *reduction);
bool reduction_combine(struct reducer *reducer, struct reduction *reduction,
                       struct reader *payload);

#endif
