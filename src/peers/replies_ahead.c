#include "peers/replies_ahead.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "node/node.h"
#include "peers/peers.h"
#include "protocol/peer/forward.h"

#include <stdlib.h>

enum {
    UNCONFIRMED_SIZE_MAX = 8 * LOAN_PIECE_MAX, /* Heartbeats share the connection. */
    STALL_MS = 1000, /* for which a follower may keep all writes waiting without any progress */
};

/* ---- the leader ---- */

/* The request's id is the number of the transfer, and its context the size of the chunk. */
static void on_confirmed(struct caller *caller, const struct request *request,
                         const struct result *result)
{
    struct ahead_sender *sender = CONTAINER_OF(caller, struct ahead_sender, caller);
    if (request->id != sender->number || sender->status != 0) {
        return;
    }
    if (result->reply.status != 0) {
        sender->status = result->reply.status == KV_ERR_FULL ? KV_ERR_FULL : KV_ERR_BUSY;
    }
    sender->confirmed_size += request->context;
    sender->progress_us = io_now_us(caller->node->io);
    caller->node->shared.more_work = true;
}

void replies_ahead_start(struct kvapp_node *node)
{
    caller_init(&node->peers->forwards.ahead.caller, node, on_confirmed);
}

/* A reply that fits is logged instead. */
static size_t reply_size_of(const struct request *request)
{
    return request->prepared->size > ANSWER_SIZE_MAX ? request->prepared->size : 0;
}

static void begin(struct ahead_sender *sender, const struct request *request, uint64_t size)
{
    /* A server that has long been silent fails immediately, however many scripts it has queued. */
    const struct inbound *inbound =
        inbound_of(sender->caller.node->peers, request->context, PEER_MESSAGES);
    sender->request = request;
    sender->size = size;
    sender->sent_size = sender->confirmed_size = sender->offset = 0;
    sender->progress_us = inbound == NULL ? 0 : inbound->received_us;
    sender->status = 0;
}

/* Sends the next chunk: first those of the reply, then those of the loans, which thereby end. */
static void send_chunk(struct ahead_sender *sender, struct loans *loans)
{
    const struct request *request = sender->request;
    const bool is_reply = sender->sent_size < reply_size_of(request);
    const struct loan none = {0};
    const struct loan loan = is_reply ? none : loans_first(loans);
    const size_t left = (is_reply ? request->prepared->size : loan.size) - sender->offset;
    const size_t size = least(left, LOAN_PIECE_MAX);
    struct buf bytes = {0};
    ahead_chunk_encode(&(struct ahead_chunk){.tag = request->tag,
                                             .size = sender->size,
                                             .offset = sender->sent_size,
                                             .loan = loan.number},
                       &bytes);
    if (is_reply) {
        buf_append(&bytes, request->prepared->data + sender->offset, size);
    } else {
        CHECK(loans_read(loans, loan.number, sender->offset, size, &bytes));
    }
    const struct request question = {.caller = &sender->caller,
                                     .id = sender->number,
                                     .context = size,
                                     .size = (uint32_t)bytes.size,
                                     .is_read = true};
    if (!ask_server(&question, request->context, buf_slice(&bytes))) {
        sender->status = KV_ERR_BUSY;
    }
    sender->sent_size += size;
    sender->offset = size == left ? 0 : sender->offset + size;
    buf_done(&bytes);
}

static bool is_stalled(const struct ahead_sender *sender)
{
    const struct kvapp_node *node = sender->caller.node;
    const uint64_t limit_ms = larger(STALL_MS, node->config.timing.election_min_ms);
    return io_now_us(node->io) > sender->progress_us + 1000 * limit_ms;
}

/* Ends the transfer, and returns its status. */
static int end(struct ahead_sender *sender, int status)
{
    sender->request = NULL;
    sender->number++;
    return status;
}

