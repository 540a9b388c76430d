/*
 * The decoders check what the bytes alone can show. raft_step checks whether a message is valid for
 * this server. The caller checks with log/entry.h whether the entries match the runs of the
 * message.
 *
 * Payloads, little-endian; every Raft message begins with `from u64 │ to u64 │ term u64`:
 *
 *     PeerHello       protocol_min u16 │ protocol_max u16 │ purpose u32 │ cluster_id u64 │ from u64
 *                     │ to u64 │ incarnation u64 │ membership_index u64 │ priority u32
 *                     │ flags u32 (1: unheard, 2: lost, 4: witness, 8: has shard)
 *                     │ term u64 │ last_index u64 │ address (size u32, bytes)
 *                     │ shard u32, with flag 8
 *     PeerWelcome     status i32 │ protocol u16 │ zero u16 │ cluster_id u64 │ id u64
 *                     │ text (size u32, bytes)
 *     SnapshotOffer   from u64 │ to u64 │ term u64 │ index u64 │ index_term u64 │ size u64
 *                     │ salt u64 │ time_ms u64
 *     SnapshotBytes   offset u64 │ bytes (size u32, bytes)
 *     SnapshotStatus  state u32 │ zero u32 │ offset u64 │ text (size u32, bytes)
 *     StateDigest     index u64 │ digest u64
 *     Clock           wall_ms u64
 *     Memory          kind u64 │ size u64 │ available u64 │ state_max u64
 *     ReadIndexRequest   tag u64 │ term u64, unless it is 0
 *     ReadIndexResponse  tag u64 │ index u64
 *     VoteRequest     ... │ flags u64 (1: pre, 2: transfer) │ last_index u64 │ last_term u64
 *     TimeoutNow      ... and nothing else
 *     VoteResponse    ... │ flags u64 (1: pre, 2: granted)
 *     AppendRequest   ... │ prev_index u64 │ prev_term u64 │ commit_index u64 │ read_round u64
 *                     │ entry_count u64 │ run_count u32 │ flags u32 (1: removal)
 *                     │ run_count × (term u64, count u64) │ entries, each as in log/entry.h
 *     AppendResponse  ... │ flags u32 (1: success, 2: lost) │ promise_ms u32
 *                     │ prev_index u64 │ match_index u64 │ hint_index u64 │ hint_term u64
 *                     │ read_round u64
 */
#include "wire/peer_frames/peer.h"

#include "base/assert.h"
#include "wire/native_frames/message.h"

enum message_flags {
    FLAG_PRE = 1 << 0,
    FLAG_TRANSFER = 1 << 1,
    FLAG_GRANTED = 1 << 1,
    FLAG_SUCCESS = 1 << 0,
    FLAG_LOST = 1 << 1,
    FLAG_REMOVAL = 1 << 0,
};

/* Returns `flags`. Unknown flags make the message malformed: the reader fails. */
static uint64_t check_flags(struct reader *reader, uint64_t flags, uint64_t known)
{
    reader->failed = reader->failed || (flags & ~known) != 0;
    return flags;
}

/* ---- handshake ---- */

