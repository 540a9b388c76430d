/*
 * Small keys are collected in a window (load_window.h), and sent in batches.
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
#include "base/memory.h"
#include "tools/connection/shard_discovery.h"

#include <stdlib.h>

enum {
    BATCH_SIZE_MAX = 64 * 1024,
    BATCH_KEYS_MAX = LIMIT(200, BATCH_COUNT_MAX / 2),
    SINGLES_AFTER_FAILURE = 20 * BATCH_KEYS_MAX, /* The next batches would probably fail too. */
};

/* A batch in flight. */
struct batch {
    struct import_keys *keys;
    struct buf commands;
    size_t command_count;
    size_t key_count;
    struct import_load calls[]; /* Their arguments are in `commands`. */
};

/* ---- batches ---- */

/* Whether single calls would fail too, or could write the keys a second time. */
static bool ends_import(int status)
{
    switch (status) {
    case KV_ERR_OUTCOME_UNKNOWN:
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
    if (reply->status == 0 && reply->count == batch->command_count) {
        for (size_t i = 0; i < batch->key_count; i++) {
            import_count(keys, IMPORT_DONE, batch->calls[i].key.kind);
        }
    } else if (ends_import(reply->status)) {
        (void)import_fail_request(keys, reply->status);
    } else {
        for (size_t i = 0; i < batch->key_count; i++) {
            load_window_add(&keys->retries, &batch->calls[i]);
        }
        /* A user may lack the permission for guards. */
        keys->singles_left =
            larger(keys->singles_left,
                   reply->status == KV_ERR_FORBIDDEN ? SIZE_MAX : SINGLES_AFTER_FAILURE);
    }
    keys->answers++;
    keys->in_flight -= batch->key_count;
    keys->bytes_in_flight -= batch->commands.size;
    buf_done(&batch->commands);
    free(batch);
}

static bool needs_guard(const struct import_keys *keys, const struct import_load *call)
{
    return !keys->replaces || import_has_conditions(call);
}

/* Copies the calls' arguments into batch->commands. */
static void encode_batch(struct batch *batch, size_t arguments_size)
{
    enum { OVERHEAD_MAX = 128 }; /* of a guard and a call, without the key and the arguments */
    size_t ends[BATCH_KEYS_MAX];
    size_t left = batch->command_count;
    (void)buf_reserve(&batch->commands, arguments_size + batch->key_count * OVERHEAD_MAX);
    for (size_t i = 0; i < batch->key_count; i++) {
        if (needs_guard(batch->keys, &batch->calls[i])) {
            import_put_guard(&batch->calls[i], (int64_t)--left, &batch->commands);
        }
    }
    for (size_t i = 0; i < batch->key_count; i++) {
        const struct import_load *call = &batch->calls[i];
        const struct command load = import_load_command(call->arguments, call->key.database);
        command_encode_into_batch(&load, &batch->commands);
        ends[i] = batch->commands.size; /* The arguments are the last part of a call. */
    }
    for (size_t i = 0; i < batch->key_count; i++) {
        struct import_load *call = &batch->calls[i];
        import_move_arguments(call, batch->commands.data + ends[i] - call->arguments.size);
    }
}

static void send_batch(struct import_keys *keys, size_t first, size_t count)
{
    struct batch *batch = memory_new(1, sizeof *batch + count * sizeof batch->calls[0]);
    size_t size = 0;
    *batch = (struct batch){.keys = keys, .command_count = count, .key_count = count};
    for (size_t i = 0; i < count; i++) {
        batch->calls[i] = load_window_at(&keys->window, first + i);
        batch->command_count += needs_guard(keys, &batch->calls[i]);
        size += batch->calls[i].arguments.size;
    }
    encode_batch(batch, size);
    keys->in_flight += count;
    keys->bytes_in_flight += batch->commands.size;
    const struct command command = command_batch(buf_slice(&batch->commands), true);
    (void)client_submit_read(keys->client, &command, KVAPP_READS_DEFAULT, on_reply, batch);
}

/* Returns how many of the window's keys the next request takes. */
static size_t count_batch(const struct import_keys *keys, size_t first)
{
    if (keys->singles_left > 0 || shard_known_directory(keys->client) != NULL) {
        return 1;
    }
    const size_t count_max = least(keys->window.count - first, BATCH_KEYS_MAX);
    struct import_load last = load_window_at(&keys->window, first);
    size_t taken = 1;
    for (size_t size = 0; taken < count_max && size < BATCH_SIZE_MAX; taken++) {
        const struct import_load next = load_window_at(&keys->window, first + taken);
        if (import_compare_keys(&last, &next) == 0) {
            break;
        }
        size += next.arguments.size;
        last = next;
    }
    return taken;
}

/* ---- the window ---- */

/* Once the import has failed, it reports the key as not sent. */
static void send_single(struct import_keys *keys, const struct import_load *call)
{
    if (!import_submit(keys, call)) {
        keys->left_out(keys, IMPORT_FAILED, &call->key, "");
    }
}

static void send_retries(struct import_keys *keys)
{
    if (keys->retries.count == 0) {
        return;
    }
    struct load_window retries = keys->retries; /* More may be added meanwhile. */
    keys->retries = (struct load_window){0};
    load_window_sort(&retries);
    for (size_t i = 0; i < retries.count; i++) {
        const struct import_load call = load_window_at(&retries, i);
        send_single(keys, &call);
    }
    load_window_done(&retries);
}

bool import_flush(struct import_keys *keys)
{
    load_window_sort(&keys->window);
    for (size_t done = 0, count; done < keys->window.count; done += count) {
        import_renew(keys);
        send_retries(keys);
        count = import_wait_for_room(keys) ? count_batch(keys, done) : 1;
        if (count > 1) {
            send_batch(keys, done, count);
        } else {
            const struct import_load call = load_window_at(&keys->window, done);
            send_single(keys, &call);
            keys->singles_left -= keys->singles_left > 0;
        }
    }
    load_window_clear(&keys->window);
    send_retries(keys);
    return !keys->has_failed;
}

static bool cannot_be_refused(const struct import_load *call)
{
    return call->key.name.size > 0 && load_is_infallible(reader_of(call->arguments));
}

bool import_queue(struct import_keys *keys, const struct import_load *call)
{
    if (call->arguments.size > SMALL_LOAD_SIZE_MAX || !cannot_be_refused(call) ||
        keys->has_failed) {
        return import_submit(keys, call);
    }
    load_window_add(&keys->window, call);
    const bool is_full = keys->is_sorted ? keys->window.count == BATCH_KEYS_MAX
                                         : keys->window.records.size >= LOAD_WINDOW_SIZE;
    return !is_full || import_flush(keys);
}
