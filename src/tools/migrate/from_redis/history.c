/*
 * Decides whether a source that cannot resume still has every write that the cluster has copied:
 *
 *     evidence                                                      conclusion
 *     its stream continues ours, from our last write or later       it has them
 *     its stream continues ours, from an earlier offset             it has gone back in time
 *     it is the same Redis process, or the same history of a site   it has them
 *     none, as after a restart from an append-only file             compare all keys
 *
 * The comparison cannot tell a lost write from a later one, so any of the cluster's keys that the
 * source lacks or has changed stops the migration. The link's LINK_RECORD_ORIGIN is
 * "IDENTITY REPLID OFFSET 0".
 */
#include "tools/migrate/from_redis/follower.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "tools/migrate/from_redis/dumps.h"
#include "tools/migrate/from_redis/position.h"
#include "tools/migrate/from_redis/scan.h"

#include <stdlib.h>

enum { SOURCE_TIMEOUT_MS = 60 * 1000, REPORTED_MAX = 10 };

/* What a source says about itself. */
struct origin {
    char identity[RUN_ID_SIZE]; /* Redis's run_id, or a site's RECORD_HISTORY_ID; empty: unknown */
    struct position stream;
    struct position previous; /* where its stream has branched off, after a restart or failover */
    bool is_primary;
};

struct inquiry {
    struct link_follower *follower;
    struct history_source source;
    struct channel server; /* of the source */
    struct origin origin;
    struct scan scan; /* of the cluster */
    uint64_t different_count;
};

/* ---- the source's identity ---- */

/* Gives the site an id if it has none. Only feature level 12 removes that id in a restore. */
static bool read_history_id(struct channel *site, char ret_id[RUN_ID_SIZE])
{
    struct response reply;
    uint64_t level;
    if (!channel_read_level(site, &level)) {
        return false;
    }
    if (level < 12) {
        return true;
    }
    if (!channel_call(site, WORDS("KV.FOLLOWING", ""), &reply)) {
        return false;
    }
    if (reply.type != '-') {
        text_copy(ret_id, RUN_ID_SIZE, response_field(reply, RECORD_HISTORY_ID).text);
    }
    if (ret_id[0] != '\0') {
        return true;
    }
    (void)snprintf(ret_id, RUN_ID_SIZE, "%" PRIu64, io_random(site->io) >> 1);
    return channel_call(site, WORDS("KV.FOLLOW", "RECORD", "", RECORD_HISTORY_ID, ret_id), &reply);
}

static bool read_origin(struct inquiry *inquiry)
{
    const char *stream_id = inquiry->source.stream_id;
    struct origin *origin = &inquiry->origin;
    struct channel *server = &inquiry->server;
    struct response info;
    *server = source_channel(inquiry->source.migration, SOURCE_TIMEOUT_MS);
    if (!source_connect(server, inquiry->follower->name, inquiry->source.whole->is_kvapp) ||
        !channel_demand(server, WORDS("INFO"), &info)) {
        return false;
    }
    (void)position_set_id(&origin->stream, info_field(info.text, "master_replid"));
    origin->stream.offset = response_info_number(info.text, "master_repl_offset");
    const uint64_t first_offset = response_info_number(info.text, "second_repl_offset");
    if (first_offset > 0) {
        (void)position_set_id(&origin->previous, info_field(info.text, "master_replid2"));
        origin->previous.offset = first_offset - 1;
    }
    if (stream_id != NULL && strcmp(stream_id, origin->stream.id) != 0) {
        return channel_fail(server, "its replication id has changed");
    }
    origin->is_primary = slice_is_word(info_field(info.text, "role"), "master");
    if (inquiry->source.whole->is_kvapp) {
        return read_history_id(server, origin->identity);
    }
    text_copy(origin->identity, RUN_ID_SIZE, info_field(info.text, "run_id"));
    return true;
}

