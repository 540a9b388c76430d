#include "tools/migrate/from_redis/mirror.h"

#include "config/program/interrupt.h"
#include "tools/migrate/from_redis/dumps.h"
#include "tools/migrate/from_redis/follower.h"
#include "tools/migrate/from_redis/indexes.h"
#include "tools/migrate/from_redis/position.h"
#include "tools/migrate/from_redis/scan.h"

#include <stdlib.h>

enum {
    SOURCE_TIMEOUT_MS = 60 * 1000,
    LOOK_US = 1000 * 1000, /* how often silent changes are looked for */
    LOOK_TIMEOUT_MS = 12 * 1000,
    PIPELINED_KEYS = 100,
    UNREAD_SIZE_MAX = 256 * 1024 * 1024, /* of events */
};

#define NO_SHARDS "the source has shards, or is being split, so follow it without --scan"

struct mirror {
    struct link_follower base;
    struct source *source;
    struct loss_writer writer;
    struct scan scan;
    struct channel events;
    struct channel dumps;
    struct buf unread;  /* events that were taken from their channel */
    struct buf changed; /* struct changed_key */
    struct buf value;
    struct buf indexes; /* the list that was last copied */
    struct stream_keys streams;
    struct silent_counts counts; /* when they were last looked at */
    struct silent_counts copied; /* before the keys without events were last copied */
    struct scan silent_scan;     /* of those keys; it may run within a page of `scan` */
    struct position history;     /* Its id identifies the source after a failover. */
    uint64_t transaction_count;
    bool is_scanned;
    bool has_counts; /* The source reports them. */
    bool has_connected;
    bool was_flushed;       /* A new scan is due, although the connections are intact. */
    char token[TOKEN_SIZE]; /* the latest one whose keys have been given to the applier */
};

const char *mirror_token(const char *position)
{
    return strncmp(position, "scan ", strlen("scan ")) == 0 ? strrchr(position, ' ') + 1 : NULL;
}

bool mirror_is_possible(struct source *source)
{
    struct response reply;
    if (source->is_cluster) {
        return migrate_fail("--scan cannot follow a Redis Cluster");
    }
    if (source->directory != NULL) {
        return migrate_fail(NO_SHARDS);
    }
    if (!shard_call(&source->shards[0], WORDS("CONFIG", "GET", "notify-keyspace-events"), &reply)) {
        return false;
    }
    const struct response flags = response_field(reply, "notify-keyspace-events");
    source->hides_events = flags.type != '$';
    if (source->hides_events) {
        return true;
    }
    return (memchr(flags.text.data, 'E', flags.text.size) != NULL &&
            memchr(flags.text.data, 'A', flags.text.size) != NULL) ||
           migrate_fail("--scan needs keyspace notifications; set notify-keyspace-events to EA at "
                        "the source");
}

static void next_position(struct mirror *mirror, char ret_position[LINK_TEXT_SIZE])
{
    (void)snprintf(ret_position, LINK_TEXT_SIZE, "%s %" PRIu64 " %s %s",
                   mirror->is_scanned ? "scan" : "copy", ++mirror->transaction_count,
                   mirror->history.id, mirror->token);
}

static bool submit(struct mirror *mirror)
{
    char position[LINK_TEXT_SIZE];
    next_position(mirror, position);
    loss_writer_flush(&mirror->writer);
    return applier_submit(&mirror->base.applier, position);
}

/* ---- copying keys ---- */

static void request_key(struct channel *channel, const struct changed_key *key)
{
    request_put(&channel->out, WORDS("SELECT", decimal(key->database).text));
    request_put_key(&channel->out, WORDS("DUMP"), key->name);
    request_put_key(&channel->out, WORDS("PEXPIRETIME"), key->name);
    request_put_key(&channel->out, WORDS("PTTL"), key->name);
}

static bool read_success(struct mirror *mirror, struct response *ret_reply)
{
    return channel_read(&mirror->dumps, ret_reply) &&
           (ret_reply->type != '-' ||
            applier_fail(&mirror->base.applier, "the source: %.*s", SHOWN(ret_reply->text)));
}

