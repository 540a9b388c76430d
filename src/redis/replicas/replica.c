/* Sends the full sync and the replication stream to replicas, and disconnects lagging replicas. */
#include "redis/replicas/replica.h"

#include "base/address_list.h"
#include "base/amounts.h"
#include "base/memory.h"
#include "redis/client_state/cmd_client.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    WINDOW_SIZE = 1024 * 1024, /* bytes in the send buffer of a replica */
    KEEPALIVE_MS = 1000,
    BACKOFF_MS_MIN = 1000,
    BACKOFF_MS_MAX = 5 * 60 * 1000,
    BACKOFF_RESET_MS = 3 * BACKOFF_MS_MAX, /* without a dropped replica */
};

static struct replication *replication_of(const struct replica *replica)
{
    return replica->connection->front->redis->replication;
}

bool is_replica(const struct redis_connection *redis)
{
    return redis->replica != NULL && redis->replica->state != REPLICA_CONFIGURING;
}

struct replica *replica_of(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    if (redis->replica == NULL) {
        struct replica *replica = memory_new(1, sizeof *replica);
        list_init(&replica->link);
        replica->connection = connection;
        char peer[ADDRESS_SIZE_MAX];
        io_stream_peer(connection->stream, peer);
        if (strchr(peer, ':') != NULL) {
            address_host(peer, replica->host);
        }
        redis->replica = replica;
    }
    return redis->replica;
}

void replica_send(struct replica *replica, struct slice bytes)
{
    struct buf *out = connection_reply_begin(replica->connection);
    if (out != NULL) {
        buf_append_slice(out, bytes);
        connection_reply_end(replica->connection);
    }
}

/* ---- the end ---- */

static void release_copy(struct replica *replica)
{
    struct replication *replication = replication_of(replica);
    if (replica->copy != NULL) {
        replication->old_copies[replication->old_copy_count++] = replica->copy;
        replica->copy = NULL;
    }
}

/* Frees a part of the newest copy that is no longer sent. */
static void free_old_copy(struct replication *replication)
{
    if (full_sync_free_step(replication->old_copies[replication->old_copy_count - 1])) {
        replication->old_copy_count--;
        replication->copy_count--;
    }
}

static void leave(struct replica *replica)
{
    release_copy(replica);
    list_remove(&replica->link);
    replica->state = REPLICA_ENDED;
}

void replica_end(struct replica *replica)
{
    leave(replica);
    connection_end(replica->connection);
}

/* Doubles the delay if a full sync has begun since the previous drop, and that was recent. */
static void back_off(const struct front *front)
{
    struct replication *replication = front->redis->replication;
    struct copy_backoff *backoff = &replication->backoff;
    const uint64_t now_ms = front_now_ms(front);
    if (replication->full_syncs == backoff->full_syncs) {
        return;
    }
    const bool repeats = backoff->full_syncs > 0 && now_ms - backoff->dropped_ms < BACKOFF_RESET_MS;
    const uint64_t doubled_ms = larger(2 * backoff->delay_ms, BACKOFF_MS_MIN);
    *backoff = (struct copy_backoff){.dropped_ms = now_ms,
                                     .full_syncs = replication->full_syncs,
                                     .delay_ms = repeats ? least(doubled_ms, BACKOFF_MS_MAX) : 0};
    if (repeats) {
        TRACE(front->trace, TRACE_WARN,
              "replicas keep restarting their full sync; delaying the next one by %" PRIu64 " s",
              backoff->delay_ms / 1000);
    }
}

static void drop(struct replica *replica, const char *reason)
{
    const struct front *front = replica->connection->front;
    TRACE(front->trace, TRACE_WARN, "disconnecting replica %s:%u: %s", replica->host, replica->port,
          reason);
    replication_of(replica)->dropped++;
    if (!replica->options.is_rdb_only) {
        back_off(front);
    }
    leave(replica);
    connection_abort(replica->connection);
}

/* Returns how many bytes of the stream the replica has yet to get. */
static uint64_t unsent_size(const struct replica *replica)
{
    const struct backlog *backlog = &replication_of(replica)->stream.backlog;
    return replica->options.is_rdb_only ? 0 : backlog->end - replica->offset;
}

