/*
 * Sends the large strings of replies. A reply has a gap for each one, and a loan that stands for it
 * (store/large_values/loans.h). The connection holds back what follows the gap, and accepts no
 * requests until all gaps are filled:
 *
 *     the client has read enough ─┬─ this server has the loan ──────────────────► next chunk
 *                                 └─ the leader has it ─► request ──► response ─► next chunk
 *
 * So a client needs memory for at most three chunks, however slowly it reads. If the server that
 * has the loan dies, the reply cannot be completed, and the connection is closed. A follower
 * therefore has its own loans for every write: see cluster/peers/forwarding/forward_loans.c and
 * cluster/peers/forwarding/replies_ahead.h.
 *
 * A string that is stored contiguously needs no chunks: the send buffer references the stored
 * value.
 */
#include "base/memory.h"
#include "cluster/peers/messages.h"
#include "redis/connection.h"
#include "redis/large_requests/reply_stream.h"
#include "redis/state/translate.h"
#include "server/connections/front.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "types/dump/dump.h"
#include "wire/peer_frames/forward.h"
#include "wire/peer_frames/script_request.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    TURN_PIECES_MAX = 16, /* of all clients in one turn, which takes a millisecond or two */
    QUESTIONS_MAX = 16,   /* without a response, so that pieces do not crowd out Raft's messages */
    RENEW_MS = 1000,
    RETRY_MS = 100,
};

/* The gaps in the replies of one connection. */
struct large_reply {
    struct list link; /* in large_replies.waiting */
    struct client_connection *connection;
    struct buf gaps; /* struct reply_gap, with positions for send_buffer_pass */
    size_t filled;   /* how many of them are filled */
    struct loan_writer writer;
    bool is_asking;
    uint64_t renewed_ms; /* when the loans were certainly there */
    uint64_t retry_ms;
};

struct large_replies {
    struct list waiting; /* struct large_reply; the first one has the next turn */
    struct caller caller;
    size_t question_count;
};

static size_t gap_count(const struct large_reply *reply)
{
    return reply->gaps.size / sizeof(struct reply_gap);
}

static struct reply_gap gap_at(const struct large_reply *reply, size_t index)
{
    struct reply_gap gap;
    memcpy(&gap, reply->gaps.data + index * sizeof gap, sizeof gap);
    return gap;
}

/* Sends what is before the next gap, and the head of its string. */
static void begin_gap(struct large_reply *reply)
{
    struct send_buffer *out = &reply->connection->out;
    const struct reply_gap gap = gap_at(reply, reply->filled);
    send_buffer_pass(out, gap.at);
    reply->writer = loan_put_head(&gap.loan, send_buffer_begin_ahead(out));
    send_buffer_end_ahead(out);
}

static void share_strings(struct client_connection *connection);

void large_replies_add(struct client_connection *connection, struct slice gaps)
{
    struct front *front = connection->front;
    struct redis_connection *redis = redis_of(connection);
    const bool is_new = redis->large_reply == NULL;
    if (is_new) {
        redis->large_reply = memory_new(1, sizeof *redis->large_reply);
        front->redis->frozen_reply_count++;
    }
    struct large_reply *reply = redis->large_reply;
    size_t moved = 0;
    for (size_t at = 0; at < gaps.size; at += sizeof(struct reply_gap)) {
        struct reply_gap gap;
        memcpy(&gap, gaps.data + at, sizeof gap);
        moved = at == 0 ? gap.at - send_buffer_hold(&connection->out, gap.at) : moved;
        gap.at -= moved;
        buf_append(&reply->gaps, &gap, sizeof gap);
    }
    if (is_new) {
        reply->connection = connection;
        reply->renewed_ms = front_now_ms(front);
        list_push_new(&front->redis->large_replies->waiting, &reply->link);
        begin_gap(reply);
        share_strings(connection);
    }
    if (redis->large_reply != NULL) {
        node_wake(front->node);
    }
}

void large_replies_drop(struct front *front, struct buf *gaps, size_t kept_size)
{
    for (; gaps->size > kept_size; gaps->size -= sizeof(struct reply_gap)) {
        struct reply_gap gap;
        memcpy(&gap, gaps->data + gaps->size - sizeof gap, sizeof gap);
        loans_end(front->loans, &gap.loan);
    }
}

/* A loan costs memory only after its key has changed, and then the trees are larger than the state.
 * Which loan causes that is not known, so all get an equal part. */
size_t large_replies_memory(const struct client_connection *connection)
{
    const struct memory_account *memory = connection->front->memory;
    const struct redis_connection *redis = redis_of(connection);
    if (redis->large_reply == NULL && redis->reply_stream == NULL) {
        return 0;
    }
    return reply_stream_memory(redis->reply_stream) +
           (memory->beside_state - memory->held) / connection->front->redis->frozen_reply_count;
}

