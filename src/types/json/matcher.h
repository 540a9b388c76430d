/*
 * Finds the values that a path (path.h) selects in a document. It passes them to a callback one by
 * one, so it needs no memory for them. A short path such as $..*..*..*..* can have an enormous
 * number of matches, so the number of steps is limited in proportion to the document's size.
 */
#ifndef TYPES_JSON_MATCHER_H
#define TYPES_JSON_MATCHER_H

#include "store/commands/store.h"
#include "types/json/document.h"
#include "types/json/path.h"

/* From LEVEL_EXACT_JSON on, JSON calls have their last number. They then use REGEX_UNICODE, reject
 * invalid patterns, and never round an integer. */

/* The expression that a "=~" has used last. */
struct compiled_pattern {
    const uint8_t *source; /* a packed string */
    struct regex *regex;   /* NULL if it is invalid */
};

struct matcher {
    struct store *store;
    struct reply *reply; /* Its status is set when the work budget is used up. */
    const char *error;   /* Otherwise, why the matcher has stopped; or NULL. */
    uint64_t steps_left;
    bool has_met_chunks;        /* `steps_left` includes the steps for chunked arrays. */
    enum regex_dialect dialect; /* In the old one, an invalid pattern matches nothing. */
    struct document document;
    struct path path;
    const uint8_t *root;
    struct compiled_pattern *patterns; /* PATH_PATTERNS_MAX of them, or NULL */
};

/* The caller embeds this struct. */
struct match_sink {
    /* Returns false if it wants no more matches. */
    bool (*on_match)(struct match_sink *sink, const uint8_t *value);
    /* NULL, or room for PACKED_DEPTH_MAX. For each level, receives the position of the child that
     * leads to the match. */
    uint64_t *positions;
    size_t depth; /* of the match */
};

extern const char too_many_matches_error[];

/* Returns false if a limit has stopped it. */
bool matcher_run(struct matcher *matcher, struct match_sink *sink);

/* Spends the work that the document has counted. Returns false at a limit. */
bool matcher_spend(struct matcher *matcher);

/* As equality_holds. `b` may be outside the document. Returns false at a limit. */
bool values_are_equal(struct matcher *matcher, const uint8_t *a, const uint8_t *b);

/* ---- for matcher.c and filter.c ---- */

/* Counts a visit to a value. Returns false at a limit. */
bool matcher_step(struct matcher *matcher);

/* Applies a segment and those after it to a value. Returns false if matching must stop. */
bool match_segments(struct matcher *matcher, struct match_sink *sink, uint32_t segment,
                    const uint8_t *value, size_t depth);

bool filter_holds(struct matcher *matcher, uint32_t condition, const uint8_t *current);

/* Compiles the patterns that filters take from the document's root, so that an invalid one is an
 * error even if no filter has anything to test. */
void filter_check_patterns(struct matcher *matcher);
void filter_free_patterns(struct matcher *matcher);

#endif
