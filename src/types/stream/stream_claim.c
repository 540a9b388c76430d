/*
 * XCLAIM and XAUTOCLAIM: a consumer takes over pending entries of others. Both also remove pending
 * entries whose stream entry was deleted. If the reply is full and cannot be streamed
 * (reply_may_be_cut), the command ends early, and the client asks again for the rest.
 */
#include "types/stream/stream_commands.h"

#include "base/amounts.h"
#include "base/limits.h"
#include "base/number.h"
#include "store/executor/executor.h"
#include "store/executor/fork_notes.h"
#include "store/records/follow.h"

struct claims {
    struct slice key;
    struct slice group_name;
    struct slice consumer_name;
    struct stream stream;
    struct stream_group group;
    struct stream_consumer consumer; /* from the first entry on that it takes over */
    uint64_t min_idle_ms;
    bool has_only_ids;  /* JUSTID */
    bool is_full;       /* The reply has no room for another entry. */
    bool is_dry_run;    /* XAUTOCLAIM only looks for the id at which it will stop. */
    bool has_changed;   /* the stream */
    uint64_t count;     /* entries that are taken over */
    struct buf removed; /* struct stream_id: pending entries that were deleted */
};

enum { ID_REPLY_SIZE = 48 }; /* more than an id takes in a reply */

uint64_t one_more_delivery(const struct store *store, uint64_t deliveries)
{
    const bool saturates = executor_logs_budget(store);
    return deliveries + (deliveries != INT64_MAX || !saturates);
}

uint64_t delivery_weight(const struct stream *stream, const struct stream_group *group,
                         struct slice consumer_name, uint64_t count)
{
    struct stream_consumer consumer;
    const bool is_known = consumer_find(stream, group, consumer_name, &consumer);
    return (is_known ? 0 : 2 * consumer_name.size) + count * PENDING_WEIGHT +
           (group->has_index ? count * INDEXED_WEIGHT : 0);
}

bool consumer_is_unseen(const struct map *map, const struct stream *stream,
                        const struct stream_group *group, struct slice name, uint64_t now_ms)
{
    enum { SEEN_LAG_MS = 1000 };
    struct stream_consumer consumer;
    return map_is_redis_8(map) && (!consumer_find(stream, group, name, &consumer) ||
                                   minus(now_ms, consumer.seen_ms) >= SEEN_LAG_MS);
}

/* Whether the memory budget allows the consumer, and `count` new pending entries. */
static bool claims_fit(struct store *store, const struct claims *claims, uint64_t count,
                       struct reply *reply)
{
    const uint64_t weight =
        delivery_weight(&claims->stream, &claims->group, claims->consumer_name, count);
    return growth_fits(store, weight, reply);
}

/* Whether the reply has room for what was put from `size` on, and for the ids that follow the
 * entries. If not, removes that again. */
static bool has_room(struct store *store, struct claims *claims, size_t size)
{
    if (!reply_may_be_cut(store)) {
        claims->is_full = reply_is_too_large(store); /* The executor undoes the command. */
        return !claims->is_full;
    }
    const size_t ids = claims->removed.size / sizeof(struct stream_id) + 2;
    claims->is_full = store->page.size + ids * ID_REPLY_SIZE > store->room;
    if (claims->is_full) {
        store->page.size = size;
    }
    return !claims->is_full;
}

static void see_consumer(struct store *store, struct claims *claims, bool is_active)
{
    const uint32_t consumers = claims->group.consumer_count;
    claims->consumer = consumer_see(&store->map, &claims->stream, &claims->group,
                                    claims->consumer_name, is_active);
    event_rename(&store->map,
                 claims->group.consumer_count > consumers ? "xgroup-createconsumer" : NULL);
}

/* Takes an entry over, and puts it into the reply. */
static void take(struct store *store, struct claims *claims, const struct stream_pending *pending,
                 const struct stream_entry *entry)
{
    const size_t size = store->page.size;
    if (claims->has_only_ids) {
        put_id(store, pending->id);
    } else {
        put_entry_reply(store, &claims->stream, entry);
    }
    if (!has_room(store, claims, size)) {
        return;
    }
    if (claims->count++ == 0) {
        see_consumer(store, claims, true);
    }
    pending_put(&claims->stream, &claims->group, pending, claims->consumer.number);
    claims->has_changed = true;
}

