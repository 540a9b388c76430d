/* Random queries on the shelf, and their results by a scan that shares no code with the engine. */
#ifndef SIM_SEARCH_QUERIES_H
#define SIM_SEARCH_QUERIES_H

#include "sim/run.h"
#include "sim/search/shelf.h"

enum { SHELF_CONDITIONS_MAX = 3 };

enum shelf_query_form {
    SHELF_ALL_MATCHES,
    SHELF_ASCENDING,
    SHELF_DESCENDING,
    SHELF_NEAREST,
    SHELF_APPROXIMATE,
    SHELF_AGGREGATED,
    SHELF_HYBRID, /* The conditions are its SEARCH. */
};

struct shelf_condition {
    enum shelf_field field;
    int low; /* or the number of a word */
    int high;
    bool is_negated;
    bool is_alternative; /* to the conditions before it; otherwise all must hold */
};

struct shelf_query {
    enum shelf_type type;
    enum shelf_query_form form;
    struct shelf_condition conditions[SHELF_CONDITIONS_MAX];
    size_t condition_count;
    size_t limit;
    int coordinate;
};

/* Also appends the words of the request. `shelf` is a recent state. */
struct shelf_query shelf_query_draw(struct simulation *simulation, const struct shelf *shelf,
                                    struct buf *words);

/* Whether a reply in RESP2 is right for this state. */
bool shelf_query_fits(const struct shelf_query *query, const struct shelf *shelf,
                      struct slice reply);

#endif
