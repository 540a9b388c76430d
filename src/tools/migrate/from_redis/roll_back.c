/*
 * --roll-back. A new link stops the cluster's writes. When the old Redis has replicated all of
 * them, it is promoted, and the cluster follows it from the offset of the promotion. The users are
 * copied first, so that they do not lengthen the time in which neither side accepts writes.
 *
 * --force makes the source writable from any state, even while the cluster is down.
 */
#include "tools/migrate/from_redis/source.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "config/program/interrupt.h"
#include "tools/migrate/from_redis/indexes.h"
#include "tools/migrate/from_redis/position.h"
#include "tools/migrate/from_redis/rollback_plan.h"
#include "tools/migrate/from_redis/user_records.h"

enum { POLL_MS = 5 };

static bool check_no_errors(struct shard *shard)
{
    struct response info;
    return shard_demand(shard, WORDS("INFO", "stats"), &info) &&
           (response_info_number(info.text, "unexpected_error_replies") == 0 ||
            migrate_fail("%s failed to apply some writes from the cluster; its log lists them. To "
                         "roll back without them, send it CONFIG RESETSTAT.",
                         shard->address));
}

/* This comes first, because the other remedies would lead to a full sync that cannot be loaded. */
static bool check_modules(struct source *source)
{
    bool has_all = false;
    return source_find_needed_modules(source, "Problem", &has_all) &&
           (has_all ||
            migrate_fail("the rollback was not started. Load the modules at the source, and let "
                         "it do a full sync from the cluster. --force rolls back without these "
                         "keys, and without the transactions that wrote them."));
}

static bool check_replica(struct source *source)
{
    struct shard *shard = &source->shards[0];
    bool replicates = false;
    if (!shard_replicates_cluster(source, shard, &replicates)) {
        return false;
    }
    if (!replicates || source->is_cluster) {
        return migrate_fail(
            "%s is not a replica of this cluster; make it one with REPLICAOF, and "
            "wait until it is in sync. --force rolls back without the writes that it lacks.",
            shard->address);
    }
    /* An interrupted rollback leaves a link without a position. */
    const bool is_own_link = shard->link.epoch != 0 && shard->link.position[0] == '\0';
    return source->link_count == (is_own_link ? 1 : 0) ||
           migrate_fail("the cluster follows a source; cut over first");
}

static bool await_replica(struct source *source)
{
    struct migration *migration = source->migration;
    struct shard *shard = &source->shards[0];
    struct position end = {0};
    struct response info;
    /* INFO is local to a server, so the server must be one that has applied the new link. */
    char asked[ADDRESS_SIZE_MAX];
    memcpy(asked, migration->target.channel.address, sizeof asked);
    if (!channel_demand(&migration->target.channel, WORDS("INFO", "replication"), &info)) {
        return migrate_fail_at_target(migration);
    }
    const bool has_id = position_set_id(&end, info_field(info.text, "master_replid"));
    end.offset = response_info_number(info.text, "master_repl_offset");
    const uint64_t until_us = io_clock_us(migration->io) + shard->channel.timeout_ms * 1000ULL;
    do {
        if (!shard_demand(shard, WORDS("INFO", "replication"), &info)) {
            return false;
        }
        if (has_id && slice_is_word(info_field(info.text, "master_replid"), end.id) &&
            response_info_number(info.text, "slave_repl_offset") >= end.offset) {
            return true;
        }
    } while (io_clock_us(migration->io) < until_us && channel_sleep(migration->io, POLL_MS));
    return migrate_fail("%s has not caught up with %s within --timeout", shard->address, asked);
}

/* Clients may write right after the promotion, so the position is where the new history begins. A
 * promoted Redis starts its stream with SELECT. */
static bool store_position(struct source *source)
{
    struct shard *shard = &source->shards[0];
    struct position start = {0};
    struct response info;
    if (!shard_demand(shard, WORDS("INFO", "replication"), &info)) {
        return false;
    }
    const uint64_t first = response_info_number(info.text, "second_repl_offset");
    if (first == 0 || !position_set_id(&start, info_field(info.text, "master_replid"))) {
        return true; /* Without a position, following starts with a full sync. */
    }
    char text[LINK_TEXT_SIZE];
    struct applier applier;
    start.offset = first - 1;
    position_format(&start, text);
    applier_init(&applier, &source->migration->target, &shard->link);
    const bool is_stored = applier_submit(&applier, text) && applier_drain(&applier);
    applier_done(&applier);
    return is_stored;
}

