#include "scripts/state/script_tracking.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/limits.h"
#include "redis/state/translate.h"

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