/* The largest write does not count. Otherwise one value could be too large for any replica. */
static bool is_too_far_behind(struct replica *replica)
{
    const struct front *front = replica->connection->front;
    const struct backlog *backlog = &replication_of(replica)->stream.backlog;
    uint64_t lag = unsent_size(replica);
    if (lag > backlog_size(front)) {
        lag -= backlog_largest_chunk(backlog, replica->offset);
    }
    return lag > backlog_size_max(front) ||
           output_limit_is_broken(&front->redis->kept.replica, lag > backlog_size(front) ? lag : 0,
                                  front_now_ms(front), &replica->behind_since_ms);
}

/* Returns why a replica that has joined must be disconnected, or NULL. */
static const char *find_problem(struct replica *replica)
{
    const struct front *front = replica->connection->front;
    const struct replication *replication = replication_of(replica);
    if (view_map(front->node) == NULL && !view_of(front->node).has_keys) {
        return "this server is loading a snapshot";
    }
    if (!replica->options.is_rdb_only && replica->generation != replication->stream.generation) {
        return "its replication stream has ended on this server";
    }
    const char *split_problem = replica_split_problem(replica);
    if (split_problem != NULL) {
        return split_problem;
    }
    if (is_too_far_behind(replica)) {
        return "it is too far behind. Raise the replica class of client-output-buffer-limit, or "
               "give this server more memory";
    }
    const bool holds_memory =
        replica->copy != NULL || unsent_size(replica) > backlog_size_max(front);
    if ((holds_memory && memory_is_needed(front->node)) ||
        (replica->copy != NULL && memory_must_drop_forks(front->memory))) {
        return "memory is low, and its full sync or unsent writes are using memory";
    }
    const uint64_t alive_ms = larger(replica->progress_ms, replica->connection->active_us / 1000);
    if (front_now_ms(front) > alive_ms + replication->timeout_ms) {
        return "it has not responded within repl-timeout";
    }
    return NULL;
}

/* Disconnects a replica that could not execute an unsent write. It still gets the bytes that were
 * sent, because the old primary of a takeover must see its +CONTINUE. */
static bool end_if_unable(struct replica *replica)
{
    const struct front *front = replica->connection->front;
    const uint32_t lacking =
        unsent_size(replica) == 0
            ? 0
            : replica_lacks(replica, replication_stream_needs(front, replica->offset));
    if (lacking == 0) {
        return false;
    }
    struct buf sentence = {0};
    replica_note_refusal(replica, lacking, &sentence);
    TRACE(front->trace, TRACE_WARN, "%.*s", SLICE_ARGS(buf_slice(&sentence)));
    buf_done(&sentence);
    replication_of(replica)->dropped++;
    replica_end(replica);
    return true;
}

/* ---- sending ---- */

static size_t room_of(const struct replica *replica)
{
    const uint64_t window = memory_share(replica->connection->front->memory, WINDOW_SIZE);
    return minus(window, send_buffer_size(&replica->connection->out));
}

static void keep_alive(struct replica *replica)
{
    const uint64_t now_ms = front_now_ms(replica->connection->front);
    if (now_ms >= replica->keepalive_ms && room_of(replica) > 0) {
        replica->keepalive_ms = now_ms + KEEPALIVE_MS;
        replica_send(replica, slice_of_string("\n"));
    }
}

static void send_copy(struct replica *replica)
{
    struct front *front = replica->connection->front;
    if (room_of(replica) == 0) {
        return;
    }
    if (full_sync_is_silent(replica->copy)) {
        keep_alive(replica);
    }
    struct slice bytes;
    const enum copy_result result = full_sync_next(replica->copy, &bytes);
    if (bytes.size > 0) {
        replica_send(replica, bytes);
    }
    replica->progress_ms = front_now_ms(front);
    node_wake(front->node);
    if (result == COPY_ACCEPTED) {
        handshake_accept_copy(replica);
    } else if (result == COPY_REFUSED) {
        handshake_refuse_copy(replica);
    } else if (result == COPY_LACKS_MEMORY) {
        drop(replica, "a value is too large to copy with the free memory of this server");
    } else if (result == COPY_COMPLETE && replica->options.is_rdb_only) {
        replica_end(replica);
    } else if (result == COPY_COMPLETE) {
        release_copy(replica);
        replica->state = replica->options.takes_eof_mark ? REPLICA_LOADING : REPLICA_ONLINE;
    }
}

