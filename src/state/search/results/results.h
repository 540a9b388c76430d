/* The options of FT.SEARCH, and its reply. */
#ifndef STATE_SEARCH_RESULTS_RESULTS_H
#define STATE_SEARCH_RESULTS_RESULTS_H

#include "state/search/query/request.h"
#include "state/search/results/highlight.h"

enum { RETURNED_FIELDS_MAX = 4096 };

struct search_request {
    struct query_options query;
    struct highlight_options highlight;
    struct reader returned; /* the arguments of RETURN; empty: all fields */
    struct slice sort_name;
    uint64_t offset;
    uint64_t count;
    bool is_sorted;
    bool is_descending;
    bool has_content;
    bool has_payloads;
    bool has_sort_keys;
};

/* Executes the query and puts the reply, or sets the search's error or the reply's status. */
void results_put(struct search *search, const struct query *query,
                 const struct search_request *request);

#endif
