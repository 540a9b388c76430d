/*
 * Starts or resumes a migration, and runs one follower per primary, each in its own thread.
 *
 * The shards of a Redis Cluster share the keyspace, and nothing can delete only one shard's keys.
 * So if one shard needs a full sync, all followers stop, and all shards are copied again.
 */
#include "app/migrate/redis/follower.h"

#include "app/migrate/redis/cycle.h"
#include "app/migrate/redis/mirror.h"
#include "base/memory.h"

#include <pthread.h>
#include <stdlib.h>

enum { REDISCOVER_MS = 500 };

/* ---- safety checks ---- */

static bool check_empty(struct source *source)
{
    bool is_empty = false;
    return source_cluster_is_empty(source, &is_empty) &&
           (is_empty ||
            migrate_fail(
                "the cluster is not empty; --replace deletes all its Redis keys and functions"));
}

/* After a failover at the source, the address differs, but the history is the same. */
static bool check_history(struct source *source, struct shard *shard)
{
    const struct position at = position_parse(shard->link.position);
    struct response info;
    if (strcmp(shard->link.source, source->migration->url.shown) == 0) {
        return true;
    }
    if (!shard_demand(shard, WORDS("INFO", "replication"), &info)) {
        return false;
    }
    return slice_is_word(info_field(info.text, "master_replid"), at.id) ||
           slice_is_word(info_field(info.text, "master_replid2"), at.id) ||
           migrate_fail("the cluster follows another source, %s; --replace deletes that copy",
                        shard->link.source);
}

static bool check_resumable(struct source *source)
{
    for (size_t i = 0; i < source->count; i++) {
        const struct target_link *link = &source->shards[i].link;
        if (link->epoch[0] == '\0' || source->link_count != source->count) {
            return migrate_fail("the cluster follows a source with other shards; start again with "
                                "--replace");
        }
        if (strcmp(link->phase, PHASE_DIVERGED) == 0) {
            return migrate_fail("after the forced rollback, the cluster may have writes that the "
                                "source lacks; save them with `kvapp export`, and start again "
                                "with --replace");
        }
        if (link->error[0] != '\0' || strcmp(link->phase, PHASE_FAILED) == 0) {
            return migrate_fail("a write of the source has failed%s%s; fix the cause, and start "
                                "again with --replace",
                                link->error[0] == '\0' ? "" : ": ", link->error);
        }
        if (!check_history(source, &source->shards[i])) {
            return false;
        }
    }
    return true;
}

static bool may_start(struct source *source)
{
    if ((source->uses_scan && !mirror_is_possible(source)) || !source_check_no_cycle(source)) {
        return false;
    }
    return source->migration->replaces ||
           (source->link_count == 0 ? check_empty(source) : check_resumable(source));
}

/* ---- links ---- */

static bool stop_other_links(struct source *source)
{
    struct target *target = &source->migration->target;
    struct target_link *links;
    size_t count;
    if (!target_list(target, false, &links, &count)) {
        return false;
    }
    bool is_stopped = true;
    for (size_t i = 0; i < count && is_stopped; i++) {
        bool is_used = false;
        for (size_t j = 0; j < source->count; j++) {
            is_used = is_used || strcmp(source->shards[j].link.name, links[i].name) == 0;
        }
        is_stopped = is_used || target_stop(target, links[i].name);
    }
    free(links);
    return is_stopped;
}

/* Leaves the position empty, which tells a shard's follower that it has no keys in the cluster. */
static bool flush_for_shards(struct source *source)
{
    struct applier applier;
    applier_init(&applier, &source->migration->target, &source->shards[0].link);
    applier_add_flush(&applier);
    const bool is_flushed = applier_submit(&applier, "flushed") && applier_drain(&applier) &&
                            applier_submit(&applier, "") && applier_drain(&applier);
    applier_done(&applier);
    return is_flushed;
}

