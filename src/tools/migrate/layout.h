/* Which shard of a cluster, or which primary of a source, has which keys. */
#ifndef TOOLS_MIGRATE_LAYOUT_H
#define TOOLS_MIGRATE_LAYOUT_H

#include "store/encoding/command_row.h"
#include "store/encoding/shard_directory.h"
#include "tools/connection/resp_channel.h"

/* A set of the cluster's shards has a bit for each. */
#define SHARD_BIT(shard) (1u << (shard))

/* A cluster without shards has a count of 1, and zeros in the other fields. */
struct layout {
    size_t count;
    uint16_t owners[SLOTS + 1]; /* of each slot, including SLOT_OF_FIRST_SHARD */
    struct pins pins;
};

/* `directory` is NULL without shards. */
void layout_set(struct layout *layout, const struct shard_directory *directory);

/* Whether a later directory gives some key another owner. It may be NULL. */
bool layout_is_outdated(const struct layout *layout, const struct shard_directory *directory);

/* Local keys count as those of the first shard. */
unsigned layout_owner(const struct layout *layout, uint64_t database, struct slice key);

/* ---- the keys of a request ---- */

struct request_keys {
    const struct command_row *row;
    const struct slice *words;
    struct key_places places;
    uint64_t databases[2]; /* of the two ranges of `places` */
};

/* Includes the destinations of MOVE, COPY, SORT and GEORADIUS. The result points into `room`.
 * Returns false if the command is unknown, malformed, or has no arguments. */
bool request_keys_find(struct buf *room, struct response command, uint64_t database,
                       struct request_keys *ret_keys);

/* Returns the key with this index, which is below key_places_count. */
static inline struct slice request_key_at(const struct request_keys *keys, size_t index,
                                          uint64_t *ret_database)
{
    *ret_database = keys->databases[index >= keys->places.ranges[0].count];
    return keys->words[key_places_at(&keys->places, index)];
}

/* Returns the set of the shards that own the keys. */
unsigned layout_shards_of(const struct layout *layout, const struct request_keys *keys);

#endif
