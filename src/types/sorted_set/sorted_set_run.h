/*
 * Ranges of members, as in ZRANGEBYLEX, in a sorted set whose members have different scores. Such a
 * set is not ordered by its members. Redis returns a run of neighbours then: it begins with the
 * first member that has reached one bound, and ends before the first one beyond the other bound.
 */
#ifndef TYPES_SORTED_SET_SORTED_SET_RUN_H
#define TYPES_SORTED_SET_SORTED_SET_RUN_H

#include "types/sorted_set/sorted_set_reply.h"

/* One end of a range. */
struct bound {
    int64_t rank; /* counts from the end if it is negative */
    double score;
    struct slice member;
    bool is_first;     /* before all members */
    bool is_last;      /* after all members */
    bool is_exclusive; /* The score or member itself does not belong to the range. */
};

/* Whether the set's members have at least two distinct scores. */
bool sorted_set_has_scores(const struct collection *set);

/* The part of a run that a LIMIT asks for. */
struct run_limit {
    bool is_reverse;  /* The set is read from its end. */
    uint64_t skipped; /* the offset; skipped members are not checked against the bounds */
    uint64_t count;   /* the maximum number of members after those */
    bool is_counted;  /* Only the run's length is needed, so a large set is searched for its end. */
};

struct rank_range find_run(const struct collection *set, const struct bound *min,
                           const struct bound *max, struct run_limit limit);

#endif
