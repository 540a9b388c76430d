/*
 * The replication stream that servers send to Redis replicas (redis/replicas). The state
 * has its id, and servers change it with these calls:
 *
 *     KV.SOURCE START id expected           begins a stream, if the present id is `expected`
 *     KV.SOURCE TAKEOVER id replid offset   removes the only Redis link, which must be at this
 *                                           position, and continues its stream under a new id
 *     KV.SOURCE CHECKPOINT id index offset  states the stream's offset after the entry `index`
 *     KV.SOURCE STOP [id]                   ends the stream
 *
 * The state machine never computes an offset, because the bytes of the stream may differ between
 * versions and digests must not. The stream is an item of MIGRATION_DATABASE. Numbers are u64:
 *
 *     key      "source"
 *     value    id, previous_id, both sized │ first_offset │ mark_index │ mark_offset │ written_ms
 */
#ifndef STORE_RECORDS_SOURCE_H
#define STORE_RECORDS_SOURCE_H

#include "store/encoding/command_row.h"
#include "store/values/map.h"

enum { SOURCE_NUMBER = 3001, SOURCE_ID_SIZE = 40 };

struct source {
    char id[SOURCE_ID_SIZE + 1];          /* empty: there is no stream */
    char previous_id[SOURCE_ID_SIZE + 1]; /* of the stream that was taken over, or empty */
    uint64_t first_offset;
    uint64_t mark_index; /* After this entry, the stream had mark_offset. */
    uint64_t mark_offset;
    uint64_t written_revision; /* of the last entry that wrote the item, */
    uint64_t written_ms;       /* and its cluster time */
};

/* Returns the stream, or a zeroed struct. */
struct source source_of(const struct map *map);

/* Returns a number that changes whenever source_of does. */
static inline uint64_t source_digest(const struct map *map)
{
    return map_items_digest(map, MIGRATION_DATABASE);
}

#endif
