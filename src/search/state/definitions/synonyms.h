/*
 * The synonyms of an index, as its CATALOG_SYNONYMS item stores them. There is one entry for each
 * term of each group, sorted by term and then by group:
 *
 *     size of the next two u32 │ term, sized │ group │ revision_min u64
 *
 * Only the ASCII letters of a term are in lower case, because log entries must not depend on a
 * version of Unicode. The item is never empty. A long list may be stored as a tree instead:
 * types/dump/synonym_tree.h.
 */
#ifndef SEARCH_STATE_DEFINITIONS_SYNONYMS_H
#define SEARCH_STATE_DEFINITIONS_SYNONYMS_H

#include "base/bytes.h"
#include "base/limits.h"
#include "search/state/error.h"

struct synonym {
    struct slice group;
    struct slice term;
    uint64_t revision_min; /* The term matches only documents last written at or after it. */
};

/* Takes the next synonym from the value of a CATALOG_SYNONYMS item. Returns false at the end. */
bool synonyms_next(struct reader *stored, struct synonym *ret_synonym);

/* ---- building lists ---- */

/* These build and convert synonym lists, and may pause. */

enum {
    SYNONYM_LIST_SIZE_MAX = VALUE_SIZE_MAX,
    SYNONYM_WORD_SIZE_MAX = 500, /* of a term or a group's name */
};

/* Sets the error for a list that exceeds SYNONYM_LIST_SIZE_MAX. */
void synonym_list_fail_too_large(struct search_error *error);

/* Fills an empty buffer with `list` as FT.SYNUPDATE changes it at this revision. `arguments` are
 * those after the index. Returns false with an error. */
bool synonym_list_update(struct slice list, struct reader arguments, uint64_t revision,
                         struct buf *updated, struct search_error *error);

/* Fills an empty buffer with the list of these sized words, which alternate between a group and a
 * term. Returns false with an error. */
bool synonym_list_from_pairs(struct reader pairs, struct buf *list, struct search_error *error);

/* Appends such words. */
void synonym_list_put_pairs(struct slice list, struct buf *pairs);

/* Appends the FT.SYNUPDATE commands that add the list to an index, as catalog_list_commands
 * does. */
void synonym_list_put_commands(struct slice list, struct slice index, bool may_skip_scan,
                               struct buf *commands);

/* Whether two lists are equal except for their revisions. */
bool synonym_lists_agree(struct slice first, struct slice second);

#endif
