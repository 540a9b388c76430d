/*
 * A decoder reads all fields and checks once at the end whether all of them were present. A payload
 * with a byte too many is malformed, too. Reserved bytes must be zero, so that a later version can
 * give them a meaning. If a message states a fact in two places, both must agree: every message has
 * exactly one encoding.
 *
 * Payloads, little-endian; "sized" is a u32 size and that many bytes:
 *
 *     ClientRequest   request_id u64 │ command ...                      (store/encoding/command.h)
 *     ReadRequest     request_id u64 │ reads u8 │ zero u8 ×7 │ command ...
 *     TraceRequest    the same
 *     LoginRequest    request_id u64 │ user sized │ password sized
 *     StaleResponse   request_id u64 │ age_ms u64 │ applied_index u64 │ reply ...
 *     ClientResponse  request_id u64 │ error sized │ reply ...          (store/encoding/command.h)
 *     LeaderRedirect  request_id u64 │ has_leader u8 │ zero u8 ×3 │ leader_id u64
 *                     │ address sized │ text sized
 *     StatusRequest   request_id u64
 *     StatusResponse  request_id u64 │ cluster_id u64 │ id u64 │ role u8 │ zero u8 ×7 │ term u64
 *                     │ leader u64 │ commit_index u64 │ applied_index u64 │ last_index u64
 *                     │ digest u64 │ key_count u64 │ uptime_ms u64 │ log_writes u64
 *                     │ log_syncs u64 │ log_entries u64 │ log_bytes u64
 *                     │ address sized │ io_backend sized │ version sized
 */
#include "wire/native_frames/native.h"

#include "wire/native_frames/message.h"

enum { ROLE_MAX = 3 }; /* RAFT_LEADER of enum raft_role */

/* ---- fields ---- */

static void put_zeros(struct buf *out, size_t count)
{
    memset(buf_extend(out, count), 0, count);
}

/* Reads reserved bytes. Returns false if one of them is not zero. */
static bool read_zeros(struct reader *reader, size_t count)
{
    struct slice zeros = reader_bytes(reader, count);
    for (size_t i = 0; i < zeros.size; i++) {
        if (zeros.data[i] != 0) {
            return false;
        }
    }
    return zeros.size == count;
}

/* Returns true if the address fits ADDRESS_SIZE_MAX and has no blanks or control characters. It can
 * then be copied, resolved and printed without further checks. */
static bool is_address(struct slice address)
{
    if (address.size == 0 || address.size >= ADDRESS_SIZE_MAX) {
        return false;
    }
    for (size_t i = 0; i < address.size; i++) {
        if (address.data[i] <= ' ' || address.data[i] == 0x7f) {
            return false;
        }
    }
    return true;
}

/* ---- requests ---- */

void client_request_encode(uint64_t request_id, const struct command *command, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_CLIENT_REQUEST);
    buf_put_u64(out, request_id);
    command_encode(command, out);
    frame_end(out, mark);
}

int client_request_decode(struct slice payload, struct client_request *ret_request)
{
    struct reader reader = reader_of(payload);
    struct client_request request = {.request_id = reader_u64(&reader)};
    request.command = reader_bytes(&reader, reader.left);
    if (!reader_finished(&reader) || request.command.size == 0 ||
        request.command.size > COMMAND_SIZE_MAX) {
        return KV_ERR_MALFORMED;
    }
    *ret_request = request;
    return 0;
}

void addressed_request_encode(enum frame_type type, const struct read_request *request,
                              const struct command *command, struct buf *out)
{
    size_t mark = frame_begin(out, (uint8_t)type);
    buf_put_u64(out, request->request_id);
    buf_put_u8(out, (uint8_t)request->reads);
    buf_put_u8(out, request->addressed);
    put_zeros(out, 6);
    command_encode(command, out);
    frame_end(out, mark);
}

void read_request_encode(uint64_t request_id, enum kvapp_reads reads, const struct command *command,
                         struct buf *out)
{
    const struct read_request request = {.request_id = request_id, .reads = reads};
    addressed_request_encode(FRAME_READ_REQUEST, &request, command, out);
}

void trace_request_encode(uint64_t request_id, enum kvapp_reads reads,
                          const struct command *command, struct buf *out)
{
    const struct read_request request = {.request_id = request_id, .reads = reads};
    addressed_request_encode(FRAME_TRACE_REQUEST, &request, command, out);
}

