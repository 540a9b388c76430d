#include "tools/migrate/from_redis/pairs.h"

#include "tools/migrate/applier.h"

#define ASSEMBLE_LIKE "`kvapp client shard assemble --like %s`"

bool pairs_check_source(const struct source *source)
{
    const char *remedy = source->is_kvapp
                             ? "A standby site does not work with shards; copy the keys with "
                               "`kvapp export` and `kvapp import`"
                             : "Use a cluster without shards, or stop the writers and `kvapp "
                               "import` an RDB file";
    return source->is_cluster ||
           migrate_fail("the cluster has shards, so it can only follow a Redis Cluster. %s",
                        remedy);
}

static bool connect_shards(struct migration *migration)
{
    struct response reply;
    if (!migration_open_shards(migration)) {
        return false;
    }
    for (size_t i = 0; i < migration->target.shard_count; i++) {
        struct target *target = migration_target(migration, i);
        if (!target_call(target, WORDS("PING"), &reply)) {
            return migrate_fail_at(target);
        }
        if (!shard_directory_is_related(target->directory, migration->target.directory)) {
            return migrate_fail("shard %zu belongs to another cluster than shard 0; check "
                                "--cluster",
                                i);
        }
    }
    return true;
}

bool pairs_open(struct source *source)
{
    source->is_paired = pairs_check_source(source) && connect_shards(source->migration) &&
                        pairs_check_slots(source);
    return source->is_paired;
}

static bool check_same_slots(const struct source *source, const struct slot_map *map)
{
    const struct shard_directory *directory = source->migration->target.directory;
    const char *url = source->migration->url.shown;
    if (source->count != directory->count) {
        return migrate_fail("the Redis Cluster has %zu primaries, but the cluster has %zu shards. "
                            "Create a cluster with %zu shards, and give them their slots "
                            "with " ASSEMBLE_LIKE,
                            source->count, directory->count, source->count, url);
    }
    const unsigned slot = slot_map_find_difference(map, directory->owners);
    if (slot < SLOTS) {
        const size_t owner = map->owners[slot];
        return migrate_fail("the primaries and the shards have different slots: slot %u belongs to "
                            "shard %u, but to %s, which is the source of shard %zu. A shard's "
                            "slots cannot change, so create new shards, and give them their slots "
                            "with " ASSEMBLE_LIKE,
                            slot, directory->owners[slot], map->primaries[owner].address, owner,
                            url);
    }
    return true;
}

bool pairs_check_slots(struct source *source)
{
    struct response reply;
    for (size_t i = 0; i < source->count; i++) {
        struct shard *shard = &source->shards[i];
        if (!shard_call(shard, WORDS("PING"), &reply) ||
            !(slot_map_check_at_rest(&shard->channel) || shard_fail(shard))) {
            return false;
        }
    }
    struct shard *asked = &source->shards[0];
    struct slot_map *map = slot_map_read(&asked->channel);
    const bool is_same = map != NULL && slot_map_check_covered(map, &asked->channel)
                             ? check_same_slots(source, map)
                             : shard_fail(asked);
    slot_map_free(map);
    return is_same;
}

bool pairs_check_unmoved(const struct source *source, const struct slot_map *map)
{
    const unsigned slot =
        slot_map_find_difference(map, source->migration->target.directory->owners);
    return slot == SLOTS ||
           migrate_fail("slot %u has moved to another primary. " MOVED_SLOT_REMEDY, slot);
}
