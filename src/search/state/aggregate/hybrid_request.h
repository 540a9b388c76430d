/* The arguments of FT.HYBRID before the steps that it shares with FT.AGGREGATE. */
#ifndef SEARCH_STATE_AGGREGATE_HYBRID_REQUEST_H
#define SEARCH_STATE_AGGREGATE_HYBRID_REQUEST_H

#include "search/state/execution/fusion.h"

/* It borrows from the arguments. */
struct hybrid_request {
    struct slice texts[HYBRID_PARTS]; /* the query of SEARCH, and the FILTER of VSIM */
    struct query_options text_options;
    struct vector_request vector;
    struct buf vector_options;
    struct fusion fusion;
    /* The names of YIELD_SCORE_AS, or empty: */
    struct slice part_names[HYBRID_PARTS];
    struct slice score_name;
};

/* Takes SEARCH, VSIM and COMBINE. Free `vector_options` even if this fails. */
bool hybrid_request_parse(struct hybrid_request *request, struct reader *arguments,
                          struct search_error *error);

#endif