static void send_stream(struct replica *replica)
{
    const struct backlog *backlog = &replication_of(replica)->stream.backlog;
    if (!replica->is_psync && room_of(replica) > 0) {
        replica->progress_ms = front_now_ms(replica->connection->front);
    }
    while (replica->offset < backlog->end && room_of(replica) > 0) {
        const struct slice bytes = backlog_at(backlog, replica->offset);
        replica_send(replica, bytes);
        replica->offset += bytes.size;
    }
}

static void step_replica(struct replica *replica)
{
    if (!connection_is_open(replica->connection) || replica->connection->ended) {
        leave(replica);
        return;
    }
    if (replica->state == REPLICA_JOINING) {
        keep_alive(replica);
        handshake_step(replica);
        return;
    }
    const char *problem = find_problem(replica);
    if (problem != NULL) {
        drop(replica, problem);
        return;
    }
    if (end_if_unable(replica)) {
        return;
    }
    if (replica->state == REPLICA_COPYING) {
        send_copy(replica);
    } else if (replica->state == REPLICA_ONLINE) {
        send_stream(replica);
    }
}

static void step_replicas(struct front *front)
{
    struct replication *replication = front->redis->replication;
    const uint64_t now_ms = front_now_ms(front);
    if (now_ms >= replication->timeout_read_ms) {
        replication->timeout_read_ms = now_ms + KEEPALIVE_MS;
        replication->timeout_ms = 1000 * kept_number(&front->redis->kept, "repl-timeout");
        for (struct list *at = replication->replicas.next; at != &replication->replicas;
             at = at->next) {
            replica_warn_of_indexes(REPLICA_OF(at));
        }
    }
    uint64_t needed_offset = UINT64_MAX;
    for (struct list *at = replication->replicas.next; at != &replication->replicas;) {
        struct replica *replica = REPLICA_OF(at);
        at = at->next;
        replication_note_replica(replica);
        step_replica(replica);
        if (replica->state != REPLICA_JOINING && replica->state != REPLICA_ENDED &&
            !replica->options.is_rdb_only) {
            needed_offset = least(needed_offset, replica->offset);
        }
    }
    replication->stream.needed_offset = needed_offset;
}

/* ---- hooks ---- */

static void step(struct front *front)
{
    struct replication *replication = front->redis->replication;
    replication_stream_step(front);
    if (!list_empty(&replication->replicas) || replication->stream.needed_offset != UINT64_MAX) {
        step_replicas(front);
    }
    if (replication->old_copy_count > 0) {
        free_old_copy(replication);
        node_wake(front->node);
    }
}

static enum redis_taken before(struct handler_call *call)
{
    if (!is_replica(call->redis) || strcmp(call->redis->request.form.row->name, "replconf") == 0) {
        return REDIS_NOT_HANDLED;
    }
    return WITH_ERROR(REDIS_REJECTED, call->writer, "ERR Replica can't interact with the keyspace");
}

static char listens(const struct redis_connection *redis)
{
    return is_replica(redis) ? 'S' : 0;
}

static bool may_listen(const struct redis_connection *redis, const struct account *account)
{
    return !is_replica(redis) ||
           ((redis->connection->has_logged_in || user_is_open(account->user)) &&
            replica_is_permitted(redis->replica, account));
}

static void closed(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    if (redis->replica != NULL) {
        leave(redis->replica);
        free(redis->replica);
        redis->replica = NULL;
    }
}

static void init(struct front *front)
{
    struct replication *replication = memory_new(1, sizeof *replication);
    front->redis->replication = replication;
    list_init(&replication->replicas);
    caller_init(&replication->caller, front->node, handshake_on_result);
    replication_stream_init(front);
}

static void done(struct front *front)
{
    struct replication *replication = front->redis->replication;
    while (replication->old_copy_count > 0) {
        free_old_copy(replication);
    }
    replication_stream_done(front);
    caller_done(&replication->caller);
    free(replication);
}

const struct redis_hooks replication_hooks = {
    .init = init,
    .step = step,
    .done = done,
    .reset = closed,
    .closed = closed,
    .listens = listens,
    .may_listen = may_listen,
    .watches = is_replica,
    .before = before,
};
