/*
 * Finds the completions of a prefix, best first. A suggestion's relevance is, as in Redis,
 *
 *     score / sqrt(1 + difference between its length and that of the prefix)
 *
 * multiplied by e^-2 if it needs an edit. A text that equals the prefix has the score 2^31. Ties
 * are broken by the elements' keys: by the folded text, and then by the text.
 *
 * The matches form disjoint ranges of keys. A priority queue holds them with an upper bound of
 * their relevance. The best range is split into its blocks (summaries.h), until a single suggestion
 * is at the front.
 */
#ifndef SEARCH_STATE_SUGGESTIONS_COMPLETION_H
#define SEARCH_STATE_SUGGESTIONS_COMPLETION_H

#include "search/state/suggestions/suggestions.h"
#include "store/commands/arguments.h"

/* The caller sets the first three fields, and zeroes the others. */
struct completion {
    struct store *store;
    struct reply *reply; /* gets a status if the work budget is too small */
    const struct collection *dictionary;
    size_t prefix_length;
    struct buf queue; /* a binary heap of struct candidate */
    bool has_stopped;
};

/* The prefix must pass suggestion_text_fits. With `is_fuzzy`, a text also matches if it begins with
 * the prefix after one character is inserted, deleted or replaced. May pause. */
void completion_begin(struct completion *completion, struct slice prefix, bool is_fuzzy);

/* Returns the next match, with its relevance as the score. Returns false after the last one, or if
 * the work budget is used up. May pause. */
bool completion_next(struct completion *completion, struct suggestion *ret_suggestion);

void completion_done(struct completion *completion);

#endif
