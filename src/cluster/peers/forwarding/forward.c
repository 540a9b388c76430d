/*
 * Forwards writes to the leader, since a Redis client may connect to any server. Reads are served
 * by the server itself (cluster/reads/reads.c), unless its state is old (reads_need_leader).
 *
 *     follower   forward_send ──request──► leader: queued, logged and applied like its clients' own
 *                the client's reply ◄──response── forward_respond
 *
 * Requests use this server's connection to the leader, and responses use the leader's connection to
 * this server. A request is sent only while both exist. If the leader has no connection for a
 * response, it closes the other one.
 *
 * If the other server does not lead or is busy, it says so. Then the command was certainly not
 * logged, and may be sent again.
 *
 * If the leader is lost before it responds, this server learns the outcome from its own log. The
 * request names the term in which it may be logged, and its entry has the request's tag:
 *
 *     the entry is applied ─► the client gets its reply
 *     an entry of a later term is applied, and the request's was not ─► it never will be, so the
 *                                                                       command may be sent again
 *
 * If the connection breaks but the leader is still up, this server sends a marker after the
 * request. The marker's entry shows whether the leader has received the request (struct
 * forward_marker).
 *
 * The client is told that the outcome is unknown only if none of this happens in time, or if a
 * snapshot has replaced these entries.
 *
 * The entry may be applied here before the leader responds, and the client then usually gets its
 * reply immediately. But the leader may hold the reply to a write that adds elements for blocked
 * clients (cluster/waits/held_replies.h). For such writes, this server only saves its own reply, in
 * case the leader is lost.
 */
#include "cluster/peers/forwarding/forward.h"

#include "base/memory.h"
#include "base/mutation.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "cluster/reads/reads.h"
#include "cluster/requests/user_names.h"
#include "log/entry.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "wire/peer_frames/forward.h"
#include "wire/peer_frames/script_request.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    SLOT_BITS = 20, /* of a tag: the lowest bits are the request's slot */
    SLOTS_MAX = FORWARDED_MAX,
    SLOTS_MIN = 64,
    CHECK_MS = 100,           /* how often deadlines are checked */
    HELD_MS = 1000,           /* for this server to apply a write: waits_until_applied */
    DEPOSED_TIMEOUT_MS = 500, /* for a response of the previous leader */
};

STATIC_CHECK((int)SLOTS_MAX == 1 << (int)SLOT_BITS, "a tag has room for each slot");

void forwards_done(struct forwards *forwards)
{
    free(forwards->slots);
    free(forwards->free_slots);
    *forwards = (struct forwards){0};
}

bool forwards_none(const struct kvapp_node *node)
{
    const struct forwards *forwards = &node->peers->forwards;
    return forwards->free_count == forwards->capacity;
}

/* ---- the server that the client is connected to ---- */

/* Gives a request a free slot. NULL: too many forwarded requests have no response yet. */
static struct forwarded *take_slot(const struct request *client, uint64_t to)
{
    struct kvapp_node *node = client->caller->node;
    struct forwards *forwards = &node->peers->forwards;
    if (forwards->free_count == 0 && forwards->capacity < SLOTS_MAX) {
        size_t capacity = forwards->capacity == 0 ? SLOTS_MIN : 2 * forwards->capacity;
        forwards->slots = memory_grow(forwards->slots, capacity * sizeof *forwards->slots);
        forwards->free_slots =
            memory_grow(forwards->free_slots, capacity * sizeof *forwards->free_slots);
        for (size_t i = capacity; i > forwards->capacity; i--) {
            forwards->slots[i - 1] = (struct forwarded){0};
            forwards->free_slots[forwards->free_count++] = (uint32_t)i - 1;
        }
        forwards->capacity = capacity;
    }
    if (forwards->free_count == 0) {
        return NULL;
    }
    const uint32_t slot = forwards->free_slots[--forwards->free_count];
    forwards->slots[slot] = (struct forwarded){
        .tag = forwards->next_count++ << SLOT_BITS | slot,
        .client = *client,
        .to = to,
        .skips = node->core.skip_count,
        .deadline_ms = forward_deadline_ms(node),
    };
    return &forwards->slots[slot];
}

