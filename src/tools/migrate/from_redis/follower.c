#include "tools/migrate/from_redis/follower.h"

#include "base/amounts.h"
#include "base/mutation.h"
#include "config/program/interrupt.h"

#include <string.h>

enum {
    SOURCE_TIMEOUT_MS = 60 * 1000, /* Redis's repl-timeout; it sends a PING every 10 seconds */
    KVAPP_TIMEOUT_MS = 15 * 1000,  /* kvapp sends a PING every second, and has other servers */
    SILENT_MS = 12 * 1000,         /* A PING is overdue, so the source counts as unreachable. */
    PSYNC_REPLY_US = 1000 * 1000,
    REPORT_US = 5 * 1000 * 1000,
    CAUGHT_UP_LAG = 1024 * 1024,
    PINGS_SIZE = 100, /* An idle source sends less than this between two reports. */
    RECOPIED_BYTES_PER_US = 32,
    REST_US_MAX = 1000 * 1000,
};

static void report(struct follower *follower, uint64_t committed)
{
    const struct applier *applier = &follower->base.applier;
    const char *address = follower->base.name;
    const uint64_t now_us = io_now_us(follower->feed.channel.io);
    if (applier_is_in(applier, LINK_PHASE_FOLLOWING) && !follower->has_caught_up &&
        applier->lag < CAUGHT_UP_LAG) {
        follower->has_caught_up = true;
        migrate_say("%s: caught up. Keep this command running until the cut-over.", address);
    }
    if (follower->is_quiet || now_us < follower->reported_us + REPORT_US) {
        return;
    }
    if (applier_is_in(applier, LINK_PHASE_COPYING)) {
        migrate_say("%s: copied %" PRIu64 " keys (%" PRIu64 " MiB); lag %" PRIu64 " bytes", address,
                    follower->base.key_count, follower->feed.read >> 20, applier->lag);
    } else if (committed - follower->reported_offset > PINGS_SIZE) {
        migrate_say("%s: at offset %" PRIu64 "; lag %" PRIu64 " bytes", address, committed,
                    applier->lag);
    }
    follower->reported_us = now_us;
    follower->reported_offset = committed;
}

static void take_servers(struct follower *follower)
{
    struct current_servers *current = follower->current;
    (void)pthread_mutex_lock(&current->lock);
    follower->servers = current->servers;
    atomic_store(&current->has_changed, false);
    (void)pthread_mutex_unlock(&current->lock);
}

bool follower_poll(struct follower *follower)
{
    struct applier *applier = &follower->base.applier;
    struct feed *feed = &follower->feed;
    if (feed->spool_error != 0) {
        char text[512];
        spool_explain(&feed->spool, feed->spool_error, text, sizeof text);
        return applier_fail(applier, "%s", text);
    }
    if (!applier_poll(applier)) {
        return false;
    }
    /* The old primary may hang, and keep its connection open. */
    if (atomic_load(&follower->current->has_changed)) {
        take_servers(follower);
        if (follower->source->is_cluster &&
            address_list_find_address(&follower->servers, follower->address) == NULL) {
            (void)channel_fail(&feed->channel, "it is no longer the primary");
        }
    }
    const uint64_t committed = position_parse(applier->committed).offset;
    applier->lag = applier_is_in(applier, LINK_PHASE_COPYING)
                       ? feed->written - feed->read
                       : minus(feed->received.offset, committed);
    if (applier_is_in(applier, LINK_PHASE_FOLLOWING)) {
        feed_acknowledge(feed, committed);
    }
    report(follower, committed);
    return true;
}

/* A source that is slow to answer PSYNC is writing its RDB file, so it is not unreachable. */
static bool on_wait(struct channel *channel)
{
    struct follower *follower = CONTAINER_OF(channel, struct follower, feed.channel);
    const uint64_t asked_us = follower->feed.asked_us;
    if (asked_us != 0 && io_now_us(channel->io) > asked_us + PSYNC_REPLY_US) {
        follower->base.applier.phase = LINK_PHASE_COPYING;
    }
    return !interrupt_pending() && follower_poll(follower);
}

