/* Helpers that the sorted set commands share: putting members into replies, and storing results. */
#ifndef TYPES_SORTED_SET_SORTED_SET_REPLY_H
#define TYPES_SORTED_SET_SORTED_SET_REPLY_H

#include "store/commands/arguments.h"
#include "types/sorted_set/sorted_set.h"

/* Each puts one element of a sorted set into the reply (put_element_function). */
void put_member(struct store *store, const struct element *element);
void put_member_and_score(struct store *store, const struct element *element); /* for PAIRS */
void put_member_pair(struct store *store, const struct element *element);      /* as an array */

/* The members with ranks from `first` up to but not including `end`. */
struct rank_range {
    uint64_t first;
    uint64_t end;
    bool is_reverse; /* The last one comes first in a reply. */
};

static inline uint64_t rank_range_count(const struct rank_range *range)
{
    return range->end - range->first;
}

/* Puts the members one after the other, until the reply is too large. */
void put_rank_range(struct store *store, const struct collection *set,
                    const struct rank_range *range, put_element_function *put);

/*
 * Removes the members from a set that collection_open has opened, and closes it. Returns false,
 * with the status set, if the work budget is too small; then nothing has changed.
 */
bool remove_rank_range(struct store *store, struct collection *set, const struct rank_range *range,
                       struct reply *reply);

/* Stores a new set in place of the key's value, of whatever type, and puts its size. */
void store_sorted_set(struct store *store, struct slice key, struct collection *set);

/* Executes ZADD, also for GEOADD. */
void execute_zadd(struct store *store, struct reader *arguments, struct reply *reply);

/* Executes ZMPOP, also for BZMPOP. */
void execute_zmpop(struct store *store, struct reader *arguments, struct reply *reply);

#endif
