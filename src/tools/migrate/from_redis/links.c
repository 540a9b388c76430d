/* Starts or resumes a migration: creates the links, and runs one follower per primary, each in its
 * own thread. If one shard of a Redis Cluster fails over or needs a full sync, all start again,
 * unless the cluster has shards, too (pairs.c). */
#include "tools/migrate/from_redis/follower.h"

#include "base/memory.h"
#include "tools/migrate/from_redis/mirror.h"
#include "tools/migrate/from_redis/position.h"
#include "tools/migrate/from_redis/user_records.h"

#include <stdlib.h>

/* ---- safety checks ---- */

static bool check_empty(struct target *target)
{
    bool is_empty = false;
    return source_target_is_empty(target, &is_empty) &&
           (is_empty ||
            migrate_fail("%s is not empty; --replace deletes all %s Redis keys and "
                         "functions",
                         target_name(target).text, target->shard_count > 0 ? "shards'" : "its"));
}

static bool has_id(const char *position, struct slice id)
{
    return id.size == REPLICATION_ID_SIZE &&
           memmem(position, strlen(position), id.data, id.size) != NULL;
}

/* After a failover at the source, the address differs, but the history is the same. */
static bool check_history(struct source *source, struct shard *shard)
{
    const char *position = shard->link.position;
    struct response info;
    if (strcmp(shard->link.source, source->migration->url.shown) == 0 ||
        strcmp(position, POSITION_NOTHING_COPIED) == 0) {
        return true;
    }
    if (!shard_demand(shard, WORDS("INFO", "replication"), &info)) {
        return false;
    }
    return has_id(position, info_field(info.text, "master_replid")) ||
           has_id(position, info_field(info.text, "master_replid2")) ||
           migrate_fail("the cluster follows another source, %s; --replace deletes that copy",
                        shard->link.source);
}

static bool check_resumable(struct source *source)
{
    for (size_t i = 0; i < source->count; i++) {
        const struct source_link *link = &source->shards[i].link;
        if (link->epoch == 0 || source->link_count != source->count) {
            return migrate_fail(
                "the cluster follows a source with different shards; start again with --replace");
        }
        if (!follow_check_link(link) || !check_history(source, &source->shards[i])) {
            return false;
        }
    }
    return true;
}

/* An interrupted start or cut-over leaves some shards without a link. */
static bool check_pairs(struct source *source)
{
    for (size_t i = 0; i < source->count; i++) {
        struct shard *shard = &source->shards[i];
        if (shard->link.epoch != 0
                ? !follow_check_link(&shard->link) || !check_history(source, shard)
                : !shard->is_cut_over && !check_empty(source_target(source, shard))) {
            return false;
        }
    }
    return source_linked_count(source) == source->link_count ||
           migrate_fail("the cluster follows another source; start again with --replace");
}

static bool may_start(struct source *source)
{
    if ((source->uses_scan && !mirror_is_possible(source)) || !source_check_no_cycle(source)) {
        return false;
    }
    return source->migration->replaces ||
           (source->is_paired         ? check_pairs(source)
            : source->link_count == 0 ? check_empty(&source->migration->target)
                                      : check_resumable(source));
}

/* ---- links ---- */

/* Keeps only the links of these primaries. */
static bool stop_other_links(const struct migration *migration, struct target *target,
                             const struct shard *shards, size_t shard_count)
{
    struct source_link *links;
    size_t count;
    if (!target_list(target, false, &links, &count)) {
        return false;
    }
    bool is_stopped = true;
    for (size_t i = 0; i < count && is_stopped; i++) {
        bool is_used = false;
        for (size_t j = 0; j < shard_count; j++) {
            is_used = is_used || strcmp(shards[j].link.name, links[i].name) == 0;
        }
        is_stopped = is_used || (loss_list_accept(migration, target, links[i].name, true) &&
                                 target_stop(target, links[i].name));
    }
    free(links);
    return is_stopped;
}

static bool start_links(struct source *source, bool resets)
{
    struct migration *migration = source->migration;
    for (size_t i = 0; i < source->count; i++) {
        if (!migration_start_link(migration, &migration->target, &source->shards[i].link, resets)) {
            return migrate_fail_at_target(migration);
        }
    }
    return stop_other_links(migration, &migration->target, source->shards, source->count) ||
           migrate_fail_at_target(migration);
}