static bool on_dumps_wait(struct channel *channel)
{
    return !interrupt_pending() && follower_poll(CONTAINER_OF(channel, struct follower, dumps));
}

void follower_continue_at(struct follower *follower, struct position position)
{
    follower->position = position;
    follower->submitted = position;
    follower->input.scanned = 0;
    dirty_keys_done(&follower->keys);
    dirty_keys_init(&follower->keys, &follower->base.applier, &position);
}

uint64_t follower_highest_offset(const struct follower *follower)
{
    uint64_t highest = 0;
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        if ((follower->base.applier.skipped & SHARD_BIT(shard)) != 0) {
            highest = larger(highest, follower->offsets[shard]);
        }
    }
    return highest;
}

/* Makes the shards that are ahead skip what they have. */
static void find_offsets(struct follower *follower)
{
    struct applier *applier = &follower->base.applier;
    for (struct lane *lane = applier->lanes;
         follower->position.id[0] != '\0' && lane < applier_lanes_end(applier); lane++) {
        const uint64_t offset = position_parse(lane->committed).offset;
        if (offset > larger(follower->position.offset, follower_highest_offset(follower))) {
            memcpy(applier->changed, lane->committed, sizeof applier->changed);
        }
        follower->offsets[lane->target->shard] = offset;
        if (offset > follower->position.offset && !MUTATION(skip_no_shard)) {
            applier->skipped |= SHARD_BIT(lane->target->shard);
        }
    }
}

bool follower_demand_sync(struct follower *follower, const char *reason)
{
    migrate_say("%s: %s, so it is copied again", follower->base.name, reason);
    follower->wants_sync = true;
    follower->feed.received = (struct position){0};
    return channel_fail(&follower->feed.channel, "a full sync is needed");
}

/* ---- the steps of follow.h ---- */

static struct follower *follower_of(struct link_follower *base)
{
    return CONTAINER_OF(base, struct follower, base);
}

/* All servers of a kvapp shard have the same stream. */
static void choose_next_server(struct follower *follower)
{
    take_servers(follower);
    memcpy(follower->address,
           follower->servers.at[follower->next_server++ % follower->servers.count].address,
           sizeof follower->address);
}

/* A cut-over compares the committed id with the source's, so a new id is committed immediately. */
static enum source_offer resume(struct follower *follower)
{
    char text[LINK_TEXT_SIZE];
    if (!follower_shares_history(follower)) {
        (void)follower_demand_sync(follower, "a failover may have lost writes that were copied");
        return OFFER_NOTHING;
    }
    memcpy(follower->position.id, follower->feed.received.id, sizeof follower->position.id);
    follower->submitted = follower->position;
    position_format(&follower->position, text);
    migrate_say("%s: resuming at offset %" PRIu64, follower->base.name,
                follower->feed.received.offset);
    return applier_submit(&follower->base.applier, text) ? OFFER_CHANGES : OFFER_NOTHING;
}

/* A source that was made a replica of the cluster meanwhile would send each write back forever. */
static bool check_no_cycle(struct follower *follower)
{
    struct applier *applier = &follower->base.applier;
    struct response info;
    return !applier_drain(applier) ||
           !target_demand(applier->target, WORDS("INFO", "replication"), &info) ||
           !slice_is_word(info_field(info.text, "master_replid"), follower->feed.start.id) ||
           applier_fail(applier, "the source has become a replica of this cluster; send it "
                                 "REPLICAOF NO ONE, and run this command again");
}

static bool check_server(struct feed *feed)
{
    return follower_check_server(CONTAINER_OF(feed, struct follower, feed), &feed->channel, false);
}