void mirror_put_copy(struct buf *out, struct slice key, struct slice dump, int64_t expires_ms)
{
    if (dump.size == 0 || expires_ms < -1) {
        request_put_key(out, WORDS("DEL"), key);
        return;
    }
    request_begin(out, 6);
    request_add(out, slice_of_string("RESTORE"));
    request_add(out, key);
    request_add(out, slice_of_string(decimal(expires_ms < 0 ? 0 : (uint64_t)expires_ms).text));
    request_add(out, dump);
    request_add(out, slice_of_string("REPLACE"));
    request_add(out, slice_of_string("ABSTTL"));
}

/* A write between these replies causes another event. Redis before 7.0 has no PEXPIRETIME. */
static bool copy_key(struct mirror *mirror, const struct changed_key *key)
{
    struct response reply;
    struct response expiry;
    struct response selected;
    if (!read_success(mirror, &selected) || !read_success(mirror, &reply)) {
        return false;
    }
    buf_set(&mirror->value, reply.text);
    if (!channel_read(&mirror->dumps, &expiry) || !read_success(mirror, &reply)) {
        return false;
    }
    const int64_t now_ms = reply.number < 0 ? 0 : (int64_t)io_wall_ms(mirror->dumps.io);
    stream_keys_note(&mirror->streams, key, buf_slice(&mirror->value));
    dump_find_rounding(buf_slice(&mirror->value), key->database, key->name, &mirror->writer.losses);
    mirror_put_copy(applier_add_in(&mirror->base.applier, key->database), key->name,
                    buf_slice(&mirror->value),
                    expiry.type == ':' ? expiry.number : now_ms + reply.number);
    return !applier_is_full(&mirror->base.applier) || submit(mirror);
}

/* Copies each key of `changed` once, and empties that list. */
static bool copy_changed(struct mirror *mirror)
{
    struct changed_key *keys = (void *)mirror->changed.data;
    const size_t all = mirror->changed.size / sizeof *keys;
    size_t count = 0;
    buf_clear(&mirror->changed);
    if (all > 0) {
        qsort(keys, all, sizeof *keys, changed_key_compare);
    }
    for (size_t i = 0; i < all; i++) {
        if (count == 0 || changed_key_compare(&keys[count - 1], &keys[i]) != 0) {
            keys[count++] = keys[i];
        }
    }
    for (size_t i = 0; i < count; i++) {
        for (size_t j = i; i % PIPELINED_KEYS == 0 && j < count && j < i + PIPELINED_KEYS; j++) {
            request_key(&mirror->dumps, &keys[j]);
        }
        if (!copy_key(mirror, &keys[i]) || !applier_poll(&mirror->base.applier)) {
            return false;
        }
    }
    return true;
}

static void note_change(struct mirror *mirror, struct slice database, struct slice name)
{
    struct changed_key key = {.name = name};
    if (number_parse_digits(database, &key.database)) {
        buf_append(&mirror->changed, &key, sizeof key);
    }
}

/* ---- silent changes ---- */

static bool copy_functions(struct mirror *mirror)
{
    struct applier *applier = &mirror->base.applier;
    struct response libraries;
    if (!channel_call(&mirror->dumps, WORDS("FUNCTION", "LIST", "WITHCODE"), &libraries)) {
        return false;
    }
    if (libraries.type == '*') {
        request_put(applier_add(applier), WORDS("FUNCTION", "FLUSH"));
    }
    while (libraries.type == '*' && libraries.text.size > 0) {
        const struct response code = response_field(response_next(&libraries), "library_code");
        request_put_key(applier_add(applier), WORDS("FUNCTION", "LOAD"), code.text);
    }
    return submit(mirror);
}

static bool copy_indexes(struct mirror *mirror)
{
    struct server_indexes now = {0};
    struct buf changes = {0};
    bool is_copied = channel_list_indexes(&mirror->dumps, mirror->source->is_kvapp, &now);
    if (!is_copied || now.refusal[0] != '\0') {
        buf_done(&now.list);
        return is_copied;
    }
    index_copy_list_changes(buf_slice(&mirror->indexes), buf_slice(&now.list), &changes);
    buf_done(&mirror->indexes);
    mirror->indexes = now.list;
    struct slice rest = buf_slice(&changes);
    for (struct index_command command; is_copied && index_list_next(&rest, &command);) {
        if (index_copy_add(&mirror->writer, command)) {
            index_copy_add_doubt(&command, &mirror->writer.losses);
        }
        is_copied = (rest.size > 0 && !applier_is_full(&mirror->base.applier)) || submit(mirror);
    }
    buf_done(&changes);
    return is_copied;
}

