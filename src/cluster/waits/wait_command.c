/* Sends the commands of blocked clients, and handles their results: see waits.h. */
#include "cluster/cluster_clock.h"
#include "cluster/interface/submit.h"
#include "cluster/node.h"
#include "cluster/reads/reads.h"
#include "cluster/waits/own_wait.h"
#include "cluster/waits/waits.h"
#include "store/commands/call.h"
#include "store/commands/waits.h"
#include "store/encoding/reply_value.h"
#include "store/tree/item.h"

enum { LEADER_TIME_MS = 1000 /* how long a client whose time is up waits for a leader's answer */ };

/* The client's time is up, and there is nothing for it. */
static void finish_without_element(struct kvapp_node *node, struct own_wait *wait)
{
    const struct result nothing = waits_nothing(node_kv(node));
    own_wait_forget(node, wait);
    own_wait_finish(node->waits, wait, &nothing);
}

/* ---- sending the command ---- */

/*
 * Encodes the command for the leader. `last` is the wait's id, by which the leader finds the wait
 * in its queue. A final command has none, so the leader logs it even if it would find nothing. A
 * command that has found nothing before is sent again with one key only, which has an element now.
 */
static void make_command(const struct own_wait *wait, struct buf *out)
{
    struct command command;
    CHECK(command_decode(buf_slice(&wait->command), &command) == 0);
    command.last = wait->is_final ? 0 : command.last;
    if (wait->found_nothing) {
        command_with_key(&command, wait->key, out);
    } else {
        command_encode(&command, out);
    }
}

/* Returns false if no leader can take the command now. */
static bool send_command(struct kvapp_node *node, struct own_wait *wait)
{
    struct buf command = {0};
    make_command(wait, &command);
    const struct request request = {
        .caller = &node->waits->caller,
        .id = wait->id,
        .tag = wait->request.tag,
        .user = wait->request.user,
        .started_us = io_now_us(node->io),
        .size = (uint32_t)command.size,
        .waits_for_outcome = true,
        .has_large_reply = true,
        .takes_stream = wait->request.takes_stream,
    };
    const bool is_sent = submit_has_route(&request);
    if (is_sent) {
        if (!node_leads(node)) {
            request_note(&wait->request, STEP_FORWARDED, node->core.leader);
        }
        wait->state = WAIT_SENT;
        request_accept(&request);
        submit_anywhere(request, buf_slice(&command));
    }
    buf_done(&command);
    return is_sent;
}

void waits_send_unsent(struct kvapp_node *node)
{
    struct waits *waits = node->waits;
    struct list later;
    bool is_reached = true;
    list_init(&later);
    if (!list_empty(&waits->paused) && waits->retry_ms <= shared_now_ms(&node->shared)) {
        list_move(&waits->unsent, &waits->paused);
    }
    for (size_t sent = 0; is_reached && !list_empty(&waits->unsent);) {
        if (sent == TURN_WAITS_MAX) {
            node->shared.more_work = true;
            break;
        }
        struct own_wait *wait = CONTAINER_OF(waits->unsent.next, struct own_wait, link);
        list_remove(&wait->link);
        const bool is_early = wait->awaited_revision > kv_revision(node_kv(node));
        is_reached = is_early || send_command(node, wait);
        sent += !is_early;
        if (is_early || !is_reached) {
            list_push(&later, &wait->link);
        }
    }
    list_move(&later, &waits->unsent);
    list_move(&waits->unsent, &later);
}

/* The command was certainly not logged. */
static void send_again(struct kvapp_node *node, struct own_wait *wait)
{
    if (node->shared.state != NODE_SERVING) {
        own_wait_fail(node, wait, KV_ERR_STOPPED);
        return;
    }
    if (list_empty(&node->waits->paused)) {
        node->waits->retry_ms = shared_now_ms(&node->shared) + node->config.timing.heartbeat_ms;
    }
    wait->state = WAIT_UNSENT;
    own_wait_move(&node->waits->paused, wait);
}

/* ---- asking for the present state ---- */

/* Lets the server ask for the present state before it decides about the wait. */
static void check(struct kvapp_node *node, struct own_wait *wait)
{
    own_wait_forget(node, wait);
    list_remove(&wait->link);
    wait->state = WAIT_CHECKED;
    submit_barrier(&node->waits->caller, wait->id, true);
}