/* Old receipts go first, or an interrupted start would look like an unfinished cut-over. */
static bool start_pair_links(struct source *source)
{
    struct migration *migration = source->migration;
    for (size_t i = 0; i < source->count; i++) {
        struct shard *shard = &source->shards[i];
        struct target *target = source_target(source, shard);
        shard->may_replace = migration->replaces || shard->link.epoch == 0;
        if (shard->may_replace && !shard->is_cut_over && !hand_over_clear_receipt(target)) {
            return migrate_fail_at(target);
        }
    }
    for (size_t i = 0; i < source->count; i++) {
        struct shard *shard = &source->shards[i];
        struct target *target = source_target(source, shard);
        if (shard->is_cut_over) {
            migrate_say("Shard %zu is already cut over. Repeat --cut-over for the others.", i);
        } else if (!migration_start_link(migration, target, &shard->link, migration->replaces) ||
                   !stop_other_links(migration, target, shard, 1)) {
            return migrate_fail_at(target);
        }
    }
    return true;
}

static bool can_resume(const struct source *source)
{
    for (size_t i = 0; i < source->count; i++) {
        if (position_parse(source->shards[i].link.position).id[0] == '\0') {
            return false;
        }
    }
    return true;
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

static enum link_end run_followers(struct source *source, bool copies, bool may_replace)
{
    struct link_group group = {.count = source->count, .copies = copies};
    struct worker *workers = memory_new(source->count, sizeof *workers);
    enum link_end end = LINK_RUNS;
    size_t started = 0;
    for (; started < source->count; started++) {
        struct worker *worker = &workers[started];
        worker->migration = *source->migration;
        worker->stops = &group.has_ended;
        worker->follower.shard = &source->shards[started];
        worker->follower.base.group = source->count > 1 ? &group : NULL;
        worker->follower.base.is_first = started == 0;
        worker->follower.base.may_replace = may_replace;
        worker->follower.source = source;
        channel_close(&source->shards[started].channel);
        if (pthread_create(&worker->thread, NULL, work, worker) != 0) {
            (void)migrate_fail("cannot start a thread; check `ulimit -u`");
            atomic_store(&group.has_ended, true);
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

/* Errors are left to the next step. */
static void note_connecting(struct source *source)
{
    struct response reply;
    for (size_t i = 0; i < source->count; i++) {
        if (!target_note(&source->migration->target, &source->shards[i].link, LINK_PHASE_CONNECTING,
                         0, &reply)) {
            return;
        }
    }
}

/* Returns how the migration has ended, or LINK_RUNS if the followers can start again. */
static enum link_end rediscover(struct source *source, uint32_t pause_ms)
{
    struct migration *migration = source->migration;
    channel_close(&migration->target.channel);
    note_connecting(source);
    for (bool is_found = false; !is_found; pause_ms = retry_pause_ms(pause_ms, 0, false)) {
        if (!channel_sleep(migration->io, pause_ms)) {
            return LINK_INTERRUPTED;
        }
        is_found = source_rediscover(source);
    }
    if (!source_load_links(source)) {
        return LINK_FAILED;
    }
    if (source->link_count == 0) {
        return LINK_REMOVED;
    }
    return check_resumable(source) && start_links(source, false) ? LINK_RUNS : LINK_FAILED;
}

static enum link_end follow_primaries(struct source *source, bool may_replace)
{
    struct io *io = source->migration->io;
    enum link_end cause = LINK_RUNS;
    for (uint32_t pause_ms = 0;;) {
        const bool copies = cause == LINK_NEEDS_COPY || !can_resume(source);
        const bool was_lost = cause == LINK_LOST_PRIMARY;
        const uint64_t begin_us = io_clock_us(io);
        may_replace = may_replace && !can_resume(source);
        cause = run_followers(source, copies, may_replace);
        if (cause != LINK_LOST_PRIMARY && cause != LINK_NEEDS_COPY) {
            return cause;
        }
        if (cause == LINK_LOST_PRIMARY && !was_lost) {
            migrate_say("A primary is unreachable; asking the Redis Cluster for its successor");
        }
        pause_ms = retry_pause_ms(pause_ms, io_clock_us(io) - begin_us, copies);
        const enum link_end end = rediscover(source, pause_ms);
        if (end != LINK_RUNS) {
            return end;
        }
    }
}

bool source_follow(struct source *source)
{
    struct migration *migration = source->migration;
    if (!migration_check_level(migration)) {
        return false;
    }
    const bool may_replace = migration->replaces || source->link_count == 0;
    struct site_follower *site = NULL;
    if (!may_start(source) || !(source->is_paired ? start_pair_links(source)
                                                  : start_links(source, migration->replaces))) {
        return false;
    }
    const bool has_final_users = source->cut_over_count > 0;
    if (!has_final_users && !baseline_hand_to_link(migration, source->shards[0].link.name)) {
        return migrate_fail_at_target(migration);
    }
    if (!source_accept_losses(source, migration->replaces) || !site_follow(source, &site)) {
        return false;
    }
    enum link_end end = LINK_FAILED;
    const bool is_ready = has_final_users || (source_copy_users(source, false) &&
                                              (!source->is_kvapp || source_copy_settings(source)));
    struct loss_watch *watch = is_ready && !has_final_users ? loss_watch_start(source) : NULL;
    if (has_final_users || watch != NULL) {
        migrate_say("Following %s. The cluster serves reads, and refuses other writes.",
                    migration->url.shown);
        end = source->uses_scan   ? mirror_run(source, may_replace)
              : source->is_paired ? pair_followers_run(source)
                                  : follow_primaries(source, may_replace);
    }
    loss_watch_stop(watch);
    const bool has_etcd_keys = site_stop_following(site);
    if (end == LINK_REMOVED) {
        migrate_say("The cluster no longer follows the source, and accepts writes.");
    } else if (end == LINK_TAKEN_OVER) {
        (void)migrate_fail("another kvapp migrate has taken over");
    } else if (end == LINK_INTERRUPTED) {
        migrate_say("Interrupted. Run `kvapp migrate %s%s` to continue.", migration->url.shown,
                    source->uses_scan ? " --scan" : "");
    }
    return end == LINK_REMOVED &&
           (!source->is_kvapp || site_fence_after_takeover(source, &(bool){false})) &&
           has_etcd_keys;
}

/* ---- cycles ---- */

/* Two sites whose servers have the same names also have the same cluster id. Only servers of the
 * same site see each other's subscriptions. */
static bool check_other_site(struct source *source)
{
    struct migration *migration = source->migration;
    struct response reply = {0};
    char name[48];
    (void)snprintf(name, sizeof name, "__kvapp_migrate__:%" PRIx64, io_random(migration->io));
    const bool is_subscribed =
        target_demand(&migration->target, WORDS("SUBSCRIBE", name), &reply) ||
        migrate_fail_at_target(migration);
    /* A stalled server may not know of the subscription yet. A read makes it catch up. */
    const bool is_counted =
        is_subscribed && shard_demand(&source->shards[0], WORDS("KV.FOLLOWING"), &reply) &&
        shard_demand(&source->shards[0], WORDS("PUBSUB", "NUMSUB", name), &reply);
    const bool is_seen = is_counted && response_field(reply, name).number > 0;
    channel_close(&migration->target.channel);
    if (!is_counted) {
        return migrate_fail("the source has the same cluster id as --cluster, so it may be the "
                            "same cluster. Ruling that out requires Pub/Sub permissions.");
    }
    return !is_seen || migrate_fail("the source is this cluster itself; set --cluster or "
                                    "KVAPP_CLUSTER to the cluster that should receive the data");
}

static bool check_no_standby(struct shard *shard, const char *stream_id)
{
    struct response links = {0};
    if (!shard_demand(shard, WORDS("KV.FOLLOWING"), &links)) {
        return shard->channel.is_refused &&
               migrate_fail("the source may be a standby of this cluster. Ruling that out requires "
                            "the permission +kv.following at the source.");
    }
    while (links.type == '*' && links.text.size > 0) {
        struct slice position = response_field(response_next(&links), "position").text;
        if (slice_is_word(text_split(&position, ' '), stream_id)) {
            return migrate_fail("the source is a standby of this cluster; promote it first, with "
                                "--cut-over or KV.FOLLOW STOP");
        }
    }
    return true;
}

static bool check_kvapp(struct source *source)
{
    struct response info = {0};
    struct position stream = {0};
    if (!shard_demand(&source->shards[0], WORDS("INFO", "server"), &info)) {
        return false;
    }
    const uint64_t source_id = cluster_id_in_info(info.text);
    if (!target_demand(&source->migration->target, WORDS("INFO"), &info)) {
        return migrate_fail_at_target(source->migration);
    }
    (void)position_set_id(&stream, info_field(info.text, "master_replid"));
    const bool has_same_id = source_id == cluster_id_in_info(info.text);
    return check_no_standby(&source->shards[0], stream.id) &&
           (!has_same_id || check_other_site(source));
}

bool source_check_no_cycle(struct source *source)
{
    bool is_replica = false;
    if (source->is_kvapp) {
        return check_kvapp(source);
    }
    return shard_replicates_cluster(source, &source->shards[0], &is_replica) &&
           (!is_replica || migrate_fail("the source is a replica of this cluster; use --roll-back "
                                        "to reverse a cut-over"));
}
