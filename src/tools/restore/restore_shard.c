/*
 *     the backup has    without --shard         with --shard
 *     no records        stays as it is          gets the directory from before the first split
 *     one shard         loses its records       stays as it is
 *     several shards    is refused              stays as it is
 *
 * A set has a state for every slot, so its files also forget a split that was in progress. A single
 * file keeps it, and `shard assemble` then asks the new servers whether the child exists.
 */
#include "tools/restore/restore_shard.h"

#include "base/amounts.h"
#include "base/feature_level.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "store/commands/store.h"
#include "store/kv/kv.h"
#include "store/slots/split.h"
#include "store/values/changes.h"
#include "tools/common/shard_facts.h"

#include <stdlib.h>

/* Returns why a state without shards cannot have been the parent of a split, or NULL. */
static const char *obstacle(const struct map *map)
{
    if (map->followed != 0) {
        return "it is from an unfinished migration";
    }
    return stream_name_suits_shards(changes_name(map)) ? NULL : LOCAL_STREAM_RULE;
}

/* The first split takes the cluster's id as the origin (store/encoding/shard_split.c), so the
 * assembly can tell whether the backup is of the right cluster. It replaces the row. */
static void become_first_shard(const struct shard_restore *restore, struct map *map)
{
    struct shard_directory *directory = memory_new(1, sizeof *directory);
    const struct raft_member *first = &restore->members->members[0];
    struct shard_row *row = &directory->rows[0];
    directory->origin = restore->cluster_id;
    directory->count = 1;
    *row = (struct shard_row){.epoch = 1, .cluster_id = restore->cluster_id, .member_count = 1};
    row->members[0].id = first->id;
    text_copy(row->members[0].address, sizeof row->members[0].address,
              slice_of_string(first->address));
    split_store_directory(map, directory, (struct shard_own){0});
    free(directory);
    restore->members->level = (uint32_t)larger(restore->members->level, LEVEL_SHARDS);
}

bool restore_shard_records(const struct shard_restore *restore, struct kv *kv, char *error,
                           size_t error_size)
{
    struct map *map = &kv_store(kv)->map;
    const struct shard_facts facts = shard_facts_of(map);
    if (facts.count > 1 && !restore->has_shard) {
        return EXPLAINED(false, error, error_size,
                         "%s holds only shard %zu of %zu; restore it with --shard %zu",
                         restore->name, facts.number, facts.count, facts.number);
    }
    if (facts.count == 0 && restore->has_shard) {
        if (obstacle(map) != NULL) {
            return EXPLAINED(false, error, error_size,
                             "%s cannot restore a shard: %s. Restore it without --shard, or copy "
                             "its keys with `kvapp export --backup` and `kvapp import`",
                             restore->name, obstacle(map));
        }
        become_first_shard(restore, map);
    } else if (facts.count == 1 && !restore->has_shard) {
        map_select(map, SHARDS_DATABASE);
        (void)map_clear(map);
    } else if (restore->is_of_set) {
        split_forget(map);
    }
    if (restore->directory != NULL) {
        const uint64_t identity = restore->directory->rows[restore->number].identity;
        split_store_directory(map, restore->directory,
                              (struct shard_own){restore->number, identity});
    }
    CHECK(shard_records_load(map));
    return true;
}