void own_wait_time_out(struct kvapp_node *node, struct own_wait *wait)
{
    const uint64_t now_ms = shared_now_ms(&node->shared);
    const uint64_t leader_ms = leader_deadline_ms(node, now_ms);
    const uint64_t until_ms = now_ms + LEADER_TIME_MS;
    wait->is_timed_out = true;
    heap_remove(&node->waits->deadlines, &wait->deadline);
    heap_push(&node->waits->deadlines, &wait->deadline,
              leader_ms < until_ms ? leader_ms : until_ms);
}

/* Lets the leader execute the command once more, without waiting. */
static void send_final(struct kvapp_node *node, struct own_wait *wait)
{
    wait->is_final = true;
    wait->state = WAIT_UNSENT;
    own_wait_move(&node->waits->unsent, wait);
    node->shared.more_work = true;
}

void own_wait_check_at_end(struct kvapp_node *node, struct own_wait *wait)
{
    own_wait_time_out(node, wait);
    if (wait->state == WAIT_CHECKED || wait->is_final) {
        return;
    }
    if (reads_need_leader(node)) {
        /* This server would not have the present state in time. */
        own_wait_forget(node, wait);
        own_wait_set_blocked(node->waits, wait,
                             false); /* Any of the keys may have an element by now. */
        wait->awaited_revision = 0;
        send_final(node, wait);
    } else {
        check(node, wait);
    }
}

/* The command has found nothing: the leader will say when there is something. */
static void queue(struct kvapp_node *node, struct own_wait *wait, uint64_t revision)
{
    if (node->shared.state != NODE_SERVING) {
        own_wait_fail(node, wait, KV_ERR_STOPPED);
    } else if (wait->is_timed_out) {
        own_wait_check_at_end(node, wait);
    } else {
        request_note(&wait->request, STEP_FOUND_NOTHING, node->core.leader);
        wait->state = WAIT_QUEUED;
        own_wait_set_blocked(node->waits, wait, true);
        wait->awaited_revision = revision;
        if (!wait->is_queued) {
            own_wait_move(&node->waits->untold, wait);
            node->shared.more_work = true;
        }
    }
}

/* Returns the place of the first key that has something for the client, or that of no key. */
static uint32_t find_key(struct kvapp_node *node, const struct own_wait *wait, uint32_t count,
                         enum group_state *ret_state)
{
    struct command command;
    struct command_keys keys;
    struct slice key;
    uint32_t place = 0;
    bool is_other;
    CHECK(command_decode(buf_slice(&wait->command), &command) == 0);
    const unsigned type = call_row(command.number)->waits_for;
    if (type == TYPE_STREAM) {
        return (uint32_t)features_waits()->find_stream(kv_store(node_kv(node)),
                                                       buf_slice(&wait->command),
                                                       cluster_clock_now_ms(node), ret_state);
    }
    for (command_keys_begin(&keys, &command); place < count; place++) {
        CHECK(command_keys_next(&keys, &key));
        if (wait_element_count(kv_store(node_kv(node)), keys.database, key, type, &is_other) > 0) {
            *ret_state = GROUP_HAS_ENTRIES;
            break;
        }
    }
    return place;
}

/* This server has the present state. */
static void decide(struct kvapp_node *node, struct own_wait *wait)
{
    enum group_state state = GROUP_HAS_NOTHING;
    const uint32_t place = find_key(node, wait, own_wait_keys(wait), &state);
    const bool has_element = state == GROUP_HAS_ENTRIES;
    if (state == GROUP_LOST_STREAM || state == GROUP_LOST) {
        own_wait_finish_with_error(
            node, wait,
            slice_of_string(state == GROUP_LOST ? wait_lost_group_text : wait_lost_stream_text));
    } else if (wait->meets_wrong_type && !wait->has_wrong_source) {
        own_wait_finish_with_error(node, wait, buf_slice(&wait->error));
    } else if (has_element && wait->is_timed_out) {
        own_wait_set_blocked(node->waits, wait, true);
        wait->key = place;
        send_final(node, wait);
    } else if (wait->is_timed_out) {
        finish_without_element(node, wait);
    } else {
        wait->meets_wrong_type = false;
        wait->has_wrong_source = false;
        buf_clear(&wait->error);
        queue(node, wait, 0);
    }
}

