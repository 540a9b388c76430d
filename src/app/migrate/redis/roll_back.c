/*
 * --roll-back. A new link stops the cluster's writes. When the old Redis has replicated all of
 * them, it is promoted, and the cluster follows it from the offset of the promotion.
 *
 * --force makes the source writable from any state, even while the cluster is down.
 */
#include "app/migrate/redis/source.h"

#include "app/migrate/redis/applier.h"
#include "app/migrate/redis/fence.h"
#include "app/migrate/redis/position.h"
#include "cli/interrupt.h"

enum { POLL_MS = 5, RETRY_MS = 100 };

static bool check_no_errors(struct shard *shard)
{
    struct response info;
    return shard_demand(shard, WORDS("INFO", "stats"), &info) &&
           (response_info_number(info.text, "unexpected_error_replies") == 0 ||
            migrate_fail("%s failed to apply some writes of the cluster; its log lists them. To "
                         "roll back without them, send it CONFIG RESETSTAT.",
                         shard->address));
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
    const bool is_own_link = shard->link.epoch[0] != '\0' && shard->link.position[0] == '\0';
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
    char text[TARGET_TEXT_SIZE];
    struct applier applier;
    start.offset = first - 1;
    position_format(&start, text);
    applier_init(&applier, &source->migration->target, &shard->link);
    const bool is_stored = applier_submit(&applier, text) && applier_drain(&applier);
    applier_done(&applier);
    return is_stored;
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

static bool start_link(struct source *source)
{
    struct target_link *link = &source->shards[0].link;
    (void)snprintf(link->source, sizeof link->source, "%.*s", TARGET_TEXT_SIZE - 1,
                   source->migration->url.shown);
    return target_start(&source->migration->target, link, true);
}

/* ---- --force ---- */

/* A link with a position means that there was no cut-over, so the cluster has no writes of its own.
 */
static bool is_followed(const struct shard *shard)
{
    return shard->link.epoch[0] != '\0' && shard->link.position[0] != '\0';
}

/* Makes the cluster refuse writes. Prints nothing. */
static bool fence_cluster(struct source *source)
{
    struct target *target = &source->migration->target;
    struct shard *shard = &source->shards[0];
    struct response reply;
    return target_find(target, &shard->link) &&
           (is_followed(shard) ||
            (start_link(source) && target_note(target, &shard->link, PHASE_DIVERGED, 0, &reply)));
}

static bool say_what_is_lost(struct shard *shard)
{
    struct response info;
    if (!shard_demand(shard, WORDS("INFO", "replication"), &info)) {
        return false;
    }
    const struct slice down = info_field(info.text, "master_link_down_since_seconds");
    if (!slice_is_word(info_field(info.text, "role"), "slave")) {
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

static bool force(struct source *source)
{
    struct migration *migration = source->migration;
    struct shard *shard = &source->shards[0];
    const bool is_fenced = fence_cluster(source);
    bool replicates = false;
    if (!is_fenced && (migration->target.channel.is_refused || interrupt_pending())) {
        return migrate_fail_at_target(migration);
    }
    const bool is_complete =
        is_fenced &&
        (is_followed(shard) || (shard_replicates_cluster(source, shard, &replicates) &&
                                replicates && await_replica(source) && check_no_errors(shard)));
    if (!is_complete && !say_what_is_lost(shard)) {
        return false;
    }
    for (size_t i = 0; i < source->count; i++) {
        if (!fence_lift_all(source, &source->shards[i])) {
            return false;
        }
    }
    migrate_say("The source accepts writes. Point your applications at %s now.", shard->address);
    if (!is_fenced) {
        migrate_say("The cluster is unavailable, and accepts writes when it returns. Keep this "
                    "command running to block them.");
    }
    while (!fence_cluster(source)) {
        if (migration->target.channel.is_refused || !channel_sleep(migration->io, RETRY_MS)) {
            migrate_say("The cluster may still accept writes. Run --roll-back --force again.");
            return migrate_fail_at_target(migration);
        }
    }
    migrate_say("The cluster refuses writes, and keeps its data.");
    return true;
}

bool source_roll_back(struct source *source)
{
    struct migration *migration = source->migration;
    struct shard *shard = &source->shards[0];
    struct response reply;
    if (options_number(migration->options, OPTION_FORCE) != 0) {
        return force(source);
    }
    if (!source_load_links(source)) {
        return migrate_fail("nothing was rolled back. If the cluster is down, add --force, which "
                            "may lose its most recent writes.");
    }
    if (!check_replica(source) || !check_no_errors(shard)) {
        return false;
    }
    if (!start_link(source)) {
        (void)migrate_fail_at_target(migration);
        return give_up(source);
    }
    if (!await_replica(source) || !check_no_errors(shard)) {
        return give_up(source);
    }
    if (!shard_call(shard, WORDS("REPLICAOF", "NO", "ONE"), &reply)) {
        return migrate_fail("the cluster refuses writes. If the source is still a replica, run "
                            "--roll-back again; otherwise, run `kvapp migrate` without it.");
    }
    if (reply.type == '-') {
        (void)migrate_fail("REPLICAOF failed: %.*s", SHOWN(reply.text));
        return give_up(source);
    }
    (void)fence_persist(shard);
    migrate_say("The source has all data and accepts writes. The cluster refuses them.\nPoint your "
                "applications at %s now.",
                shard->address);
    return store_position(source) && source_load_links(source) && source_follow(source);
}