int read_request_decode(struct slice payload, struct read_request *ret_request)
{
    struct reader reader = reader_of(payload);
    struct read_request request = {.request_id = reader_u64(&reader)};
    uint8_t reads = reader_u8(&reader);
    request.addressed = reader_u8(&reader);
    bool reserved_is_zero = read_zeros(&reader, 6);
    request.command = reader_bytes(&reader, reader.left);
    if (!reader_finished(&reader) || !reserved_is_zero || reads >= KVAPP_READS_COUNT ||
        request.addressed > SHARDS_MAX || request.command.size == 0 ||
        request.command.size > COMMAND_SIZE_MAX) {
        return KV_ERR_MALFORMED;
    }
    request.reads = (enum kvapp_reads)reads;
    *ret_request = request;
    return 0;
}

static void login_request_fields(struct codec *codec, struct login_request *request)
{
    codec_u64(codec, &request->request_id);
    codec_sized(codec, &request->user);
    codec_sized(codec, &request->password);
}

DEFINE_MESSAGE(login_request, FRAME_LOGIN_REQUEST)

/* ---- responses ---- */

void stale_response_encode(const struct stale_response *response, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_STALE_RESPONSE);
    buf_put_u64(out, response->request_id);
    buf_put_u64(out, response->age_ms);
    buf_put_u64(out, response->applied_index);
    reply_encode(&response->reply, out);
    frame_end(out, mark);
}

int stale_response_decode(struct slice payload, struct stale_response *ret_response)
{
    struct reader reader = reader_of(payload);
    struct stale_response response = {.request_id = reader_u64(&reader)};
    response.age_ms = reader_u64(&reader);
    response.applied_index = reader_u64(&reader);
    struct slice reply = reader_bytes(&reader, reader.left);
    if (!reader_finished(&reader) || reply_decode(reply, &response.reply) != 0) {
        return KV_ERR_MALFORMED;
    }
    *ret_response = response;
    return 0;
}

void client_response_encode(const struct client_response *response, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_CLIENT_RESPONSE);
    buf_put_u64(out, response->request_id);
    buf_put_sized(out, response->error);
    reply_encode(&response->reply, out);
    frame_end(out, mark);
}

int client_response_decode(struct slice payload, struct client_response *ret_response)
{
    struct reader reader = reader_of(payload);
    struct client_response response = {.request_id = reader_u64(&reader)};
    response.error = reader_sized(&reader);
    struct slice reply = reader_bytes(&reader, reader.left);
    if (!reader_finished(&reader) || reply_decode(reply, &response.reply) != 0) {
        return KV_ERR_MALFORMED;
    }
    if (response.reply.status == 0 && response.error.size > 0) {
        return KV_ERR_MALFORMED;
    }
    *ret_response = response;
    return 0;
}

/* ---- redirects ---- */

static void leader_redirect_fields(struct codec *codec, struct leader_redirect *redirect)
{
    codec_u64(codec, &redirect->request_id);
    codec_flags(codec, &redirect->has_leader, NULL, NULL);
    codec_u64(codec, &redirect->leader_id);
    codec_sized(codec, &redirect->address);
    codec_sized(codec, &redirect->text);
    CODEC_CHECK(codec, redirect->has_leader == (redirect->leader_id != 0));
    CODEC_CHECK(codec, redirect->has_leader == (redirect->address.size > 0));
    codec_require(codec, !redirect->has_leader || is_address(redirect->address));
}

DEFINE_MESSAGE(leader_redirect, FRAME_LEADER_REDIRECT)

/* ---- status ---- */

void status_request_encode(uint64_t request_id, struct buf *out)
{
    frame_encode_number(FRAME_STATUS_REQUEST, request_id, out);
}

int status_request_decode(struct slice payload, uint64_t *ret_request_id)
{
    return frame_decode_number(payload, ret_request_id);
}

static void status_response_fields(struct codec *codec, struct status_response *status)
{
    codec_u64(codec, &status->request_id);
    codec_u64(codec, &status->cluster_id);
    codec_u64(codec, &status->id);
    codec_u8(codec, &status->role);
    codec_zeros(codec, 7);
    codec_u64(codec, &status->term);
    codec_u64(codec, &status->leader);
    codec_u64(codec, &status->commit_index);
    codec_u64(codec, &status->applied_index);
    codec_u64(codec, &status->last_index);
    codec_u64(codec, &status->digest);
    codec_u64(codec, &status->key_count);
    codec_u64(codec, &status->uptime_ms);
    codec_u64(codec, &status->log_writes);
    codec_u64(codec, &status->log_syncs);
    codec_u64(codec, &status->log_entries);
    codec_u64(codec, &status->log_bytes);
    codec_sized(codec, &status->address);
    codec_sized(codec, &status->io_backend);
    codec_sized(codec, &status->version);
    CODEC_CHECK(codec, status->id != 0);
    CODEC_CHECK(codec, status->role <= ROLE_MAX);
    CODEC_CHECK(codec, is_address(status->address));
}

DEFINE_MESSAGE(status_response, FRAME_STATUS_RESPONSE)
