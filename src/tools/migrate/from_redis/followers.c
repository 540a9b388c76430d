/*
 * Runs a follower for each link, in its own thread. No two links share a key, so a full sync, a
 * failover or an outage at the source affects only one. The calling thread tells the followers
 * where their servers are, and stops all if a Redis Cluster moves a slot.
 */
#include "tools/migrate/from_redis/follower.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "config/program/interrupt.h"

#include <stdlib.h>

enum { POLL_MS = 20, WATCH_US = 500 * 1000, NODE_TIMEOUT_MS = 2000 };

struct worker {
    struct followers *all;
    pthread_t thread;
    bool is_started;
    struct migration migration;
    struct follower follower;
    struct current_servers current;
    enum link_end end;
};

struct followers {
    struct source *source;
    struct worker *workers;
    atomic_bool stops;
    struct channel node; /* any server of the source */
    size_t next_node;
};

static void *work(void *context)
{
    struct worker *worker = context;
    struct migration *migration = &worker->migration;
    const bool is_open = migration_open(migration) &&
                         migration_copy_shards(migration, worker->all->source->migration);
    worker->end =
        is_open ? follower_run(&worker->follower, migration, &worker->all->stops) : LINK_FAILED;
    atomic_store(&worker->all->stops, true);
    migration_close(migration);
    return NULL;
}

/* ---- watching the source ---- */

static bool is_running(struct followers *all)
{
    return !interrupt_pending() && !atomic_load(&all->stops);
}

static bool on_wait(struct channel *channel)
{
    return is_running(CONTAINER_OF(channel, struct followers, node));
}

static void publish(struct worker *worker, const struct address_list *servers)
{
    (void)pthread_mutex_lock(&worker->current.lock);
    worker->current.servers = *servers;
    atomic_store(&worker->current.has_changed, true);
    (void)pthread_mutex_unlock(&worker->current.lock);
}

/* Takes turns among the servers of the primaries, and those of the URL. */
static bool reach_node(struct followers *all)
{
    if (channel_is_up(&all->node)) {
        return true;
    }
    const size_t count = all->source->count;
    const size_t index = all->next_node % (count + 1);
    const struct address_list *servers =
        index < count ? &all->workers[index].current.servers : &all->source->seeds;
    return channel_open(&all->node,
                        servers->at[all->next_node++ / (count + 1) % servers->count].address);
}

/* Returns false if the pins have changed. */
static bool look_at_site(struct followers *all)
{
    struct shard_directory *known = all->source->directory;
    struct shard_directory *directory = NULL;
    if (!reach_node(all) || !source_ask_server(&all->node, &(unsigned){0}, &directory) ||
        directory == NULL || !shard_directory_is_related(known, directory)) {
        channel_close(&all->node);
        free(directory);
        return true;
    }
    for (size_t i = 0; i < least(all->source->count, directory->count); i++) {
        const struct address_list servers = source_list_servers(&directory->rows[i]);
        publish(&all->workers[i], &servers);
    }
    const bool is_repinned = directory->count == all->source->count &&
                             layout_is_outdated(&all->source->layout, directory);
    free(directory);
    return !is_repinned;
}

/* Returns NULL if the node does not know. One that is cut off from the others misses failovers. */
static struct slot_map *ask_node(struct followers *all)
{
    struct channel *node = &all->node;
    struct response info;
    const bool is_informed = reach_node(all) &&
                             channel_call(node, WORDS("CLUSTER", "INFO"), &info) &&
                             !slice_is_word(info_field(info.text, "cluster_state"), "fail");
    struct slot_map *map = is_informed ? slot_map_read(node) : NULL;
    if (map == NULL || slot_map_has_new_gap(map, all->source->layout.owners)) {
        slot_map_free(map);
        channel_close(node);
        return NULL;
    }
    return map;
}

/* Returns false if a slot has moved. */
static bool look_at_cluster(struct followers *all)
{
    struct slot_map *map = ask_node(all);
    const unsigned slot =
        map == NULL ? SLOTS : slot_map_find_difference(map, all->source->layout.owners);
    for (size_t i = 0; map != NULL && slot == SLOTS && i < map->count; i++) {
        struct address_list servers = {0};
        address_list_add(&servers, 1, map->primaries[i].address);
        publish(&all->workers[i], &servers);
    }
    slot_map_free(map);
    return slot == SLOTS ||
           migrate_fail("slot %u has moved to another primary. " MOVED_SLOT_REMEDY, slot);
}

static enum link_end watch(struct followers *all)
{
    struct io *io = all->node.io;
    for (uint64_t due_us = 0; channel_sleep(io, POLL_MS) && is_running(all);) {
        if (io_clock_us(io) < due_us) {
            continue;
        }
        if (all->source->is_cluster && !look_at_cluster(all)) {
            return LINK_FAILED;
        }
        if (all->source->is_kvapp && all->source->count > 1 && !look_at_site(all)) {
            return LINK_NEW_LAYOUT;
        }
        due_us = io_clock_us(io) + WATCH_US;
    }
    return LINK_INTERRUPTED;
}

/* ---- threads ---- */

static bool start_worker(struct followers *all, struct worker *worker, struct shard *shard)
{
    worker->all = all;
    worker->migration = *all->source->migration;
    worker->follower.shard = shard;
    worker->follower.source = all->source;
    worker->follower.current = &worker->current;
    channel_close(&shard->channel);
    worker->is_started = pthread_create(&worker->thread, NULL, work, worker) == 0;
    return worker->is_started || migrate_fail("cannot start a thread; check `ulimit -u`");
}

enum link_end followers_run(struct source *source, bool may_replace, bool is_clear)
{
    struct followers all = {.source = source,
                            .workers = memory_new(source->count, sizeof *all.workers),
                            .node = source_channel(source->migration, NODE_TIMEOUT_MS)};
    bool is_started = true;
    all.node.on_wait = on_wait;
    for (size_t i = 0; i < source->count; i++) {
        struct worker *worker = &all.workers[i];
        struct shard *shard = &source->shards[i];
        (void)pthread_mutex_init(&worker->current.lock, NULL);
        worker->current.servers = shard->servers;
        worker->follower.is_clear = is_clear;
        worker->follower.base.may_replace = may_replace;
        is_started = is_started && (shard->awaits_link || start_worker(&all, worker, shard));
    }
    enum link_end end = is_started ? watch(&all) : LINK_FAILED;
    atomic_store(&all.stops, true);
    for (size_t i = 0; i < source->count; i++) {
        struct worker *worker = &all.workers[i];
        if (worker->is_started) {
            (void)pthread_join(worker->thread, NULL);
        }
        end = worker->end > end ? worker->end : end;
        source->shards[i].servers = worker->current.servers;
        (void)pthread_mutex_destroy(&worker->current.lock);
    }
    channel_close(&all.node);
    free(all.workers);
    return end;
}
