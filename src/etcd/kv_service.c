/*
 * The KV service. Writes and transactions are commands of the state machine. A Range reads the
 * state directly, in chunks, as fast as its client reads the response (etcd/state/range.h).
 */
#include "etcd/services.h"

#include "base/protobuf.h"
#include "etcd/notes.h"
#include "etcd/rights.h"
#include "etcd/state/keyspace.h"
#include "etcd/state/range.h"
#include "server/connections/front.h"

enum {
    PIECE_SIZE = 256 * 1024,
    TURN_WORK = 128 * 1024, /* for first steps: see etcd_progress */
    SMALL_WORK = 256,       /* A step with less does not count. */
    SWEPT_POLL_MS = 10,
    STREAM_RANGE_RESPONSE = 1,
};
enum { COMPACT_REVISION = 1, COMPACT_PHYSICAL };

/* ---- Range and RangeStream ---- */

struct range_call {
    struct etcd_range *range;
    bool has_begun;
    etcd_step *on_room; /* how the call continues when it has room; NULL: it does not wait */
};

static bool has_failed(struct etcd_call *call, struct etcd_progress progress)
{
    struct range_call *state = call->state;
    if (state->has_begun && progress.error != ETCD_OK) {
        /* The revision was there when the call began, so the client should repeat it. */
        etcd_call_finish(call, CALL_UNAVAILABLE,
                         "the revision was compacted while the response was being sent");
        return true;
    }
    state->has_begun = true;
    return etcd_fail(call, progress.error) ||
           !etcd_call_count_memory(call, etcd_range_memory(state->range));
}

static struct etcd_progress read_piece(struct etcd_call *call, struct slice *ret_piece)
{
    const struct range_call *state = call->state;
    struct buf *piece = &etcd_services_of(call->front)->piece;
    buf_clear(piece);
    const struct etcd_progress progress =
        etcd_range_step(state->range, view_map(call->front->node), PIECE_SIZE, piece);
    *ret_piece = buf_slice(piece);
    return progress;
}

static void continue_or_finish(struct etcd_call *call, bool is_done, etcd_step *step)
{
    if (is_done) {
        etcd_call_finish(call, CALL_OK, NULL);
    } else {
        etcd_await_turn(call, 0, step);
    }
}

/* A step asks right before it reads, since other calls of the connection share the room. */
static bool waits_for_room(struct etcd_call *call, etcd_step *step)
{
    struct range_call *state = call->state;
    state->on_room = etcd_call_has_room(call) ? NULL : step;
    return state->on_room != NULL;
}

static void on_range_room(struct etcd_call *call)
{
    struct range_call *state = call->state;
    if (state->on_room != NULL) {
        etcd_await_turn(call, 0, state->on_room);
        state->on_room = NULL;
    }
}

static void send_rest(struct etcd_call *call)
{
    if (waits_for_room(call, send_rest)) {
        return;
    }
    struct slice piece;
    const struct etcd_progress progress = read_piece(call, &piece);
    if (!has_failed(call, progress)) {
        etcd_call_send_more(call, piece);
        continue_or_finish(call, progress.is_done, send_rest);
    }
}

/* gRPC puts the size of a message before its bytes. */
static void measure(struct etcd_call *call)
{
    const struct range_call *state = call->state;
    const struct etcd_progress progress =
        etcd_range_measure(state->range, view_map(call->front->node));
    if (has_failed(call, progress)) {
        return;
    }
    if (!progress.is_done) {
        etcd_await_turn(call, 0, measure);
    } else {
        etcd_send_header(call, progress.revision, progress.size);
        etcd_await_turn(call, 0, send_rest);
    }
}

static void send_first(struct etcd_call *call)
{
    if (waits_for_room(call, send_first)) {
        return;
    }
    struct range_call *state = call->state;
    struct slice piece;
    const struct etcd_progress progress = read_piece(call, &piece);
    if (has_failed(call, progress)) {
        return;
    }
    etcd_services_of(call->front)->range_work += progress.work < SMALL_WORK ? 0 : progress.work;
    if (progress.is_done) {
        etcd_respond(call, progress.revision, piece);
    } else {
        etcd_range_rewind(state->range); /* Thousands of calls cannot each keep a piece. */
        etcd_await_turn(call, 0, measure);
    }
}