static void peer_hello_fields(struct codec *codec, struct peer_hello *hello)
{
    codec_u16(codec, &hello->protocol_min);
    codec_u16(codec, &hello->protocol_max);
    codec_enum(codec, &hello->purpose, PEER_PURPOSE_COUNT);
    codec_u64(codec, &hello->cluster_id);
    codec_u64(codec, &hello->from);
    codec_u64(codec, &hello->to);
    codec_u64(codec, &hello->incarnation);
    codec_u64(codec, &hello->membership_index);
    codec_u32(codec, &hello->priority);
    bool has_shard = hello->shard != 0;
    bool *const flags[] = {&hello->unheard, &hello->lost, &hello->witness, &has_shard};
    codec_many_flags(codec, flags, sizeof flags / sizeof flags[0]);
    codec_u64(codec, &hello->term);
    codec_u64(codec, &hello->last_index);
    codec_sized(codec, &hello->address);
    if (has_shard) {
        codec_u32(codec, &hello->shard);
        codec_require(codec, hello->shard != 0 && hello->shard < SHARDS_MAX);
    }
    const bool joins = hello->purpose == PEER_JOIN;
    const struct slice address = hello->address;
    codec_require(codec, hello->protocol_min != 0 && hello->protocol_min <= hello->protocol_max);
    codec_require(codec, hello->from != 0 && hello->from != hello->to);
    codec_require(codec, joins == (hello->to == 0) && joins == (hello->cluster_id == 0));
    codec_require(codec, address.size > 0 && address.size < ADDRESS_SIZE_MAX &&
                             memchr(address.data, '\0', address.size) == NULL);
}

DEFINE_MESSAGE(peer_hello, FRAME_PEER_HELLO)

static void peer_welcome_fields(struct codec *codec, struct peer_welcome *welcome)
{
    codec_i32(codec, &welcome->status);
    codec_u16(codec, &welcome->protocol);
    codec_zeros(codec, 2);
    codec_u64(codec, &welcome->cluster_id);
    codec_u64(codec, &welcome->id);
    codec_sized(codec, &welcome->text);
    const int status = welcome->status;
    codec_require(codec, status == 0 || status == KV_ERR_VERSION || status == KV_ERR_FOREIGN ||
                             status == KV_ERR_REMOVED || status == KV_ERR_OUTDATED ||
                             status == KV_ERR_WRONG_SHARD);
    CODEC_CHECK(codec, (status == 0) == (welcome->protocol != 0));
    CODEC_CHECK(codec, welcome->id != 0);
}

DEFINE_MESSAGE(peer_welcome, FRAME_PEER_WELCOME)

/* ---- snapshots ---- */

static void snapshot_offer_fields(struct codec *codec, struct snapshot_offer *offer)
{
    codec_u64(codec, &offer->from);
    codec_u64(codec, &offer->to);
    codec_u64(codec, &offer->term);
    codec_u64(codec, &offer->index);
    codec_u64(codec, &offer->index_term);
    codec_u64(codec, &offer->size);
    codec_u64(codec, &offer->salt);
    codec_u64(codec, &offer->time_ms);
    codec_require(codec, offer->from != 0 && offer->to != 0 && offer->from != offer->to);
    codec_require(codec, offer->index != 0 && offer->size != 0);
    codec_require(codec, offer->index_term != 0 && offer->index_term <= offer->term);
}

DEFINE_MESSAGE(snapshot_offer, FRAME_SNAPSHOT_OFFER)

static void snapshot_bytes_fields(struct codec *codec, struct snapshot_bytes *piece)
{
    codec_u64(codec, &piece->offset);
    codec_sized(codec, &piece->bytes);
    CODEC_CHECK(codec, piece->bytes.size > 0);
    codec_require(codec, piece->bytes.size <= UINT64_MAX - piece->offset);
}

DEFINE_MESSAGE(snapshot_bytes, FRAME_SNAPSHOT_BYTES)

static void snapshot_status_fields(struct codec *codec, struct snapshot_status *status)
{
    codec_enum(codec, &status->state, SNAPSHOT_STATE_COUNT);
    codec_zeros(codec, 4);
    codec_u64(codec, &status->offset);
    codec_sized(codec, &status->text);
}

DEFINE_MESSAGE(snapshot_status, FRAME_SNAPSHOT_STATUS)

static void copy_request_fields(struct codec *codec, struct copy_request *request)
{
    codec_u64(codec, &request->index);
    codec_flags(codec, &request->is_urgent, NULL, NULL);
    codec_require(codec, request->index != 0 || !request->is_urgent);
    if (codec_has_more(codec, request->share_size != 0)) {
        codec_u64(codec, &request->share_size);
        codec_flags(codec, &request->limits_cache, NULL, NULL);
        codec_require(codec, request->share_size != 0);
    }
}

