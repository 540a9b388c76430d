/* The options of FT.SEARCH, and its reply. */
#ifndef SEARCH_STATE_RESULTS_RESULTS_H
#define SEARCH_STATE_RESULTS_RESULTS_H

#include "search/state/query/request.h"
#include "search/state/results/highlight.h"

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
