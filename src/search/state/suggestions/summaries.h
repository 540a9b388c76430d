/*
 * The index that lets FT.SUGGET skip most suggestions with a prefix. It is a skip list, stored in
 * `members`, whose entries summarize a block of adjacent suggestions:
 *
 *     key      level u8 │ key of the block's first suggestion; empty for a level's first block
 *     value    a peak for each length that occurs in the block, shortest first
 *     peak     highest score of that length f32 │ length u8
 *
 * Relevance depends only on the score and the length, so the peaks give a block's best relevance
 * exactly. Separate bounds for both would make the search linear if short texts have low scores.
 *
 * Level 0 is the suggestions themselves. On average, a block covers SUMMARY_FANOUT entries of the
 * level below. The hash of a key determines the levels at which it begins a block. So the index,
 * its weight and the work of a command depend only on the content, and are equal on all servers.
 */
#ifndef SEARCH_STATE_SUGGESTIONS_SUMMARIES_H
#define SEARCH_STATE_SUGGESTIONS_SUMMARIES_H

#include "search/state/suggestions/suggestions.h"

enum { SUMMARY_LEVELS = 5, SUMMARY_FANOUT = LIMIT(16, 3) };

enum { PEAK_SIZE = SUGGESTION_HEADER_SIZE };

/* An entry of any level. Its slices are valid until the next write. */
struct summary {
    struct slice key;   /* without the level */
    struct slice value; /* as stored */
    struct slice peaks; /* A suggestion has one: the header of its value. */
};

struct summary_walk {
    const struct elements *tree;
    struct elements_place place;
    uint8_t level;
};

/* Returns a key that is greater than that of any suggestion. */
static inline struct slice summaries_end(void)
{
    return slice_of_string("\xff");
}

/* A dictionary that is stored as a run has only level 0. */
static inline bool summaries_exist(const struct collection *dictionary)
{
    return dictionary->members.root != NULL;
}

/* Begins with the block that covers the key. At level 0, begins with the first suggestion that is
 * not before the key. */
void summary_walk_begin(struct summary_walk *walk, const struct collection *dictionary,
                        uint8_t level, struct slice key);

/* Returns false at the end of the level, or at the first entry that is not before `end`. */
bool summary_walk_next(struct summary_walk *walk, struct slice end, struct summary *ret_summary);

/* Call this after each change of an element, whose key must not belong to the dictionary. Adds the
 * number of peaks that it has read to `*reads`. */
void summaries_update(struct collection *dictionary, struct slice key, bool exists,
                      uint64_t *reads);

/* Asserts that the index of a large dictionary agrees with its elements. */
void summaries_check(const struct collection *dictionary);

#endif