bool forward_send_checked(const struct request *client, struct slice command, const uint64_t *users)
{
    struct kvapp_node *node = client->caller->node;
    struct forwarded *forwarded =
        forward_has_way(node) ? take_slot(client, node->core.leader) : NULL;
    if (forwarded == NULL) {
        return false;
    }
    struct send_buffer *out = peers_send_buffer(node->peers, node->core.leader);
    forwarded->term = raft_term(node->core.raft);
    forwarded->level = forward_missing_level(node, command, client->is_script);
    if (forwarded->level != 0) {
        forwarded->deadline_ms = 0;
        node->peers->forwards.check_ms = 0;
        return true; /* forward_expire ends the request in this turn. */
    }
    struct forward_request request = {
        .tag = forwarded->tag, .command = command, .term = forwarded->term};
    if (users != NULL) {
        request.has_users = true;
        request.users = *users;
    }
    if (client->user != 0) {
        request.user = user_names_find(node->user_names, client->user);
    }
    request.is_traced = client->is_traced;
    request.takes_stream = client->takes_stream && (client->is_read || !client->is_behind);
    forward_request_encode(&request, send_buffer_begin(out));
    send_buffer_end(out);
    request_note(client, STEP_FORWARDED, forwarded->to);
    return true;
}

bool ask_server(const struct request *request, uint64_t to, struct slice question)
{
    struct send_buffer *out = peers_send_buffer(request->caller->node->peers, to);
    const struct forwarded *forwarded = out == NULL ? NULL : take_slot(request, to);
    if (forwarded == NULL) {
        return false;
    }
    request_accept(request);
    const struct forward_request sent = {.tag = forwarded->tag, .command = question};
    forward_request_encode(&sent, send_buffer_begin(out));
    send_buffer_end(out);
    return true;
}

static void end(struct kvapp_node *node, struct forwarded *forwarded, const struct result *result)
{
    struct request client = forwarded->client;
    struct buf reply = forwarded->reply;
    struct buf parts = forwarded->parts;
    if (client.is_script && parts.size > 0 && result->reply.status == 0 &&
        result->reply.data.size == 0) {
        /* Hand the buffer over, so that the front can send a large reply without copying it. */
        client.prepared = memory_new(1, sizeof *client.prepared);
        buf_move(client.prepared, &parts);
    }
    if (forwarded->ahead != NULL) {
        replies_ahead_end(node, forwarded->ahead, result->reply.status == 0);
    }
    *forwarded = (struct forwarded){0};
    node->peers->forwards.free_slots[node->peers->forwards.free_count++] =
        (uint32_t)(forwarded - node->peers->forwards.slots);
    request_finish(&client, result);
    buf_done(&reply);
    buf_done(&parts);
}

struct forwarded *forward_find(const struct kvapp_node *node, uint64_t tag)
{
    const struct forwards *forwards = &node->peers->forwards;
    const size_t slot = tag & (SLOTS_MAX - 1);
    struct forwarded *forwarded = slot < forwards->capacity ? &forwards->slots[slot] : NULL;
    return forwarded != NULL && tag != 0 && forwarded->tag == tag ? forwarded : NULL;
}

/* Whether the log of this server will say what became of the request. */
static bool is_traceable(const struct forwarded *forwarded)
{
    return forwarded->term != 0 && !forwarded->client.is_read && !MUTATION(forward_again);
}

/* The leader will hardly respond any more. `deadline_ms` is for a request that is not traceable;
 * others wait for the log. */
static void give_up_leader(const struct kvapp_node *node, struct forwarded *forwarded,
                           uint64_t deadline_ms)
{
    forwarded->is_given_up = true;
    if (is_traceable(forwarded)) {
        deadline_ms = leader_deadline_ms(node, shared_now_ms(&node->shared)) -
                      state_machine_busy_ms(&node->machine);
    }
    if (forwarded->deadline_ms > deadline_ms) {
        forwarded->deadline_ms = deadline_ms;
    }
}