DEFINE_MESSAGE(copy_request, FRAME_COPY_REQUEST)

static void copy_response_fields(struct codec *codec, struct copy_response *response)
{
    codec_u64(codec, &response->state_size);
    codec_flags(codec, &response->is_cache, &response->is_blocked, NULL);
    response->has_limits = codec_has_more(codec, response->has_limits);
    if (response->has_limits) {
        codec_flags(codec, &response->is_learner, NULL, NULL);
        codec_u64(codec, &response->snapshot_size);
        codec_u64(codec, &response->peak_size);
        codec_u64(codec, &response->state_max);
        codec_u64(codec, &response->stored_index);
        if (codec_has_more(codec, (response->index_size | response->share_size) != 0)) {
            codec_u64(codec, &response->index_size);
            codec_u64(codec, &response->share_size);
            codec_require(codec, (response->index_size | response->share_size) != 0);
        }
    }
}

DEFINE_MESSAGE(copy_response, FRAME_COPY_RESPONSE)

/* ---- health and trust ---- */

static void obstacle_notice_fields(struct codec *codec, struct obstacle_notice *notice)
{
    codec_flags(codec, &notice->is_stall, NULL, NULL);
    codec_rest(codec, &notice->text);
}

DEFINE_MESSAGE(obstacle_notice, FRAME_OBSTACLE_NOTICE)

static void revoked_keys_fields(struct codec *codec, struct revoked_keys *keys)
{
    codec_rest(codec, &keys->hashes);
    codec_require(codec, keys->hashes.size % KEY_HASH_SIZE == 0 &&
                             keys->hashes.size / KEY_HASH_SIZE <= REVOKED_KEYS_MAX);
}

DEFINE_MESSAGE(revoked_keys, FRAME_REVOKED_KEYS)

static void introduction_fields(struct codec *codec, struct introduction *introduction)
{
    codec_u64(codec, &introduction->index);
    codec_rest(codec, &introduction->addresses);
    codec_require(codec,
                  introduction->addresses.size > 0 &&
                      introduction->addresses.size <= (size_t)MEMBERS_MAX * ADDRESS_SIZE_MAX);
}

DEFINE_MESSAGE(introduction, FRAME_INTRODUCTION)

/* ---- digests ---- */

static void state_digest_fields(struct codec *codec, struct state_digest *digest)
{
    codec_u64(codec, &digest->index);
    codec_u64(codec, &digest->digest);
    CODEC_CHECK(codec, digest->index != 0);
}

DEFINE_MESSAGE(state_digest, FRAME_STATE_DIGEST)

/* ---- clocks ---- */

void peer_clock_encode(uint64_t wall_ms, struct buf *out)
{
    frame_encode_number(FRAME_CLOCK, wall_ms, out);
}

int peer_clock_decode(struct slice payload, uint64_t *ret_wall_ms)
{
    return frame_decode_number(payload, ret_wall_ms);
}

void users_applied_encode(uint64_t index, struct buf *out)
{
    frame_encode_number(FRAME_USERS_APPLIED, index, out);
}

int users_applied_decode(struct slice payload, uint64_t *ret_index)
{
    return frame_decode_number(payload, ret_index);
}

/* ---- memory ---- */

static void peer_key_uses_fields(struct codec *codec, struct peer_key_uses *uses)
{
    codec_u64(codec, &uses->table);
    codec_u64(codec, &uses->held);
    codec_sized(codec, &uses->entries);
    codec_require(codec, uses->table != 0 && uses->entries.size % sizeof(uint64_t) == 0);
}

DEFINE_MESSAGE(peer_key_uses, FRAME_KEY_USES)

