/*
 * Parses paths. One that is "$", or starts with "$." or "$[", is JSONPath (RFC 9535, without its
 * functions, but with Redis's "=~"). Any other is a *legacy* path, which omits the "$" and may omit
 * the first dot.
 *
 *     path         { ["."] "[" selector {"," selector} "]" │ "." name │ ".*" │ ".." any of these }
 *     selector     string │ "*" │ index │ [start] ":" [end] [":" [step]] │ "?" alternatives
 *     alternatives conditions {"||" conditions}
 *     conditions   condition {"&&" condition}
 *     condition    "!" condition │ "(" alternatives ")" │ term [operator term | "in" list]
 *     term         "@" path │ "$" path │ string │ number │ true │ false │ null
 */
#ifndef TYPES_JSON_PATH_H
#define TYPES_JSON_PATH_H

#include "types/json/packed.h"
#include "types/regex/regex.h"

enum path_kind {
    /* segments, whose children are selectors */
    PATH_CHILDREN,
    PATH_DESCENDANTS,
    /* selectors */
    PATH_NAME,
    PATH_WILDCARD,
    PATH_INDEX,
    PATH_SLICE,
    PATH_FILTER, /* Its child is a condition. */
    /* conditions, whose children are conditions */
    PATH_OR,
    PATH_AND,
    PATH_NOT,
    /* conditions, whose children are terms */
    PATH_EXISTS,
    PATH_EQUAL, /* The first child equals any of the others. */
    PATH_UNEQUAL,
    PATH_LESS,
    PATH_AT_MOST,
    PATH_GREATER,
    PATH_AT_LEAST,
    PATH_MATCHES,
    /* terms; the children of the first two are segments */
    PATH_CURRENT,
    PATH_ROOT,
    PATH_LITERAL,
};

/* Nodes refer to each other by their number, which starts at 1. 0 means none. */
struct path_node {
    enum path_kind kind;
    uint32_t child; /* the first one */
    uint32_t next;  /* sibling */
    uint32_t value; /* NAME and LITERAL: offset in `values`. MATCHES: which of them it is. */
    bool has_start;
    bool has_end;
    int64_t start; /* also the index. MATCHES: where the pattern is in the text. */
    int64_t end;
    int64_t step;
};

enum {
    PATH_SIZE_MAX = LIMIT(64 * 1024, 1024),
    PATH_PATTERNS_MAX = 16,
    PATTERN_BYTE_WORK = 400, /* to compile one */
};

/* A zeroed struct is ready for path_parse. */
struct path {
    struct buf nodes;
    struct buf values; /* packed */
    uint32_t first;    /* segment; 0: the path is the root */
    uint32_t last;
    uint32_t pattern_count;
    bool is_legacy;
    bool is_single; /* It has only names and indexes, so it has at most one match. */
    const char *error;
    size_t error_at;
};

static inline struct path_node *path_node(const struct path *path, uint32_t number)
{
    return (struct path_node *)(void *)path->nodes.data + number - 1;
}

static inline uint32_t path_node_count(const struct path *path)
{
    return (uint32_t)(path->nodes.size / sizeof(struct path_node));
}

/* Returns the right term of a node if that is a PATH_MATCHES, or else NULL. */
static inline const struct path_node *path_pattern(const struct path *path,
                                                   const struct path_node *node)
{
    return node->kind == PATH_MATCHES ? path_node(path, path_node(path, node->child)->next) : NULL;
}

/* Replaces the path. Returns false with `error` set. */
bool path_parse(struct path *path, struct slice text);

/* Compiles the regular expressions that a parsed path contains literally, and adds that to `*work`.
 * Returns false with `error` set if one is invalid. */
bool path_check_patterns(struct path *path, enum regex_dialect dialect, uint64_t *work);

void path_done(struct path *path);

#endif
