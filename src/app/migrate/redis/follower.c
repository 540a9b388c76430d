#include "app/migrate/redis/follower.h"

#include <string.h>

enum {
    SOURCE_TIMEOUT_MS = 60 * 1000, /* Redis's repl-timeout; it sends a PING every 10 seconds */
    KVAPP_TIMEOUT_MS = 15 * 1000,  /* kvapp sends a PING every second, and has other servers */
    RETRY_MS_MIN = 20,
    RETRY_MS_MAX = 1000,
    REPORT_US = 5 * 1000 * 1000,
    CAUGHT_UP_LAG = 1024 * 1024,
    PINGS_SIZE = 100, /* An idle source sends less than this between two reports. */
};

static const char connecting[] = PHASE_CONNECTING;
static const char copying[] = PHASE_COPYING;
static const char following[] = PHASE_FOLLOWING;

static void report(struct follower *follower, uint64_t committed)
{
    const struct applier *applier = &follower->applier;
    const char *address = follower->address;
    const uint64_t now_us = io_now_us(follower->feed.channel.io);
    if (applier->phase == following && !follower->has_caught_up && applier->lag < CAUGHT_UP_LAG) {
        follower->has_caught_up = true;
        migrate_say("%s: caught up. Keep this command running until the cut-over.", address);
    }
    if (follower->is_quiet || now_us < follower->reported_us + REPORT_US) {
        return;
    }
    if (applier->phase == copying) {
        migrate_say("%s: copied %" PRIu64 " keys (%" PRIu64 " MiB); lag %" PRIu64 " bytes", address,
                    follower->key_count, follower->feed.read >> 20, applier->lag);
    } else if (committed - follower->reported_offset > PINGS_SIZE) {
        migrate_say("%s: at offset %" PRIu64 "; lag %" PRIu64 " bytes", address, committed,
                    applier->lag);
    }
    follower->reported_us = now_us;
    follower->reported_offset = committed;
}

bool follower_poll(struct follower *follower)
{
    struct applier *applier = &follower->applier;
    struct feed *feed = &follower->feed;
    if (feed->spool_error != 0) {
        char text[512];
        spool_explain(&feed->spool, feed->spool_error, text, sizeof text);
        return applier_fail(applier, "%s", text);
    }
    if (!applier_poll(applier)) {
        return false;
    }
    const uint64_t committed = position_parse(applier->committed).offset;
    if (applier->phase == copying) {
        applier->lag = feed->written - feed->read;
    } else {
        applier->lag = feed->received.offset > committed ? feed->received.offset - committed : 0;
    }
    if (applier->phase == following) {
        feed_acknowledge(feed, committed);
    }
    report(follower, committed);
    return true;
}

/* The link must not look abandoned while the source is slow to respond. */
static bool on_wait(struct channel *channel)
{
    return follower_poll(CONTAINER_OF(channel, struct follower, feed.channel));
}

static bool copy(struct follower *follower)
{
    struct applier *applier = &follower->applier;
    const bool has_data =
        applier->committed[0] != '\0' || follower->copy_count > 0 || applier->count > 0;
    if (follower->is_one_of_many && has_data) {
        migrate_say("%s cannot resume, so all shards are copied again", follower->address);
        return applier_end(applier, LINK_NEEDS_COPY);
    }
    migrate_say("%s: starting a full sync%s", follower->address,
                follower->position.id[0] == '\0'
                    ? ""
                    : ", because the source cannot resume. If it has not restarted, increase its "
                      "repl-backlog-size.");
    applier->phase = copying;
    follower->has_caught_up = false;
    buf_clear(&follower->input.bytes);
    follower->input.scanned = 0;
    if (!follower_copy(follower)) {
        return false;
    }
    migrate_say("%s: copied %" PRIu64 " keys", follower->address, follower->key_count);
    return true;
}

/* A cut-over compares the committed id with the source's, so a new id is committed immediately. */
static bool resume(struct follower *follower)
{
    char text[TARGET_TEXT_SIZE];
    memcpy(follower->position.id, follower->feed.received.id, sizeof follower->position.id);
    position_format(&follower->position, text);
    migrate_say("%s: resuming at offset %" PRIu64, follower->address,
                follower->feed.received.offset);
    return applier_submit(&follower->applier, text);
}

