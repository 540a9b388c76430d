#include "app/migrate/redis/mirror.h"

#include "app/migrate/redis/copy_guard.h"
#include "app/migrate/redis/scan.h"
#include "base/number.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    SOURCE_TIMEOUT_MS = 60 * 1000,
    RETRY_MS = 1000,
    PIPELINED_KEYS = 100,
    UNREAD_SIZE_MAX = 256 * 1024 * 1024, /* of events */
};

struct changed_key {
    uint64_t database;
    struct slice name;
};

struct mirror {
    struct scan scan;
    struct channel events;
    struct channel dumps;
    struct applier applier;
    struct buf unread;  /* events that were taken from their channel */
    struct buf changed; /* struct changed_key */
    struct buf value;
    uint64_t transaction_count;
    uint64_t key_count;
    bool is_scanned;
    bool has_copy; /* The cluster has keys of this source, which --replace has not given up. */
    char token[TOKEN_SIZE]; /* the latest one whose keys have been given to the applier */
};

static const char connecting[] = PHASE_CONNECTING;
static const char copying[] = PHASE_COPYING;
static const char following[] = PHASE_FOLLOWING;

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
    if (!shard_call(&source->shards[0], WORDS("CONFIG", "GET", "notify-keyspace-events"), &reply)) {
        return false;
    }
    const struct response flags = response_field(reply, "notify-keyspace-events");
    if (flags.type != '$') {
        migrate_say("Warning: the source's settings cannot be read. Unless notify-keyspace-events "
                    "includes EA, changes are missed.");
        return true;
    }
    return (memchr(flags.text.data, 'E', flags.text.size) != NULL &&
            memchr(flags.text.data, 'A', flags.text.size) != NULL) ||
           migrate_fail("--scan needs events: set notify-keyspace-events to EA at the source");
}

static bool submit(struct mirror *mirror)
{
    char position[TARGET_TEXT_SIZE];
    (void)snprintf(position, sizeof position, "%s %" PRIu64 " %s",
                   mirror->is_scanned ? "scan" : "copy", ++mirror->transaction_count,
                   mirror->token);
    return applier_submit(&mirror->applier, position);
}

/* ---- copying keys ---- */

static void request_key(struct channel *channel, const struct changed_key *key)
{
    char database[24];
    (void)snprintf(database, sizeof database, "%" PRIu64, key->database);
    request_put(&channel->out, WORDS("SELECT", database));
    scan_request(channel, WORDS("DUMP"), key->name);
    scan_request(channel, WORDS("PEXPIRETIME"), key->name);
    scan_request(channel, WORDS("PTTL"), key->name);
}

static bool read_success(struct mirror *mirror, struct response *ret_reply)
{
    return channel_read(&mirror->dumps, ret_reply) &&
           (ret_reply->type != '-' ||
            applier_fail(&mirror->applier, "the source: %.*s", SHOWN(ret_reply->text)));
}

static void add_key(struct mirror *mirror, const struct changed_key *key, int64_t expires_ms)
{
    struct buf *out = applier_add(&mirror->applier, key->database);
    const bool exists = mirror->value.size > 0 && expires_ms >= -1;
    request_begin(out, exists ? 6 : 2);
    request_add(out, slice_of_string(exists ? "RESTORE" : "DEL"));
    request_add(out, key->name);
    if (exists) {
        char expiry[24];
        (void)snprintf(expiry, sizeof expiry, "%" PRId64, expires_ms < 0 ? 0 : expires_ms);
        request_add(out, slice_of_string(expiry));
        request_add(out, buf_slice(&mirror->value));
        request_add(out, slice_of_string("REPLACE"));
        request_add(out, slice_of_string("ABSTTL"));
    }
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
    buf_clear(&mirror->value);
    buf_append_slice(&mirror->value, reply.text);
    if (!channel_read(&mirror->dumps, &expiry) || !read_success(mirror, &reply)) {
        return false;
    }
    const int64_t now_ms = reply.number < 0 ? 0 : (int64_t)io_wall_ms(mirror->dumps.io);
    add_key(mirror, key, expiry.type == ':' ? expiry.number : now_ms + reply.number);
    return !applier_is_full(&mirror->applier) || submit(mirror);
}

