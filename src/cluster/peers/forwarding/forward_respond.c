/* The leader takes a request that another server has forwarded, and responds: see forward.c. */
#include "cluster/peers/forwarding/forward.h"

#include "base/limits.h"
#include "base/memory.h"
#include "cluster/interface/submit.h"
#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "cluster/reads/reads.h"
#include "cluster/requests/user_names.h"
#include "store/commands/check.h"
#include "store/commands/internal_call.h"
#include "store/encoding/command_row.h"
#include "store/executor/continuation.h"
#include "wire/peer_frames/forward.h"
#include "wire/peer_frames/script_request.h"

#include <stdlib.h>

void forward_respond(struct caller *caller, const struct request *request,
                     const struct result *result)
{
    struct kvapp_node *node = caller->node;
    struct send_buffer *out = peers_reply_buffer(node->peers, request->context);
    continuation_drop(state_machine_loans(&node->machine), &result->reply);
    if (out == NULL) {
        /* That server may still use an old connection from here, on which no response would ever
         * come. Close its own connection, so that both are made anew. */
        inbound_close(node->peers, request->context, PEER_MESSAGES);
        timeline_free(request->timeline);
        return;
    }
    const struct loans *loans = state_machine_loans(&node->machine);
    if (request->tag != 0 && (!list_empty(request->is_script ? &loans->of_scripts : &loans->lent) ||
                              result->reply.is_continued)) {
        /* The follower may wait until it has applied the entry: forward_loans.c. */
        reads_announce_commit(node, kv_applied_index(node_kv(node)));
    }
    char text[OUT_OF_MEMORY_SIZE];
    const char *sentence = result_sentence(result, text);
    struct forward_response response = {
        .tag = request->id,
        .reply = result->reply,
        .sentence = sentence == NULL ? slice_of(NULL, 0) : slice_of_string(sentence),
    };
    if (request->is_read && result->reply.is_continued) {
        /* The follower then executes the read itself. */
        response.reply = (struct reply){.status = KV_ERR_REPLY_TOO_LARGE};
    }
    if (request->prepared != NULL && request->tag != 0 && result->reply.status == 0) {
        /* A script that has only published messages also had an effect. */
        response.reply.count = larger(response.reply.count, 1);
    }
    if (request->timeline != NULL) {
        request_look_up(request, io_clock_us(node->io), request->timeline);
        response.steps = buf_slice(&request->timeline->steps);
    }
    if (response.reply.data.size > REPLY_SIZE_MAX) {
        struct buf copy = {0};
        if (request->prepared == NULL) {
            buf_append_slice(&copy, response.reply.data);
        }
        response.sentence = slice_of(NULL, 0);
        large_responses_add(&peers_outbound(node->peers, request->context)->large_responses,
                            &response, request->prepared != NULL ? request->prepared : &copy);
    } else {
        forward_response_encode(&response, send_buffer_begin(out));
        send_buffer_end(out);
    }
    timeline_free(request->timeline);
}

/* Answers a question for a piece of a loan, also if this server does not lead any more. */
static int send_piece(struct kvapp_node *node, uint64_t from, const struct forward_request *request)
{
    struct loan_question question;
    const int err = loan_question_decode(request->command, &question);
    if (err != 0) {
        return err;
    }
    struct loans *loans = state_machine_loans(&node->machine);
    struct buf piece = {0};
    loans_renew(loans, question.number, question.last);
    const bool exists = loans_read(loans, question.number, question.offset, question.size, &piece);
    const struct request asked = {.id = request->tag, .context = from};
    const struct result result = {
        .reply = {.status = exists ? 0 : KV_ERR_NOT_FOUND, .data = buf_slice(&piece)}};
    forward_respond(&node->peers->forwards.caller, &asked, &result);
    buf_done(&piece);
    return 0;
}

