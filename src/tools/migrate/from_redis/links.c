/* Starts or resumes a migration: creates a link for each primary in each of the cluster's shards,
 * and follows them. After a split of either side, all links start again. */
#include "tools/migrate/from_redis/follower.h"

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
    if (source->foreign_count > 0) {
        return migrate_fail(
            "the cluster follows a source with different shards; start again with --replace");
    }
    for (size_t i = 0; i < source->count; i++) {
        struct shard *shard = &source->shards[i];
        if (shard->link.epoch != 0 &&
            (!follow_check_link(&shard->link) || !check_history(source, shard))) {
            return false;
        }
    }
    return true;
}

/* An interrupted start leaves some shards without a link. */
static bool may_start(struct source *source)
{
    struct migration *migration = source->migration;
    if ((source->uses_scan && !mirror_is_possible(source)) || !source_check_no_cycle(source) ||
        !source_check_slots(source) || (!migration->replaces && !check_resumable(source))) {
        return false;
    }
    for (size_t i = 0; i < migration->layout.count && !migration->replaces; i++) {
        if ((source->link_count == 0 || (source->unlinked_shards & SHARD_BIT(i)) != 0) &&
            !check_empty(migration_target(migration, i))) {
            return false;
        }
    }
    return true;
}

/* ---- links ---- */

static bool stop_foreign_links(const struct source *source, struct target *target)
{
    struct source_link *links;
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
        is_stopped = is_used || (loss_list_accept(source->migration, target, links[i].name, true) &&
                                 target_stop(target, links[i].name));
    }
    free(links);
    return is_stopped;
}

static bool start_part(struct source *source, struct shard *shard, struct target *target)
{
    const struct migration *migration = source->migration;
    struct source_link link = shard->link;
    const bool is_started =
        source->has_started
            ? target_start(target, &link, LINK_EXISTS)
            : migration_start_link(migration, target, &link, migration->replaces) &&
                  (migration->level < SPLITS_LEVEL ||
                   target_record(target, link.name, LINK_RECORD_SPLITS, "1")) &&
                  (!source->is_cluster || target_record(target, link.name, LINK_RECORD_SLOTS,
                                                        source_digest_slots(source).text));
    if (is_started) {
        shard_take_part(shard, target->shard, &link);
    }
    return is_started;
}

struct target *source_start_links(struct source *source)
{
    struct migration *migration = source->migration;
    const bool is_new = !source->has_started && (migration->replaces || source->link_count == 0);
    /* Old receipts go first, or an interrupted start would look like an unfinished cut-over. */
    for (size_t i = 0; is_new && migration->layout.count > 1 && i < migration->layout.count; i++) {
        if (!hand_over_clear_receipt(migration_target(migration, i))) {
            return migration_target(migration, i);
        }
    }
    for (size_t i = 0; i < source->count; i++) {
        source->shards[i].awaits_link &= !is_new;
    }
    for (size_t i = 0; i < migration->layout.count; i++) {
        struct target *target = migration_target(migration, i);
        if (!source_is_followed_by(source, i)) {
            migrate_say("Shard %zu is already cut over. Repeat --cut-over for the others.", i);
            continue;
        }
        for (size_t j = 0; j < source->count; j++) {
            if (!source->shards[j].awaits_link && !start_part(source, &source->shards[j], target)) {
                return target;
            }
        }
        if (is_new && !stop_foreign_links(source, target)) {
            return target;
        }
    }
    return NULL;
}

/* Only the links that exist when a shard is split reach its child. A child without them would
 * accept writes, and later count as cut over. */
bool source_create_links(struct source *source)
{
    bool has_new_links = source->migration->replaces;
    for (size_t i = 0; i < source->count; i++) {
        has_new_links |= source->shards[i].link.epoch == 0 && !source->shards[i].awaits_link;
    }
    const struct target *failed = source_start_links(source);
    if (failed != NULL) {
        return migrate_fail_at(failed);
    }
    source->has_started = !has_new_links || migration_check_unsplit(source->migration);
    return source->has_started;
}

