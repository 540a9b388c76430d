/*
 * Searches with the patterns of Lua 5.1. Lua's own search cannot be interrupted, and a pattern like
 * ".-x" takes hours on a string of a few megabytes. This search reports its work, so that its
 * caller can pause or end it.
 */
#ifndef SCRIPTS_STATE_LUA_PATTERN_H
#define SCRIPTS_STATE_LUA_PATTERN_H

#include "base/bytes.h"

enum {
    PATTERN_CHOICES_MAX = 8192, /* repetitions that one match can backtrack to */
    PATTERN_CAPTURES_MAX = 32,
};

/* The error of a search that exceeds PATTERN_CHOICES_MAX. */
extern const char pattern_too_complex[];

struct pattern_capture {
    size_t from;
    size_t end;
    bool is_position; /* "()": only `from` has a meaning */
};

struct pattern_search {
    struct slice text;
    const char *pattern; /* without the anchor "^" */
    bool is_anchored;
    /* Called every few thousand byte comparisons, with their count. It need not return. */
    void (*spend)(struct pattern_search *search, uint64_t comparisons);
    uint64_t comparisons; /* since the last call of `spend` */

    /* The result: */
    const char *error; /* Lua's message if the pattern is malformed, or NULL */
    size_t from;
    size_t end;
    struct pattern_capture captures[PATTERN_CAPTURES_MAX];
    unsigned capture_count;
    uint32_t unclosed; /* a bit for each capture whose ")" is missing */
};

/* Finds the first match that begins at `from` or later. Returns false if there is none, or after an
 * error. As in Lua, a mistake in the pattern is only noticed when the search reaches it. */
bool pattern_find(struct pattern_search *search, size_t from);

#endif
