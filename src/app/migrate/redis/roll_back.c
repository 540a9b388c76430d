/*
 * --roll-back. A new link stops the cluster's writes. When the old Redis has replicated all of
 * them, it is promoted, and the cluster follows it from the offset of the promotion.
 */
#include "app/migrate/redis/source.h"

#include "app/migrate/redis/applier.h"
#include "app/migrate/redis/position.h"
#include "cli/interrupt.h"

enum { POLL_MS = 5 };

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
        return migrate_fail("%s is not a replica of this cluster; make it one with REPLICAOF, and "
                            "wait until it is in sync",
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

bool source_roll_back(struct source *source)
{
    struct migration *migration = source->migration;
    struct shard *shard = &source->shards[0];
    struct response reply;
    if (!check_replica(source) || !check_no_errors(shard)) {
        return false;
    }
    (void)snprintf(shard->link.source, sizeof shard->link.source, "%.*s", TARGET_TEXT_SIZE - 1,
                   migration->url.shown);
    if (!target_start(&migration->target, &shard->link, true)) {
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
    migrate_say("The source has all data and accepts writes. The cluster refuses them.\nPoint your "
                "applications at %s now.",
                shard->address);
    return store_position(source) && source_load_links(source) && source_follow(source);
}