/* Prints the losses that were found since the last call. Returns whether all are accepted. */
static bool report_losses(struct source *source)
{
    const bool are_accepted = losses_report(&source->unstored);
    losses_done(&source->unstored);
    return are_accepted;
}

/* Copies the users, unless they have not changed since the call that has set *digest. */
static bool copy_users(struct source *source, uint64_t *digest)
{
    struct response users;
    if (!target_call(&source->migration->target, WORDS("ACL", "LIST"), &users)) {
        return migrate_fail_at_target(source->migration);
    }
    const uint64_t copied = *digest;
    *digest = hash_bytes(users.text.data, users.text.size);
    return *digest == copied || rollback_users(source, USERS_ALL_OR_NONE);
}

/* Changes nothing if an index or a user is a loss that nobody has accepted. */
static bool prepare_source(struct source *source, uint64_t *users_digest, bool is_first)
{
    const bool is_done =
        source_check_index_rollback(source, &source->unstored) && copy_users(source, users_digest);
    const bool reports = is_first || losses_count_unaccepted(&source->unstored) > 0;
    const bool are_accepted = !reports || report_losses(source);
    losses_done(&source->unstored);
    return is_done && are_accepted;
}

/* The source accepts writes already, so the remaining differences can only be printed. */
static void report_indexes(struct source *source)
{
    (void)source_compare_indexes(source, &source->unstored);
    (void)report_losses(source);
}

static bool note_rollback(struct source *source)
{
    return baseline_note_rollback(source->migration) || migrate_fail_at_target(source->migration);
}

/* Undoes the link while the old Redis is certainly still a replica. */
static bool give_up(struct source *source)
{
    interrupt_forget();
    if (target_stop(&source->migration->target, source->shards[0].link.name)) {
        migrate_say("Nothing was rolled back, and the cluster accepts writes again.");
    } else {
        migrate_say(
            "The cluster refuses writes. Run --roll-back again, or send it KV.FOLLOW STOP.");
    }
    return false;
}

/* ---- --force: the steps of hand_over.h ---- */

bool source_say_what_is_lost(void *context, bool is_cluster_fenced)
{
    struct source *source = context;
    struct shard *shard = &source->shards[0];
    struct response info;
    bool replicates = false;
    bool has_modules = false;
    if (is_cluster_fenced) {
        (void)source_find_needed_modules(source, "Warning", &has_modules);
    }
    if (is_cluster_fenced && shard_replicates_cluster(source, shard, &replicates) && replicates &&
        await_replica(source) && check_no_errors(shard)) {
        source->has_all_writes = !source->is_kvapp && has_modules;
        return true;
    }
    if (!shard_demand(shard, WORDS("INFO", "replication"), &info)) {
        return false;
    }
    const struct slice down = info_field(info.text, "master_link_down_since_seconds");
    /* The followers of a kvapp source also call themselves replicas. */
    if (source->is_kvapp || !slice_is_word(info_field(info.text, "role"), "slave")) {
        migrate_say("Warning: the source is not a replica, so it lacks all writes that the cluster "
                    "has accepted since a cut-over.");
    } else if (down.size > 0 && down.data[0] != '-') {
        migrate_say("Warning: the source lost its connection to the cluster %.*s seconds ago, and "
                    "lacks all writes since then.",
                    SHOWN(down));
    } else {
        migrate_say("Warning: the source may lack the cluster's most recent writes.");
    }
    return true;
}

/* Promoting the replica of a running Redis would leave two primaries. */
static bool check_no_other_primary(struct source *source)
{
    struct shard *shard = &source->shards[0];
    const struct target *target = &source->migration->target;
    struct response info = {0};
    char primary[ADDRESS_SIZE_MAX];
    bool replicates = false;
    if (!shard_demand(shard, WORDS("INFO", "replication"), &info)) {
        return false;
    }
    address_join(info_field(info.text, "master_host"),
                 (int64_t)response_info_number(info.text, "master_port"), primary);
    return !slice_is_word(info_field(info.text, "master_link_status"), "up") ||
           address_list_find_address(&target->servers, primary) != NULL ||
           (channel_is_up(&target->channel) &&
            shard_replicates_cluster(source, shard, &replicates) && replicates) ||
           migrate_fail("%s is a replica of %s, so it was not reopened. If that server is the "
                        "primary now, run this command for it. If that address forwards to the "
                        "cluster, first send REPLICAOF NO ONE to the source.",
                        shard->address, primary);
}