static void forget(struct client_connection *connection)
{
    struct large_reply *reply = redis_of(connection)->large_reply;
    if (reply == NULL) {
        return;
    }
    large_replies_drop(connection->front, &reply->gaps, reply->filled * sizeof(struct reply_gap));
    list_remove(&reply->link);
    buf_done(&reply->gaps);
    free(reply);
    connection->front->redis->frozen_reply_count--;
    redis_of(connection)->large_reply = NULL;
}

static void give_up(struct large_reply *reply)
{
    struct client_connection *connection = reply->connection;
    TRACE(connection->front->trace, TRACE_WARN,
          "disconnecting client %s: node %" PRIu64 " did not send the rest of a large reply",
          connection_peer(connection).text, reply->writer.loan.server);
    forget(connection);
    connection_abort(connection);
}

/* Call it after adding the piece to the send buffer, ahead of the held bytes. */
static void end_piece(struct large_reply *reply, struct slice piece)
{
    struct client_connection *connection = reply->connection;
    struct buf *out = send_buffer_begin_ahead(&connection->out);
    loan_note_piece(&reply->writer, piece);
    const bool is_last = reply->writer.done == reply->writer.loan.size;
    if (is_last) {
        loan_put_tail(&reply->writer, out);
    }
    send_buffer_end_ahead(&connection->out);
    connection_mark_dirty(connection);
    redis_of(connection)->active_us = io_now_us(connection->front->io);
    if (is_last && ++reply->filled < gap_count(reply)) {
        begin_gap(reply);
    } else if (is_last) {
        send_buffer_pass(&connection->out, SIZE_MAX);
        forget(connection);
    }
}

/* Fills the next gaps, as long as their strings need no copy. */
static void share_strings(struct client_connection *connection)
{
    struct large_reply *reply;
    struct shared_slice shared;
    while ((reply = redis_of(connection)->large_reply) != NULL &&
           loans_share(connection->front->loans, &reply->writer.loan, &shared)) {
        send_buffer_share_ahead(&connection->out, shared);
        end_piece(reply, shared.bytes);
        shared_bytes_release(shared.owner);
    }
}

/* Returns what to read next: no bytes while the client has enough to read. */
static struct loan_question next_question(const struct large_reply *reply)
{
    const size_t left = reply->writer.loan.size - reply->writer.done;
    const bool has_room = send_buffer_size_ahead(&reply->connection->out) < 2 * LOAN_PIECE_MAX;
    return (struct loan_question){
        .number = reply->writer.loan.number,
        .last = gap_at(reply, gap_count(reply) - 1).loan.number,
        .offset = (uint32_t)reply->writer.done,
        .size = !has_room               ? 0
                : left < LOAN_PIECE_MAX ? (uint32_t)left
                                        : LOAN_PIECE_MAX,
    };
}

/* ---- requests that return large strings ---- */

static bool returns_large_string(const struct map *map, struct slice bytes)
{
    struct command command;
    if (script_is_request(bytes) || command_decode(bytes, &command) != 0 ||
        (operation_is_write(command.operation) && (command.options & OPTION_RETURN) == 0)) {
        return false;
    }
    struct command_keys keys;
    struct slice key;
    for (command_keys_begin(&keys, &command); command_keys_next(&keys, &key);) {
        struct item room;
        const struct item *item = map_find_stored(map, keys.database, key, &room);
        if (item != NULL && item->type == TYPE_LARGE_STRING) {
            return true;
        }
    }
    return false;
}

/* Checks the last `size` bytes of a batch's commands. */
static bool has_large_reply(const struct map *map, const struct pipeline_batch *batch, size_t size)
{
    if (size == 0) {
        return false;
    }
    struct command_iterator commands = command_iterator_of_batch(
        slice_of(batch->commands.data + batch->commands.size - size, size));
    for (struct slice one; command_next_encoded(&commands, &one);) {
        if (returns_large_string(map, one)) {
            return true;
        }
    }
    return false;
}

/* The log has only the effects of such a batch, so a follower could not make the reply itself. */
bool large_replies_expected(const struct redis_connection *redis)
{
    const struct front *front = redis->connection->front;
    const struct map *map = kv_map(view_keys(front->node));
    uint64_t large_strings = 0;
    for (unsigned i = 0; map != NULL && i < map->database_count && i < DATABASES; i++) {
        large_strings += map->databases[i].large_strings;
    }
    if (large_strings == 0 || view_is_leader(front->node)) {
        return false;
    }
    const struct pipeline_batch *batch = &redis->batch;
    const struct pipeline_batch *queued = &redis->transaction.queued;
    const bool was_checked = (batch->traits & TRAITS_OF_FORK) != 0 && batch->store_count > 1;
    return has_large_reply(map, batch,
                           was_checked ? redis->request.commands_size
                                       : pipeline_batch_commands_size(batch)) ||
           has_large_reply(map, queued, pipeline_batch_commands_size(queued));
}

/* ---- loans of this server ---- */