static void peer_memory_fields(struct codec *codec, struct peer_memory *memory)
{
    codec_enum(codec, &memory->kind, PEER_MEMORY_KIND_COUNT);
    codec_zeros(codec, 4); /* the kind is a u64 */
    codec_u64(codec, &memory->size);
    codec_u64(codec, &memory->available);
    codec_u64(codec, &memory->state_max);
    codec_require(codec, memory->available <= memory->size);
    if (!codec_has_more(codec, memory->disk != PEER_DISK_HAS_SPACE || memory->system_free != 0)) {
        return;
    }
    uint8_t disk = (uint8_t)memory->disk;
    codec_u8(codec, &disk);
    memory->disk = (enum peer_disk)disk;
    codec_require(codec, disk < PEER_DISK_COUNT);
    if (codec_has_more(codec, memory->system_free != 0)) {
        codec_u64(codec, &memory->system_free);
        codec_require(codec, memory->system_free != 0);
        if (codec_has_more(codec, memory->is_compacting || memory->is_rebuilding)) {
            codec_flags(codec, &memory->is_compacting, &memory->is_rebuilding, NULL);
            codec_require(codec, memory->is_compacting || memory->is_rebuilding);
        }
    } else {
        codec_require(codec, disk != PEER_DISK_HAS_SPACE);
    }
}

DEFINE_MESSAGE(peer_memory, FRAME_MEMORY)

/* ---- follower reads ---- */

void read_index_request_encode(const struct read_index_request *request, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_READ_INDEX_REQUEST);
    buf_put_u64(out, request->tag);
    if (request->term != 0) {
        buf_put_u64(out, request->term);
    }
    frame_end(out, mark);
}

int read_index_request_decode(struct slice payload, struct read_index_request *ret_request)
{
    struct reader reader = reader_of(payload);
    struct read_index_request request = {.tag = reader_u64(&reader)};
    const bool has_term = reader.left > 0;
    request.term = has_term ? reader_u64(&reader) : 0;
    if (!reader_finished(&reader) || request.tag == 0 || (has_term && request.term == 0)) {
        return KV_ERR_MALFORMED;
    }
    *ret_request = request;
    return 0;
}

void read_index_response_encode(const struct read_index_response *response, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_READ_INDEX_RESPONSE);
    buf_put_u64(out, response->tag);
    buf_put_u64(out, response->index);
    frame_end(out, mark);
}

int read_index_response_decode(struct slice payload, struct read_index_response *ret_response)
{
    struct reader reader = reader_of(payload);
    struct read_index_response response = {.tag = reader_u64(&reader)};
    response.index = reader_u64(&reader);
    if (!reader_finished(&reader) || response.tag == 0) {
        return KV_ERR_MALFORMED;
    }
    *ret_response = response;
    return 0;
}

/* ---- Raft's messages: encoding ---- */

static void append_request_encode(const struct raft_append_request *append, struct buf *out)
{
    CHECK(append->run_count <= RAFT_RUNS_MAX);
    CHECK((append->entry_count == 0) == (append->run_count == 0));
    buf_put_u64(out, append->prev_index);
    buf_put_u64(out, append->prev_term);
    buf_put_u64(out, append->commit_index);
    buf_put_u64(out, append->read_round);
    buf_put_u64(out, append->entry_count);
    buf_put_u32(out, (uint32_t)append->run_count);
    buf_put_u32(out, append->removal ? FLAG_REMOVAL : 0U);
    uint64_t count = 0;
    for (size_t i = 0; i < append->run_count; i++) {
        count += append->runs[i].count;
        buf_put_u64(out, append->runs[i].term);
        buf_put_u64(out, append->runs[i].count);
    }
    CHECK(count == append->entry_count);
}

static void append_response_encode(const struct raft_append_response *response, struct buf *out)
{
    buf_put_u32(out, (response->success ? FLAG_SUCCESS : 0U) | (response->lost ? FLAG_LOST : 0U));
    buf_put_u32(out, response->promise_ms);
    buf_put_u64(out, response->prev_index);
    buf_put_u64(out, response->match_index);
    buf_put_u64(out, response->hint_index);
    buf_put_u64(out, response->hint_term);
    buf_put_u64(out, response->read_round);
}

