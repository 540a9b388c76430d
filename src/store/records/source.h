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

struct shard_directory;
struct store;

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

/* ---- splits ---- */

/*
 * A shard's slots only ever shrink, so each id says how many its stream has begun with:
 *
 *     28 digits │ a fixed mark │ 4 digits: the number of slots; 0: unknown
 */
void source_id_mark(char id[SOURCE_ID_SIZE + 1], unsigned slot_count);

/* Returns false if the id has no mark. */
bool source_id_count_slots(const char *id, unsigned *ret_count);

/*
 * A standby site can follow a split, which it announces as REPLCONF CAPA LINK_SPLIT_NAME. At
 * RELEASE, the parent's stream has this command, and then nothing about the moved keys:
 *
 *     PING "kvapp-split CHILD ID"
 *
 * At OWN, the child begins the stream with that id at offset 0.
 */

/* `after` is the directory whose last shard is the child. */
void source_id_of_child(const struct shard_directory *after, char ret_id[SOURCE_ID_SIZE + 1]);
void source_begin_for_child(struct store *store, const struct shard_directory *after);

#endif