static bool store_origin(struct inquiry *inquiry)
{
    struct applier *applier = &inquiry->follower->applier;
    struct response reply;
    char stream[LINK_TEXT_SIZE];
    char text[RUN_ID_SIZE + LINK_TEXT_SIZE];
    position_format(&inquiry->origin.stream, stream);
    (void)snprintf(text, sizeof text, "%s %s", inquiry->origin.identity, stream);
    return applier_drain(applier) &&
           target_call(applier->target,
                       WORDS("KV.FOLLOW", "RECORD", applier->link->name, LINK_RECORD_ORIGIN, text),
                       &reply);
}

static bool load_origin(struct applier *applier, struct origin *ret_origin)
{
    char text[LINK_TEXT_SIZE];
    if (!applier_drain(applier) ||
        !target_read_record(applier->target, applier->link->name, LINK_RECORD_ORIGIN, text)) {
        return false;
    }
    struct slice rest = slice_of_string(text);
    text_copy(ret_origin->identity, RUN_ID_SIZE, text_split(&rest, ' '));
    ret_origin->stream = (struct position){0};
    if (rest.size > 0) {
        ret_origin->stream = position_parse((const char *)rest.data);
    }
    return true;
}

void history_remember(struct link_follower *follower, struct history_source source)
{
    struct inquiry inquiry = {.follower = follower, .source = source};
    (void)(read_origin(&inquiry) && store_origin(&inquiry));
    channel_close(&inquiry.server);
}

/* ---- comparing keys ---- */

/* Reads the states of a page of keys into an array, which the caller frees. */
static bool read_states(struct inquiry *inquiry, struct channel *channel, struct response keys,
                        uint64_t now_ms, struct key_state **ret_states)
{
    struct response reply;
    *ret_states = memory_new((size_t)keys.number, sizeof **ret_states);
    bool is_read = channel_call(channel, WORDS("SELECT", inquiry->scan.database), &reply);
    while (is_read && keys.text.size > 0) {
        key_state_request(channel, response_next(&keys).text);
    }
    for (int64_t i = 0; is_read && i < keys.number; i++) {
        is_read = key_state_read(channel, now_ms, &(*ret_states)[i]);
    }
    return is_read || migrate_fail("%s", channel->error);
}

/* The cluster is read last, so a key that has expired at the source is absent there, too. */
static bool compare_page(struct scan *scan, struct response keys)
{
    struct inquiry *inquiry = CONTAINER_OF(scan, struct inquiry, scan);
    struct applier *applier = &inquiry->follower->applier;
    const uint64_t now_ms = io_wall_ms(scan->channel->io);
    struct key_state *originals = NULL;
    struct key_state *copies = NULL;
    const bool is_read = read_states(inquiry, &inquiry->server, keys, now_ms, &originals) &&
                         read_states(inquiry, scan->channel, keys, now_ms, &copies);
    for (size_t i = 0; is_read && keys.text.size > 0; i++) {
        const struct slice key = response_next(&keys).text;
        const bool is_skipped =
            copies[i].kind == KEY_ABSENT || originals[i].kind == KEY_OF_OTHER_SHARD ||
            layout_owner(&inquiry->source.whole->layout, strtoull(scan->database, NULL, 10), key) !=
                inquiry->source.number;
        const bool is_equal =
            copies[i].kind == KEY_PRESENT && key_states_equal(&originals[i], &copies[i]);
        if (!is_skipped && !is_equal && inquiry->different_count++ < REPORTED_MAX) {
            scan_report(scan, key,
                        originals[i].kind == KEY_ABSENT ? "missing at the source"
                        : originals[i].kind == KEY_PRESENT && copies[i].kind == KEY_PRESENT
                            ? "differs at the source"
                            : "cannot be compared; both users need DUMP");
        }
    }
    free(originals);
    free(copies);
    return is_read && applier_poll(applier) && applier_drain(applier);
}