/* A forced rollback also fences a cluster that is outdated, such as a site that returns after a
 * takeover. Its users must not replace the source's. */
static bool is_still_cut_over(struct source *source)
{
    struct shard *shard = &source->shards[0];
    if (fence_is_raised(source, shard)) {
        return true;
    }
    if (source->is_kvapp) {
        return false;
    }
    struct user_records baseline;
    bool replicates = false;
    const bool has_cut_over = user_records_read(&baseline, &source->migration->target, BASELINE) &&
                              baseline.is_complete && baseline.rolled_back[0] == '\0';
    user_records_done(&baseline);
    return has_cut_over || (shard_replicates_cluster(source, shard, &replicates) && replicates);
}

/* Only Ctrl-C keeps the source from being reopened. */
static bool force_users(struct source *source)
{
    source->lacks_users = !channel_is_up(&source->migration->target.channel);
    if (source->lacks_users) {
        migrate_say("Warning: the source keeps its old users and passwords, because the cluster's "
                    "cannot be read. The differences are listed when the cluster returns.");
        return true;
    }
    if (!rollback_users(source,
                        is_still_cut_over(source) ? USERS_BEST_EFFORT : USERS_REPORT_ONLY)) {
        migrate_say("Warning: the source may keep old users and passwords. Compare ACL LIST on "
                    "both sides.");
    }
    (void)report_losses(source);
    if (source->moves_etcd) {
        site_report_etcd_users(source);
    }
    return !interrupt_pending();
}

/* Returns the highest revision of the shards that respond. */
static uint64_t find_last_revision(struct migration *migration)
{
    uint64_t last = 0;
    for (size_t i = 0; i < migration->layout.count; i++) {
        struct channel *cluster = &migration_target(migration, i)->channel;
        struct response info;
        if (channel_is_up(cluster) && channel_call(cluster, WORDS("INFO", "migration"), &info)) {
            last = larger(last, response_info_number(info.text, "migration_revision"));
        }
    }
    return last;
}

bool source_reopen(void *context, bool has_diverged)
{
    struct source *source = context;
    if ((!source->is_kvapp && !check_no_other_primary(source)) ||
        (has_diverged && !force_users(source))) {
        return false;
    }
    if (source->is_kvapp && has_diverged) {
        const uint64_t last = find_last_revision(source->migration);
        for (size_t i = 0; i < source->count; i++) {
            if (!fence_skip_revisions(&source->shards[i], last)) {
                return false;
            }
        }
    }
    bool is_open = true;
    for (size_t i = 0; i < source->count; i++) {
        is_open = fence_lift_all(source, &source->shards[i]) && is_open;
    }
    return is_open;
}

/* The rollback is complete at this point, so errors are only printed. */
static void conclude_forced(struct source *source)
{
    struct migration *migration = source->migration;
    struct source_link *link = &source->shards[0].link;
    struct response reply;
    if (link->position[0] != '\0') { /* The cluster has never stopped following. */
        return;
    }
    if (source->lacks_users) {
        (void)rollback_users(source, USERS_REPORT_ONLY);
    }
    if (source->has_all_writes) {
        source_restore_indexes(source); /* Otherwise, the cluster's may be outdated. */
    }
    report_indexes(source);
    if (note_rollback(source) && source->has_all_writes && store_position(source) &&
        target_find(&migration->target, link) && link->position[0] != '\0' &&
        target_note(&migration->target, link, LINK_PHASE_CONNECTING, 0, &reply)) {
        migrate_say("No write was lost. To cut over again, first run `kvapp migrate %s`.",
                    migration->url.shown);
    }
}

/* --force accepts the loss of writes, but not that of users. A cluster that is down, or that has
 * never stopped following, cannot be compared. */
