/* The FILTER option of FT.CREATE: an expression that selects the keys of an index. Log entries
 * parse and evaluate it, so it may use only functions whose results are equal on all servers. */
#ifndef SEARCH_STATE_AGGREGATE_KEY_FILTER_H
#define SEARCH_STATE_AGGREGATE_KEY_FILTER_H

#include "search/state/source.h"

/* Parses schema->filter_text. The schema must have its fields. Returns NULL with an error. */
struct expression *key_filter_new(const struct schema *schema, struct search_error *error);

/* Takes NULL. */
void key_filter_free(struct expression *filter);

/* See struct evaluation for `rounds_integers`. */
bool key_filter_accepts(const struct expression *filter, struct source *source,
                        bool rounds_integers);

#endif
