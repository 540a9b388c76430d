/*
 * Small keys are collected, sorted, and sent in batches. Neighbors in the order of keys share tree
 * nodes, so the cluster stores them several times as fast as single keys in random order.
 *
 *     import_queue ─► window ─sort─► batch: all guards, then all calls ─┬─► every key is imported
 *                                                                       └─► retries ─► single calls
 *
 * A session remembers only how many commands have succeeded. So a batch has only keys whose calls
 * cannot be refused, and one failed guard skips all of it. Single calls then find each key's
 * result. With shards a batch would need a single slot, so keys are only sorted.
 */
#include "tools/import_export/import_keys.h"

#include "base/amounts.h"
#include "base/compare.h"
#include "base/memory.h"
#include "tools/connection/shard_discovery.h"

#include <stdlib.h>

enum {
    WINDOW_SIZE_MAX = 32 * 1024 * 1024,
    BATCH_SIZE_MAX = 64 * 1024,
    BATCH_KEYS_MAX = LIMIT(200, BATCH_COUNT_MAX / 2),
    QUEUED_SIZE_MAX = BATCH_SIZE_MAX / 8,        /* of one key's arguments */
    SINGLES_AFTER_FAILURE = 20 * BATCH_KEYS_MAX, /* The next batches would probably fail too. */
    HEAD_SIZE = 16,
};

/* A record of the window, with the beginning of what it is sorted by. */
struct place {
    uint8_t head[HEAD_SIZE]; /* the database, and the first bytes of the name */
    const uint8_t *record;
};

/* A batch in flight. */
struct batch {
    struct import_keys *keys;
    struct buf records;
    struct buf commands;
    size_t key_count;
    size_t command_count;
};

/* ---- records ---- */

/* A record is a struct import_load, followed by the bytes of its arguments. */
static void put_record(const struct import_load *call, struct buf *out)
{
    buf_append(out, call, sizeof *call);
    buf_append_slice(out, call->arguments);
}

static struct import_load record_at(const uint8_t *at)
{
    struct import_load call;
    memcpy(&call, at, sizeof call);
    call.arguments.data = at + sizeof call;
    call.key.name.data = call.arguments.data + sizeof(uint32_t);
    return call;
}

static bool next_record(struct slice *records, struct import_load *ret_call)
{
    if (records->size == 0) {
        return false;
    }
    *ret_call = record_at(records->data);
    *records = slice_after(*records, sizeof *ret_call + ret_call->arguments.size);
    return true;
}

static int compare_keys(const struct import_load *a, const struct import_load *b)
{
    return a->key.database != b->key.database ? (a->key.database < b->key.database ? -1 : 1)
                                              : slice_compare(a->key.name, b->key.name);
}

/* Records of the same key, which only a damaged file has, keep their order. */
static int compare_places(const void *a, const void *b)
{
    const struct place *left = a;
    const struct place *right = b;
    int order = compare_bytes(left->head, right->head, HEAD_SIZE);
    if (order == 0) {
        const struct import_load calls[] = {record_at(left->record), record_at(right->record)};
        order = compare_keys(&calls[0], &calls[1]);
    }
    return order != 0 ? order : left->record < right->record ? -1 : 1;
}

/* ---- batches ---- */

/* Whether single calls would fail too, or could write the keys a second time. */
static bool ends_import(const struct import_keys *keys, int status)
{
    switch (status) {
    case KV_ERR_OUTCOME_UNKNOWN:
        /* After a first split, no shard accepts the retry. Single calls find what is missing. */
        return shard_known_directory(keys->client) == NULL;
    case KV_ERR_RESULT_GONE:
    case KV_ERR_SESSION_UNKNOWN:
    case KV_ERR_TIMEOUT:
    case KV_ERR_CONNECTION:
    case KV_ERR_NO_LEADER:
    case KV_ERR_BUSY:
    case KV_ERR_STOPPED:
        return true;
    default:
        return false;
    }
}

static void on_reply(void *context, const struct kvapp_reply *reply)
{
    struct batch *batch = context;
    struct import_keys *keys = batch->keys;
    struct slice records = buf_slice(&batch->records);
    if (reply->status == 0 && reply->count == batch->command_count) {
        for (struct import_load call; next_record(&records, &call);) {
            import_count(keys, IMPORT_DONE, call.key.kind);
        }
    } else if (ends_import(keys, reply->status)) {
        (void)import_fail_request(keys, reply->status);
    } else {
        buf_append_slice(&keys->retries, records);
        /* A user may lack the permission for guards. */
        keys->singles_left =
            larger(keys->singles_left,
                   reply->status == KV_ERR_FORBIDDEN ? SIZE_MAX : SINGLES_AFTER_FAILURE);
    }
    keys->answers++;
    keys->in_flight -= batch->key_count;
    keys->bytes_in_flight -= batch->commands.size;
    buf_done(&batch->records);
    buf_done(&batch->commands);
    free(batch);
}