int replies_ahead_send(struct kvapp_node *node, const struct request *request, struct loans *loans)
{
    struct ahead_sender *sender = &node->peers->forwards.ahead;
    if (request == NULL) {
        return end(sender, KV_ERR_BUSY);
    }
    if (sender->request == NULL) {
        const uint64_t size = reply_size_of(request) + loans_size(loans);
        if (size == 0 || !level_is_spoken_by(&node->shared, request->context, LEVEL_AHEAD)) {
            return AHEAD_UNNEEDED;
        }
        begin(sender, request, size);
    }
    while (sender->status == 0 && sender->sent_size < sender->size &&
           sender->sent_size - sender->confirmed_size < UNCONFIRMED_SIZE_MAX &&
           peers_send_buffer(node->peers, request->context) != NULL) {
        send_chunk(sender, loans);
    }
    if (sender->status != 0) {
        return end(sender, sender->status);
    }
    if (sender->confirmed_size < sender->size) {
        return is_stalled(sender) ? end(sender, KV_ERR_BUSY) : AHEAD_PENDING;
    }
    if (reply_size_of(request) > 0) {
        buf_done(request->prepared);
    }
    return end(sender, 0);
}

/* ---- the follower ---- */

/* Returns the status of the confirmation. */
static int keep(struct kvapp_node *node, struct forwarded *forwarded,
                const struct ahead_chunk *chunk)
{
    /* A reply may be copied into the client's send buffer, whereas loans are streamed. */
    const uint64_t needed = chunk->loan == 0 ? 2 * chunk->size : chunk->size;
    if (forwarded->ahead == NULL && needed > memory_request_room(&node->memory) &&
        chunk->size > REPLY_ROOM_MIN) {
        return KV_ERR_FULL;
    }
    if (forwarded->ahead == NULL) {
        forwarded->ahead = memory_new(1, sizeof *forwarded->ahead);
        loans_init_for(&forwarded->ahead->loans, &node->machine.loans);
    }
    struct reply_ahead *ahead = forwarded->ahead;
    if (chunk->offset != ahead->size) {
        return KV_ERR_NOT_FOUND; /* A chunk was lost with a connection. */
    }
    ahead->size += chunk->bytes.size;
    if (chunk->loan != 0) {
        return loans_append(&ahead->loans, chunk->loan, chunk->bytes) ? 0 : KV_ERR_INVALID;
    }
    buf_append_slice(&ahead->reply, chunk->bytes);
    return 0;
}

int replies_ahead_take(struct kvapp_node *node, uint64_t from, uint64_t tag, struct slice command)
{
    struct ahead_chunk chunk;
    const int err = ahead_chunk_decode(command, &chunk);
    if (err != 0) {
        return err;
    }
    struct forwarded *forwarded = forward_find(node, chunk.tag);
    const bool is_expected =
        forwarded != NULL && forwarded->to == from && forwarded->client.is_script;
    const struct result result = {.reply.status = is_expected ? keep(node, forwarded, &chunk)
                                                              : KV_ERR_NOT_FOUND};
    forward_respond(&node->peers->forwards.caller, &(struct request){.id = tag, .context = from},
                    &result);
    return 0;
}

const struct result reply_without_room = {
    .reply.status = KV_ERR_FULL,
    .sentence = "this server has no memory for the reply, and the request had no effect: read less "
                "at a time, send it to the leader, or add memory",
    .is_out_of_memory = true,
};

bool replies_ahead_refuses_parts(struct kvapp_node *node, const struct forwarded *forwarded)
{
    /* An older leader also sends parts after a script's effects. */
    const bool has_no_effect = forwarded->client.is_read ||
                               (forwarded->client.is_script &&
                                level_is_spoken_by(&node->shared, forwarded->to, LEVEL_AHEAD));
    const size_t size = forwarded->parts.size + REPLY_SIZE_MAX; /* with the next part */
    /* The client's send buffer gets a copy, and both buffers grow by a quarter at a time. */
    return has_no_effect && forwarded->parts.size > REPLY_ROOM_MIN &&
           size + size / 2 > memory_request_room(&node->memory);
}

void replies_ahead_end(struct reply_ahead *ahead, struct request *request, bool has_succeeded)
{
    if (has_succeeded && ahead->reply.size > 0 && request->prepared == NULL) {
        request->prepared = memory_new(1, sizeof *request->prepared);
        buf_move(request->prepared, &ahead->reply);
    }
    if (has_succeeded) {
        loans_hand_over(&ahead->loans);
    }
    loans_done(&ahead->loans);
    buf_done(&ahead->reply);
    free(ahead);
}