/* The source has frozen its state, so a split that it does not report now will be in the stream. */
static bool check_no_split(struct follower *follower)
{
    if (!follower->source->is_kvapp || (follower_reach_dumps(follower) &&
                                        follower_check_server(follower, &follower->dumps, true))) {
        return true;
    }
    follower->feed.received = (struct position){0};
    return channel_fail(&follower->feed.channel, "%s", follower->dumps.error);
}

static enum source_offer connect_source(struct link_follower *base)
{
    struct follower *follower = follower_of(base);
    struct feed *feed = &follower->feed;
    choose_next_server(follower);
    channel_close(&follower->dumps); /* The address may lead to another server now. */
    /* A restarted kvapp server may lack a part of the stream that the others still have. */
    feed->declines_copy =
        follower->source->is_kvapp && follower->declined_count + 1 < follower->servers.count;
    switch (feed_connect(feed, base->name)) {
    case FEED_CONTINUES:
        follower->declined_count = 0;
        return resume(follower);
    case FEED_COPIES:
        follower->declined_count = 0;
        return check_no_cycle(follower) && follower_may_sweep(follower) && check_no_split(follower)
                   ? OFFER_COPY
                   : OFFER_NOTHING;
    case FEED_COPY_LOST:
        return OFFER_LOST_COPY;
    case FEED_DECLINED:
        follower->declined_count++;
        return OFFER_NOTHING;
    case FEED_REFUSED:
        (void)applier_fail(&base->applier,
                           "the source: %s\nIts user needs PSYNC and REPLCONF. If PSYNC "
                           "was renamed, use --psync-command; if it is unavailable, use --scan.",
                           feed->channel.error);
        return OFFER_NOTHING;
    default:
        return OFFER_NOTHING;
    }
}

static struct history_source source_of_history(const struct follower *follower)
{
    return (struct history_source){follower->migration, follower->source, follower_number(follower),
                                   follower->feed.received.id};
}

static bool check_history(struct link_follower *base)
{
    struct follower *follower = follower_of(base);
    if (history_check(base, source_of_history(follower))) {
        return true;
    }
    /* The file may have arrived meanwhile, but the stream after it must not be resumed. */
    follower->feed.received = (struct position){0};
    return channel_fail(&follower->feed.channel, "its history could not be checked");
}

static bool copy(struct link_follower *base, char ret_position[LINK_TEXT_SIZE])
{
    struct follower *follower = follower_of(base);
    const struct position old = position_parse(base->applier.committed);
    migrate_say("%s: starting a full sync%s", base->name,
                old.id[0] == '\0' || follower->wants_sync ||
                        strcmp(base->applier.committed, POSITION_WITHOUT_STREAM) == 0
                    ? ""
                    : ", because the source cannot resume. If it has not restarted, increase its "
                      "repl-backlog-size.");
    follower->wants_sync = false;
    follower->has_caught_up = false;
    follower->position = follower->feed.start;
    buf_clear(&follower->input.bytes);
    if (!follower_load_file(follower)) {
        /* Even if the whole file has arrived, the stream after it must not be resumed. */
        follower->feed.received = (struct position){0};
        return false;
    }
    feed_end_rdb(&follower->feed);
    follower_continue_at(follower, follower->position);
    position_format(&follower->position, ret_position);
    return true;
}

/* DUMP blocks the source, so a large document that keeps changing must not be copied without
 * pauses. Returns the length of the next one. */
static uint64_t take_rest_us(struct follower *follower)
{
    const uint64_t rest_us = least(follower->large_copied / RECOPIED_BYTES_PER_US, REST_US_MAX);
    follower->large_copied = 0;
    return rest_us;
}

