/* The options that FT.SEARCH and FT.AGGREGATE share, and the entry to the query parser. */
#ifndef SEARCH_STATE_QUERY_REQUEST_H
#define SEARCH_STATE_QUERY_REQUEST_H

#include "search/state/query/query.h"
#include "search/state/words.h"

struct synonym_table;

/* The VSIM clause of FT.HYBRID, to which the text of the query is the filter. */
struct vector_request {
    struct slice field; /* without the @ */
    struct slice value; /* $name, or the vector itself */
    bool is_range;
    double radius;
    uint64_t k;
    struct reader options; /* names and values, as in a KNN clause */
};

/* A zeroed struct has the defaults. It borrows from the arguments, and owns no memory. */
struct query_options {
    unsigned dialect; /* 0: the default */
    enum scorer scorer;
    uint32_t tanh_factor;
    uint32_t timeout_ms;
    uint32_t slop;
    unsigned language;
    struct slice payload;
    bool shows_scores; /* WITHSCORES or ADDSCORES */
    bool has_slop;
    bool has_language;
    bool has_keys;
    bool in_order;
    bool is_verbatim;
    bool keeps_stop_words;
    struct reader parameters;                 /* names and values */
    struct reader keys;                       /* of INKEYS */
    struct reader fields;                     /* of INFIELDS */
    struct reader filters[QUERY_FILTERS_MAX]; /* 3 arguments for FILTER, 5 for GEOFILTER */
    size_t filter_count;
    const struct synonym_table *synonyms; /* or NULL */
    const struct vector_request *vector;  /* or NULL */
};

/* If `word` is a shared option, such as PARAMS, DIALECT, VERBATIM, SCORER or TIMEOUT, takes its
 * values from `arguments` and returns true, even if it sets an error. */
bool query_options_take(struct query_options *options, struct slice word, struct reader *arguments,
                        struct search_error *error);

/* The same for FILTER and GEOFILTER, which only FT.SEARCH has. */
bool query_options_take_filter(struct query_options *options, struct slice word,
                               struct reader *arguments, struct search_error *error);

static inline unsigned query_language(const struct query_options *options,
                                      const struct schema *schema)
{
    return options->has_language ? options->language : schema->language;
}

/* These take the value of the option `name`: any argument, an integer from `low` to `high`, or a
 * count and that many arguments. After an error, they return an empty value or `low`. */
struct slice option_take_value(const char *name, struct reader *arguments,
                               struct search_error *error);
int64_t option_take_integer(const char *name, int64_t low, int64_t high, struct reader *arguments,
                            struct search_error *error);
struct reader option_take_list(const char *name, struct reader *arguments,
                               struct search_error *error);

/* Fills a zeroed query. Call query_done even if this fails. */
bool query_parse(struct query *query, struct slice text, const struct query_options *options,
                 const struct schema *schema, struct analyzer *analyzer,
                 struct search_error *error);

void query_done(struct query *query);

#endif
