/*
 * The keys that a connection has named in WATCH and KV.FENCE, each with the revision that the next
 * EXEC expects.
 */
#ifndef FRONT_REDIS_CLIENTS_WATCHED_KEYS_H
#define FRONT_REDIS_CLIENTS_WATCHED_KEYS_H

#include "base/bytes.h"
#include "base/hash_table.h"

/* The overhead per key in bytes, excluding its name. It covers both its memory and its encoded
 * guard. */
enum { WATCHED_KEY_COST = 64 };

struct watched_key;

/* A zeroed struct is empty. */
struct watched_keys {
    struct hash_table table;
    struct watched_key *newest;
    uint32_t count;
    size_t size; /* bytes of the names, plus WATCHED_KEY_COST for each key */
};

/* Adds a key. If it is already there, EXEC checks both revisions. */
void watched_keys_add(struct watched_keys *keys, uint8_t database, struct slice name,
                      uint64_t revision);
bool watched_keys_has(const struct watched_keys *keys, uint8_t database, struct slice name);

/* Appends a guard for each key. A guard that fails skips the remaining guards, and the
 * `command_count` commands after them. */
void watched_keys_put_guards(const struct watched_keys *keys, uint32_t command_count,
                             struct buf *commands);

/* Removes all keys and frees their memory. */
void watched_keys_clear(struct watched_keys *keys);

#endif