static bool copy_streams(struct mirror *mirror)
{
    struct stream_keys old = mirror->streams;
    mirror->streams = (struct stream_keys){0};
    stream_keys_list(&old, &mirror->changed);
    const bool is_copied = copy_changed(mirror);
    stream_keys_done(&old);
    return is_copied;
}

static bool on_silent_page(struct scan *scan, struct response keys)
{
    struct mirror *mirror = CONTAINER_OF(scan, struct mirror, silent_scan);
    while (keys.text.size > 0) {
        note_change(mirror, slice_of_string(scan->database), response_next(&keys).text);
    }
    return copy_changed(mirror);
}

/* Not even the creation of such a key has an event, so only a scan finds them all. */
static bool copy_silent_types(struct mirror *mirror)
{
    for (unsigned type = 0; type < VALUE_TYPES; type++) {
        mirror->silent_scan = (struct scan){
            .channel = &mirror->dumps, .on_page = on_silent_page, .type = value_type_name(type)};
        const bool has_changed = mirror->has_counts
                                     ? mirror->counts.writes[type] != mirror->copied.writes[type]
                                     : type_is_silent(type);
        if (has_changed && !scan_all(&mirror->silent_scan)) {
            return false;
        }
    }
    mirror->copied = mirror->counts;
    return true;
}

static bool check_no_shards(struct mirror *mirror)
{
    struct response info;
    return channel_call(&mirror->dumps, WORDS("INFO", "cluster"), &info) &&
           (info_field(info.text, "shard").size == 0 ||
            applier_fail(&mirror->base.applier, NO_SHARDS));
}

/* An idle source sends no events, so this call is also what notices that it is unreachable. */
static bool read_counts(struct mirror *mirror, struct response *ret_info)
{
    mirror->dumps.timeout_ms = LOOK_TIMEOUT_MS;
    bool is_read = (!mirror->source->is_kvapp || check_no_shards(mirror)) &&
                   channel_call(&mirror->dumps, WORDS("INFO", "replication"), ret_info);
    if (is_read) {
        (void)position_set_id(&mirror->history, info_field(ret_info->text, "master_replid"));
        is_read = channel_call(&mirror->dumps, WORDS("INFO", "commandstats"), ret_info);
    }
    mirror->dumps.timeout_ms = SOURCE_TIMEOUT_MS;
    if (is_read) {
        mirror->counts = silent_counts_in_info(ret_info->text);
    }
    return is_read;
}

/* Also returns false after a flush. Streams and types without events are costly to copy, so they
 * need `is_requested`. */
static bool apply_silent_changes(struct mirror *mirror, bool is_requested)
{
    const struct silent_counts before = mirror->counts;
    struct response info;
    if (!read_counts(mirror, &info)) {
        return false;
    }
    mirror->was_flushed = mirror->counts.flushes > before.flushes;
    if (mirror->was_flushed) {
        migrate_say("%s has flushed or swapped a database, so it is copied again",
                    mirror->base.name);
        return false;
    }
    return ((!is_requested && mirror->counts.functions == before.functions) ||
            copy_functions(mirror)) &&
           ((!is_requested && mirror->counts.indexes == before.indexes) || copy_indexes(mirror)) &&
           (!is_requested || (copy_streams(mirror) && copy_silent_types(mirror)));
}

/* ---- events ---- */

/* Reads "pmessage PATTERN __keyevent@DATABASE__:EVENT KEY" or "message CHANNEL TOKEN". Returns
 * whether it is MIRROR_REFRESH. */
static bool read_event(struct mirror *mirror, struct response event, char token[TOKEN_SIZE])
{
    const struct slice kind = response_next(&event).text;
    (void)response_next(&event);
    struct slice text = response_next(&event).text;
    uint64_t number;
    if (slice_is_word(kind, "pmessage")) {
        (void)text_split(&text, '@');
        note_change(mirror, text_split(&text, '_'), response_next(&event).text);
    } else if (slice_is_word(kind, "message") && number_parse_digits(text, &number)) {
        (void)snprintf(token, TOKEN_SIZE, "%" PRIu64, number);
    }
    return slice_is_word(kind, "message") && slice_is_word(text, MIRROR_REFRESH);
}

