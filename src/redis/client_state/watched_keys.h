/*
 * The keys that a connection has named in WATCH and KV.FENCE, each with the revision that the next
 * EXEC expects.
 *
 * A key that was absent at WATCH, and has been created and deleted since, has revision 0 again. But
 * the client may have read it in between, such as two workers that both take the only job of a
 * queue. So each server looks for the absent keys of its clients among those that an entry writes,
 * and gives a key that appears the revision REVISION_APPEARED.
 */
#ifndef REDIS_CLIENT_STATE_WATCHED_KEYS_H
#define REDIS_CLIENT_STATE_WATCHED_KEYS_H

#include "base/bytes.h"
#include "base/hash_table.h"
#include "base/list.h"

/* The overhead per key in bytes, excluding its name. It covers both its memory and its encoded
 * guard. */
enum { WATCHED_KEY_COST = 80 };

struct front;
struct kv;
struct watched_key;

/* The watched keys of all connections that have not existed since their WATCH. */
struct absent_keys {
    struct hash_table table;
    struct list owners;  /* struct watched_keys */
    bool lists_writes;   /* They have turned observe_written_keys on. */
    bool has_missed_any; /* The running entry may have written keys before that. */
};

/* A zeroed struct is empty. */
struct watched_keys {
    struct hash_table table;
    struct watched_key *newest;
    uint32_t count;
    size_t size; /* bytes of the names, plus WATCHED_KEY_COST for each key */

    /* Set once one of the keys was absent: */
    struct absent_keys *absent;
    struct list link;    /* in absent->owners */
    const struct kv *kv; /* A snapshot replaces it, and does not list its keys. */
};

/* Adds a key. If it is already there, EXEC checks both revisions. */
void watched_keys_add(struct watched_keys *keys, uint8_t database, struct slice name,
                      uint64_t revision);
/* Adds a key that WATCH has not found. */
void watched_keys_add_absent(struct watched_keys *keys, struct front *front, uint8_t database,
                             struct slice name);
bool watched_keys_has(const struct watched_keys *keys, uint8_t database, struct slice name);
/* Returns the name of the last key that was added. There must be one. */
struct slice watched_keys_newest(const struct watched_keys *keys, uint8_t *ret_database);

/* Appends a guard for each key. A guard that fails skips the remaining guards, and the
 * `command_count` commands after them. `kv` is the server's current store. */
void watched_keys_put_guards(const struct watched_keys *keys, const struct kv *kv,
                             uint32_t command_count, struct buf *commands);

/* Removes all keys and frees their memory. */
void watched_keys_clear(struct watched_keys *keys);

#endif
