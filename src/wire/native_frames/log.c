/*
 * Payloads, little-endian; "sized" is a u32 size and that many bytes:
 *
 *     LogRequest   request_id u64 │ action u32 │ first u64
 *                  │ mark: place sized
 *                  │ read: last u64 │ incarnation u64
 *     LogResponse  request_id u64 │ action u32
 *                  │ mark: cluster_id │ index │ term │ time_ms │ digest │ asked_ms, all u64
 *                    │ membership sized (wire/peer_frames/membership.h)
 *                    │ incarnation │ base_index │ previous_term │ voided_index, all u64
 *                    │ note (store/encoding/archive_note.c)
 *                  │ read: entries sized
 */
#include "wire/native_frames/log.h"

#include "base/hash.h"
#include "log/entry.h"
#include "wire/native_frames/message.h"
#include "wire/peer_frames/membership.h"

STATIC_CHECK((int)LOG_CHUNK_SIZE <= (int)APPEND_SIZE_MAX, "a chunk fits a frame");

static void action_field(struct codec *codec, enum log_action *action)
{
    codec_enum(codec, action, LOG_READ + 1);
    codec_require(codec, *action >= LOG_MARK);
}

static void log_request_fields(struct codec *codec, struct log_request *request)
{
    codec_u64(codec, &request->request_id);
    action_field(codec, &request->action);
    codec_u64(codec, &request->first);
    codec_require(codec, request->first > 0);
    if (request->action == LOG_MARK) {
        codec_sized(codec, &request->place);
    } else {
        codec_u64(codec, &request->last);
        codec_u64(codec, &request->incarnation);
        codec_require(codec, request->first <= request->last);
    }
}

DEFINE_MESSAGE(log_request, FRAME_LOG_REQUEST)

/* The fields before the membership. */
static void mark_fields(struct codec *codec, struct log_mark *mark)
{
    codec_u64(codec, &mark->cluster_id);
    codec_u64(codec, &mark->index);
    codec_u64(codec, &mark->term);
    codec_u64(codec, &mark->time_ms);
    codec_u64(codec, &mark->digest);
    codec_u64(codec, &mark->asked_ms);
}

static void log_response_fields(struct codec *codec, struct log_response *response)
{
    codec_u64(codec, &response->request_id);
    action_field(codec, &response->action);
    if (response->action == LOG_MARK) {
        mark_fields(codec, &response->mark);
        membership_field(codec, &response->mark.membership);
        codec_u64(codec, &response->incarnation);
        codec_u64(codec, &response->base_index);
        codec_u64(codec, &response->previous_term);
        codec_u64(codec, &response->voided_index);
        archive_note_fields(codec, &response->note);
    } else {
        codec_sized(codec, &response->entries);
        CODEC_CHECK(codec, response->entries.size > 0 && response->entries.size <= APPEND_SIZE_MAX);
    }
}

DEFINE_MESSAGE(log_response, FRAME_LOG_RESPONSE)

bool log_response_is_too_new(struct slice payload)
{
    struct codec codec = codec_decoder(payload);
    struct log_response response = {0};
    codec_u64(&codec, &response.request_id);
    action_field(&codec, &response.action);
    mark_fields(&codec, &response.mark);
    return response.action == LOG_MARK &&
           membership_decode(reader_sized(&codec.in), &response.mark.membership) == KV_ERR_VERSION;
}

/* The client library does not link the storage, and need not understand kinds or payloads. */
int log_cursor_advance(struct log_cursor *cursor, struct slice entries, uint64_t last)
{
    struct log_cursor next = *cursor;
    for (size_t used = 0; used < entries.size;) {
        const uint8_t *at = entries.data + used;
        const size_t left = entries.size - used;
        if (left < ENTRY_HEADER_SIZE ||
            get_u32(at + ENTRY_SIZE_OFFSET) > left - ENTRY_HEADER_SIZE) {
            return KV_ERR_MALFORMED;
        }
        const size_t size = entry_size_at(at);
        if (next.index >= last || get_u64(at + ENTRY_INDEX_OFFSET) != next.index + 1 ||
            get_u64(at + ENTRY_TERM_OFFSET) < next.term ||
            get_u64(at) != hash_bytes(at + ENTRY_INDEX_OFFSET, size - ENTRY_INDEX_OFFSET)) {
            return KV_ERR_MALFORMED;
        }
        next.index++;
        next.term = get_u64(at + ENTRY_TERM_OFFSET);
        next.checksum = get_u64(at);
        used += size;
    }
    *cursor = next;
    return 0;
}
