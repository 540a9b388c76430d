/*
 * Handles PSYNC and SYNC. The server first catches up with the leader, because the replica may come
 * from a server that is further ahead. After each call of KV.SOURCE it catches up again.
 *
 *     TAKEOVER, for FAILOVER ─► catch up ─► is the stream in step? ─► +CONTINUE or +FULLRESYNC
 *                                  ▲               │ no
 *                                  └──── START ◄───┘
 */
#include "redis/replicas/replica.h"

#include "cluster/interface/migration.h"
#include "store/encoding/reply_value.h"

#include <inttypes.h>
#include <stdio.h>

enum handshake_request { CATCHING_UP, STARTING, TAKING_OVER };

static void refuse(struct replica *replica, const char *prefix, struct slice sentence)
{
    struct buf text = {0};
    resp_error(&(struct resp_writer){.out = &text, .version = 2}, "%s%.*s", prefix,
               SLICE_ARGS(sentence));
    TRACE(replica->connection->front->trace, TRACE_WARN, "refused replica %s:%u: %.*s",
          replica->host, replica->port, SLICE_ARGS(sentence));
    replica_send(replica, buf_slice(&text));
    buf_done(&text);
    replica_end(replica);
}

/* ---- requests ---- */

static void submit(struct replica *replica, enum handshake_request kind)
{
    struct front *front = replica->connection->front;
    struct replication *replication = front->redis->replication;
    struct handshake *handshake = &replica->handshake;
    const struct request request = {
        .caller = &replication->caller, .id = replica->connection->id, .context = kind};
    handshake->is_submitting = true;
    handshake->is_current = false;
    if (kind == CATCHING_UP) {
        submit_barrier(request.caller, request.id, true);
        return;
    }
    char id[SOURCE_ID_SIZE + 1];
    replication_id_choose(front, id);
    if (kind == STARTING) {
        source_submit(request,
                      (const char *const[]){"start", id, replication->stream.source.id, NULL});
        return;
    }
    char offset[24];
    (void)snprintf(offset, sizeof offset, "%" PRIu64, handshake->offset);
    source_submit(request, (const char *const[]){"takeover", id, handshake->id, offset, NULL});
}

/* An error makes the old primary take writes again. So it gets none while a takeover may be logged,
 * or both sides would take writes. */
static void on_failed(struct replica *replica, const struct request *request,
                      const struct result *result)
{
    struct handshake *handshake = &replica->handshake;
    const int status = result->reply.status;
    const bool is_final = status == KV_ERR_REFUSED || status == KV_ERR_FULL;
    struct retry retry = {0}; /* A takeover has no deadline. */
    const bool is_unlogged = retry_after(&retry, request, status) != RETRY_NEVER;
    handshake->may_be_logged |= handshake->wants_takeover && !is_final && !is_unlogged;
    if (handshake->may_be_logged || (handshake->wants_takeover && !is_final)) {
        handshake->retry_ms = retry.due_ms;
        return;
    }
    /* After NOMASTERLINK, Redis tries again without falling back to SYNC. */
    refuse(
        replica, is_final ? "ERR " : "NOMASTERLINK ",
        slice_of_string(result->sentence != NULL ? result->sentence : kvapp_err_sentence(status)));
}

static void on_takeover_applied(struct replica *replica, const struct reply *reply)
{
    struct reader reader = reader_of(reply->data);
    struct reply_value value;
    if (reply_value_next(&reader, &value) && value.kind == VALUE_ERROR) {
        refuse(replica, "", value.bytes);
        return;
    }
    replica->handshake.wants_takeover = false;
    replica->handshake.may_be_logged = true;
    TRACE(replica->connection->front->trace, TRACE_INFO,
          "took over from the Redis server %s:%u at offset %" PRIu64
          ": the cluster now accepts writes",
          replica->host, replica->port, replica->handshake.offset);
}

void handshake_on_result(struct caller *caller, const struct request *request,
                         const struct result *result)
{
    const struct redis_connection *redis = redis_find_client(front_of(caller->node), request->id);
    if (redis == NULL || redis->replica == NULL || redis->replica->state != REPLICA_JOINING) {
        return;
    }
    struct replica *replica = redis->replica;
    replica->handshake.is_submitting = false;
    node_wake(caller->node);
    if (result->reply.status != 0) {
        on_failed(replica, request, result);
    } else if (request->context == TAKING_OVER) {
        on_takeover_applied(replica, &result->reply);
    } else {
        /* START fails only if another server was first, which is as good. */
        replica->handshake.is_current = request->context == CATCHING_UP;
    }
}

/* ---- the reply ---- */

static void join(struct replica *replica, enum replica_state state, uint64_t offset)
{
    struct front *front = replica->connection->front;
    replica->state = state;
    replica->generation = front->redis->replication->stream.generation;
    replica->offset = offset;
    replica->progress_ms = front_now_ms(front);
    node_wake(front->node);
}

