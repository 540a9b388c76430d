#include "wire/peer_frames/forward.h"

#include "store/encoding/origin.h"
#include "wire/native_frames/message.h"
#include "wire/native_frames/timeline.h"

enum { FLAG_TRACED = 1 << 0, FLAG_STREAM = 1 << 1, FLAG_USER = 1 << 2 };

void forward_request_encode(const struct forward_request *request, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_FORWARD_REQUEST);
    buf_put_u64(out, request->tag);
    buf_put_sized(out, request->command);
    if (request->term != 0) {
        buf_put_u64(out, request->term);
    }
    if (request->has_users) {
        buf_put_u64(out, request->users);
    }
    const bool has_user = request->has_users && request->user.size > 0;
    const uint32_t flags = (request->is_traced ? FLAG_TRACED : 0) |
                           (request->takes_stream ? FLAG_STREAM : 0) | (has_user ? FLAG_USER : 0);
    if (request->term != 0 && flags != 0) {
        buf_put_u32(out, flags);
    }
    if (has_user) {
        buf_put_sized(out, request->user);
    }
    frame_end(out, mark);
}

int forward_request_decode(struct slice payload, struct forward_request *ret_request)
{
    struct reader reader = reader_of(payload);
    struct forward_request request = {.tag = reader_u64(&reader)};
    request.command = reader_sized(&reader);
    const bool has_term = reader.left > 0;
    request.term = has_term ? reader_u64(&reader) : 0;
    request.has_users = reader.left >= sizeof request.users;
    request.users = request.has_users ? reader_u64(&reader) : 0;
    const bool has_flags = reader.left > 0;
    const uint32_t flags = has_flags ? reader_u32(&reader) : 0;
    const bool is_known =
        !has_flags || (flags != 0 && flags <= (FLAG_TRACED | FLAG_STREAM | FLAG_USER));
    request.is_traced = (flags & FLAG_TRACED) != 0;
    request.takes_stream = (flags & FLAG_STREAM) != 0;
    const bool has_user = (flags & FLAG_USER) != 0;
    request.user = has_user ? reader_sized(&reader) : slice_of(NULL, 0);
    if ((has_user && request.user.size == 0) || request.user.size > ORIGIN_NAME_SIZE_MAX) {
        return KV_ERR_MALFORMED;
    }
    if (!reader_finished(&reader) || !is_known || (has_term && request.term == 0)) {
        return KV_ERR_MALFORMED;
    }
    *ret_request = request;
    return 0;
}

void forward_response_encode(const struct forward_response *response, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_FORWARD_RESPONSE);
    buf_put_u64(out, response->tag);
    size_t at = out->size;
    buf_put_u32(out, 0); /* the size of the reply, filled in below */
    reply_encode(&response->reply, out);
    put_u32(out->data + at, (uint32_t)(out->size - at - 4));
    buf_put_sized(out, response->sentence);
    if (response->steps.size > 0) {
        buf_put_sized(out, response->steps);
    }
    frame_end(out, mark);
}

int forward_response_decode(struct slice payload, struct forward_response *ret_response)
{
    struct reader reader = reader_of(payload);
    struct forward_response response = {.tag = reader_u64(&reader)};
    struct slice reply = reader_sized(&reader);
    response.sentence = reader_sized(&reader);
    const bool has_steps = reader.left > 0;
    response.steps = has_steps ? reader_sized(&reader) : slice_of(NULL, 0);
    if (!reader_finished(&reader) ||
        (has_steps && (response.steps.size == 0 || !steps_are_valid(response.steps)))) {
        return KV_ERR_MALFORMED;
    }
    int err = reply_decode(reply, &response.reply);
    if (err == 0) {
        *ret_response = response;
    }
    return err;
}

static void loan_question_fields(struct codec *codec, struct loan_question *question)
{
    uint8_t kind = FORWARD_LOAN;
    codec_u8(codec, &kind);
    codec_u64(codec, &question->number);
    codec_u64(codec, &question->last);
    codec_u32(codec, &question->offset);
    codec_u32(codec, &question->size);
    codec_require(codec, kind == FORWARD_LOAN && question->size <= LOAN_PIECE_MAX);
}

DEFINE_MESSAGE_PART(loan_question)

static void ahead_chunk_fields(struct codec *codec, struct ahead_chunk *chunk)
{
    uint8_t kind = FORWARD_AHEAD;
    codec_u8(codec, &kind);
    codec_u64(codec, &chunk->tag);
    codec_u64(codec, &chunk->size);
    codec_u64(codec, &chunk->offset);
    codec_u64(codec, &chunk->loan);
    codec_rest(codec, &chunk->bytes);
    codec_require(codec, kind == FORWARD_AHEAD && chunk->bytes.size > 0);
    codec_require(codec,
                  chunk->offset <= chunk->size && chunk->bytes.size <= chunk->size - chunk->offset);
}

DEFINE_MESSAGE_PART(ahead_chunk)

bool forward_response_split(struct forward_response *response, struct forward_response *ret_part)
{
    const struct slice data = response->reply.data;
    if (data.size <= REPLY_SIZE_MAX) {
        return false;
    }
    *ret_part = (struct forward_response){
        .tag = response->tag,
        .reply = {.status = KV_ERR_REPLY_TOO_LARGE,
                  .count = response->reply.count,
                  .data = slice_of(data.data, REPLY_SIZE_MAX)},
    };
    response->reply.data = slice_of(data.data + REPLY_SIZE_MAX, data.size - REPLY_SIZE_MAX);
    return true;
}

void forward_parts_put(struct buf *parts, size_t offset, struct slice bytes)
{
    CHECK(offset <= parts->size);
    const size_t known = parts->size - offset;
    if (known < bytes.size) {
        buf_append(parts, bytes.data + known, bytes.size - known);
    }
}

bool forward_response_join(struct forward_response *response, struct buf *parts, size_t *offset)
{
    struct reply *reply = &response->reply;
    const bool is_part =
        reply->status == KV_ERR_REPLY_TOO_LARGE && reply->data.size == REPLY_SIZE_MAX;
    if (is_part || *offset > 0 || (parts->size > 0 && reply->status == 0)) {
        forward_parts_put(parts, *offset, reply->data);
        *offset += reply->data.size;
        reply->data = buf_slice(parts);
    }
    return !is_part;
}