/* Removes a pending entry that was deleted. */
static void remove_deleted(struct store *store, struct claims *claims,
                           const struct stream_pending *pending)
{
    if (has_room(store, claims, store->page.size)) {
        pending_remove(&claims->stream, &claims->group, pending);
        buf_append(&claims->removed, &pending->id, sizeof pending->id);
        claims->has_changed = true;
    }
}

static bool parse_min_idle(struct store *store, struct slice argument, const char *error,
                           struct claims *claims)
{
    int64_t ms = 0;
    if (!parse_count(store, argument, INT64_MIN, error, &ms)) {
        return false;
    }
    claims->min_idle_ms = ms < 0 ? 0 : (uint64_t)ms;
    return true;
}

/* Keeps the changes. Rejects the command if not even its first entry fits the reply, or a reply
 * without entries does not fit. */
static void finish(struct store *store, struct claims *claims, struct reply *reply)
{
    if (!claims->has_changed && (claims->is_full || store->page.size > store->room)) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
        return;
    }
    if (claims->count == 0 && store->is_newer &&
        consumer_is_unseen(&store->map, &claims->stream, &claims->group, claims->consumer_name,
                           store->map.time_ms)) {
        see_consumer(store, claims, false);
        claims->has_changed = true;
    }
    if (claims->has_changed) {
        group_put(&claims->stream, claims->group_name, &claims->group);
        stream_close(&store->map, &claims->stream);
    }
}

/* ---- XCLAIM ---- */

struct claim_options {
    int64_t delivered_ms; /* -1: now */
    int64_t deliveries;   /* -1: one more */
    bool is_forced;       /* entries that are not pending are delivered, too */
    struct stream_id last;
};

/* Reads a number, or puts an error that names the option. */
static bool parse_claim_number(struct store *store, struct slice argument, const char *option,
                               int64_t *ret_number)
{
    return number_parse(argument, ret_number) ||
           fail_with(store, "ERR Invalid %s option argument for XCLAIM", option);
}

/* Reads the option `word` with its value. */
static bool parse_claim_option(struct store *store, struct slice word, struct reader *arguments,
                               struct claims *claims, struct claim_options *options)
{
    const bool has_value = arguments->left > 0;
    if (slice_is_word(word, "force")) {
        options->is_forced = true;
    } else if (slice_is_word(word, "justid")) {
        claims->has_only_ids = true;
    } else if (has_value && slice_is_word(word, "idle")) {
        int64_t idle = 0;
        if (!parse_claim_number(store, reader_sized(arguments), "IDLE", &idle)) {
            return false;
        }
        options->delivered_ms = (int64_t)(store->map.time_ms - (uint64_t)idle);
    } else if (has_value && slice_is_word(word, "time")) {
        return parse_claim_number(store, reader_sized(arguments), "TIME", &options->delivered_ms);
    } else if (has_value && slice_is_word(word, "retrycount")) {
        return parse_claim_number(store, reader_sized(arguments), "RETRYCOUNT",
                                  &options->deliveries);
    } else if (has_value && slice_is_word(word, "lastid")) {
        return parse_id(store, reader_sized(arguments), &options->last);
    } else {
        return fail_with(store, "ERR Unrecognized XCLAIM option '%.*s'", SLICE_ARGS(word));
    }
    return true;
}

/* Reads the options behind the ids. `ret_ids` reads only these. */
static bool parse_claim(struct store *store, struct reader *arguments, struct claims *claims,
                        struct claim_options *options, struct reader *ret_ids)
{
    const uint8_t *from = arguments->at;
    struct stream_id id;
    struct reader rest = *arguments;
    while (rest.left > 0 && parse_id_text(reader_sized(&rest), &id)) {
        *arguments = rest;
    }
    *ret_ids = reader_of(slice_of(from, (size_t)(arguments->at - from)));
    while (arguments->left > 0) {
        if (!parse_claim_option(store, reader_sized(arguments), arguments, claims, options)) {
            return false;
        }
    }
    const int64_t now_ms = (int64_t)store->map.time_ms;
    if (options->delivered_ms < 0 || options->delivered_ms > now_ms) {
        options->delivered_ms = now_ms;
    }
    return true;
}

