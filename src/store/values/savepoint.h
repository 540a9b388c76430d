/*
 * A savepoint lets the executor undo changes to the map. The trees are copy-on-write, so it only
 * keeps their roots. While it exists, the first write to a node copies that node.
 *
 *     savepoint_begin ──► writes ──► savepoint_release or savepoint_rollback
 *
 * Savepoints may be nested, and end within the entry in which they began.
 */
#ifndef STORE_VALUES_SAVEPOINT_H
#define STORE_VALUES_SAVEPOINT_H

#include "store/values/map.h"

struct savepoint {
    unsigned database_count;
    struct database databases[STORED_DATABASES];
    struct setting settings[SETTINGS];
    unsigned followed;
    struct shard_state shard;
    uint32_t notify;
    uint64_t allocated;
    struct map_counts counts;
    struct journal_mark journal;
    struct change_notes changes; /* without its buffer */
};

void savepoint_begin(struct savepoint *savepoint, struct map *map);

/* Keeps the changes. */
void savepoint_release(struct savepoint *savepoint, struct map *map);

/* Undoes the changes and drops their records from the journal. Items and places found since then
 * become invalid. */
void savepoint_rollback(struct savepoint *savepoint, struct map *map);

#endif
