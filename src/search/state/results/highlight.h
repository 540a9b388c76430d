/* HIGHLIGHT and SUMMARIZE. They split the returned text into words again, so the index needs no
 * byte offsets. As in Redis, they mark the query's words in any TEXT field. */
#ifndef SEARCH_STATE_RESULTS_HIGHLIGHT_H
#define SEARCH_STATE_RESULTS_HIGHLIGHT_H

#include "search/state/execution/search.h"

/* A zeroed struct has neither option. An empty list of fields stands for all TEXT fields. */
struct highlight_options {
    bool has_tags;
    bool has_summary;
    struct reader tagged_fields;
    struct reader summarized_fields;
    struct slice open;
    struct slice close;
    struct slice separator;
    size_t fragment_count;
    size_t context_words;
};

/* As query_options_take. */
bool highlight_options_take(struct highlight_options *options, struct slice word,
                            struct reader *arguments, struct search_error *error);

struct highlighter;

/* Returns NULL if neither option is given. May set the search's error. */
struct highlighter *highlighter_new(struct search *search, const struct query *query,
                                    const struct highlight_options *options, unsigned language);
void highlighter_free(struct highlighter *highlighter);

/* Puts the value of a field into the reply. Stops early if the search fails, or if the reply
 * exceeds the store's room. */
void highlighter_put(struct highlighter *highlighter, const struct schema_field *field,
                     struct slice text);

#endif
