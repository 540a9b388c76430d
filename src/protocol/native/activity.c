/*
 *     ActivityRequest     request_id u64
 *     ActivityResponse    request_id u64 │ id u64 │ time_us u64 │ window_us u64 │ reads u64
 *                         │ writes u64 │ keys u64 │ visited u64 │ count u32 │ entries
 *     ActivityEntry       kind u32 │ database u32 │ first u64 │ second u64
 *                         │ name (size u32, bytes)
 */
#include "protocol/native/activity.h"

void activity_request_encode(uint64_t request_id, struct buf *out)
{
    const size_t mark = frame_begin(out, FRAME_ACTIVITY_REQUEST);
    buf_put_u64(out, request_id);
    frame_end(out, mark);
}

int activity_request_decode(struct slice payload, uint64_t *ret_request_id)
{
    struct reader reader = reader_of(payload);
    const uint64_t request_id = reader_u64(&reader);
    if (!reader_finished(&reader)) {
        return KV_ERR_MALFORMED;
    }
    *ret_request_id = request_id;
    return 0;
}

void activity_entry_encode(const struct activity_entry *entry, struct buf *out)
{
    buf_put_u32(out, entry->kind);
    buf_put_u32(out, entry->database);
    buf_put_u64(out, entry->numbers[0]);
    buf_put_u64(out, entry->numbers[1]);
    buf_put_sized(out, entry->name);
}

bool activity_entry_next(struct reader *entries, struct activity_entry *ret_entry)
{
    if (entries->left == 0) {
        return false;
    }
    ret_entry->kind = (enum activity_kind)reader_u32(entries);
    ret_entry->database = reader_u32(entries);
    ret_entry->numbers[0] = reader_u64(entries);
    ret_entry->numbers[1] = reader_u64(entries);
    ret_entry->name = reader_sized(entries);
    return !entries->failed;
}

void activity_response_encode(const struct activity_response *response, struct buf *out)
{
    const size_t mark = frame_begin(out, FRAME_ACTIVITY_RESPONSE);
    buf_put_u64(out, response->request_id);
    buf_put_u64(out, response->id);
    buf_put_u64(out, response->time_us);
    buf_put_u64(out, response->window_us);
    buf_put_u64(out, response->reads);
    buf_put_u64(out, response->writes);
    buf_put_u64(out, response->keys);
    buf_put_u64(out, response->visited);
    buf_put_u32(out, response->count);
    buf_append_slice(out, response->entries);
    frame_end(out, mark);
}

/* Checks that there are exactly `count` entries. Unknown kinds are those of newer servers. */
static bool are_entries(struct slice entries, uint32_t count)
{
    struct reader reader = reader_of(entries);
    struct activity_entry entry;
    while (count > 0 && activity_entry_next(&reader, &entry)) {
        count--;
    }
    return count == 0 && reader_finished(&reader);
}

int activity_response_decode(struct slice payload, struct activity_response *ret_response)
{
    struct reader reader = reader_of(payload);
    struct activity_response response = {.request_id = reader_u64(&reader)};
    response.id = reader_u64(&reader);
    response.time_us = reader_u64(&reader);
    response.window_us = reader_u64(&reader);
    response.reads = reader_u64(&reader);
    response.writes = reader_u64(&reader);
    response.keys = reader_u64(&reader);
    response.visited = reader_u64(&reader);
    response.count = reader_u32(&reader);
    response.entries = reader_bytes(&reader, reader.left);
    if (reader.failed || response.id == 0 || !are_entries(response.entries, response.count)) {
        return KV_ERR_MALFORMED;
    }
    *ret_response = response;
    return 0;
}
