/* PFADD, PFCOUNT and PFMERGE. Unlike in Redis, PFCOUNT writes nothing: the count that a counter
 * caches stays marked as outdated. Each server caches recent counts outside the state instead. */
#include "base/amounts.h"
#include "base/memory.h"
#include "base/pause.h"
#include "store/commands/arguments.h"
#include "store/encoding/command_row.h"
#include "store/values/item_digest.h"
#include "types/effects/verbatim.h"
#include "types/hyperloglog/hyperloglog.h"

#include <stdlib.h>

enum {
    REGISTERS_WORK = 3 * HYPERLOGLOG_REGISTERS, /* of looking at all registers */
    CACHED_COUNTS = 1024,
};

/* An entry of store->count_cache. It is keyed by content, so no write needs to invalidate it. */
struct cached_count {
    uint64_t hash; /* 0: unused */
    uint64_t count;
};

static bool fail_damaged(struct store *store)
{
    return fail(store, "INVALIDOBJ Corrupted HLL object detected");
}

/* Whether the item is a counter, or NULL. Otherwise puts an error. */
static bool is_counter(struct store *store, const struct item *item)
{
    return fits_type(store, item == NULL || item_is_string(item)) &&
           (item == NULL || (!item_has_trees(item) && hyperloglog_is_valid(item->value)) ||
            fail(store, "WRONGTYPE Key is not a valid HyperLogLog string value."));
}

/* Copies the key's counter to store->value, or begins one. */
static void begin_change(struct store *store, const struct item *item)
{
    buf_clear(&store->value);
    if (item == NULL) {
        hyperloglog_init(&store->value);
    } else {
        buf_append_slice(&store->value, item->value);
    }
}

static bool spend_rewrite(struct store *store, size_t before, size_t after, struct reply *reply)
{
    const uint64_t rewrite = value_rewrite_work(before, after);
    return spend_work(store, work_estimate(store, rewrite / 4, rewrite), reply);
}

/* A dense counter keeps its size and cannot be damaged, so it is changed in place. */
static void add_to_dense(struct store *store, struct slice key, struct item_place *place,
                         struct reader *elements, struct reply *reply)
{
    const struct item *item = &place->item;
    const size_t size = item->value.size;
    struct buf value = {0}; /* borrowed */
    while (elements->left > 0) {
        pause_point(PAUSE_COMPARE);
        const struct slice element = reader_sized(elements);
        if (value.size == 0 && !hyperloglog_dense_covers(item->value, element)) {
            if (!spend_rewrite(store, size, size, reply)) {
                return;
            }
            value = (struct buf){.data = string_edit_begin(store, place, item, size), .size = size};
        }
        if (value.size > 0) {
            (void)hyperloglog_add(&value, element);
        }
    }
    if (value.size > 0) {
        hyperloglog_forget_cached(&value);
        string_edit_end(store, key, place, item, reply);
    }
    reply_put_integer(&store->page, value.size > 0);
}

static void execute_pfadd(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct item_place place;
    const struct item *item = map_locate(&store->map, key, &place);
    if (!is_counter(store, item)) {
        return;
    }
    if (item != NULL && hyperloglog_is_dense(item->value)) {
        add_to_dense(store, key, &place, arguments, reply);
        return;
    }
    const size_t before = item == NULL ? 0 : item->value.size;
    bool changes = item == NULL;
    begin_change(store, item);
    while (arguments->left > 0) {
        pause_point(PAUSE_COMPARE);
        const uint64_t work =
            store->value.size < HYPERLOGLOG_SPARSE_SIZE_MAX ? store->value.size : 0;
        const enum hyperloglog_change change =
            hyperloglog_add(&store->value, reader_sized(arguments));
        if (change == HYPERLOGLOG_DAMAGED) {
            (void)fail_damaged(store);
            return;
        }
        if (!spend_work(store, work, reply)) {
            return;
        }
        changes = changes || change == HYPERLOGLOG_CHANGED;
    }
    if (changes) {
        if (!spend_rewrite(store, before, store->value.size, reply)) {
            return;
        }
        hyperloglog_forget_cached(&store->value);
        put_new_value(store, key, &place, item, reply);
    }
    reply_put_integer(&store->page, changes);
}

/* Merges the counters of all keys. Returns false with an error if one is none. */
static bool merge_keys(struct store *store, struct reader keys, uint8_t *registers,
                       bool *ret_is_dense, struct reply *reply)
{
    bool is_dense = false;
    while (keys.left > 0) {
        struct item room;
        const struct item *item = map_find(&store->map, reader_sized(&keys), &room);
        if (!is_counter(store, item) || !spend_work(store, REGISTERS_WORK, reply)) {
            return false;
        }
        if (item != NULL) {
            if (!hyperloglog_merge(item->value, registers)) {
                return fail_damaged(store);
            }
            is_dense = is_dense || hyperloglog_is_dense(item->value);
        }
    }
    *ret_is_dense = is_dense;
    return true;
}