/* Scans on a connection of its own, because the applier changes the database of its connection. */
static bool scan_shard(struct inquiry *inquiry, const struct channel *target)
{
    struct channel cluster = {.io = target->io,
                              .tls = target->tls,
                              .user = target->user,
                              .password = target->password,
                              .timeout_ms = target->timeout_ms};
    struct response reply;
    inquiry->scan = (struct scan){.channel = &cluster, .on_page = compare_page, .is_kvapp = true};
    const bool is_open = (source_connect(&cluster, target->address, true) &&
                          channel_demand(&cluster, WORDS("KV.FOLLOWING"), &reply)) ||
                         migrate_fail("%s", cluster.error);
    const bool is_compared = is_open && scan_all(&inquiry->scan);
    const bool is_refused = cluster.is_refused;
    channel_close(&cluster);
    return is_compared ||
           (is_refused && follow_refuse_rewind(inquiry->follower, "the keys cannot be compared"));
}

static bool compare_keys(struct inquiry *inquiry)
{
    struct link_follower *follower = inquiry->follower;
    const struct applier *applier = &follower->applier;
    migrate_say("%s may have restarted, so its keys are compared with the cluster's",
                follower->name);
    for (const struct lane *lane = applier->lanes; lane < applier_lanes_end(applier); lane++) {
        if (!lane->is_removed && !scan_shard(inquiry, &lane->target->channel)) {
            return false;
        }
    }
    return inquiry->different_count == 0 ||
           follow_refuse_rewind(follower,
                                "it lacks or has changed %" PRIu64 " of the cluster's keys",
                                inquiry->different_count);
}

/* ---- the decision ---- */

/* A process that has become a replica, or was promoted, may have taken another server's data. */
static bool has_same_identity(const struct inquiry *inquiry, const struct origin *known)
{
    const struct origin *origin = &inquiry->origin;
    return known->identity[0] != '\0' && strcmp(known->identity, origin->identity) == 0 &&
           (inquiry->source.whole->is_kvapp || strcmp(known->stream.id, origin->stream.id) == 0 ||
            (origin->is_primary && origin->previous.id[0] == '\0'));
}

static bool decide(struct inquiry *inquiry, const struct origin *known, bool is_partial)
{
    struct link_follower *follower = inquiry->follower;
    const struct applier *applier = &follower->applier;
    const struct origin *origin = &inquiry->origin;
    const struct position copied = is_partial ? known->stream : position_parse(applier->committed);
    const struct position written = is_partial ? copied : position_parse(applier->changed);
    const uint64_t needed = larger(written.offset, written.ahead);
    const struct position *shared =
        strcmp(copied.id, origin->stream.id) == 0 ? &origin->stream : &origin->previous;
    /* --scan copies writes without learning their offsets. */
    if (inquiry->source.stream_id != NULL && copied.id[0] != '\0' &&
        strcmp(copied.id, shared->id) == 0) {
        return shared->offset >= needed ||
               follow_refuse_rewind(follower,
                                    "it has the writes up to offset %" PRIu64
                                    ", but the cluster up to %" PRIu64,
                                    shared->offset, needed);
    }
    /* A link that has just branched has its parent's record, and no write of its own stream. */
    const bool is_current =
        is_partial ||
        (inquiry->source.whole->is_kvapp && copied.id[0] != '\0' && copied.offset == 0) ||
        strstr(applier->committed, known->stream.id) != NULL;
    if (is_current && has_same_identity(inquiry, known)) {
        return true;
    }
    return is_partial
               ? follow_refuse_rewind(follower, "it has restarted since a copy was interrupted")
               : compare_keys(inquiry);
}

bool history_check(struct link_follower *follower, struct history_source source)
{
    struct applier *applier = &follower->applier;
    struct inquiry inquiry = {.follower = follower, .source = source};
    struct origin known = {0};
    if (!load_origin(applier, &known)) {
        return applier->end == LINK_RUNS && migrate_fail_at(applier->target);
    }
    const bool is_partial = link_position_is_partial(FOLLOWED_REDIS, applier->committed);
    if (is_partial && known.stream.id[0] == '\0') {
        return true; /* The cluster has never had a whole copy. */
    }
    const bool is_kept =
        (read_origin(&inquiry) || migrate_fail("the source: %s", inquiry.server.error)) &&
        decide(&inquiry, &known, is_partial) && store_origin(&inquiry);
    if (!is_kept && inquiry.server.is_refused) {
        (void)applier_end(applier, LINK_FAILED);
    }
    channel_close(&inquiry.server);
    return is_kept;
}
