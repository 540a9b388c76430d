#include "tools/migrate/applier.h"

#include "base/memory.h"
#include "base/number.h"
#include "config/program/interrupt.h"
#include "tools/migrate/lane.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>

enum {
    TRANSACTION_SIZE = 768 * 1024,
    TRANSACTION_COUNT = 8000,
    SELECTS_MAX = 16, /* A transaction may have 64, so a source's MULTI still has room. */
    NOTE_US = 1000 * 1000,
};

static void init(struct applier *applier, const struct source_link *link, size_t lane_count)
{
    *applier = (struct applier){.link = link,
                                .noted_phase = "",
                                .flushed = UINT_MAX,
                                .lanes = memory_new(lane_count, sizeof *applier->lanes)};
    memcpy(applier->committed, link->position, sizeof applier->committed);
    memcpy(applier->changed, link->position, sizeof applier->changed);
}

static void add_lane(struct applier *applier, struct target *target, const uint64_t *epoch,
                     const char position[LINK_TEXT_SIZE])
{
    struct lane *lane = &applier->lanes[applier->lane_count++];
    lane->target = target;
    lane->epoch = epoch;
    memcpy(lane->committed, position, sizeof lane->committed);
    applier->target = applier->lanes[0].target;
    applier->timeout_ms = applier->target->channel.timeout_ms;
}

void applier_init(struct applier *applier, struct target *target, const struct source_link *link)
{
    init(applier, link, 1);
    add_lane(applier, target, &link->epoch, link->position);
}

void applier_init_shards(struct applier *applier, struct migration *migration,
                         const struct source_link *link, const struct link_part *parts)
{
    init(applier, link, migration->layout.count);
    applier->layout = &migration->layout;
    for (size_t shard = 0; shard < migration->layout.count; shard++) {
        if (parts[shard].epoch != 0) {
            add_lane(applier, migration_target(migration, shard), &parts[shard].epoch,
                     parts[shard].position);
        }
    }
    CHECK(applier->lane_count > 0);
}

void applier_reload(struct applier *applier)
{
    memcpy(applier->committed, applier->link->position, LINK_TEXT_SIZE);
    memcpy(applier->lanes[0].committed, applier->link->position, LINK_TEXT_SIZE);
}

void applier_done(struct applier *applier)
{
    for (struct lane *lane = applier->lanes; lane < applier_lanes_end(applier); lane++) {
        lane->target->channel.timeout_ms = applier->timeout_ms;
        buf_done(&lane->commands);
        for (size_t i = 0; i < APPLIER_WINDOW; i++) {
            buf_done(&lane->flights[i].request);
        }
    }
    free(applier->lanes);
    buf_done(&applier->commands);
    buf_done(&applier->words);
}

bool applier_end(struct applier *applier, enum link_end end)
{
    applier->end = applier->end == LINK_RUNS ? end : applier->end;
    return false;
}

bool applier_fail(struct applier *applier, const char *format, ...)
{
    if (applier->end == LINK_RUNS) {
        struct buf text = {0};
        va_list arguments;
        va_start(arguments, format);
        buf_vprint(&text, format, arguments);
        va_end(arguments);
        (void)migrate_fail("%.*s", SHOWN(text));
        buf_done(&text);
    }
    return applier_end(applier, LINK_FAILED);
}

bool applier_is_stopping(const struct applier *applier)
{
    return interrupt_pending() || (applier->stops != NULL && atomic_load(applier->stops));
}

static bool keep_waiting(struct channel *)
{
    return true;
}

void applier_set_must_finish(struct applier *applier, bool must_finish)
{
    applier->must_finish = must_finish;
    for (struct lane *lane = applier->lanes; lane < applier_lanes_end(applier); lane++) {
        lane->target->channel.on_wait = must_finish ? keep_waiting : NULL;
    }
}

bool applier_runs(struct applier *applier)
{
    if (!applier->must_finish && applier_is_stopping(applier)) {
        return applier_end(applier, LINK_INTERRUPTED);
    }
    return applier->end == LINK_RUNS;
}

bool applier_sleep(struct applier *applier, uint32_t ms)
{
    struct io *io = applier->target->channel.io;
    const uint64_t until_us = io_clock_us(io) + ms * 1000ULL;
    while (applier_runs(applier) && io_clock_us(io) < until_us) {
        CHECK(io_run(io, until_us) == 0);
    }
    return applier->end == LINK_RUNS;
}

/* ---- building a transaction ---- */

struct buf *applier_add(struct applier *applier)
{
    applier->count++;
    return &applier->commands;
}

struct buf *applier_add_in(struct applier *applier, uint64_t database)
{
    if (database >= DATABASES) { /* After a failed SELECT, EXEC would use the previous database. */
        (void)applier_fail(applier,
                           "the source has written to database %" PRIu64
                           ", but kvapp only has databases 0 to 15. Move those keys, and start "
                           "again with --replace.",
                           database);
    }
    if (applier->select_count == 0 || applier->database != database) {
        request_put(applier_add(applier), WORDS("SELECT", decimal(database).text));
        applier->database = database;
        applier->select_count++;
    }
    return applier_add(applier);
}

void applier_discard(struct applier *applier)
{
    buf_clear(&applier->commands);
    buf_shrink(&applier->commands, FLIGHT_SIZE_MAX);
    applier->count = 0;
    applier->select_count = 0;
    applier->work = 0;
}

bool applier_is_full(const struct applier *applier)
{
    return applier->commands.size >= TRANSACTION_SIZE || applier->count >= TRANSACTION_COUNT ||
           applier->select_count >= SELECTS_MAX || applier->work >= APPLIER_WORK_MAX;
}

/* ---- dividing a transaction ---- */

