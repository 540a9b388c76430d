/*
 * A thread that keeps the list of losses up to date while the cluster follows, because `health` and
 * a takeover rely on that list. It also copies the users of a Redis, which does not replicate them.
 * site.c does that for a standby site.
 */
#include "tools/migrate/from_redis/source.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "config/program/interrupt.h"
#include "tools/migrate/from_redis/indexes.h"

#include <pthread.h>
#include <stdlib.h>

enum {
    POLL_MS = 20,
    PAUSE_US = 1000 * 1000,
    PAUSE_PER_WORK = 10, /* Large definitions are compared less often. */
    PAUSE_US_MAX = 10 * PAUSE_US,
    LOOKS_AFTER_REFUSAL = 60, /* Each refused command counts as an error at the source. */
};

struct loss_watch {
    pthread_t thread;
    atomic_bool stops;
    struct migration migration;
    struct source source;
    size_t next_server;
    uint64_t look_count;
    uint64_t found_digest; /* of the differences that the last look has found */
};

/* ---- one look ---- */

static bool has_unaccepted(const struct loss_list *list, enum loss_kind kind)
{
    for (size_t i = 0; i < list->stored.count; i++) {
        const struct loss *loss = &list->stored.at[i];
        if (loss->kind == kind && !losses_accept(list->found.accepted, loss->name)) {
            return true;
        }
    }
    return false;
}

static bool look_at_users(struct source *source, const struct loss_list *list, bool is_thorough)
{
    bool has_changed = false;
    if (!source->is_kvapp && source->users_digest == 0 && !is_thorough) {
        return true; /* It refuses ACL LIST. */
    }
    if (!source->is_kvapp && !source_find_new_users(source, &has_changed)) {
        return false;
    }
    if (has_changed) {
        return source_copy_users(source, false);
    }
    /* The operator may have fixed a loss in the cluster. */
    return !has_unaccepted(list, LOSS_USER) || source_compare_users(source, false);
}

/* A change may still be on its way to the cluster, so two looks in a row must find the same. */
static bool is_stable(struct loss_watch *watch, const struct losses *found)
{
    const uint64_t before = watch->found_digest;
    watch->found_digest = 1;
    for (size_t i = 0; i < found->count; i++) {
        const char *name = found->at[i].name;
        watch->found_digest = hash_bytes_seeded(name, strlen(name), watch->found_digest);
    }
    return watch->found_digest == before;
}

/* With PSYNC, a library that cannot be copied stops the migration. */
static void look(struct loss_watch *watch)
{
    struct source *source = &watch->source;
    const bool is_thorough = watch->look_count++ % LOOKS_AFTER_REFUSAL < 2;
    const bool has_indexes = is_thorough || !source->hides_indexes;
    const bool has_libraries = is_thorough && source->uses_scan;
    const unsigned kinds = (has_indexes ? LOSS_BIT(LOSS_INDEX) : 0) |
                           (has_libraries ? LOSS_BIT(LOSS_LIBRARY) : 0) |
                           (source->is_kvapp ? LOSS_BIT(LOSS_TYPE) : 0);
    struct loss_list list;
    const bool is_complete = source_open_losses(source, &list) &&
                             look_at_users(source, &list, is_thorough) &&
                             (!has_indexes || source_compare_indexes(source, &list.found)) &&
                             (!has_libraries || source_compare_functions(source, &list.found)) &&
                             site_find_losses(source, &list.found) && is_stable(watch, &list.found);
    (void)source_close_losses(source, &list, kinds, is_complete);
}

/* ---- the thread ---- */

static bool is_running(const struct loss_watch *watch)
{
    return !interrupt_pending() && !atomic_load(&watch->stops);
}

/* Prints nothing, because the followers report outages. */
static bool reach_source(struct loss_watch *watch)
{
    struct source *source = &watch->source;
    struct shard *shard = &source->shards[0];
    const struct address_list *servers = &watch->migration.url.servers;
    struct response reply;
    if ((channel_is_up(&shard->channel) || channel_open(&shard->channel, shard->address)) &&
        channel_call(&shard->channel, WORDS("PING"), &reply) && !error_is_transient(&reply)) {
        return true;
    }
    channel_close(&shard->channel);
    if (source->is_cluster) {
        (void)source_rediscover(source);
    } else {
        memcpy(shard->address, servers->at[++watch->next_server % servers->count].address,
               sizeof shard->address);
    }
    return false;
}

static bool is_following(struct loss_watch *watch)
{
    struct source_link *link = &watch->source.shards[0].link;
    return target_find(&watch->migration.target, link) && link->epoch != 0 &&
           strcmp(link->phase, LINK_PHASE_FOLLOWING) == 0;
}

static void *run(void *context)
{
    struct loss_watch *watch = context;
    struct source *source = &watch->source;
    const bool is_open = migration_open(&watch->migration);
    for (size_t i = 0; is_open && i < source->count; i++) {
        const struct shard old = source->shards[i];
        source->shards[i] = shard_of(&watch->migration, old.address, old.link.name);
    }
    struct io *io = watch->migration.io;
    for (uint64_t due_us = 0; is_open && channel_sleep(io, POLL_MS) && is_running(watch);) {
        const uint64_t begin_us = io_clock_us(io);
        if (begin_us >= due_us) {
            if (is_following(watch) && reach_source(watch)) {
                look(watch);
            }
            const uint64_t work_us = io_clock_us(io) - begin_us;
            due_us = begin_us + work_us +
                     least(larger(PAUSE_US, PAUSE_PER_WORK * work_us), PAUSE_US_MAX);
        }
    }
    source_close(source);
    migration_close(&watch->migration);
    return NULL;
}

struct loss_watch *loss_watch_start(const struct source *source)
{
    struct loss_watch *watch = memory_new(1, sizeof *watch);
    watch->migration = *source->migration;
    watch->source = *source;
    watch->source.migration = &watch->migration;
    watch->source.directory = NULL;
    watch->source.unstored = (struct losses){0};
    watch->source.shards = memory_new(source->count, sizeof *source->shards);
    for (size_t i = 0; i < source->count; i++) {
        memcpy(watch->source.shards[i].address, source->shards[i].address, ADDRESS_SIZE_MAX);
        watch->source.shards[i].link = source->shards[i].link;
    }
    if (pthread_create(&watch->thread, NULL, run, watch) != 0) {
        free(watch->source.shards);
        free(watch);
        (void)migrate_fail("cannot start a thread; check `ulimit -u`");
        return NULL;
    }
    return watch;
}

void loss_watch_stop(struct loss_watch *watch)
{
    if (watch != NULL) {
        atomic_store(&watch->stops, true);
        (void)pthread_join(watch->thread, NULL);
        free(watch);
    }
}