static bool start_links(struct source *source, bool resets)
{
    struct migration *migration = source->migration;
    for (size_t i = 0; i < source->count; i++) {
        resets = resets || position_parse(source->shards[i].link.position).id[0] == '\0';
    }
    for (size_t i = 0; i < source->count; i++) {
        struct target_link *link = &source->shards[i].link;
        (void)snprintf(link->source, sizeof link->source, "%.*s", TARGET_TEXT_SIZE - 1,
                       migration->url.shown);
        if (!target_start(&migration->target, link, resets)) {
            return migrate_fail_at_target(migration);
        }
    }
    if (!stop_other_links(source)) {
        return migrate_fail_at_target(migration);
    }
    return !resets || source->count == 1 || flush_for_shards(source);
}

/* ---- threads ---- */

struct worker {
    pthread_t thread;
    struct migration migration;
    struct follower follower;
    atomic_bool *stops;
    enum link_end end;
};

static void *work(void *context)
{
    struct worker *worker = context;
    worker->end = migration_open(&worker->migration)
                      ? follower_run(&worker->follower, &worker->migration, worker->stops)
                      : LINK_FAILED;
    atomic_store(worker->stops, true);
    migration_close(&worker->migration);
    return NULL;
}

static enum link_end run_followers(struct source *source)
{
    struct worker *workers = memory_new(source->count, sizeof *workers);
    atomic_bool stops = false;
    enum link_end end = LINK_RUNS;
    size_t started = 0;
    for (; started < source->count; started++) {
        struct worker *worker = &workers[started];
        worker->migration = *source->migration;
        worker->stops = &stops;
        worker->follower.shard = &source->shards[started];
        worker->follower.is_one_of_many = source->count > 1;
        worker->follower.loads_functions = started == 0;
        worker->follower.is_kvapp = source->is_kvapp;
        channel_close(&source->shards[started].channel);
        if (pthread_create(&worker->thread, NULL, work, worker) != 0) {
            (void)migrate_fail("a thread cannot be started; check `ulimit -u`");
            atomic_store(&stops, true);
            end = LINK_FAILED;
            break;
        }
    }
    for (size_t i = 0; i < started; i++) {
        (void)pthread_join(workers[i].thread, NULL);
        end = workers[i].end > end ? workers[i].end : end;
    }
    free(workers);
    return end;
}

/* Shows that this program is still running. Errors are left to the next step. */
static void note_connecting(struct source *source)
{
    struct response reply;
    for (size_t i = 0; i < source->count; i++) {
        if (!target_note(&source->migration->target, &source->shards[i].link, PHASE_CONNECTING, 0,
                         &reply)) {
            return;
        }
    }
}

/* Returns how the migration has ended, or LINK_RUNS if the followers can start again. */
static enum link_end restart(struct source *source, enum link_end cause)
{
    struct migration *migration = source->migration;
    if (cause == LINK_LOST_PRIMARY) {
        migrate_say("A primary is unreachable; asking the Redis Cluster for its successor");
    }
    channel_close(&migration->target.channel);
    do {
        note_connecting(source);
        if (!channel_sleep(migration->io, REDISCOVER_MS)) {
            return LINK_INTERRUPTED;
        }
    } while (!source_rediscover(source));
    if (!source_load_links(source)) {
        return LINK_FAILED;
    }
    if (source->link_count == 0) {
        return LINK_REMOVED;
    }
    return check_resumable(source) && start_links(source, cause == LINK_NEEDS_COPY) ? LINK_RUNS
                                                                                    : LINK_FAILED;
}

bool source_follow(struct source *source)
{
    if (!may_start(source) || !source_copy_users(source) ||
        !start_links(source, source->migration->replaces || source->uses_scan)) {
        return false;
    }
    migrate_say("Following %s. The cluster serves reads, and refuses other writes.",
                source->migration->url.shown);
    enum link_end end = source->uses_scan ? mirror_run(source) : LINK_RUNS;
    while (end == LINK_RUNS) {
        end = run_followers(source);
        end = end == LINK_LOST_PRIMARY || end == LINK_NEEDS_COPY ? restart(source, end) : end;
    }
    if (end == LINK_REMOVED) {
        migrate_say("The cluster no longer follows the source, and accepts writes.");
    } else if (end == LINK_INTERRUPTED) {
        migrate_say("Interrupted. Run `kvapp migrate %s%s` to continue.",
                    source->migration->url.shown, source->uses_scan ? " --scan" : "");
    }
    return end == LINK_REMOVED;
}