/* Copies the keys of all events that have arrived. */
static bool apply_events(struct mirror *mirror)
{
    struct applier *applier = &mirror->base.applier;
    struct channel *events = &mirror->events;
    const size_t begin = events->taken;
    struct response event;
    char token[TOKEN_SIZE];
    bool refreshes = false;
    while (channel_poll(events, &event)) {
    }
    applier->lag = events->taken - begin;
    if (applier->lag == 0) {
        return channel_is_up(events);
    }
    if (applier->lag > UNREAD_SIZE_MAX) {
        return applier_fail(applier, "the source changes faster than --scan can copy");
    }
    buf_set(&mirror->unread, slice_of(events->in.data + begin, events->taken - begin));
    memcpy(token, mirror->token, sizeof token);
    for (struct slice rest = buf_slice(&mirror->unread); response_decode(&rest, &event) == 0;) {
        refreshes = read_event(mirror, event, token) || refreshes;
    }
    const bool is_copied =
        copy_changed(mirror) && (!refreshes || apply_silent_changes(mirror, true));
    /* After a failure, the token is committed with the next scan. */
    memcpy(mirror->token, token, sizeof token);
    return is_copied && submit(mirror);
}

static bool on_page(struct scan *scan, struct response keys)
{
    struct mirror *mirror = CONTAINER_OF(scan, struct mirror, scan);
    mirror->base.key_count += (uint64_t)keys.number;
    while (keys.text.size > 0) {
        note_change(mirror, slice_of_string(scan->database), response_next(&keys).text);
    }
    return copy_changed(mirror) && apply_events(mirror);
}

/* ---- the steps of follow.h ---- */

static struct mirror *mirror_of(struct link_follower *base)
{
    return CONTAINER_OF(base, struct mirror, base);
}

static bool subscribe(struct mirror *mirror)
{
    struct channel *events = &mirror->events;
    struct response reply;
    if (channel_open(events, mirror->base.name) &&
        channel_call(events, WORDS("CLIENT", "SETNAME", MIRROR_CLIENT_NAME), &reply) &&
        channel_demand(events, WORDS("SUBSCRIBE", MIRROR_CHANNEL), &reply) &&
        channel_demand(events, WORDS("PSUBSCRIBE", "__keyevent@*__:*"), &reply)) {
        return true;
    }
    return events->is_refused &&
           applier_fail(&mirror->base.applier, "the source: %s", events->error);
}

/* A source that has restarted may have forgotten its settings, or still be loading its data. */
static enum source_offer connect_source(struct link_follower *base)
{
    struct mirror *mirror = mirror_of(base);
    struct channel *calls = mirror->scan.channel;
    struct response reply;
    const bool was_connected = mirror->has_connected;
    if (mirror->was_flushed) {
        mirror->was_flushed = false;
        return OFFER_COPY;
    }
    if (!subscribe(mirror) || !channel_open(&mirror->dumps, base->name) ||
        !channel_call(&mirror->dumps, WORDS("SCAN", "0", "COUNT", "1"), &reply) ||
        (error_is_transient(&reply) && !channel_fail(&mirror->dumps, "%.*s", SHOWN(reply.text))) ||
        !channel_open(calls, base->name)) {
        return OFFER_NOTHING;
    }
    mirror->has_connected = true;
    if (was_connected && !mirror_is_possible(mirror->source)) {
        (void)(channel_is_up(calls) && applier_end(&base->applier, LINK_FAILED));
        return OFFER_NOTHING;
    }
    return OFFER_COPY;
}

static struct history_source source_of_history(const struct mirror *mirror)
{
    return (struct history_source){mirror->source->migration, mirror->source, 0, NULL};
}

static bool check_history(struct link_follower *base)
{
    return history_check(base, source_of_history(mirror_of(base)));
}