static void claim_one(struct store *store, struct claims *claims,
                      const struct claim_options *options, struct stream_id id)
{
    struct stream_pending pending;
    struct stream_entry entry;
    const bool is_pending = pending_find(&claims->stream, &claims->group, id, &pending);
    if (!stream_find(&claims->stream, id, &entry)) {
        if (is_pending) {
            remove_deleted(store, claims, &pending);
        }
        return;
    }
    if (!is_pending) {
        pending = (struct stream_pending){.id = id, .deliveries = 1};
    }
    if (is_pending ? minus(store->map.time_ms, pending.delivered_ms) < claims->min_idle_ms
                   : !options->is_forced) {
        return;
    }
    pending.delivered_ms = (uint64_t)options->delivered_ms;
    if (!claims->has_only_ids) {
        pending.deliveries = one_more_delivery(store, pending.deliveries);
    }
    if (options->deliveries >= 0) {
        pending.deliveries = (uint64_t)options->deliveries;
    }
    take(store, claims, &pending, &entry);
}

static void claim(struct store *store, struct reader *arguments, struct claims *claims,
                  struct reply *reply)
{
    struct claim_options options = {.delivered_ms = -1, .deliveries = -1};
    struct reader ids;
    if (!parse_min_idle(store, reader_sized(arguments),
                        "ERR Invalid min-idle-time argument for XCLAIM", claims) ||
        !parse_claim(store, arguments, claims, &options, &ids) ||
        !claims_fit(store, claims, options.is_forced ? reader_count_sized(ids) : 0, reply)) {
        return;
    }
    if (stream_id_compare(options.last, claims->group.last) > 0) {
        /* Redis replicates each entry that XREADGROUP delivers as one XCLAIM, but before 7.4 it
         * omits the group's counter. */
        if (follow_is_source(store) && executor_has_work_limit(store)) {
            group_advance(&claims->stream, &claims->group, options.last);
        }
        claims->group.last = options.last;
        claims->has_changed = true;
    }
    event_rename(&store->map, NULL);
    outline_entries(store);
    const size_t at = reply_open(store, VALUE_ARRAY);
    while (ids.left > 0 && !claims->is_full) {
        claim_one(store, claims, &options, next_checked_id(&ids));
    }
    reply_close(store, at, claims->count);
    finish(store, claims, reply);
}

void execute_xclaim(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct claims claims = {0};
    claims.key = reader_sized(arguments);
    claims.group_name = reader_sized(arguments);
    claims.consumer_name = reader_sized(arguments);
    if (open_stream(store, claims.key, &claims.stream) &&
        require_group(store, &claims.stream, claims.key, claims.group_name, &claims.group)) {
        claim(store, arguments, &claims, reply);
    }
    buf_done(&claims.removed);
}

/* ---- XAUTOCLAIM ---- */

enum {
    LOOKED_AT_PER_ENTRY = 10,        /* pending entries to look at for each one to return */
    CLAIMED_MAX = LIMIT(10000, 200), /* entries of one call whose reply may be cut */
};

/* Reads the arguments behind the consumer. */
static bool parse_autoclaim(struct store *store, struct reader *arguments, struct claims *claims,
                            struct stream_id *ret_from, int64_t *ret_count)
{
    *ret_count = 100;
    if (!parse_min_idle(store, reader_sized(arguments),
                        "ERR Invalid min-idle-time argument for XAUTOCLAIM", claims) ||
        !parse_range_start(store, reader_sized(arguments), ret_from)) {
        return false;
    }
    while (arguments->left > 0) {
        const struct slice word = reader_sized(arguments);
        if (arguments->left > 0 && slice_is_word(word, "count")) {
            if (!parse_count(store, reader_sized(arguments), 1, "ERR COUNT must be > 0",
                             ret_count)) {
                return false;
            }
            if (*ret_count > INT64_MAX / STREAM_ID_SIZE) {
                return fail(store, "ERR COUNT must be > 0");
            }
        } else if (slice_is_word(word, "justid")) {
            claims->has_only_ids = true;
        } else {
            return fail_syntax(store);
        }
    }
    return true;
}

/* Looks at a pending entry, and takes it over if it has been idle long enough. Returns whether the
 * stream has changed. */
static bool claim_idle(struct store *store, struct claims *claims, struct stream_pending *pending)
{
    struct stream_entry entry;
    const bool is_idle = minus(store->map.time_ms, pending->delivered_ms) >= claims->min_idle_ms;
    if (claims->is_dry_run) {
        return is_idle || !stream_find(&claims->stream, pending->id, &entry);
    }
    if (!stream_find(&claims->stream, pending->id, &entry)) {
        remove_deleted(store, claims, pending);
    } else if (is_idle) {
        pending->delivered_ms = store->map.time_ms;
        if (!claims->has_only_ids) {
            pending->deliveries = one_more_delivery(store, pending->deliveries);
        }
        take(store, claims, pending, &entry);
    } else {
        return false;
    }
    return !claims->is_full;
}

