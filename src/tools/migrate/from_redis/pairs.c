/*
 * A migration into a sharded cluster. Slots cannot move there, so the source must be a Redis
 * Cluster whose primaries have the same slots as the shards. Each primary and its shard form a
 * *pair*, with a link of its own that is stored in the shard. Users and settings go from the first
 * primary to shard 0. The functions print why they fail.
 */
#include "tools/migrate/from_redis/source.h"

#include "base/memory.h"
#include "config/program/interrupt.h"
#include "tools/migrate/from_redis/follower.h"

#include <stdlib.h>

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

/* ---- following ---- */

enum { POLL_MS = 20, WATCH_US = 500 * 1000, NODE_TIMEOUT_MS = 2000 };

struct pair_worker {
    struct pair_followers *all;
    pthread_t thread;
    bool is_started;
    struct migration migration;
    struct follower follower;
    struct current_primary primary;
    enum link_end end;
};

struct pair_followers {
    struct source *source;
    atomic_bool stops;
    atomic_size_t running_count;
    struct channel node; /* any node of the source, which reports the slots */
    size_t next_node;
    struct pair_worker workers[SHARDS_MAX];
};

static void *work(void *context)
{
    struct pair_worker *worker = context;
    struct pair_followers *all = worker->all;
    struct migration *migration = &worker->migration;
    const unsigned number = (unsigned)(worker - all->workers);
    const struct shard_directory *directory = all->source->migration->target.directory;
    const bool is_open =
        migration_open(migration) && (target_choose_shard(&migration->target, number, directory) ||
                                      migrate_fail_at_target(migration));
    worker->end = is_open ? follower_run(&worker->follower, migration, &all->stops) : LINK_FAILED;
    /* A cut-over removes the links one by one, and needs the remaining followers. */
    if (worker->end == LINK_REMOVED) {
        migrate_say("Shard %u no longer follows %s.", number, worker->follower.base.name);
    } else {
        atomic_store(&all->stops, true);
    }
    migration_close(migration);
    atomic_fetch_sub(&all->running_count, 1);
    return NULL;
}

static bool start_worker(struct pair_followers *all, size_t number)
{
    struct pair_worker *worker = &all->workers[number];
    struct shard *shard = &all->source->shards[number];
    worker->all = all;
    worker->migration = *all->source->migration;
    worker->follower.shard = shard;
    worker->follower.source = all->source;
    worker->follower.primary = &worker->primary;
    worker->follower.base.may_replace = shard->may_replace;
    channel_close(&shard->channel);
    atomic_fetch_add(&all->running_count, 1);
    worker->is_started = pthread_create(&worker->thread, NULL, work, worker) == 0;
    return worker->is_started || migrate_fail("cannot start a thread; check `ulimit -u`");
}

static bool is_running(struct pair_followers *all)
{
    return !interrupt_pending() && !atomic_load(&all->stops) &&
           atomic_load(&all->running_count) > 0;
}

static bool on_wait(struct channel *channel)
{
    return is_running(CONTAINER_OF(channel, struct pair_followers, node));
}

/* Takes turns among the primaries and the servers of the URL. */
static const char *next_address(struct pair_followers *all)
{
    const struct address_list *servers = &all->source->migration->url.servers;
    const size_t count = all->source->count;
    const size_t index = all->next_node++ % (count + servers->count);
    return index < count ? all->workers[index].primary.address : servers->at[index - count].address;
}

/* Returns NULL if the node does not know. One that is cut off from the others misses failovers. */
static struct slot_map *ask_node(struct pair_followers *all)
{
    struct channel *node = &all->node;
    struct response info;
    const bool is_informed = (channel_is_up(node) || channel_open(node, next_address(all))) &&
                             channel_call(node, WORDS("CLUSTER", "INFO"), &info) &&
                             !slice_is_word(info_field(info.text, "cluster_state"), "fail");
    struct slot_map *map = is_informed ? slot_map_read(node) : NULL;
    if (map == NULL || slot_map_find_gap(map) < SLOTS) {
        slot_map_free(map);
        channel_close(node);
        return NULL;
    }
    return map;
}

/* Returns false if a slot has moved. */
static bool check_slots(struct pair_followers *all)
{
    struct slot_map *map = ask_node(all);
    const bool is_unmoved = map == NULL || pairs_check_unmoved(all->source, map);
    for (size_t i = 0; map != NULL && is_unmoved && i < map->count; i++) {
        current_primary_set(&all->workers[i].primary, map->primaries[i].address);
    }
    slot_map_free(map);
    return is_unmoved;
}

static bool watch(struct pair_followers *all)
{
    struct io *io = all->node.io;
    uint64_t due_us = 0;
    while (channel_sleep(io, POLL_MS) && is_running(all)) {
        if (io_clock_us(io) >= due_us) {
            if (!check_slots(all)) {
                return false;
            }
            due_us = io_clock_us(io) + WATCH_US;
        }
    }
    return true;
}

enum link_end pair_followers_run(struct source *source)
{
    struct pair_followers *all = memory_new(1, sizeof *all);
    bool is_started = true;
    all->source = source;
    all->node = source_channel(source->migration, NODE_TIMEOUT_MS);
    all->node.on_wait = on_wait;
    for (size_t i = 0; i < source->count; i++) {
        (void)pthread_mutex_init(&all->workers[i].primary.lock, NULL);
        current_primary_set(&all->workers[i].primary, source->shards[i].address);
        is_started = is_started && (source->shards[i].is_cut_over || start_worker(all, i));
    }
    enum link_end end = is_started && watch(all) ? LINK_RUNS : LINK_FAILED;
    atomic_store(&all->stops, true);
    for (size_t i = 0; i < source->count; i++) {
        struct pair_worker *worker = &all->workers[i];
        if (worker->is_started) {
            (void)pthread_join(worker->thread, NULL);
        }
        end = worker->end > end && worker->end != LINK_REMOVED ? worker->end : end;
        (void)pthread_mutex_destroy(&worker->primary.lock);
    }
    channel_close(&all->node);
    free(all);
    return end == LINK_RUNS ? LINK_REMOVED : end;
}