/* One flush is faster than a sweep for each link. All links are marked as partial before it. */
static bool clear_all(struct source *source)
{
    bool is_done = true;
    for (size_t i = 0; i < source->count && is_done; i++) {
        struct shard *shard = &source->shards[i];
        struct applier applier;
        applier_init_shards(&applier, source->migration, &shard->link, shard->parts);
        is_done = applier_submit(&applier, POSITION_NOTHING_COPIED) && applier_drain(&applier);
        if (is_done && i + 1 == source->count) {
            request_put(applier_add(&applier), WORDS("FLUSHALL"));
            is_done = applier_submit(&applier, POSITION_NOTHING_COPIED) && applier_drain(&applier);
        }
        if (!is_done && applier.end != LINK_FAILED) {
            (void)migrate_fail("the cluster has changed meanwhile; run this command again");
        }
        applier_done(&applier);
        (void)snprintf(shard->link.position, LINK_TEXT_SIZE, POSITION_NOTHING_COPIED);
        for (size_t j = 0; j < SHARDS_MAX; j++) {
            (void)snprintf(shard->parts[j].position, LINK_TEXT_SIZE, POSITION_NOTHING_COPIED);
        }
    }
    return is_done;
}

/* ---- following ---- */

static bool is_refused(struct migration *migration)
{
    for (size_t i = 0; i < migration->layout.count; i++) {
        if (migration_target(migration, i)->channel.is_refused) {
            return true;
        }
    }
    return false;
}

/* Finds the shards of both sides again. Returns LINK_RUNS if the followers can start. */
static enum link_end restart(struct source *source)
{
    struct migration *migration = source->migration;
    bool is_explained = false;
    for (uint32_t pause_ms = 0; channel_sleep(migration->io, pause_ms);
         pause_ms = retry_pause_ms(pause_ms, 0, false)) {
        /* After a split of the cluster, the source's shards are known even while it is down. */
        if (source->is_kvapp && !source_rediscover(source) &&
            source->shards[0].channel.is_refused) {
            (void)shard_fail(&source->shards[0]);
            return LINK_FAILED;
        }
        if (!migration_find_shards(migration) || !source_load_links(source)) {
            if (is_refused(migration)) {
                return LINK_FAILED;
            }
            continue;
        }
        if (source->shards[0].link.epoch == 0) {
            return LINK_REMOVED;
        }
        if (source->foreign_count > 0) {
            if (!is_explained) {
                migrate_say("Waiting for a server of the source that knows its new shard");
            }
            is_explained = true;
            continue;
        }
        const struct target *failed = source_start_links(source);
        if (failed == NULL) {
            migrate_say("Following %zu shard%s of the source into %zu of the cluster.",
                        source->count, source->count == 1 ? "" : "s", migration->layout.count);
            return LINK_RUNS;
        }
        if (failed->channel.is_refused && !failed->lacks_link) {
            (void)migrate_fail_at(failed);
            return LINK_FAILED;
        }
    }
    return LINK_INTERRUPTED;
}

static enum link_end follow_links(struct source *source, bool may_replace)
{
    bool is_clear = may_replace && source->count > 1;
    enum link_end end = !is_clear || clear_all(source) ? LINK_RUNS : LINK_FAILED;
    for (; end == LINK_RUNS; may_replace = is_clear = false) {
        end = source->uses_scan ? mirror_run(source, may_replace)
                                : followers_run(source, may_replace, is_clear);
        end = end == LINK_NEW_LAYOUT ? restart(source) : end;
    }
    return end;
}

bool source_follow(struct source *source)
{
    struct migration *migration = source->migration;
    if (!migration_check_level(migration)) {
        return false;
    }
    const bool may_replace = migration->replaces || source->link_count == 0;
    struct site_follower *site = NULL;
    if (!may_start(source) || !source_create_links(source)) {
        return false;
    }
    const bool has_final_users = source->cut_over_shards != 0;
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
        migrate_say("Following %s. The cluster refuses other writes, and serves reads once it has "
                    "a whole copy.",
                    migration->url.shown);
        end = follow_links(source, may_replace);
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