int forward_take_request(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct forward_request request;
    struct command command;
    bool is_read = false;
    bool is_etcd = false;
    int err = forward_request_decode(payload, &request);
    if (err == 0 && request.command.size == 1 && request.command.data[0] == FORWARD_REPLICAS) {
        forward_tell_replicas(node, from, request.tag);
        return 0;
    }
    if (err == 0 && request.command.size > 0 && request.command.data[0] == FORWARD_LOAN) {
        return send_piece(node, from, &request);
    }
    if (err == 0 && request.command.size > 0 && request.command.data[0] == FORWARD_AHEAD) {
        return replies_ahead_take(node, from, request.tag, request.command);
    }
    if (err == 0 && request.command.size > 0 && request.command.data[0] == FORWARD_ADMIN) {
        return forward_take_admin(node, from, request.tag, request.command);
    }
    const bool is_script = err == 0 && script_is_request(request.command);
    if (is_script) {
        err = script_request_check(request.command);
    } else if (err == 0) {
        err = command_decode(request.command, &command);
        if (err == 0) {
            is_read = !operation_is_write(command.operation);
            is_etcd = command_is_internal(&command);
            err = is_etcd || operation_has(command.operation, RUNS_UPLOAD)
                      ? command_check_logged(&command)
                      : command_check(&command);
        }
    }
    if (err != 0) {
        return err; /* No kvapp server sends such a request. */
    }
    const struct request taken = {
        .caller = &node->peers->forwards.caller,
        .id = request.tag,
        .context = from,
        .tag = request.term != 0 && !is_read ? request.tag : 0,
        .user = user_names_add(node->user_names, request.user),
        .reads = KVAPP_READS_LEADER,
        .is_read = is_read,
        .started_us = io_now_us(node->io),
        .timeline = request.is_traced ? timeline_new(io_now_us(node->io)) : NULL,
        .size = (uint32_t)request.command.size,
        .is_script = is_script,
        .waits_for_outcome = true,
        .takes_loans = true,
        .takes_stream = request.takes_stream,
        .has_large_reply = is_script || is_etcd,
    };
    /* Without this request, which may be larger than the limit of a server with little memory. */
    const bool is_busy = node_is_busy(node);
    request_accept(&taken);
    const bool is_late = request.term != 0 && request.term != raft_term(node->core.raft);
    if (node->shared.state != NODE_SERVING || !view_is_leader(node) || is_late) {
        request_fail(&taken, KV_ERR_NOT_LEADER, NULL);
    } else if (is_busy) {
        request_fail(&taken, KV_ERR_BUSY, NULL);
    } else if (request.has_users && !user_changes_are_known(node, request.users)) {
        request_fail(&taken, KV_ERR_BUSY,
                     "this server has not yet applied the latest change to the users: try again, "
                     "or use another server");
    } else {
        submit_here(&taken, request.command);
    }
    return 0;
}

/* ---- responses that exceed a frame ---- */

struct large_response {
    struct large_response *next;
    struct forward_response rest; /* what is not sent yet */
    struct buf data;
    struct buf steps;
};

void large_responses_add(struct large_responses *responses, const struct forward_response *response,
                         struct buf *data)
{
    struct large_response *added = memory_new(1, sizeof *added);
    *added = (struct large_response){.rest = *response, .data = *data};
    *data = (struct buf){0};
    buf_append_slice(&added->steps, response->steps);
    added->rest.steps = buf_slice(&added->steps);
    added->rest.reply.data = buf_slice(&added->data);
    struct large_response **end = &responses->first;
    while (*end != NULL) {
        end = &(*end)->next;
    }
    *end = added;
    responses->size += added->data.size;
}

static void remove_first(struct large_responses *responses)
{
    struct large_response *first = responses->first;
    responses->first = first->next;
    responses->size -= first->data.size;
    buf_done(&first->data);
    buf_done(&first->steps);
    free(first);
}

void large_responses_send(struct large_responses *responses, struct send_buffer *out)
{
    /* A full part counts as a large send, whose end always causes another turn. */
    while (responses->first != NULL && send_buffer_size(out) < FRAME_SIZE_MAX / 2) {
        struct forward_response part;
        const bool is_last = !forward_response_split(&responses->first->rest, &part);
        forward_response_encode(is_last ? &responses->first->rest : &part, send_buffer_begin(out));
        send_buffer_end(out);
        if (is_last) {
            remove_first(responses);
        }
    }
}

void large_responses_clear(struct large_responses *responses)
{
    while (responses->first != NULL) {
        remove_first(responses);
    }
}