/* Keeps the leader's reply until this revision or the request's entry is applied here. */
static void keep_until(struct forwarded *forwarded, uint64_t revision, const struct reply *reply)
{
    forwarded->is_applied = true;
    forwarded->held_revision = revision;
    reply_encode(reply, &forwarded->reply);
}

/* Keeps the leader's reply if the request waits until this server has applied it. The count in the
 * reply to a script is that of its changes. */
static bool hold(struct kvapp_node *node, struct forwarded *forwarded, const struct reply *reply)
{
    if (!forwarded->client.waits_until_applied || forwarded->client.is_read || reply->status != 0 ||
        reply->revision <= kv_revision(node_kv(node)) ||
        (forwarded->client.is_script && reply->count == 0) || reads_need_leader(node)) {
        return false;
    }
    keep_until(forwarded, reply->revision, reply);
    forwarded->deadline_ms = state_machine_request_ms(&node->machine) + HELD_MS;
    return true;
}

/* Ends a request with the reply that was kept. */
static void end_applied(struct kvapp_node *node, struct forwarded *forwarded)
{
    struct result result = {0};
    CHECK(reply_decode(buf_slice(&forwarded->reply), &result.reply) == 0);
    end(node, forwarded, &result);
}

int forward_take_response(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct forward_response response;
    int err = forward_response_decode(payload, &response);
    if (err != 0) {
        return err;
    }
    if (response.tag == 0) {
        forward_extend(node, from);
    }
    struct forwarded *forwarded = forward_find(node, response.tag);
    if (forwarded == NULL || forwarded->to != from) {
        return 0;
    }
    if (!forward_response_join(&response, &forwarded->parts, &forwarded->response_size)) {
        const struct result *refusal = replies_ahead_check_room(node, forwarded, &response.reply);
        if (refusal != NULL) {
            end(node, forwarded, refusal);
        }
        return forwarded->parts.size > 2 * (size_t)FORK_REPLY_SIZE_MAX ? KV_ERR_MALFORMED : 0;
    }
    if (response.reply.status == KV_ERR_OUTCOME_UNKNOWN && is_traceable(forwarded)) {
        give_up_leader(node, forwarded, 0);
        return 0;
    }
    if (response.reply.status == KV_ERR_STOPPED) {
        response.reply.status = KV_ERR_NOT_LEADER; /* It was not logged, and another one leads. */
    }
    const bool expects_loans =
        is_traceable(forwarded) && forward_expects_loans(node, forwarded, &response.reply);
    if (forwarded->client.is_script && response.reply.data.data == forwarded->parts.data) {
        response.reply.data = slice_of(NULL, 0); /* The request gets the buffer when it ends. */
    }
    char text[256];
    const struct slice sentence = response.sentence;
    (void)snprintf(text, sizeof text, "%.*s", (int)sentence.size, (const char *)sentence.data);
    const struct result result = {.reply = response.reply,
                                  .sentence = sentence.size == 0 ? NULL : text};
    if (forwarded->client.is_traced) {
        timeline_add_remote(forwarded->client.timeline, response.steps, io_now_us(node->io));
    }
    request_note(&forwarded->client, STEP_LEADER_ANSWERED, from);
    if (expects_loans) {
        keep_until(forwarded, UINT64_MAX, &response.reply);
        give_up_leader(node, forwarded, 0);
    } else if ((response.reply.data.size >= LOAN_SIZE || response.reply.is_continued) &&
               is_traceable(forwarded) &&
               forward_prefers_own_reply(node, forwarded, &response.reply)) {
        if (forwarded->has_loans && response.reply.is_continued) {
            forwarded->deadline_ms = state_machine_request_ms(&node->machine) + REQUEST_TIMEOUT_MS;
        } else if (forwarded->has_loans) {
            give_up_leader(node, forwarded, 0);
        } else {
            end_applied(node, forwarded);
        }
    } else if (!hold(node, forwarded, &response.reply)) {
        end(node, forwarded, &result);
    }
    return 0;
}