static void follow_stream(struct link_follower *base)
{
    struct follower *follower = follower_of(base);
    struct feed *feed = &follower->feed;
    history_remember(base, source_of_history(follower));
    uint64_t heard_us = io_now_us(feed->channel.io);
    uint64_t rest_us = 0;
    (void)follower_apply_stream(follower); /* what a failed copy has left */
    while (follower_poll(follower) && channel_is_up(&feed->channel)) {
        if (io_now_us(feed->channel.io) < heard_us + rest_us &&
            feed->written - feed->read < CAUGHT_UP_LAG) {
            (void)channel_sleep(feed->channel.io, 1);
        } else if (feed_read_stream(feed, &follower->input.bytes)) {
            (void)follower_apply_stream(follower);
            heard_us = io_now_us(feed->channel.io);
            rest_us = take_rest_us(follower);
        } else {
            (void)channel_wait(&feed->channel, 0);
        }
        /* The ACKs keep the channel active, so it would not time out. */
        const uint64_t silent_ms = (io_now_us(feed->channel.io) - heard_us) / 1000;
        base->applier.phase = silent_ms > SILENT_MS ? LINK_PHASE_CONNECTING : LINK_PHASE_FOLLOWING;
        if (silent_ms > feed->channel.timeout_ms) {
            (void)channel_fail(&feed->channel, "no PING for %u ms", feed->channel.timeout_ms);
        }
    }
}

static const char *problem(struct link_follower *base)
{
    return follower_of(base)->feed.channel.error;
}

static const struct follow_steps steps = {connect_source, check_history, copy,
                                          follow_stream,  problem,       follower_sweep};

enum link_end follower_run(struct follower *follower, struct migration *migration,
                           const atomic_bool *stops)
{
    char error[512];
    const struct shard *shard = follower->shard;
    const struct listed_member *first = address_list_find_address(&shard->servers, shard->address);
    follower->next_server = first == NULL ? 0 : (size_t)(first - shard->servers.at);
    memcpy(follower->address, shard->address, sizeof follower->address);
    follower->base.steps = &steps;
    follower->base.name = follower->address;
    follower->is_quiet = options_number(migration->options, OPTION_QUIET) != 0;
    follower->reported_us = io_clock_us(migration->io);
    follower->feed = (struct feed){
        .channel = source_channel(migration, follower->source->is_kvapp ? KVAPP_TIMEOUT_MS
                                                                        : SOURCE_TIMEOUT_MS),
        .psync = options_string(migration->options, OPTION_PSYNC_COMMAND),
        .checks_source = follower->source->is_kvapp ? check_server : NULL,
        .received = position_parse(shard->link.position),
    };
    follower->feed.channel.on_wait = on_wait;
    follower->dumps = source_channel(migration, SOURCE_TIMEOUT_MS);
    follower->dumps.on_wait = on_dumps_wait;
    if (!spool_open(&follower->feed.spool, error, sizeof error)) {
        (void)migrate_fail("%s", error);
        return LINK_FAILED;
    }
    follower_init(follower, migration, stops);
    feed_init(&follower->feed);
    (void)follow_run(&follower->base);
    follower_done(follower);
    feed_done(&follower->feed);
    channel_close(&follower->dumps);
    return follower->base.applier.end;
}

void follower_init(struct follower *follower, struct migration *migration, const atomic_bool *stops)
{
    const struct shard *shard = follower->shard;
    follower->base.is_secondary = follower_number(follower) > 0;
    follower->base.nothing_copied = POSITION_NOTHING_COPIED;
    follower->migration = migration;
    follower_continue_at(follower, position_parse(shard->link.position));
    for (size_t i = 0; i < migration->layout.count; i++) {
        (void)target_connect(migration_target(migration, i)); /* The applier keeps trying. */
    }
    applier_init_shards(&follower->base.applier, migration, &shard->link, shard->parts);
    find_offsets(follower);
    follower_compare_slots(follower);
    follower->base.applier.stops = stops;
    follower->writer = loss_writer_of(migration, &follower->base.applier);
}

void follower_done(struct follower *follower)
{
    applier_done(&follower->base.applier);
    dirty_keys_done(&follower->keys);
    losses_done(&follower->writer.losses);
    buf_done(&follower->input.bytes);
    buf_done(&follower->words);
}