static void resume(struct replica *replica)
{
    const struct front *front = replica->connection->front;
    struct replication *replication = front->redis->replication;
    const uint64_t offset = replica->handshake.offset;
    char line[SOURCE_ID_SIZE + 16];
    (void)snprintf(line, sizeof line, "+CONTINUE %s\r\n", replication->stream.source.id);
    replica_send(replica, slice_of_string(line));
    join(replica, REPLICA_ONLINE, offset);
    replica_forget_refusal(replica);
    replica->acked_offset = offset;
    replication->partial_syncs++;
    TRACE(front->trace, TRACE_INFO, "replica %s:%u resumes at offset %" PRIu64, replica->host,
          replica->port, offset);
}

static void send_full_resync(struct replica *replica)
{
    const struct replication *replication = replica->connection->front->redis->replication;
    char line[SOURCE_ID_SIZE + 48];
    (void)snprintf(line, sizeof line, "+FULLRESYNC %s %" PRIu64 "\r\n",
                   replication->stream.source.id, replica->offset);
    if (replica->is_psync) {
        replica_send(replica, slice_of_string(line));
    }
}

/* +FULLRESYNC makes Redis forget its offset, so it waits until the file is known to fit the
 * replica. But see on_failed. */
static void begin_copy(struct replica *replica)
{
    struct front *front = replica->connection->front;
    struct replication *replication = front->redis->replication;
    struct buf declaration = {0};
    join(replica, REPLICA_COPYING, replication->stream.backlog.end);
    if (replica->handshake.may_be_logged) {
        send_full_resync(replica);
    }
    replica_read_declaration(replica, &declaration);
    replica->copy = full_sync_new(front, &replica->options, buf_slice(&declaration));
    replication->copy_count++;
    buf_done(&declaration);
}

void handshake_accept_copy(struct replica *replica)
{
    const struct front *front = replica->connection->front;
    struct replication *replication = front->redis->replication;
    if (!replica->handshake.may_be_logged) {
        send_full_resync(replica);
    }
    replica_forget_refusal(replica);
    replica_warn_of_indexes(replica);
    replication->full_syncs++;
    replication->refused_partial_syncs += replica->handshake.id[0] != '\0';
    TRACE(front->trace, TRACE_INFO, "sending a full sync to replica %s:%u%s", replica->host,
          replica->port,
          replica->handshake.id[0] != '\0' ? ", whose position is not in the backlog" : "");
}

void handshake_refuse_copy(struct replica *replica)
{
    const struct loss *loss = full_sync_first_loss(replica->copy);
    struct buf sentence = {0};
    if (replica->options.is_rdb_only) {
        buf_print(&sentence,
                  "the file would lose %s: %s. `kvapp export` lists all losses, and "
                  "accepts them with --skip",
                  loss->name, loss->reason);
    } else {
        replica_note_refusal(replica, full_sync_unmet_needs(replica->copy), &sentence);
        buf_print(&sentence, " (it would lose %s: %s)", loss->name, loss->reason);
    }
    refuse(replica, replica->is_psync ? "NOMASTERLINK " : "ERR ", buf_slice(&sentence));
    buf_done(&sentence);
}

/* The old primary of a takeover must get +CONTINUE, even if it is then disconnected. */
static bool may_resume(const struct replica *replica)
{
    const struct front *front = replica->connection->front;
    const struct handshake *handshake = &replica->handshake;
    return !replica->options.is_rdb_only &&
           replication_stream_continues(front, handshake->id, handshake->offset) &&
           (handshake->may_be_logged ||
            replica_lacks(replica, replication_stream_needs(front, handshake->offset)) == 0);
}

/* A client that only fetches an RDB file does not retry, so it need not back off. */
static bool may_begin_copy(const struct replica *replica)
{
    const struct front *front = replica->connection->front;
    const struct replication *replication = front->redis->replication;
    const struct copy_backoff *backoff = &replication->backoff;
    return replication->copy_count < COPIES_MAX &&
           (replica->options.is_rdb_only ||
            (front_now_ms(front) >= backoff->dropped_ms + backoff->delay_ms &&
             !replica_was_just_refused(replica)));
}

void handshake_step(struct replica *replica)
{
    struct front *front = replica->connection->front;
    const struct replication *replication = front->redis->replication;
    const struct handshake *handshake = &replica->handshake;
    if (handshake->is_submitting || front_now_ms(front) < handshake->retry_ms ||
        !view_is_serving(front->node) || view_map(front->node) == NULL) {
        return;
    }
    const bool needs_stream = replica->is_psync || !replica->options.is_rdb_only;
    if (handshake->wants_takeover) {
        submit(replica, TAKING_OVER);
    } else if (!handshake->is_current) {
        submit(replica, CATCHING_UP);
    } else if ((view_map(front->node)->followed & FOLLOWED_PARTIAL) != 0) {
        refuse(replica, "NOMASTERLINK ", slice_of_string(kvapp_err_sentence(KV_ERR_INCOMPLETE)));
    } else if (replica_split_problem(replica) != NULL) {
        refuse(replica, "NOMASTERLINK ", slice_of_string(replica_split_problem(replica)));
    } else if (needs_stream &&
               (replication->stream.state != STREAM_IN_STEP ||
                (!replica->follows_splits &&
                 replication_id_has_moved_slots(front, replication->stream.source.id)))) {
        if (!replication_stream_awaits_checkpoint(front)) {
            submit(replica, STARTING);
        }
    } else if (may_resume(replica)) {
        resume(replica);
    } else if (may_begin_copy(replica)) {
        begin_copy(replica);
    }
}