/* Whether the write may store something for which clients wait. */
static bool may_be_held(struct slice command)
{
    struct command_iterator commands = command_iterator_of_encoded(command);
    for (struct slice one; command_next_encoded(&commands, &one);) {
        if (operation_has(one.data[0], MAY_WAKE)) {
            return true;
        }
    }
    return false;
}

bool forward_is_pending(const struct kvapp_node *node, struct slice payload)
{
    struct forwarded_command logged;
    return forwarded_command_decode(payload, &logged) == 0 &&
           forward_find(node, logged.tag) != NULL;
}

const struct caller *forward_applied(struct kvapp_node *node, struct slice payload,
                                     const struct reply *reply)
{
    struct forwarded_command logged;
    CHECK(forwarded_command_decode(payload, &logged) == 0);
    if (logged.tag == 0 && replies_ahead_take_logged(node, logged.answer)) {
        forward_extend_logged(node);
    }
    struct forwarded *forwarded = forward_find(node, logged.tag);
    if (forwarded == NULL) {
        return NULL;
    }
    const struct caller *caller = forwarded->client.caller;
    struct result result = {.reply = *reply};
    if (forwarded->client.is_script) {
        result.reply.data = reply->status == 0 ? logged.answer : slice_of(NULL, 0);
    }
    if (forwarded->held_revision != 0) {
        forward_take_own_reply(node, forwarded, reply);
        request_note(&forwarded->client, STEP_APPLIED, node->config.id);
        end_applied(node, forwarded);
    } else if (forwarded->client.is_script && reply->status == 0 && logged.answer.size == 0 &&
               (forwarded->ahead == NULL || !forwarded->ahead->is_complete)) {
        forwarded->is_applied = true; /* The leader knows the answer. */
    } else if ((may_be_held(logged.command) || forwarded->client.is_traced) &&
               forward_leader_answers(node, forwarded)) {
        forwarded->is_applied = true;
        reply_encode(&result.reply, &forwarded->reply);
        if (forwarded->client.is_script) {
            struct forwards *forwards = &node->peers->forwards;
            forwards->kept_scripts[forwards->kept_script_count++ % KEPT_SCRIPTS_MAX] = logged.tag;
        }
    } else {
        request_note(&forwarded->client, STEP_APPLIED, node->config.id);
        end(node, forwarded, &result);
    }
    return caller;
}

void forward_release_scripts(struct kvapp_node *node)
{
    struct forwards *forwards = &node->peers->forwards;
    for (size_t i = 0; i < forwards->kept_script_count && i < KEPT_SCRIPTS_MAX; i++) {
        struct forwarded *forwarded = forward_find(node, forwards->kept_scripts[i]);
        if (forwarded != NULL) {
            request_note(&forwarded->client, STEP_APPLIED, node->config.id);
            end_applied(node, forwarded);
        }
    }
    forwards->kept_script_count = 0;
}

static void end_refused(struct kvapp_node *node, struct forwarded *forwarded)
{
    char sentence[LEVEL_SENTENCE_SIZE];
    const struct raft_member *leader = node_member(&node->core, forwarded->to);
    const bool is_known =
        leader != NULL && level_explain(node, leader, forwarded->level, sentence, sizeof sentence);
    /* If the leader is new enough by now, or another one leads, the client can try again. */
    const struct result result = {
        .reply.status = is_known ? KV_ERR_REFUSED : KV_ERR_BUSY,
        .sentence = is_known ? sentence : NULL,
    };
    end(node, forwarded, &result);
}

/* The request was certainly not logged, or is a read, so it may be sent again. */
static void end_to_send_again(struct kvapp_node *node, struct forwarded *forwarded)
{
    const struct result result = {.reply.status = KV_ERR_NOT_LEADER};
    forwarded->client.term = forwarded->term;
    end(node, forwarded, &result);
}

