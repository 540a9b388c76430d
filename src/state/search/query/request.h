/* The options that FT.SEARCH and FT.AGGREGATE share, and the entry to the query parser. */
#ifndef STATE_SEARCH_QUERY_REQUEST_H
#define STATE_SEARCH_QUERY_REQUEST_H

#include "state/search/query/query.h"
#include "state/search/words.h"

/* A zeroed struct has the defaults. It borrows from the arguments, and owns no memory. */
struct query_options {
    unsigned dialect; /* 0: the default, which is 1 */
};

/* If `word` is a shared option, such as PARAMS, DIALECT, VERBATIM, SCORER or TIMEOUT, takes its
 * values from `arguments` and returns true, even if it sets an error. */
bool query_options_take(struct query_options *options, struct slice word, struct reader *arguments,
                        struct search_error *error);

/* Fills a zeroed query. Call query_done even if this fails. */
bool query_parse(struct query *query, struct slice text, const struct query_options *options,
                 const struct schema *schema, struct analyzer *analyzer,
                 struct search_error *error);

void query_done(struct query *query);

#endif