bool applier_wants(const struct applier *applier, uint64_t database, struct slice key)
{
    return applier->skipped == 0 ||
           (applier->skipped & SHARD_BIT(layout_owner(applier->layout, database, key))) == 0;
}

/* Only shard 0 has other databases, and it passes the indexes on to the other shards. */
static unsigned shards_for(struct applier *applier, struct response command, uint64_t *database)
{
    struct response arguments = command;
    const struct slice name = response_next(&arguments).text;
    struct request_keys keys;
    const unsigned owners = request_keys_find(&applier->words, command, *database, &keys)
                                ? layout_shards_of(applier->layout, &keys)
                                : 0;
    if (owners != 0) {
        return owners;
    }
    if (slice_is_word(name, "select")) {
        (void)number_parse_digits(response_next(&arguments).text, database);
    }
    if (slice_is_word(name, "flushall") || (slice_is_word(name, "flushdb") && *database == 0)) {
        return applier->flushed;
    }
    return slice_is_word(name, "function") ? UINT_MAX : SHARD_BIT(0);
}

static void divide(struct applier *applier)
{
    struct slice rest = buf_slice(&applier->commands);
    struct response command;
    uint64_t database = 0;
    for (const uint8_t *begin = rest.data; rest.size > 0 && response_decode(&rest, &command) == 0;
         begin = rest.data) {
        const unsigned shards = shards_for(applier, command, &database) & ~applier->skipped;
        for (struct lane *lane = applier->lanes; lane < applier_lanes_end(applier); lane++) {
            if ((shards & SHARD_BIT(lane->target->shard)) != 0) {
                buf_append(&lane->commands, begin, (size_t)(rest.data - begin));
                lane->count++;
            }
        }
    }
}

/* ---- waiting ---- */

static bool read_replies(struct applier *applier)
{
    for (struct lane *lane = applier->lanes; lane < applier_lanes_end(applier); lane++) {
        if (!lane_read(applier, lane)) {
            return false;
        }
    }
    return true;
}

/* Returns a lane that has too much in flight, or NULL. */
static struct lane *find_full_lane(const struct applier *applier, size_t count_max)
{
    for (struct lane *lane = applier->lanes; lane < applier_lanes_end(applier); lane++) {
        if (lane->flight_count > count_max || lane->flight_size > FLIGHT_SIZE_MAX) {
            return lane;
        }
    }
    return NULL;
}

static bool wait_for_window(struct applier *applier, size_t count_max)
{
    for (struct lane *lane;
         read_replies(applier) && (lane = find_full_lane(applier, count_max)) != NULL;) {
        (void)channel_wait(&lane->target->channel, lane->progress_us);
    }
    return applier->end == LINK_RUNS;
}

/* ---- sending ---- */

/* Even an idle link sends a transaction every second, to learn of a cut-over, a takeover or a
 * split. */
static bool is_report_due(const struct applier *applier)
{
    return applier->phase != NULL &&
           (!applier_is_in(applier, applier->noted_phase) ||
            io_now_us(applier->target->channel.io) >= applier->noted_us + NOTE_US);
}

/* Returns whether the next transaction has a note. "connecting" is noted only once, so that the
 * time of the note is that of the last contact with the source. */
static bool take_note(struct applier *applier)
{
    if (!is_report_due(applier)) {
        return false;
    }
    const bool is_repeated = applier_is_in(applier, applier->noted_phase);
    applier->noted_us = io_now_us(applier->target->channel.io);
    applier->noted_phase = applier->phase;
    return !is_repeated || !applier_is_in(applier, LINK_PHASE_CONNECTING);
}

/* Without a position, the transaction has no commands, and each shard stays where it is. */
static void send_transaction(struct applier *applier, const char *position)
{
    const bool has_note = take_note(applier);
    const bool is_whole = position != NULL && !applier_divides(applier);
    (void)snprintf(applier->positions[(applier->first + applier->flight_count++) % APPLIER_WINDOW],
                   LINK_TEXT_SIZE, "%s", position != NULL ? position : applier->committed);
    if (position != NULL && !is_whole) {
        divide(applier);
    }
    for (struct lane *lane = applier->lanes; lane < applier_lanes_end(applier); lane++) {
        const bool stays =
            position == NULL || (applier->skipped & SHARD_BIT(lane->target->shard)) != 0;
        if (!lane->is_removed) {
            lane_send(applier, lane, stays ? lane_last_position(lane) : position,
                      buf_slice(is_whole ? &applier->commands : &lane->commands),
                      is_whole ? applier->count : lane->count, has_note);
        }
        buf_clear(&lane->commands);
        buf_shrink(&lane->commands, FLIGHT_SIZE_MAX / applier->lane_count);
        lane->count = 0;
    }
}

bool applier_submit(struct applier *applier, const char *position)
{
    if (applier->divert != NULL) {
        if (!applier_poll(applier) || !applier->divert(applier, position)) {
            return false;
        }
    } else if (wait_for_window(applier, APPLIER_WINDOW - 1)) {
        send_transaction(applier, position);
        if ((applier->count > 0 && applier->skipped == 0) ||
            link_position_is_partial(applier->link->keyspace, applier->changed)) {
            (void)snprintf(applier->changed, sizeof applier->changed, "%s", position);
        }
    }
    applier_discard(applier);
    return applier->end == LINK_RUNS;
}

bool applier_poll(struct applier *applier)
{
    if (!read_replies(applier)) {
        return false;
    }
    if (applier->flight_count == 0 && is_report_due(applier)) {
        send_transaction(applier, NULL);
    }
    return true;
}

bool applier_drain(struct applier *applier)
{
    return applier->flight_count == 0 ? applier_runs(applier) : wait_for_window(applier, 0);
}