/* Ends the requests whose deadline is at or before `until_ms`, and those that could not be sent. */
static void end_expired(struct kvapp_node *node, uint64_t until_ms, const char *sentence)
{
    for (size_t i = 0; i < node->peers->forwards.capacity && !forwards_none(node); i++) {
        struct forwarded *forwarded = &node->peers->forwards.slots[i];
        if (forwarded->tag != 0 && forwarded->level != 0) {
            end_refused(node, forwarded);
        } else if (forwarded->reply.size > 0 &&
                   (forwarded->deadline_ms <= until_ms ||
                    (forwarded->held_revision == 0
                         ? !forward_leader_answers(node, forwarded)
                         : forwarded->held_revision <= kv_revision(node_kv(node))))) {
            end_applied(node, forwarded);
        } else if (forwarded->client.is_read && forwarded->deadline_ms <= until_ms) {
            end_to_send_again(node, forwarded);
        } else if (forwarded->tag != 0 && forwarded->deadline_ms <= until_ms) {
            const struct result result = {
                .reply.status = MUTATION(forward_again)     ? KV_ERR_NOT_LEADER
                                : MUTATION(unknown_as_busy) ? KV_ERR_BUSY
                                                            : KV_ERR_OUTCOME_UNKNOWN,
                .sentence = sentence,
            };
            end(node, forwarded, &result);
        }
    }
}

static const char lost_sentence[] = "the leader was lost or did not reply, outcome unknown: the "
                                    "write may or may not have taken effect";

/* Whether this server would know by now if the request's entry was applied. Otherwise a snapshot
 * may have replaced it, or the leader has yet to send the answer. */
static bool is_missing(const struct kvapp_node *node, const struct forwarded *forwarded)
{
    return forwarded->tag != 0 && is_traceable(forwarded) && !forwarded->is_applied &&
           forwarded->skips == node->core.skip_count;
}

/* Ends the requests that were not logged in their term, which is over. They may be sent again. */
static void end_unlogged(struct kvapp_node *node)
{
    struct forwards *forwards = &node->peers->forwards;
    if (forwards->term == node->core.applied_term) {
        return;
    }
    forwards->term = node->core.applied_term;
    for (size_t i = 0; i < forwards->capacity && !forwards_none(node); i++) {
        struct forwarded *forwarded = &forwards->slots[i];
        if (is_missing(node, forwarded) && forwarded->term < forwards->term) {
            end_to_send_again(node, forwarded);
        }
    }
}

/* ---- requests that were lost with a connection ---- */

static uint64_t next_tag(const struct forwards *forwards)
{
    return forwards->next_count << SLOT_BITS;
}

static void on_marker_result(struct caller *caller, const struct request *request,
                             const struct result *result)
{
    struct forwards *forwards = &caller->node->peers->forwards;
    struct forward_marker *marker = &forwards->markers[request->is_script];
    marker->is_sent = false;
    if (result->reply.status == 0) { /* Otherwise find_lost sends another one. */
        marker->revision = result->reply.revision;
    }
}

/* Sends a request without effect behind those that may be lost. Its entry shows which of them have
 * reached the leader: see struct forward_marker. */
static void send_marker(struct kvapp_node *node, bool is_script)
{
    struct forwards *forwards = &node->peers->forwards;
    struct forward_marker *marker = &forwards->markers[is_script];
    struct buf command = {0};
    if (is_script) {
        script_encode_empty(&command);
    } else {
        buf_append_slice(&command, command_encoded_purge());
    }
    const struct request request = {
        .caller = &forwards->markers_caller,
        .size = (uint32_t)command.size,
        .is_script = is_script,
    };
    *marker = (struct forward_marker){
        .lost_tag = marker->lost_tag,
        .tag = next_tag(forwards),
        .term = raft_term(node->core.raft),
        .is_sent = true,
    };
    request_accept(&request);
    if (!forward_send(&request, buf_slice(&command))) {
        request_release(&request);
        marker->is_sent = false;
    }
    buf_done(&command);
}