static void read_here(struct large_reply *reply, const struct loan_question *question,
                      uint64_t now_ms)
{
    struct loans *loans = reply->connection->front->loans;
    if (now_ms >= reply->renewed_ms + RENEW_MS) {
        loans_renew(loans, question->number, question->last);
        reply->renewed_ms = now_ms;
    }
    if (question->size == 0) {
        return;
    }
    struct client_connection *connection = reply->connection;
    struct buf *out = send_buffer_begin_ahead(&connection->out);
    if (loans_read(loans, question->number, question->offset, question->size, out)) {
        end_piece(reply, slice_after(buf_slice(out), out->size - question->size));
        share_strings(connection);
    } else {
        give_up(reply);
    }
}

/* ---- loans of another server ---- */

/* The other server was not reached. It keeps the loan for a while. */
static void ask_later(struct large_reply *reply)
{
    const uint64_t now_ms = front_now_ms(reply->connection->front);
    reply->retry_ms = now_ms + RETRY_MS;
    if (now_ms >= reply->renewed_ms + LOAN_SECONDS * 1000) {
        give_up(reply);
    }
}

/* The request's id is that of the connection, and its context the size of the piece. */
static void on_piece(struct caller *caller, const struct request *request,
                     const struct result *result)
{
    CONTAINER_OF(caller, struct large_replies, caller)->question_count--;
    struct redis_connection *redis = redis_find_client(front_of(caller->node), request->id);
    struct large_reply *reply = redis == NULL ? NULL : redis->large_reply;
    if (reply == NULL) {
        return;
    }
    const struct slice piece = result->reply.data;
    reply->is_asking = false;
    node_wake(caller->node);
    if (result->reply.status != 0 && result->reply.status != KV_ERR_NOT_FOUND) {
        ask_later(reply);
    } else if (result->reply.status != 0 || piece.size != request->context) {
        give_up(reply);
    } else {
        reply->renewed_ms = front_now_ms(front_of(caller->node));
        if (piece.size > 0) {
            buf_append_slice(send_buffer_begin_ahead(&reply->connection->out), piece);
            end_piece(reply, piece);
        }
    }
}

static void ask(struct large_replies *all, struct large_reply *reply,
                const struct loan_question *question)
{
    struct buf bytes = {0};
    loan_question_encode(question, &bytes);
    const struct request request = {
        .caller = &all->caller,
        .id = reply->connection->id,
        .context = question->size,
        .size = (uint32_t)bytes.size,
        .is_read = true,
    };
    if (ask_server(&request, reply->writer.loan.server, buf_slice(&bytes))) {
        reply->is_asking = true;
        all->question_count++;
    } else {
        ask_later(reply);
    }
    buf_done(&bytes);
}

/* ---- hooks ---- */

/* Does what is due for one connection. Returns false if that is nothing. */
static bool serve(struct large_replies *all, struct large_reply *reply, uint64_t now_ms)
{
    const struct loan_question question = next_question(reply);
    if (!connection_is_open(reply->connection)) {
        forget(reply->connection);
        return false;
    }
    if (question.size == 0 && now_ms < reply->renewed_ms + RENEW_MS) {
        return false;
    }
    if (loans_own(front_of(all->caller.node)->loans, &reply->writer.loan)) {
        read_here(reply, &question, now_ms);
        return true;
    }
    if (reply->is_asking || now_ms < reply->retry_ms || all->question_count == QUESTIONS_MAX) {
        return false;
    }
    ask(all, reply, &question);
    return true;
}

/* Connections that are served go to the end of the list, so that all have their turn. */
static void step(struct front *front)
{
    struct large_replies *all = front->redis->large_replies;
    if (list_empty(&all->waiting)) {
        return;
    }
    struct list unseen;
    struct list served;
    list_init(&unseen);
    list_init(&served);
    list_move(&unseen, &all->waiting);
    size_t count = 0;
    for (struct list *at = list_pop(&unseen); at != NULL; at = list_pop(&unseen)) {
        struct large_reply *reply = CONTAINER_OF(at, struct large_reply, link);
        const struct redis_connection *redis = redis_of(reply->connection);
        const bool is_served = count < TURN_PIECES_MAX && serve(all, reply, front_now_ms(front));
        count += is_served;
        if (redis->large_reply != NULL) {
            list_push(is_served ? &served : &all->waiting, at);
        }
    }
    list_move(&all->waiting, &served);
    if (count > 0) {
        node_wake(front->node);
    }
}

static void init(struct front *front)
{
    struct large_replies *all = memory_new(1, sizeof *all);
    list_init(&all->waiting);
    caller_init(&all->caller, front->node, on_piece);
    front->redis->large_replies = all;
}

static void done(struct front *front)
{
    caller_done(&front->redis->large_replies->caller);
    free(front->redis->large_replies);
}

const struct redis_hooks large_replies_hooks = {
    .init = init, .step = step, .done = done, .closed = forget};