/* Returns whether the stream flows. */
static bool connect_source(struct follower *follower)
{
    struct applier *applier = &follower->applier;
    struct feed *feed = &follower->feed;
    applier->phase = connecting;
    /* A restarted kvapp server may lack a part of the stream that the others still have. */
    feed->declines_copy =
        follower->is_kvapp && follower->declined_count + 1 < follower->migration->url.servers.count;
    switch (feed_connect(feed, follower->address)) {
    case FEED_CONTINUES:
        follower->declined_count = 0;
        return resume(follower);
    case FEED_COPIES:
        follower->declined_count = 0;
        return copy(follower);
    case FEED_DECLINED:
        follower->declined_count++;
        return false;
    case FEED_REFUSED:
        return applier_fail(applier,
                            "the source: %s\nIts user needs PSYNC and REPLCONF. If PSYNC "
                            "was renamed, use --psync-command; if it is unavailable, use --scan.",
                            feed->channel.error);
    default:
        return follower->is_one_of_many && applier_end(applier, LINK_LOST_PRIMARY);
    }
}

/* Returns when the link has ended, or the source needs a new connection. */
static void follow_stream(struct follower *follower)
{
    struct feed *feed = &follower->feed;
    follower->applier.phase = following;
    while (follower_poll(follower) && channel_is_up(&feed->channel)) {
        if (feed_read_stream(feed, &follower->input.bytes)) {
            (void)follower_apply_stream(follower);
        } else {
            (void)channel_wait(&feed->channel, 0);
        }
    }
}

/* A cut-over closes the source's connection, too. The reply to a note tells the difference. */
static bool is_still_followed(struct follower *follower)
{
    follower->applier.phase = connecting;
    return applier_drain(&follower->applier) && follower_poll(follower) &&
           applier_drain(&follower->applier);
}

/* All servers of a kvapp cluster have the same stream. */
static void choose_next_server(struct follower *follower)
{
    const struct address_list *servers = &follower->migration->url.servers;
    const struct listed_member *last = address_list_find_address(servers, follower->address);
    follower->address = servers->at[(size_t)(last - servers->at + 1) % servers->count].address;
}

static void follow(struct follower *follower)
{
    const struct channel *channel = &follower->feed.channel;
    for (uint32_t pause_ms = RETRY_MS_MIN; follower_poll(follower);) {
        if (connect_source(follower)) {
            follow_stream(follower);
            pause_ms = RETRY_MS_MIN;
        }
        if (!channel_is_up(channel) && is_still_followed(follower)) {
            if (pause_ms == RETRY_MS_MIN) {
                migrate_say("Reconnecting to the source (%s)", channel->error);
            }
            if (follower->is_kvapp) {
                choose_next_server(follower);
            }
            (void)channel_sleep(channel->io, pause_ms);
            pause_ms = pause_ms < RETRY_MS_MAX ? 2 * pause_ms : pause_ms;
        }
    }
}

enum link_end follower_run(struct follower *follower, struct migration *migration,
                           const atomic_bool *stops)
{
    char error[512];
    follower->address = follower->shard->address;
    follower->migration = migration;
    follower->position = position_parse(follower->shard->link.position);
    follower->is_quiet = options_number(migration->options, OPTION_QUIET) != 0;
    follower->reported_us = io_clock_us(migration->io);
    follower->feed = (struct feed){
        .channel =
            source_channel(migration, follower->is_kvapp ? KVAPP_TIMEOUT_MS : SOURCE_TIMEOUT_MS),
        .psync = options_string(migration->options, OPTION_PSYNC_COMMAND),
        .received = follower->position,
    };
    follower->feed.channel.on_wait = on_wait;
    if (!spool_open(&follower->feed.spool, error, sizeof error)) {
        (void)migrate_fail("%s", error);
        return LINK_FAILED;
    }
    (void)target_connect(&migration->target); /* If this fails, the applier keeps trying. */
    feed_init(&follower->feed);
    applier_init(&follower->applier, &migration->target, &follower->shard->link);
    follower->applier.stops = stops;
    follow(follower);
    applier_done(&follower->applier);
    feed_done(&follower->feed);
    buf_done(&follower->input.bytes);
    return follower->applier.end;
}