size_t peer_message_begin(const struct raft_message *message, struct buf *out)
{
    size_t mark = frame_begin(out, (uint8_t)message->type);
    buf_put_u64(out, message->from);
    buf_put_u64(out, message->to);
    buf_put_u64(out, message->term);
    switch (message->type) {
    case RAFT_VOTE_REQUEST:
        buf_put_u64(out, (message->vote_request.pre ? FLAG_PRE : 0U) |
                             (message->vote_request.transfer ? FLAG_TRANSFER : 0U));
        buf_put_u64(out, message->vote_request.last_index);
        buf_put_u64(out, message->vote_request.last_term);
        return mark;
    case RAFT_VOTE_RESPONSE:
        buf_put_u64(out, (message->vote_response.pre ? FLAG_PRE : 0U) |
                             (message->vote_response.granted ? FLAG_GRANTED : 0U));
        return mark;
    case RAFT_APPEND_REQUEST:
        append_request_encode(&message->append_request, out);
        return mark;
    case RAFT_APPEND_RESPONSE:
        append_response_encode(&message->append_response, out);
        return mark;
    case RAFT_SNAPSHOT_REQUEST:
        break; /* This message has no frame. It starts a snapshot transfer. */
    case RAFT_TIMEOUT_NOW:
        return mark;
    }
    UNREACHABLE();
}

void peer_message_encode(const struct raft_message *message, struct buf *out)
{
    CHECK(message->type != RAFT_APPEND_REQUEST || message->append_request.entry_count == 0);
    frame_end(out, peer_message_begin(message, out));
}

/* ---- Raft's messages: decoding ---- */

static void vote_request_decode(struct reader *reader, struct raft_vote_request *request)
{
    uint64_t flags = check_flags(reader, reader_u64(reader), FLAG_PRE | FLAG_TRANSFER);
    request->pre = (flags & FLAG_PRE) != 0;
    request->transfer = (flags & FLAG_TRANSFER) != 0;
    if (request->pre && request->transfer) {
        reader->failed = true; /* A server that was told to start an election skips the pre-vote. */
    }
    request->last_index = reader_u64(reader);
    request->last_term = reader_u64(reader);
}

static void vote_response_decode(struct reader *reader, struct raft_vote_response *response)
{
    uint64_t flags = check_flags(reader, reader_u64(reader), FLAG_PRE | FLAG_GRANTED);
    response->pre = (flags & FLAG_PRE) != 0;
    response->granted = (flags & FLAG_GRANTED) != 0;
}

/*
 * Reads the runs of an append from a leader of `term`. The terms of the runs rise from prev_term to
 * at most `term`, and their counts add up to entry_count. Returns false if they do not.
 */
static bool runs_decode(struct reader *reader, uint64_t term, struct raft_append_request *append)
{
    uint64_t last_term = append->prev_term;
    uint64_t left = append->entry_count;
    for (size_t i = 0; i < append->run_count; i++) {
        struct raft_run *run = &append->runs[i];
        run->term = reader_u64(reader);
        run->count = reader_u64(reader);
        if (run->term == 0 || run->term < last_term || run->term > term) {
            return false;
        }
        if (run->count == 0 || run->count > left) {
            return false;
        }
        last_term = run->term;
        left -= run->count;
    }
    return !reader->failed && left == 0;
}