/* ---- answers ---- */

/* Whether the command moves its element to another key. */
static bool has_destination(const struct own_wait *wait)
{
    struct command command;
    CHECK(command_decode(buf_slice(&wait->command), &command) == 0);
    return command_row_fixed_keys(call_row(command.number)).last > 0;
}

/* WRONGTYPE does not say which key it is about. If the source has an element, it is about the
 * destination. That must be noted now: the next client in the queue will take the element. A server
 * that does not apply the entry in time blames the destination, as the source was just a list. */
void own_wait_refused(struct kvapp_node *node, struct own_wait *wait)
{
    enum group_state state = GROUP_HAS_NOTHING;
    wait->has_wrong_source = has_destination(wait) && find_key(node, wait, 1, &state) != 0;
}

/* The command was refused although the client had waited. In Redis, a client that waits for a list
 * ignores keys with values of other types, unless one is its destination. */
static void take_error(struct kvapp_node *node, struct own_wait *wait, const struct result *result)
{
    struct reader reader = reader_of(result->reply.data);
    struct reply_value error;
    struct command command;
    CHECK(reply_value_next(&reader, &error));
    CHECK(command_decode(buf_slice(&wait->command), &command) == 0);
    const struct command_row *row = call_row(command.number);
    const bool is_wrong_type = slice_has_prefix(error.bytes, slice_of_string("WRONGTYPE"));
    wait->is_queued = false; /* The leader took the error for the end. */
    if (row->waits_for == TYPE_STREAM && is_wrong_type) {
        own_wait_finish_with_error(node, wait, slice_of_string(wait_lost_stream_text));
    } else if (row->waits_for == TYPE_STREAM &&
               slice_has_prefix(error.bytes, slice_of_string("NOGROUP"))) {
        own_wait_finish_with_error(node, wait, slice_of_string(wait_lost_group_text));
    } else if (is_wrong_type && !wait->is_final && !has_destination(wait)) {
        queue(node, wait, result->reply.revision);
    } else if (!is_wrong_type || wait->is_final || reads_need_leader(node)) {
        own_wait_finish(node->waits, wait, result);
    } else {
        wait->meets_wrong_type = true;
        buf_clear(&wait->error);
        buf_append_slice(&wait->error, error.bytes);
        check(node, wait);
    }
}

static void take_answer(struct kvapp_node *node, struct own_wait *wait, const struct result *result)
{
    const struct reply *reply = &result->reply;
    const bool is_unlogged = retry_is_safe(reply->status);
    /* A client that has waited goes on until there is room. */
    const bool is_full = reply->status == KV_ERR_FULL && wait->found_nothing && !wait->is_final;
    if (wait->refusal.size > 0 &&
        (is_unlogged || is_full || reply_is_null(reply) || reply_is_error(reply))) {
        own_wait_finish_with_error(node, wait, buf_slice(&wait->refusal));
    } else if (is_unlogged || is_full) {
        send_again(node, wait);
    } else if (reply_is_null(reply)) {
        if (wait->is_final) {
            finish_without_element(node, wait);
        } else {
            queue(node, wait, reply->revision);
        }
    } else if (wait->found_nothing && reply_is_error(reply)) {
        take_error(node, wait, result);
    } else {
        wait->is_queued = wait->is_queued && (reply->status != 0 || wait->is_final);
        own_wait_forget(node, wait);
        own_wait_finish(node->waits, wait, result);
    }
}

void waits_on_answer(struct caller *caller, const struct request *request,
                     const struct result *result)
{
    struct kvapp_node *node = caller->node;
    struct own_wait *wait = own_wait_find(node->waits, request->id);
    if (wait == NULL || wait->is_ended) {
        return; /* The client is gone, or gets an error. */
    }
    if (wait->request.timeline != NULL) {
        request_look_up(request, io_clock_us(node->io), wait->request.timeline);
    }
    if (!request->is_read) {
        take_answer(node, wait, result);
    } else if (result->reply.status == 0) {
        decide(node, wait);
    } else {
        own_wait_fail(node, wait, result->reply.status);
    }
}