static bool copy(struct link_follower *base, char ret_position[LINK_TEXT_SIZE])
{
    struct mirror *mirror = mirror_of(base);
    struct response info;
    mirror->is_scanned = false;
    buf_clear(&mirror->indexes);
    stream_keys_done(&mirror->streams);
    if (!read_counts(mirror, &info)) {
        return false;
    }
    mirror->copied = mirror->counts;
    mirror->has_counts = info.type == '$' && info.text.size > 0;
    loss_writer_reset(&mirror->writer);
    if (mirror->source->hides_events || !mirror->has_counts) {
        (void)losses_add_unnamed(&mirror->writer.losses, LOSS_KEY,
                                 "%s. Run --verify, which removes this loss if the keys are equal",
                                 mirror->has_counts
                                     ? "changes are missed unless notify-keyspace-events includes "
                                       "EA, which cannot be read"
                                     : "without INFO commandstats, flushes and SWAPDB are missed");
    }
    if (!copy_functions(mirror) || !scan_all(&mirror->scan) || !copy_indexes(mirror) ||
        !submit(mirror)) {
        return mirror->scan.channel->is_refused && applier_end(&base->applier, LINK_FAILED);
    }
    mirror->is_scanned = true;
    next_position(mirror, ret_position);
    return true;
}

static void follow_events(struct link_follower *base)
{
    struct mirror *mirror = mirror_of(base);
    struct io *io = mirror->events.io;
    uint64_t look_us = 0;
    history_remember(base, source_of_history(mirror));
    migrate_say("%s: caught up. Keep this command running until the cut-over.", base->name);
    while (applier_poll(&base->applier) && apply_events(mirror)) {
        if (io_now_us(io) >= look_us) {
            look_us = io_now_us(io) + LOOK_US;
            if (!apply_silent_changes(mirror, false)) {
                return;
            }
        } else if (base->applier.lag == 0) {
            (void)channel_wait(&mirror->events, io_clock_us(io));
        }
    }
}

static const char *problem(struct link_follower *base)
{
    const struct mirror *mirror = mirror_of(base);
    return mirror->events.error[0] != '\0'  ? mirror->events.error
           : mirror->dumps.error[0] != '\0' ? mirror->dumps.error
                                            : NULL;
}

static const struct follow_steps steps = {connect_source, check_history, copy,
                                          follow_events,  problem,       NULL};

/* The link must not look abandoned while the source is slow to respond. */
static bool on_events_wait(struct channel *channel)
{
    return !interrupt_pending() &&
           applier_poll(&CONTAINER_OF(channel, struct mirror, events)->base.applier);
}

static bool on_dumps_wait(struct channel *channel)
{
    return !interrupt_pending() &&
           applier_poll(&CONTAINER_OF(channel, struct mirror, dumps)->base.applier);
}

enum link_end mirror_run(struct source *source, bool may_replace)
{
    struct migration *migration = source->migration;
    struct shard *shard = &source->shards[0];
    struct mirror mirror = {
        .base = {.steps = &steps,
                 .name = shard->address,
                 .nothing_copied = POSITION_NOTHING_COPIED,
                 .may_replace = may_replace},
        .source = source,
        .scan = {.channel = &shard->channel, .on_page = on_page},
        .events = source_channel(migration, SOURCE_TIMEOUT_MS),
        .dumps = source_channel(migration, SOURCE_TIMEOUT_MS),
    };
    migrate_say("With --scan, transactions are not atomic, and consumer groups, Bloom filters and "
                "suggestion dictionaries are only up to date after --verify or --cut-over.");
    mirror.events.on_wait = on_events_wait;
    mirror.dumps.on_wait = on_dumps_wait;
    applier_init_shards(&mirror.base.applier, migration, &shard->link, shard->parts);
    mirror.writer = loss_writer_of(migration, &mirror.base.applier);
    const enum link_end end = follow_run(&mirror.base);
    losses_done(&mirror.writer.losses);
    applier_done(&mirror.base.applier);
    channel_close(&mirror.events);
    channel_close(&mirror.dumps);
    stream_keys_done(&mirror.streams);
    buf_done(&mirror.unread);
    buf_done(&mirror.changed);
    buf_done(&mirror.value);
    buf_done(&mirror.indexes);
    return end;
}
