/* Builds and converts synonym lists, which are the values of CATALOG_SYNONYMS items (synonyms.h).
 * The functions may pause. */
#ifndef SEARCH_STATE_DEFINITIONS_SYNONYM_LIST_H
#define SEARCH_STATE_DEFINITIONS_SYNONYM_LIST_H

#include "base/limits.h"
#include "search/state/definitions/synonyms.h"
#include "search/state/error.h"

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