static bool may_force(struct source *source)
{
    struct target *target = &source->migration->target;
    struct source_link link = source->shards[0].link;
    if (target_connect(target) && target_find(target, &link) && link.epoch == 0 &&
        is_still_cut_over(source)) {
        (void)rollback_users(source, USERS_CHECK);
    }
    const bool are_accepted =
        losses_count_unaccepted(&source->unstored) == 0 || report_losses(source);
    losses_done(&source->unstored);
    return are_accepted ||
           migrate_fail("the rollback was not started, and the cluster still accepts writes");
}

/* A kvapp source without a fence has either been reopened, or has returned after a failure. Then
 * the cluster's etcd keyspace is assumed to be its copy. */
static bool force(struct source *source)
{
    struct shard *shard = &source->shards[0];
    struct response info = {0};
    unsigned fenced = 0;
    if (source->is_kvapp) {
        if (!fence_find_keyspaces(shard, &fenced) ||
            !shard_demand(shard, WORDS("INFO", "etcd"), &info)) {
            return false;
        }
        source->moves_etcd =
            fenced != 0 ? (fenced & FOLLOWED_ETCD) != 0 : site_uses_etcd(info.text);
    }
    if (source->moves_etcd && fenced == 0) {
        migrate_say("Warning: the cluster's etcd keys are assumed to be a copy of the source's, so "
                    "--replace will delete them. If they are not, send KV.FOLLOW STOP etcd to the "
                    "cluster.");
    }
    struct hand_over hand_over = source_hand_over(source);
    struct source_link links[SHARDS_MAX];
    for (size_t i = 1; i < hand_over.part_count; i++) {
        links[i] = shard->link;
        hand_over.parts[i].link = &links[i];
    }
    return hand_over_force_back(&hand_over) &&
           (!hand_over.covers_shards || migration_check_unsplit(source->migration));
}

bool source_roll_back(struct source *source)
{
    struct migration *migration = source->migration;
    struct shard *shard = &source->shards[0];
    struct response reply;
    if (options_number(migration->options, OPTION_FORCE) != 0) {
        const bool lists_shards = migration->target.shard_count > 0;
        const bool is_forced = may_force(source) &&
                               (!lists_shards || migration_list_shards(migration)) && force(source);
        if (is_forced) {
            conclude_forced(source);
        }
        return is_forced;
    }
    if (!source_load_links(source)) {
        return migrate_fail("nothing was rolled back. If the cluster is down, add --force, which "
                            "may lose its most recent writes.");
    }
    if (migration->target.shard_count > 0) {
        return migrate_fail("a rollback without loss does not work with shards, because the "
                            "source cannot replicate from them. --force reopens the source "
                            "without the writes since the cut-over; `kvapp export` keeps them.");
    }
    if (!check_modules(source) || !check_replica(source) || !check_no_errors(shard)) {
        return false;
    }
    uint64_t users_digest = 0;
    if (!prepare_source(source, &users_digest, true)) {
        return migrate_fail("the rollback was not started, and the cluster still accepts writes");
    }
    if (!migration_start_link(migration, &migration->target, &shard->link, true)) {
        (void)migrate_fail_at_target(migration);
        return give_up(source);
    }
    /* The promotion disconnects the source's replicas, so their fences are lifted before it. */
    if (!await_replica(source) || !check_no_errors(shard) ||
        !prepare_source(source, &users_digest, false) || !note_rollback(source) ||
        !fence_lift(source, shard)) {
        return give_up(source);
    }
    if (!shard_call(shard, WORDS("REPLICAOF", "NO", "ONE"), &reply)) {
        return migrate_fail(
            "the cluster refuses writes. If the source is still a replica, run --roll-back again; "
            "otherwise, run `kvapp migrate` without --roll-back.");
    }
    if (reply.type == '-') {
        (void)migrate_fail("REPLICAOF failed: %.*s", SHOWN(reply.text));
        return give_up(source);
    }
    (void)fence_persist(&shard->channel);
    source_restore_indexes(source);
    report_indexes(source);
    migrate_say("The source has all data and accepts writes. The cluster refuses them.\nPoint your "
                "applications at %s now.",
                shard->address);
    return store_position(source) && source_load_links(source) && source_follow(source);
}