static bool needs_guard(const struct import_keys *keys, const struct import_load *call)
{
    return !keys->replaces || call->expected_revision != 0 || call->seen_revision != 0;
}

static void send_batch(struct import_keys *keys, const struct place *places, size_t count)
{
    struct batch *batch = memory_new(1, sizeof *batch);
    *batch = (struct batch){.keys = keys, .key_count = count, .command_count = count};
    for (size_t i = 0; i < count; i++) {
        const struct import_load call = record_at(places[i].record);
        put_record(&call, &batch->records);
        batch->command_count += needs_guard(keys, &call);
    }
    struct slice records = buf_slice(&batch->records);
    size_t left = batch->command_count;
    for (struct import_load call; next_record(&records, &call);) {
        if (needs_guard(keys, &call)) {
            import_put_guard(&call, (int64_t)--left, &batch->commands);
        }
    }
    records = buf_slice(&batch->records);
    for (struct import_load call; next_record(&records, &call);) {
        const struct command load = import_load_command(call.arguments, call.key.database);
        command_encode_into_batch(&load, &batch->commands);
    }
    keys->in_flight += count;
    keys->bytes_in_flight += batch->commands.size;
    const struct command command = command_batch(buf_slice(&batch->commands), true);
    (void)client_submit_read(keys->client, &command, KVAPP_READS_DEFAULT, on_reply, batch);
}

/* Returns how many of these keys the next request takes. */
static size_t count_batch(const struct import_keys *keys, const struct place *places, size_t count)
{
    if (keys->singles_left > 0 || shard_known_directory(keys->client) != NULL) {
        return 1;
    }
    struct import_load last = record_at(places[0].record);
    size_t taken = 1;
    for (size_t size = 0; taken < least(count, BATCH_KEYS_MAX) && size < BATCH_SIZE_MAX; taken++) {
        const struct import_load next = record_at(places[taken].record);
        if (compare_keys(&last, &next) == 0) {
            break;
        }
        size += next.arguments.size;
        last = next;
    }
    return taken;
}

/* ---- the window ---- */

/* After a failure, the key is reported instead. */
static void send_single(struct import_keys *keys, const struct import_load *call)
{
    if (!import_submit(keys, call)) {
        keys->left_out(keys, IMPORT_FAILED, &call->key, "");
    }
}

static void send_retries(struct import_keys *keys)
{
    struct buf retries = keys->retries; /* More may be added meanwhile. */
    keys->retries = (struct buf){0};
    struct slice records = buf_slice(&retries);
    for (struct import_load call; next_record(&records, &call);) {
        send_single(keys, &call);
    }
    buf_done(&retries);
}

static struct place *sort_window(const struct import_keys *keys)
{
    struct place *places = memory_new(keys->window_count + 1, sizeof *places);
    struct slice records = buf_slice(&keys->window);
    struct import_load call;
    for (struct place *place = places; (place->record = records.data, next_record(&records, &call));
         place++) {
        place->head[0] = (uint8_t)call.key.database;
        memcpy(place->head + 1, call.key.name.data, least(call.key.name.size, HEAD_SIZE - 1));
    }
    qsort(places, keys->window_count, sizeof *places, compare_places);
    return places;
}

bool import_flush(struct import_keys *keys)
{
    struct place *places = sort_window(keys);
    for (size_t done = 0, count; done < keys->window_count; done += count) {
        import_renew(keys);
        send_retries(keys);
        count = import_wait_for_room(keys)
                    ? count_batch(keys, places + done, keys->window_count - done)
                    : 1;
        if (count > 1) {
            send_batch(keys, places + done, count);
        } else {
            const struct import_load call = record_at(places[done].record);
            send_single(keys, &call);
            keys->singles_left -= keys->singles_left > 0;
        }
    }
    free(places);
    buf_clear(&keys->window);
    keys->window_count = 0;
    send_retries(keys);
    return !keys->has_failed;
}

static bool cannot_be_refused(const struct import_load *call)
{
    return call->key.name.size > 0 && load_is_infallible(reader_of(call->arguments));
}

bool import_queue(struct import_keys *keys, const struct import_load *call)
{
    if (call->arguments.size > QUEUED_SIZE_MAX || !cannot_be_refused(call) || keys->has_failed) {
        return import_submit(keys, call);
    }
    put_record(call, &keys->window);
    keys->window_count++;
    const bool is_full = keys->is_sorted ? keys->window_count == BATCH_KEYS_MAX
                                         : keys->window.size >= WINDOW_SIZE_MAX;
    return !is_full || import_flush(keys);
}