static int compare_keys(const void *first, const void *second)
{
    const struct changed_key *a = first;
    const struct changed_key *b = second;
    return a->database == b->database ? slice_compare(a->name, b->name)
                                      : (a->database > b->database) - (a->database < b->database);
}

/* Copies each key of `changed` once, and empties that list. */
static bool copy_changed(struct mirror *mirror)
{
    struct changed_key *keys = (void *)mirror->changed.data;
    const size_t all = mirror->changed.size / sizeof *keys;
    size_t count = 0;
    buf_clear(&mirror->changed);
    if (all > 0) {
        qsort(keys, all, sizeof *keys, compare_keys);
    }
    for (size_t i = 0; i < all; i++) {
        if (count == 0 || compare_keys(&keys[count - 1], &keys[i]) != 0) {
            keys[count++] = keys[i];
        }
    }
    for (size_t i = 0; i < count; i++) {
        for (size_t j = i; i % PIPELINED_KEYS == 0 && j < count && j < i + PIPELINED_KEYS; j++) {
            request_key(&mirror->dumps, &keys[j]);
        }
        if (!copy_key(mirror, &keys[i]) || !applier_poll(&mirror->applier)) {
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

/* ---- events ---- */

/* Reads "pmessage PATTERN __keyevent@DATABASE__:EVENT KEY" or "message CHANNEL TOKEN". */
static void read_event(struct mirror *mirror, struct response event, char token[TOKEN_SIZE])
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
}

/* Copies the keys of all events that have arrived. */
static bool apply_events(struct mirror *mirror)
{
    struct channel *events = &mirror->events;
    const size_t begin = events->taken;
    struct response event;
    char token[TOKEN_SIZE];
    while (channel_poll(events, &event)) {
    }
    mirror->applier.lag = events->taken - begin;
    if (mirror->applier.lag == 0) {
        return channel_is_up(events);
    }
    if (mirror->applier.lag > UNREAD_SIZE_MAX) {
        return applier_fail(&mirror->applier, "the source changes faster than --scan can copy");
    }
    buf_clear(&mirror->unread);
    buf_append(&mirror->unread, events->in.data + begin, events->taken - begin);
    memcpy(token, mirror->token, sizeof token);
    for (struct slice rest = buf_slice(&mirror->unread); response_decode(&rest, &event) == 0;) {
        read_event(mirror, event, token);
    }
    if (!copy_changed(mirror)) {
        return false;
    }
    memcpy(mirror->token, token, sizeof token);
    return submit(mirror);
}

/* ---- the scan ---- */

static bool on_page(struct scan *scan, struct response keys)
{
    struct mirror *mirror = CONTAINER_OF(scan, struct mirror, scan);
    while (keys.text.size > 0) {
        note_change(mirror, slice_of_string(scan->database), response_next(&keys).text);
        mirror->key_count++;
    }
    return copy_changed(mirror) && apply_events(mirror);
}

static bool copy_functions(struct mirror *mirror)
{
    struct response libraries;
    if (!channel_call(&mirror->dumps, WORDS("FUNCTION", "LIST", "WITHCODE"), &libraries)) {
        return false;
    }
    while (libraries.type == '*' && libraries.text.size > 0) {
        const struct response code = response_field(response_next(&libraries), "library_code");
        struct buf *out = applier_add(&mirror->applier, 0);
        request_begin(out, 3);
        request_add(out, slice_of_string("FUNCTION"));
        request_add(out, slice_of_string("LOAD"));
        request_add(out, code.text);
    }
    return true;
}

static bool subscribe(struct mirror *mirror, const char *address)
{
    struct channel *events = &mirror->events;
    struct response reply;
    if (channel_open(events, address) &&
        channel_demand(events, WORDS("SUBSCRIBE", MIRROR_CHANNEL), &reply) &&
        channel_demand(events, WORDS("PSUBSCRIBE", "__keyevent@*__:*"), &reply)) {
        return true;
    }
    return events->is_refused && applier_fail(&mirror->applier, "the source: %s", events->error);
}

/* A source that has restarted may have forgotten its settings, or its keys. */
static bool connect_source(struct mirror *mirror, struct source *source)
{
    struct shard *shard = &source->shards[0];
    mirror->applier.phase = connecting;
    if (!subscribe(mirror, shard->address) || !channel_open(&mirror->dumps, shard->address) ||
        !channel_open(&shard->channel, shard->address)) {
        return false;
    }
    if (!mirror->has_copy) {
        return true;
    }
    if (!mirror_is_possible(source)) {
        return channel_is_up(&shard->channel) && applier_end(&mirror->applier, LINK_FAILED);
    }
    return applier_drain(&mirror->applier) && copy_guard_allows(&mirror->applier, &shard->channel);
}

/* Returns when the link has ended, or a connection to the source was lost. */
static void mirror_once(struct mirror *mirror, struct source *source)
{
    struct shard *shard = &source->shards[0];
    if (!connect_source(mirror, source)) {
        return;
    }
    mirror->has_copy = true;
    mirror->is_scanned = false;
    mirror->key_count = 0;
    mirror->applier.phase = copying;
    if (!submit(mirror)) {
        return;
    }
    applier_add_flush(&mirror->applier);
    if (!copy_functions(mirror) || !scan_all(&mirror->scan)) {
        if (shard->channel.is_refused) {
            (void)applier_end(&mirror->applier, LINK_FAILED);
        }
        return;
    }
    mirror->is_scanned = true;
    mirror->applier.phase = following;
    if (!submit(mirror) || !applier_drain(&mirror->applier)) {
        return;
    }
    migrate_say("%s: copied %" PRIu64 " keys, and caught up. Keep this command running until the "
                "cut-over.",
                shard->address, mirror->key_count);
    while (applier_poll(&mirror->applier) && apply_events(mirror)) {
        /* An idle source sends nothing, so silence is no failure. */
        if (mirror->applier.lag == 0) {
            (void)channel_wait(&mirror->events, io_clock_us(mirror->events.io));
        }
    }
}

/* The link must not look abandoned while the source is slow to respond. */
static bool on_events_wait(struct channel *channel)
{
    return applier_poll(&CONTAINER_OF(channel, struct mirror, events)->applier);
}

static bool on_dumps_wait(struct channel *channel)
{
    return applier_poll(&CONTAINER_OF(channel, struct mirror, dumps)->applier);
}

enum link_end mirror_run(struct source *source)
{
    struct migration *migration = source->migration;
    struct shard *shard = &source->shards[0];
    struct mirror mirror = {
        .scan = {.channel = &shard->channel, .on_page = on_page},
        .events = source_channel(migration, SOURCE_TIMEOUT_MS),
        .dumps = source_channel(migration, SOURCE_TIMEOUT_MS),
        .has_copy = source->link_count > 0 && !migration->replaces,
    };
    migrate_say(
        "With --scan, transactions are not atomic, and these are missed: FLUSHALL, FLUSHDB, "
        "SWAPDB, changes of functions, and reads and ACKs of consumer groups.");
    mirror.events.on_wait = on_events_wait;
    mirror.dumps.on_wait = on_dumps_wait;
    applier_init(&mirror.applier, &migration->target, &shard->link);
    mirror_once(&mirror, source);
    while (applier_poll(&mirror.applier)) {
        migrate_say("%s: the connection was lost; starting a full sync", shard->address);
        (void)channel_sleep(migration->io, RETRY_MS);
        mirror_once(&mirror, source);
    }
    applier_done(&mirror.applier);
    channel_close(&mirror.events);
    channel_close(&mirror.dumps);
    buf_done(&mirror.unread);
    buf_done(&mirror.changed);
    buf_done(&mirror.value);
    return mirror.applier.end;
}