/* As hyperloglog_count. */
static bool count_with_cache(struct buf *cache, const struct item *item, uint64_t *ret_count)
{
    if (cache->size == 0) {
        const size_t size = CACHED_COUNTS * sizeof(struct cached_count);
        memset(buf_extend(cache, size), 0, size);
    }
    const uint64_t hash =
        item_digest_covers_string(item) ? item->digest : item_digest_compute(item, false);
    struct cached_count *entry = (struct cached_count *)cache->data + hash % CACHED_COUNTS;
    if (entry->hash != hash || hash == 0) {
        if (!hyperloglog_count(item->value, &entry->count)) {
            return false;
        }
        entry->hash = hash;
    }
    *ret_count = entry->count;
    return true;
}

static void count_one(struct store *store, const struct item *item, struct reply *reply)
{
    uint64_t count = 0;
    if (!is_counter(store, item)) {
        return;
    }
    if (item != NULL && !hyperloglog_cached(item->value, &count)) {
        /* Assumes a miss: all servers must count the same work, but their caches differ. */
        const uint64_t work = least(4 * item->value.size, HYPERLOGLOG_REGISTERS);
        if (!spend_work(store, work_estimate(store, work, REGISTERS_WORK), reply)) {
            return;
        }
        if (!count_with_cache(&store->count_cache, item, &count)) {
            (void)fail_damaged(store);
            return;
        }
    }
    reply_put_integer(&store->page, (int64_t)count);
}

static void execute_pfcount(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct reader keys = *arguments;
    struct item room;
    const struct item *item = map_read(&store->map, reader_sized(&keys), &room);
    if (keys.left == 0) {
        count_one(store, item, reply);
        return;
    }
    bool is_dense;
    uint8_t *registers = memory_new(HYPERLOGLOG_REGISTERS, 1);
    if (merge_keys(store, *arguments, registers, &is_dense, reply)) {
        reply_put_integer(&store->page, (int64_t)hyperloglog_estimate(registers));
    }
    free(registers);
}

static void execute_pfmerge(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct reader keys = *arguments;
    const struct slice key = reader_sized(&keys);
    bool is_dense;
    uint8_t *registers = memory_new(HYPERLOGLOG_REGISTERS, 1);
    if (merge_keys(store, *arguments, registers, &is_dense, reply)) {
        struct item_place place;
        const struct item *item = map_locate(&store->map, key, &place);
        const size_t before = item == NULL ? 0 : item->value.size;
        begin_change(store, item);
        if (is_dense) { /* The registers include those of the destination. */
            hyperloglog_set_dense(&store->value, registers);
        }
        if (!is_dense && hyperloglog_raise(&store->value, registers) == HYPERLOGLOG_DAMAGED) {
            (void)fail_damaged(store);
        } else if (spend_work(store, value_rewrite_work(before, store->value.size), reply)) {
            hyperloglog_forget_cached(&store->value);
            put_new_value(store, key, &place, item, reply);
            reply_put_ok(&store->page);
        }
    }
    free(registers);
}

#define ROW_DEFAULTS .group = "hyperloglog"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("pfadd"),
     .number = 2201,
     .arity = -2,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .key_uses = {"RW insert"},
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "2.8.9",
     .complexity = "O(1) for each element",
     .summary = "Adds elements to a HyperLogLog, and returns whether its count may have changed",
     .syntax = "key [element...]",
     .execute = ON_SERVER(execute_pfadd)},
    {.name = WITH_DEFAULTS("pfcount"),
     .number = 2202,
     .arity = -2,
     .flags = ROW_READS,
     .since = "2.8.9",
     .complexity = "O(N), N keys",
     .summary = "Estimates how many distinct elements were added to one or more HyperLogLogs",
     .syntax = "key...",
     .execute = ON_SERVER(execute_pfcount)},
    {.name = WITH_DEFAULTS("pfmerge"),
     .number = 2203,
     .arity = -2,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .keys = {.first = 1, .last = -1, .step = 1},
     .key_uses = {"RW access insert", "RO access"},
     .since = "2.8.9",
     .complexity = "O(N), N keys",
     .summary = "Merges HyperLogLogs into the first one",
     .syntax = "destkey:key sourcekey:key...",
     .event = "pfadd",
     .execute = ON_SERVER(execute_pfmerge)},
};

const struct command_rows hyperloglog_rows = COMMAND_ROWS(rows);
