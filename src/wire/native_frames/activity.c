/*
 *     ActivityRequest     request_id u64
 *     ActivityResponse    request_id u64 │ id u64 │ time_us u64 │ window_us u64 │ reads u64
 *                         │ writes u64 │ keys u64 │ visited u64 │ count u32 │ entries
 *     ActivityEntry       kind u32 │ database u32 │ first u64 │ second u64
 *                         │ name (size u32, bytes)
 */
#include "wire/native_frames/activity.h"

#include "wire/native_frames/message.h"

void activity_request_encode(uint64_t request_id, struct buf *out)
{
    frame_encode_number(FRAME_ACTIVITY_REQUEST, request_id, out);
}

int activity_request_decode(struct slice payload, uint64_t *ret_request_id)
{
    return frame_decode_number(payload, ret_request_id);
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

static void activity_response_fields(struct codec *codec, struct activity_response *response)
{
    codec_u64(codec, &response->request_id);
    codec_u64(codec, &response->id);
    codec_u64(codec, &response->time_us);
    codec_u64(codec, &response->window_us);
    codec_u64(codec, &response->reads);
    codec_u64(codec, &response->writes);
    codec_u64(codec, &response->keys);
    codec_u64(codec, &response->visited);
    codec_u32(codec, &response->count);
    codec_rest(codec, &response->entries);
    codec_require(codec, response->id != 0 && are_entries(response->entries, response->count));
}

DEFINE_MESSAGE(activity_response, FRAME_ACTIVITY_RESPONSE)
