/*
 * The order of a sorted set (collection.h). Each member is one element of the collection:
 *
 *     score, 8 bytes that sort as the numbers do │ member
 *
 * So positions and ranges of scores or members are found in `elements`. A large set also has
 * `members`, which maps each member to its score. A small set is searched linearly instead.
 */
#ifndef TYPES_SORTED_SET_SORTED_SET_H
#define TYPES_SORTED_SET_SORTED_SET_H

#include "store/values/collection.h"

enum { SCORE_SIZE = 8 };

struct scored_member {
    double score;
    struct slice member; /* borrowed */
};

/* Decodes an element of a sorted set. */
struct scored_member sorted_set_decode(const struct element *element);

/* Returns the score that an element of `members` has as its value. */
double sorted_set_decode_score(struct slice value);

/* Returns false if the set does not have the member. */
bool sorted_set_score(const struct collection *set, struct slice member, double *ret_score);

/* The same for the elements of a small set. */
bool sorted_set_score_in_run(const struct elements *elements, struct slice member,
                             double *ret_score);

/* Adds a member that the set does not have. Its bytes must not belong to this set. */
void sorted_set_add(struct collection *set, struct slice member, double score);

/* Replaces the score `before` of a member, whose bytes must not belong to this set. */
void sorted_set_change(struct collection *set, struct slice member, double before, double score);

/* Removes the member, whose bytes may belong to an element of the set. Returns false if there is
 * none. */
bool sorted_set_remove(struct collection *set, struct slice member);

/* Removes `count` members, starting at rank `first`. */
void sorted_set_remove_range(struct collection *set, uint64_t first, uint64_t count);

/* Finds the first element that is not before this score and member. With an empty member, that is
 * the first one with at least this score. */
void sorted_set_find(const struct collection *set, double score, struct slice member,
                     struct elements_place *ret_place);

/* Finds the first element with a greater score. */
void sorted_set_find_above(const struct collection *set, double score,
                           struct elements_place *ret_place);

/* Appends an element. Returns false if it is damaged, or its member exists. */
bool sorted_set_append(struct collection *set, const struct element *element);

/* Asserts that both trees of a large set agree. */
void sorted_set_check(const struct collection *set);

#endif
