/*
 * The Snapshot method of the Maintenance service. It returns the same backup of the whole state as
 * native/backup.c, but works on any member.
 *
 *     catch up ─► take a snapshot ─► open its file ─► read, send, read ... ─► the trailer
 *
 * etcdctl only saves a file that ends like an etcd snapshot: whole sectors, followed by a SHA-256.
 * Our backup readers accept that trailer (log/snapshot_format.h).
 */
#include "base/memory.h"
#include "base/protobuf.h"
#include "cluster/interface/backup_readers.h"
#include "etcd/etcd_front.h"
#include "etcd/maintenance/cluster.h"
#include "etcd/rights.h"
#include "etcd/submit.h"
#include "log/snapshot_format.h"
#include "server/connections/front.h"

#include <openssl/evp.h>

enum { RESPONSE_REMAINING = 2, RESPONSE_BLOB, RESPONSE_VERSION };

enum {
    SNAPSHOTS_MAX = 4, /* at a time; each keeps a file open */
    PAUSE_MS = 10,     /* between two looks at whether the snapshot is written */
    CHUNK_SIZE = 256 * 1024,
    IDLE_US = 60 * 1000 * 1000,
};

struct snapshot_call {
    struct etcd_call *call; /* NULL: it was refused */
    struct snapshot_reader source;
    uint64_t sent; /* bytes of the file and of its padding */
    EVP_MD_CTX *hash;
    struct io_timer idle; /* set while the call has no room */
};

static void send_blob(const struct snapshot_call *state, struct slice blob)
{
    struct buf head = {0};
    protobuf_put_number(&head, RESPONSE_REMAINING,
                        snapshot_padded_size(state->source.file.offer.size) - state->sent);
    protobuf_put_bytes(&head, RESPONSE_VERSION, slice_of_string(ETCD_CLUSTER_VERSION));
    protobuf_put_head(&head, RESPONSE_BLOB, blob.size);
    etcd_call_send_begin(state->call, head.size + blob.size);
    etcd_call_send_more(state->call, buf_slice(&head));
    etcd_call_send_more(state->call, blob);
    buf_done(&head);
}

static void send_hashed(struct snapshot_call *state, struct slice bytes)
{
    if (bytes.size > 0) {
        CHECK(EVP_DigestUpdate(state->hash, bytes.data, bytes.size) == 1);
        state->sent += bytes.size;
        send_blob(state, bytes);
    }
}

static void send_trailer(struct snapshot_call *state)
{
    static const uint8_t zeros[SECTOR_SIZE] = {0};
    uint8_t sum[SNAPSHOT_TRAILER_SUM_SIZE] = {0};
    send_hashed(state, slice_of(zeros, snapshot_padded_size(state->sent) - state->sent));
    CHECK(EVP_DigestFinal_ex(state->hash, sum, NULL) == 1);
    send_blob(state, slice_of(sum, sizeof sum));
    etcd_call_finish(state->call, CALL_OK, NULL);
}

static void read_on(struct etcd_call *call)
{
    struct snapshot_call *state = call->state;
    struct front *front = call->front;
    const uint64_t left = state->source.file.offer.size - state->sent;
    io_timer_cancel(front->io, &state->idle);
    if (left == 0) {
        send_trailer(state);
    } else if (etcd_call_has_room(call)) {
        snapshot_reader_read(&state->source, state->sent, CHUNK_SIZE);
    } else {
        io_timer_set(front->io, &state->idle, io_now_us(front->io) + IDLE_US);
    }
}

static void on_idle(struct io_timer *timer)
{
    etcd_call_finish(CONTAINER_OF(timer, struct snapshot_call, idle)->call, CALL_ABORTED,
                     "the snapshot timed out: the client has not read any data for a minute");
}

static void on_file_done(struct snapshot_reader *source, int err, struct slice bytes,
                         const char *sentence)
{
    struct snapshot_call *state = CONTAINER_OF(source, struct snapshot_call, source);
    if (err != 0) {
        etcd_call_finish(state->call,
                         err == KV_ERR_FULL ? CALL_RESOURCE_EXHAUSTED : CALL_UNAVAILABLE, sentence);
    } else if (!state->call->is_over) {
        send_hashed(state, bytes);
        read_on(state->call);
    }
}

static void wait_for_file(struct etcd_call *call)
{
    struct snapshot_call *state = call->state;
    if (!snapshot_reader_open(&state->source)) {
        etcd_await_turn(call, PAUSE_MS, wait_for_file);
    }
}

static void take_snapshot(struct etcd_call *call)
{
    struct snapshot_call *state = call->state;
    snapshot_reader_begin(&state->source, call->front->node, on_file_done);
    etcd_await_turn(call, PAUSE_MS, wait_for_file);
}

static void on_request(struct etcd_call *call, struct slice)
{
    struct snapshot_call *state = call->state;
    struct etcd_front *etcd = call->front->etcd;
    if (etcd_fail(call, etcd_rights_of_root(call)) ||
        etcd_fail(call, etcd->snapshots < SNAPSHOTS_MAX ? ETCD_OK : ETCD_ERR_TOO_MANY_REQUESTS)) {
        return;
    }
    etcd->snapshots++;
    *state = (struct snapshot_call){.call = call, .hash = EVP_MD_CTX_new()};
    if (state->hash == NULL || EVP_DigestInit_ex(state->hash, EVP_sha256(), NULL) != 1) {
        memory_exhausted("the state of SHA-256");
    }
    io_timer_init(&state->idle, on_idle);
    etcd_await_present_users(call, take_snapshot);
}

static void on_free(struct etcd_call *call)
{
    struct snapshot_call *state = call->state;
    struct front *front = call->front;
    if (state->call == NULL) {
        return;
    }
    snapshot_reader_close(&state->source);
    io_timer_cancel(front->io, &state->idle);
    EVP_MD_CTX_free(state->hash);
    front->etcd->snapshots--;
}

static const struct etcd_method method = {
    .path = "/etcdserverpb.Maintenance/Snapshot",
    .returns_stream = true,
    .state_size = sizeof(struct snapshot_call),
    .on_message = on_request,
    .on_room = read_on,
    .on_free = on_free,
};

const struct etcd_service etcd_snapshot_service = {&method, 1};