/* Takes over up to `count` pending entries from an id on. Returns the id from which the next call
 * goes on. */
static struct stream_id claim_from(struct store *store, struct claims *claims,
                                   struct stream_id from, uint64_t count)
{
    struct record_range range = pending_of(&claims->stream, &claims->group, 0, from);
    struct stream_pending pending;
    uint64_t attempts = count * LOOKED_AT_PER_ENTRY;
    while (attempts > 0 && count > 0 &&
           next_pending(&claims->stream, &claims->group, &range, &pending)) {
        attempts--;
        note_work(store, work_estimate(store, 4 * WORK_ELEMENT, WORK_ELEMENT));
        const bool has_changed = claim_idle(store, claims, &pending);
        if (claims->is_full) {
            return pending.id;
        }
        if (has_changed) {
            count--;
            if (!stream_id_next(&pending.id)) {
                return STREAM_ID_ZERO;
            }
            range = pending_of(&claims->stream, &claims->group, 0, pending.id);
        }
    }
    return next_pending(&claims->stream, &claims->group, &range, &pending) ? pending.id
                                                                           : STREAM_ID_ZERO;
}

static void put_removed(struct store *store, const struct buf *removed)
{
    (void)reply_put_many(&store->page, VALUE_ARRAY, removed->size / sizeof(struct stream_id));
    for (size_t i = 0; i < removed->size; i += sizeof(struct stream_id)) {
        struct stream_id id;
        memcpy(&id, removed->data + i, sizeof id);
        put_id(store, id);
    }
}

/* `taken` is the array of the entries, as it stands in the reply. */
static void put_autoclaim_reply(struct store *store, const struct claims *claims,
                                struct stream_id next, struct slice taken)
{
    buf_clear(&store->page);
    (void)reply_put_many(&store->page, VALUE_ARRAY, 3);
    put_id(store, next);
    buf_append_slice(&store->page, taken);
    put_removed(store, &claims->removed);
}

/* The next id comes first in the reply, so a dry run finds it. */
static void autoclaim(struct store *store, struct claims *claims, struct stream_id from,
                      uint64_t count)
{
    outline_entries(store);
    (void)reply_put_many(&store->page, VALUE_ARRAY, 3);
    claims->is_dry_run = true;
    put_id(store, claim_from(store, claims, from, count));
    claims->is_dry_run = false;
    const size_t at = reply_open(store, VALUE_ARRAY);
    (void)claim_from(store, claims, from, count);
    reply_close(store, at, claims->count);
    put_removed(store, &claims->removed);
}

/* Claims only as many entries as fit the reply. */
static void autoclaim_cut(struct store *store, struct claims *claims, struct stream_id from,
                          uint64_t count)
{
    struct buf taken = {0};
    /* The next id comes first, but is known last. So the entries are put first, and moved. */
    const size_t at = reply_open(store, VALUE_ARRAY);
    const struct stream_id next =
        claim_from(store, claims, from, count < CLAIMED_MAX ? count : CLAIMED_MAX);
    reply_close(store, at, claims->count);
    buf_append_slice(&taken, buf_slice(&store->page));
    put_autoclaim_reply(store, claims, next, buf_slice(&taken));
    if (claims->has_changed && store->page.size > store->room) {
        /* With the longest ids, has_room counts up to six bytes too few, and old entries of the log
         * rely on its count. An earlier id is shorter, and lets the client skip nothing. */
        put_autoclaim_reply(store, claims, (struct stream_id){.ms = next.ms}, buf_slice(&taken));
    }
    buf_done(&taken);
}

void execute_xautoclaim(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct claims claims = {0};
    struct stream_id from;
    int64_t count = 0;
    claims.key = reader_sized(arguments);
    claims.group_name = reader_sized(arguments);
    claims.consumer_name = reader_sized(arguments);
    if (parse_autoclaim(store, arguments, &claims, &from, &count) &&
        open_stream(store, claims.key, &claims.stream) &&
        require_group(store, &claims.stream, claims.key, claims.group_name, &claims.group) &&
        claims_fit(store, &claims, 0, reply)) {
        event_rename(&store->map, NULL);
        (reply_may_be_cut(store) ? autoclaim_cut : autoclaim)(store, &claims, from,
                                                              (uint64_t)count);
        finish(store, &claims, reply);
    }
    buf_done(&claims.removed);
}