/* The marker is applied, and so is each request before it that has reached the leader. */
static void end_lost(struct kvapp_node *node, bool are_scripts)
{
    struct forwards *forwards = &node->peers->forwards;
    struct forward_marker *marker = &forwards->markers[are_scripts];
    for (size_t i = 0; i < forwards->capacity; i++) {
        struct forwarded *forwarded = &forwards->slots[i];
        if (is_missing(node, forwarded) && forwarded->tag < marker->tag &&
            forwarded->term == marker->term && forwarded->client.is_script == are_scripts) {
            end_to_send_again(node, forwarded);
        }
    }
    if (marker->tag >= marker->lost_tag) {
        marker->lost_tag = 0;
    }
    marker->revision = 0;
}

static void find_lost(struct kvapp_node *node, bool may_send)
{
    for (int is_script = 0; is_script <= 1; is_script++) {
        const struct forward_marker *marker = &node->peers->forwards.markers[is_script];
        if (marker->revision != 0 && marker->revision <= kv_revision(node_kv(node))) {
            end_lost(node, is_script);
        }
        if (may_send && marker->lost_tag != 0 && !marker->is_sent && marker->revision == 0 &&
            forward_has_way(node)) {
            send_marker(node, is_script);
        }
    }
}

void forward_lost(struct kvapp_node *node, uint64_t id)
{
    for (size_t i = 0; i < node->peers->forwards.capacity && !forwards_none(node); i++) {
        struct forwards *forwards = &node->peers->forwards;
        struct forwarded *forwarded = &forwards->slots[i];
        if (forwarded->tag == 0 || forwarded->to != id) {
            continue;
        }
        forwards->markers[forwarded->client.is_script].lost_tag = next_tag(forwards);
        forwards->check_ms = 0;
        if (forwarded->client.caller == &forwards->markers_caller) {
            end_to_send_again(node, forwarded);
        } else {
            give_up_leader(node, forwarded, 0);
        }
    }
}

/* If another server leads now, the previous leader will hardly respond any more. */
static void cap_deadlines(struct kvapp_node *node)
{
    uint64_t deadline_ms = state_machine_request_ms(&node->machine) + DEPOSED_TIMEOUT_MS;
    for (size_t i = 0; i < node->peers->forwards.capacity; i++) {
        struct forwarded *forwarded = &node->peers->forwards.slots[i];
        if (forwarded->tag != 0 && node->core.leader != 0 && forwarded->to != node->core.leader) {
            give_up_leader(node, forwarded, deadline_ms);
        }
    }
}

void forward_expire(struct kvapp_node *node)
{
    uint64_t now_ms = shared_now_ms(&node->shared);
    end_unlogged(node);
    if (forwards_none(node)) {
        node->peers->forwards.markers[0].lost_tag = 0;
        node->peers->forwards.markers[1].lost_tag = 0;
        return;
    }
    const bool is_check = now_ms >= node->peers->forwards.check_ms;
    find_lost(node, is_check);
    if (is_check) {
        node->peers->forwards.check_ms = now_ms + CHECK_MS;
        cap_deadlines(node);
        end_expired(node, state_machine_request_ms(&node->machine), lost_sentence);
    }
}

void forward_stop(struct kvapp_node *node)
{
    end_expired(node, UINT64_MAX,
                "this server is shutting down, outcome unknown: the write may or may not have "
                "taken effect");
}

void forwards_start(struct kvapp_node *node, uint64_t random)
{
    struct forwards *forwards = &node->peers->forwards;
    caller_init(&forwards->caller, node, forward_respond);
    forwards->caller.has_many_clients = true;
    caller_init(&forwards->markers_caller, node, on_marker_result);
    forward_admin_start(node);
    forwards->next_count = (random >> SLOT_BITS) / 2 + 1;
}
