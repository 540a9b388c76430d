/*
 * Finds the keys with the largest values. It walks through the keys in steps, between which they
 * may change, and begins again when it is told to.
 */
#ifndef STATE_COMMANDS_ADMIN_LARGEST_KEYS_H
#define STATE_COMMANDS_ADMIN_LARGEST_KEYS_H

#include "base/bytes.h"

struct map;

enum { LARGEST_KEYS_MAX = 20 };

struct large_key {
    struct buf key;
    unsigned database;
    unsigned type; /* enum value_type */
    uint64_t size; /* a string's length, or the memory of a collection */
};

/* The largest keys of one walk, the largest one first. */
struct large_keys {
    size_t count;
    struct large_key at[LARGEST_KEYS_MAX];
};

/* A zeroed struct is at the beginning. */
struct largest_keys {
    struct large_keys last;    /* of the last complete walk */
    struct large_keys present; /* of the walk that is under way */
    unsigned database;         /* where the walk goes on, */
    struct buf from;           /* with the first key that is not less than this */
    uint64_t visited;          /* keys of the present walk, or of the last one if it is over */
    bool is_over;              /* `last` has the walk's result, and the next step begins again. */
    bool has_last;             /* There was a complete walk. */
};

void largest_keys_done(struct largest_keys *largest);

/* Looks at the next `count` keys, or fewer at the end of a database. Returns true when it has seen
 * all of them. */
bool largest_keys_step(struct largest_keys *largest, const struct map *map, size_t count);

/* Returns the result of the last complete walk, or of the first one while it is under way. */
const struct large_keys *largest_keys_found(const struct largest_keys *largest);

#endif
