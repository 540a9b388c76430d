/*
 * The members of a union, intersection or difference of sorted sets, produced one at a time with
 * their scores. They are found while the sets are read in the order of their members. So this takes
 * memory for each set, but not for each of their members.
 *
 * Plain sets may take part, too: each of their members has the score 1.
 */
#ifndef TYPES_SORTED_SET_SORTED_SET_COMBINE_H
#define TYPES_SORTED_SET_SORTED_SET_COMBINE_H

#include "types/set/set_algebra.h"
#include "types/sorted_set/sorted_set.h"

/* COUNT is a sum in which every score is 1. */
enum aggregate { AGGREGATE_SUM, AGGREGATE_MIN, AGGREGATE_MAX, AGGREGATE_COUNT };

/* A set that takes part. */
struct combined_set {
    struct elements elements; /* by member, except those of a small sorted set */
    struct elements by_score; /* of a sorted set */
    uint64_t count;
    double weight;
    uint32_t number;       /* its place among the arguments */
    bool has_scores;       /* It is a sorted set. */
    bool is_small;         /* and its elements are in the order of their scores. */
    uint16_t next;         /* for a merge: how many members of a small sorted set were read */
    const uint16_t *order; /* and where these are, in their order */
    /* If a large set is read in order: where its next member is. */
    struct elements_place *place;
    double score; /* for a union: of the member that was read last */
};

/* A zeroed struct, with an operation and an aggregate, has no sets yet. */
struct combination {
    struct store *store;
    struct reply *reply; /* Its status is set if the searches run out of work. */
    bool merges; /* All sets are read in order. If false, the first is read and the others are
                    searched. */
    bool
        descends; /* An intersection reads its first set from the highest score down, like Redis. */
    enum set_operation operation;
    enum aggregate aggregate;
    struct combined_set *sets;
    size_t count;
    struct member_heap heap;          /* for a union: the next members of all sets */
    uint16_t *orders;                 /* for a union: those of all small sorted sets */
    struct elements_place first_next; /* otherwise: that of the first set's next member */
    struct elements_walk descent;     /* the same with `descends` */
    bool is_behind_score; /* The last returned member points into an element that begins with its
                             score. Otherwise the member is a whole key. */
};

/* Allocates memory for `count_max` sets. */
void combination_init(struct combination *combination, size_t count_max);

/* Adds the set or sorted set of a key. Puts an error and returns false if the key has another
 * type. */
bool combination_add(struct store *store, struct combination *combination, struct slice key);

/* Prepares reading, once the weights are known. There is at least one set. Returns false, with the
 * status set, if the work budget is too small. */
bool combination_begin(struct store *store, struct combination *combination, struct reply *reply);

/* Returns the next member, or false at the end. Members come in byte order, except that they come
 * in score order if the combination descends, or reads only its first set and that is a small
 * sorted set. */
bool combination_next(struct combination *combination, struct scored_member *ret_member);

/* Frees everything. The members that were returned are still valid. */
void combination_done(struct combination *combination);

#endif