static void stream_piece(struct etcd_call *call)
{
    if (waits_for_room(call, stream_piece)) {
        return;
    }
    struct slice piece;
    const struct etcd_progress progress = read_piece(call, &piece);
    const struct range_call *state = call->state;
    if (etcd_fail(call, progress.error) ||
        !etcd_call_count_memory(call, etcd_range_memory(state->range))) {
        return;
    }
    if (piece.size > 0 || progress.is_done) {
        struct buf message = {0};
        const size_t begin = protobuf_begin(&message, STREAM_RANGE_RESPONSE);
        if (progress.is_done) {
            etcd_put_header(call->front, progress.revision, &message);
        }
        buf_append_slice(&message, piece);
        protobuf_end(&message, begin);
        etcd_call_send(call, buf_slice(&message));
        buf_done(&message);
    }
    continue_or_finish(call, progress.is_done, stream_piece);
}

/* Most Ranges are small, and are answered at once. But thousands may become ready in one turn. */
static void begin_answer(struct etcd_call *call)
{
    if (call->method->returns_stream) {
        etcd_await_turn(call, 0, stream_piece);
    } else if (view_map(call->front->node) == NULL ||
               etcd_services_of(call->front)->range_work >= TURN_WORK) {
        etcd_await_turn(call, 0, send_first);
    } else {
        send_first(call);
    }
}

static void on_range(struct etcd_call *call, struct slice request)
{
    struct range_call *state = call->state;
    struct etcd_summary summary;
    struct etcd_client client;
    if (etcd_fail(call, etcd_request_check(ETCD_RANGE, request, &summary)) ||
        etcd_fail(call, etcd_rights_for_request(call, ETCD_RANGE, request, &client))) {
        return;
    }
    etcd_note_keys(call, ETCD_RANGE, request);
    state->range = etcd_range_new(request);
    if (call->method->returns_stream && !etcd_range_is_plain(state->range)) {
        etcd_call_finish(call, CALL_UNIMPLEMENTED,
                         "RangeStream does not support sorting or revision filters: use Range");
    } else if (!summary.is_serializable || !etcd_rights_allow_stale(call->front)) {
        etcd_await_present_users(call, begin_answer);
    } else {
        begin_answer(call);
    }
}

static void free_range(struct etcd_call *call)
{
    struct range_call *state = call->state;
    etcd_range_free(state->range);
}

/* ---- Compact ---- */

static void respond_when_swept(struct etcd_call *call)
{
    const struct map *map = view_map(call->front->node);
    if (etcd_is_swept(map, *(const int64_t *)call->state)) {
        etcd_respond(call, etcd_revision(map), slice_of(NULL, 0));
    } else {
        etcd_await_turn(call, SWEPT_POLL_MS, respond_when_swept);
    }
}

static void await_sweep(struct etcd_call *call, const struct etcd_reply *)
{
    etcd_await_turn(call, 0, respond_when_swept);
}

static void on_compact(struct etcd_call *call, struct slice request)
{
    *(int64_t *)call->state = (int64_t)protobuf_number(request, COMPACT_REVISION);
    const bool is_physical = protobuf_number(request, COMPACT_PHYSICAL) != 0;
    etcd_submit_request(call, ETCD_COMPACT, request, ETCD_OK,
                        is_physical ? await_sweep : etcd_pass_reply);
}

#define READS_RANGE                                                                                \
    .state_size = sizeof(struct range_call), .on_message = on_range, .on_room = on_range_room,     \
    .on_free = free_range

static const struct etcd_method methods[] = {
    {.path = "/etcdserverpb.KV/Range", READS_RANGE},
    {.path = "/etcdserverpb.KV/Put", .operation = ETCD_PUT, .on_message = etcd_pass_request},
    {.path = "/etcdserverpb.KV/Txn", .operation = ETCD_TXN, .on_message = etcd_pass_request},
    {.path = "/etcdserverpb.KV/DeleteRange",
     .operation = ETCD_DELETE_RANGE,
     .on_message = etcd_pass_request},
    {.path = "/etcdserverpb.KV/RangeStream", .returns_stream = true, READS_RANGE},
    {.path = "/etcdserverpb.KV/Compact", .state_size = sizeof(int64_t), .on_message = on_compact},
};

const struct etcd_service etcd_kv_service = {methods, sizeof methods / sizeof methods[0]};
