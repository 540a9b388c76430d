/*
 * A parsed query: a tree of clauses. Parameters are substituted, fields are resolved, words and
 * tags are normalized, and stop words are gone. Options such as INFIELDS, INKEYS, FILTER and SLOP
 * have become clauses or their attributes.
 */
#ifndef SEARCH_STATE_QUERY_QUERY_H
#define SEARCH_STATE_QUERY_QUERY_H

#include "search/state/extract.h"

enum {
    QUERY_SIZE_MAX = 8 * 1024 * 1024, /* with the values of parameters, except for vectors */
    QUERY_CLAUSES_MAX = 128 * 1024,
    QUERY_DEPTH_MAX = 128,
    QUERY_VECTORS_MAX = 64,
    QUERY_PARAMETERS_MAX = 32 * 1024,
    QUERY_FILTERS_MAX = 16,      /* FILTER and GEOFILTER options */
    TERM_PATTERN_SIZE_MAX = 256, /* of a TERM_WILDCARD or TERM_FUZZY */
    FUZZY_EDITS_MAX = 3,
    SLOP_UNLIMITED = INT32_MAX,
};

enum clause_kind {
    CLAUSE_NOTHING,
    CLAUSE_ALL,
    CLAUSE_AND,
    CLAUSE_OR,
    CLAUSE_NOT,
    CLAUSE_OPTIONAL, /* It matches all documents, and its child adds to the score. */
    CLAUSE_WORD,
    CLAUSE_TAG,
    CLAUSE_RANGE,
    CLAUSE_CIRCLE,
    CLAUSE_MISSING,
    CLAUSE_KEY, /* `term.text` is a key of INKEYS. */
    CLAUSE_VECTOR_RANGE,
    CLAUSE_SINCE, /* The document was last written at or after `revision_min`. */
};

enum term_form { TERM_EXACT, TERM_PREFIX, TERM_SUFFIX, TERM_INFIX, TERM_WILDCARD, TERM_FUZZY };

struct term_pattern {
    enum term_form form;
    struct slice text; /* Only a TERM_WILDCARD has special characters: ?, * and the backslash. */
    struct slice stem; /* of an exact word, even if it equals `text`; empty: do not stem */
    unsigned edits;    /* of a TERM_FUZZY */
};

/* Whether a normalized word or tag fits the pattern. Ignores the stem. Adds to `*work`. */
bool term_pattern_matches(const struct term_pattern *pattern, struct slice term, uint64_t *work);

/* Returns bytes with which all such terms begin. */
struct slice term_pattern_prefix(const struct term_pattern *pattern);

struct field_set {
    uint64_t bits[SCHEMA_FIELDS_MAX / 64];
};

/* NULL stands for all fields. */
static inline bool field_set_has(const struct field_set *set, uint32_t field)
{
    return set == NULL || (set->bits[field / 64] >> (field % 64) & 1) != 0;
}

static inline void field_set_add(struct field_set *set, uint32_t field)
{
    set->bits[field / 64] |= UINT64_C(1) << (field % 64);
}

struct vector_clause {
    const struct schema_field *field;
    struct vector_query query;
    struct slice distance_name; /* under which results have the distance; empty: they do not */
    bool has_batch_size;
};

struct range_bound {
    struct exact_number number;
    bool is_excluded;
};

struct clause {
    enum clause_kind kind;
    struct clause *child;             /* the first one */
    struct clause *next;              /* sibling */
    double weight;                    /* multiplies the score; 1 by default */
    const struct schema_field *field; /* of a TAG, RANGE, CIRCLE or MISSING */
    const struct field_set *fields;   /* of a WORD */
    union {
        struct {
            bool is_set;   /* The words of the children must be near each other. */
            bool in_order; /* A phrase is in order, with a slop of 0. */
            bool is_phrase;
            uint32_t slop; /* how many other words may be between them, in total */
        } proximity;       /* of an AND */
        struct term_pattern term;
        struct {
            struct range_bound low;
            struct range_bound high;
        } range;
        struct {
            struct geo_position center;
            double radius_m;
        } circle;
        struct vector_clause *vector;
        uint64_t revision_min;
    };
};

enum scorer {
    SCORER_BM25STD,
    SCORER_BM25STD_NORM,
    SCORER_BM25STD_TANH,
    SCORER_BM25,
    SCORER_TFIDF,
    SCORER_TFIDF_DOCNORM,
    SCORER_DISMAX,
    SCORER_DOCSCORE,
    SCORER_HAMMING,
};

struct query {
    struct arena arena;
    struct clause *root;
    const struct vector_clause *nearest; /* KNN among the matches of `root`; or NULL */
    const struct vector_clause *vectors[QUERY_VECTORS_MAX]; /* that, and those of VECTOR_RANGE */
    size_t vector_count;
    enum scorer scorer;
    struct slice payload; /* for SCORER_HAMMING */
    bool has_patterns;
    bool ranks_filters;   /* It shows scores, or has weights or optional clauses. */
    uint32_t tanh_factor; /* divides the score for SCORER_BM25STD_TANH */
    uint32_t timeout_ms;  /* 0: the default */
};

/* Converts a timeout that a user has given, for whom 0 means no limit. */
static inline uint32_t query_timeout_of(int64_t ms)
{
    return ms == 0 || ms > UINT32_MAX ? UINT32_MAX : (uint32_t)ms;
}

#endif