static bool append_request_decode(struct reader *reader, uint64_t term,
                                  struct raft_append_request *append, struct slice *entries)
{
    append->prev_index = reader_u64(reader);
    append->prev_term = reader_u64(reader);
    append->commit_index = reader_u64(reader);
    append->read_round = reader_u64(reader);
    append->entry_count = reader_u64(reader);
    uint32_t run_count = reader_u32(reader);
    append->removal = check_flags(reader, reader_u32(reader), FLAG_REMOVAL) != 0;
    if (run_count > RAFT_RUNS_MAX || append->entry_count > UINT64_MAX - append->prev_index) {
        return false;
    }
    append->run_count = run_count;
    if (!runs_decode(reader, term, append)) {
        return false;
    }
    *entries = reader_bytes(reader, reader->left);
    /* Every encoding of an entry has at least one byte. */
    return append->entry_count == 0 ? entries->size == 0 : entries->size >= append->entry_count;
}

static void append_response_decode(struct reader *reader, struct raft_append_response *response)
{
    uint64_t flags = check_flags(reader, reader_u32(reader), FLAG_SUCCESS | FLAG_LOST);
    response->success = (flags & FLAG_SUCCESS) != 0;
    response->lost = (flags & FLAG_LOST) != 0;
    response->promise_ms = reader_u32(reader);
    response->prev_index = reader_u64(reader);
    response->match_index = reader_u64(reader);
    response->hint_index = reader_u64(reader);
    response->hint_term = reader_u64(reader);
    response->read_round = reader_u64(reader);
}

int peer_message_decode(const struct frame *frame, struct raft_message *ret_message,
                        struct slice *ret_entries)
{
    struct reader reader = reader_of(frame->payload);
    struct raft_message message = {.type = (enum raft_message_type)frame->type};
    struct slice entries = slice_of(NULL, 0);
    message.from = reader_u64(&reader);
    message.to = reader_u64(&reader);
    message.term = reader_u64(&reader);
    switch (frame->type) {
    case RAFT_VOTE_REQUEST:
        vote_request_decode(&reader, &message.vote_request);
        break;
    case RAFT_VOTE_RESPONSE:
        vote_response_decode(&reader, &message.vote_response);
        break;
    case RAFT_APPEND_REQUEST:
        if (!append_request_decode(&reader, message.term, &message.append_request, &entries)) {
            return KV_ERR_MALFORMED;
        }
        break;
    case RAFT_APPEND_RESPONSE:
        append_response_decode(&reader, &message.append_response);
        break;
    case RAFT_TIMEOUT_NOW:
        break;
    default:
        return KV_ERR_MALFORMED;
    }
    if (!reader_finished(&reader) || message.from == 0 || message.to == 0 ||
        message.from == message.to) {
        return KV_ERR_MALFORMED;
    }
    *ret_message = message;
    *ret_entries = entries;
    return 0;
}

/* ---- admission ---- */

/*
 *     AdmissionRequest     list_hash u64 │ address (size u32, bytes) │ flags u32 (1: only asks),
 *                          unless they are 0
 *     AdmissionResponse    state u32 │ cluster_id u64 │ id u64 │ text (size u32, bytes)
 */

static void admission_request_fields(struct codec *codec, struct admission_request *request)
{
    codec_u64(codec, &request->list_hash);
    codec_sized(codec, &request->address);
    if (codec_has_more(codec, request->only_asks)) {
        codec_flags(codec, &request->only_asks, NULL, NULL);
        codec_require(codec, request->only_asks);
    }
    codec_require(codec, request->list_hash != 0);
    codec_require(codec, request->address.size > 0 && request->address.size < ADDRESS_SIZE_MAX);
}

DEFINE_MESSAGE(admission_request, FRAME_ADMISSION_REQUEST)

static void admission_response_fields(struct codec *codec, struct admission_response *response)
{
    codec_enum(codec, &response->state, ADMISSION_STATE_COUNT);
    codec_u64(codec, &response->cluster_id);
    codec_u64(codec, &response->id);
    codec_sized(codec, &response->text);
    codec_require(codec, response->cluster_id != 0);
    codec_require(codec, (response->state == ADMISSION_ADMITTED) == (response->id != 0));
}

DEFINE_MESSAGE(admission_response, FRAME_ADMISSION_RESPONSE)
