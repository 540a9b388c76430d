#include "scripts/state/script_reads.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/limits.h"
#include "base/memory.h"
#include "redis/state/translate.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"

#include <stdlib.h>

enum { CAPACITY_MIN = 32, CAPACITY_MAX = 256 * 1024 };

void script_reads_done(struct script_reads *reads)
{
    free(reads->hashes);
    *reads = (struct script_reads){0};
}

void script_reads_clear(struct script_reads *reads)
{
    if (reads->capacity > CAPACITY_MIN) {
        script_reads_done(reads);
    } else if (reads->count > 0) {
        memset(reads->hashes, 0, reads->capacity * sizeof reads->hashes[0]);
    }
    reads->count = 0;
    reads->has_all = false;
}

/* Returns the slot that has the hash, or else the free one for it. */
static uint64_t *find(const struct script_reads *reads, uint64_t hash)
{
    size_t at = (hash >> 1) & (reads->capacity - 1);
    while (reads->hashes[at] != 0 && reads->hashes[at] != hash) {
        at = (at + 1) & (reads->capacity - 1);
    }
    return &reads->hashes[at];
}

static void grow(struct script_reads *reads)
{
    const struct script_reads old = *reads;
    reads->capacity = old.capacity == 0 ? CAPACITY_MIN : 2 * old.capacity;
    reads->hashes = memory_new(reads->capacity, sizeof reads->hashes[0]);
    for (size_t i = 0; i < old.capacity; i++) {
        if (old.hashes[i] != 0) {
            *find(reads, old.hashes[i]) = old.hashes[i];
        }
    }
    free(old.hashes);
}

static void add(struct script_reads *reads, uint64_t hash)
{
    if (2 * reads->count >= CAPACITY_MAX) {
        reads->has_all = true;
        return;
    }
    if (2 * reads->count >= reads->capacity) {
        grow(reads);
    }
    uint64_t *slot = find(reads, hash);
    reads->count += *slot == 0;
    *slot = hash;
}

static bool returns_content(const struct command *command)
{
    const char *use = command_row(command)->key_uses[0];
    return command->operation == OPERATION_ADD || command->operation == OPERATION_ADD_FLOAT ||
           (command->options & OPTION_RETURN) != 0 ||
           (use != NULL && strstr(use, "access") != NULL);
}

static bool note_command(struct script_reads *reads, const struct command *command, bool is_logged)
{
    const bool is_write = operation_is_write(command->operation);
    const bool is_read = !is_write || !is_logged || returns_content(command);
    bool was_read = reads->has_all;
    if (reads->has_all || (!is_read && reads->count == 0)) {
        return is_write && was_read;
    }
    struct command_keys keys;
    command_keys_begin(&keys, command);
    for (struct slice key; command_keys_next(&keys, &key);) {
        const uint64_t hash = hash_bytes_seeded(key.data, key.size, keys.database) | 1;
        was_read = was_read || (reads->count > 0 && *find(reads, hash) != 0);
        if (is_read) {
            add(reads, hash);
        }
    }
    /* SCAN and KEYS have no target, unlike HSCAN. */
    if (operation_has(command->operation, HAS_POSITION) && !is_write && command->target.size == 0) {
        reads->has_all = true;
    }
    return is_write && was_read;
}

bool script_reads_note(struct script_reads *reads, struct slice commands, bool is_logged)
{
    struct command_iterator iterator = command_iterator_of_batch(commands);
    bool writes_read_key = false;
    for (struct command command; command_next(&iterator, &command);) {
        writes_read_key |= note_command(reads, &command, is_logged);
    }
    return writes_read_key;
}

/* ---- for client-side caching ---- */

enum {
    REPORTS_SIZE_MAX = LIMIT(256 * 1024, 256), /* bytes for one request */
    DECLARED_MAX = 64, /* Later keys would only push earlier ones out of `recent`. */
    KEY_HEADER_SIZE = 1 + sizeof(uint32_t),
    FOOTER_SIZE = sizeof(uint32_t) + 1,
};

static void note_key(struct script_tracking *tracking, uint8_t database, struct slice key)
{
    struct buf *keys = &tracking->keys;
    const size_t slots = sizeof tracking->recent / sizeof tracking->recent[0];
    uint32_t *recent = &tracking->recent[hash_bytes(key.data, key.size) % slots];
    if (*recent != 0) {
        const uint8_t *old = keys->data + *recent - 1;
        if (old[0] == database &&
            slice_equal(slice_of(old + KEY_HEADER_SIZE, get_u32(old + 1)), key)) {
            return;
        }
    }
    if (tracking->reported_size + keys->size + KEY_HEADER_SIZE + key.size > REPORTS_SIZE_MAX) {
        tracking->is_on = false;
        return;
    }
    *recent = (uint32_t)keys->size + 1;
    buf_put_u8(keys, database);
    buf_put_sized(keys, key);
}

void script_tracking_begin(struct script_tracking *tracking, bool is_on, uint8_t database,
                           const struct slice *declared, size_t declared_count)
{
    if (is_on) {
        buf_clear(&tracking->keys);
        memset(tracking->recent, 0, sizeof tracking->recent);
        for (size_t i = 0; i < least(declared_count, DECLARED_MAX); i++) {
            note_key(tracking, database, declared[i]);
        }
        tracking->declared_size = tracking->keys.size;
    }
    tracking->is_on = is_on;
}

void script_tracking_note(struct script_tracking *tracking, uint8_t database,
                          const struct command_row *row, const struct resp_request *request)
{
    if (!tracking->is_on || (row->flags & ROW_READS) == 0) {
        return;
    }
    tracking->is_on = !reads_unnamed_keys(row, request);
    const struct key_places places = redis_key_places(row, request);
    for (size_t i = 0; tracking->is_on && i < key_places_count(&places); i++) {
        note_key(tracking, database, request->arguments[key_places_at(&places, i)]);
    }
}

void script_tracking_end(struct script_tracking *tracking, size_t size_max, struct buf *reply)
{
    const size_t size = tracking->keys.size - tracking->declared_size;
    if (tracking->is_on && reply->size + size + FOOTER_SIZE <= size_max) {
        if (size > 0) {
            buf_append(reply, tracking->keys.data + tracking->declared_size, size);
        }
        buf_put_u32(reply, (uint32_t)size);
        buf_put_u8(reply, 0);
        tracking->reported_size += size + FOOTER_SIZE;
    }
}

struct slice script_tracking_take(struct slice *reply)
{
    if (reply->size < FOOTER_SIZE || reply->data[reply->size - 1] != 0) {
        return slice_of(NULL, 0);
    }
    const size_t end = reply->size - FOOTER_SIZE;
    const size_t size = get_u32(reply->data + end);
    if (size > end) {
        return slice_of(NULL, 0);
    }
    reply->size = end - size;
    return slice_of(reply->data + reply->size, size);
}
