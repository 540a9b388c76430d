/*
 * Reasons for the design that waits.h describes:
 *
 * The leader could log a pop as soon as an element arrives, which saves a round trip. But if the
 * client's server hung, the element would be lost. So the leader only offers it, and its list of
 * blocked clients can be stale without harm.
 */
#include "cluster/waits/waits.h"

#include "base/memory.h"
#include "base/mutation.h"
#include "cluster/interface/submit.h"
#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/waits/own_wait.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"
#include "store/tree/item.h"

#include <stdlib.h>

const char wait_lost_stream_text[] = "UNBLOCKED the stream key no longer exists";
const char wait_lost_group_text[] =
    "NOGROUP the consumer group this client was blocked on no longer exists";

struct own_wait *own_wait_find(const struct waits *waits, uint64_t id)
{
    struct hash_node *node = hash_table_find(&waits->own, id);
    return node == NULL ? NULL : CONTAINER_OF(node, struct own_wait, node);
}

void own_wait_move(struct list *list, struct own_wait *wait)
{
    list_remove(&wait->link);
    list_push(list, &wait->link);
}

uint32_t own_wait_keys(const struct own_wait *wait)
{
    struct command command;
    CHECK(command_decode(buf_slice(&wait->command), &command) == 0);
    return (uint32_t)command_waited_keys(&command);
}

void own_wait_set_blocked(struct waits *waits, struct own_wait *wait, bool is_blocked)
{
    waits->blocked_count += (size_t)is_blocked - (size_t)wait->found_nothing;
    wait->found_nothing = is_blocked;
}

/* ---- the end of a wait ---- */

void own_wait_forget(struct kvapp_node *node, struct own_wait *wait)
{
    if (wait->is_queued) {
        buf_put_u64(&node->waits->forgotten, wait->id);
        wait->is_queued = false;
        node->shared.more_work = true;
    }
}

void own_wait_finish(struct waits *waits, struct own_wait *wait, const struct result *result)
{
    const struct request request = wait->request;
    own_wait_set_blocked(waits, wait, false);
    hash_table_remove(&waits->own, &wait->node);
    heap_remove(&waits->deadlines, &wait->deadline);
    list_remove(&wait->all);
    list_remove(&wait->link);
    buf_done(&wait->command);
    buf_done(&wait->error);
    buf_done(&wait->refusal);
    free(wait);
    request.caller->wait = 0;
    request_finish(&request, result);
}

void own_wait_fail(struct kvapp_node *node, struct own_wait *wait, int status)
{
    const struct result result = {.reply.status = status};
    own_wait_forget(node, wait);
    own_wait_finish(node->waits, wait, &result);
}

void own_wait_finish_with_error(struct kvapp_node *node, struct own_wait *wait, struct slice text)
{
    struct buf value = {0};
    buf_put_u8(&value, VALUE_ERROR);
    buf_put_sized(&value, text);
    const struct result result = {.reply = {.data = buf_slice(&value)}};
    own_wait_forget(node, wait);
    own_wait_finish(node->waits, wait, &result);
    buf_done(&value);
}

struct result waits_nothing(const struct kv *kv)
{
    static const uint8_t null_array = VALUE_NULL_ARRAY;
    return (struct result){
        .reply = {.revision = kv_revision(kv), .data = slice_of(&null_array, 1)}};
}

/* ---- beginning and giving up ---- */

/* Returns the command with the number of the wait, by which the leader recognises it. */
static struct buf with_id(struct slice command, uint64_t id)
{
    struct command decoded;
    struct buf bytes = {0};
    CHECK(command_decode(command, &decoded) == 0);
    decoded.last = (int64_t)id;
    command_encode(&decoded, &bytes);
    return bytes;
}

/* Answers a request with wrong arguments at once: even an empty store returns an error for it. The
 * leader checks XREADGROUP, which always fails on an empty store because its group is missing. */
static bool reject(struct waits *waits, const struct request *request, struct slice command)
{
    struct command call;
    CHECK(command_decode(command, &call) == 0);
    if (call_row(call.number)->waits_for == TYPE_STREAM) {
        return false;
    }
    if (waits->empty == NULL) {
        waits->empty = kv_new(&kv_options_default);
    }
    struct result result = {0};
    kv_apply(waits->empty, kv_applied_index(waits->empty) + 1, 0, command, &result.reply);
    const bool is_wrong = !reply_is_null(&result.reply);
    if (is_wrong) {
        request_finish(request, &result);
    }
    return is_wrong;
}

void waits_add(const struct request *accepted, struct slice command, uint64_t timeout_ms)
{
    const struct request parked = request_park(accepted);
    const struct request *request = &parked;
    struct kvapp_node *node = request->caller->node;
    struct waits *waits = node->waits;
    if (quarantine_rejects(request->caller->node->quarantine, request, command)) {
        return;
    }
    if (request->is_read) {
        stream_waits_add(node, request, command, timeout_ms, waits->next_id++);
        return;
    }
    if (reject(waits, request, command)) {
        return;
    }
    struct own_wait *wait = memory_new(1, sizeof *wait);
    wait->id = waits->next_id++;
    wait->since_ms = shared_now_ms(&node->shared);
    wait->request = *request;
    wait->command = with_id(command, wait->id);
    list_init(&wait->all);
    list_init(&wait->link);
    list_push(&waits->all, &wait->all);
    hash_table_insert(&waits->own, &wait->node, wait->id);
    list_push(&waits->unsent, &wait->link);
    if (timeout_ms > 0) {
        heap_push(&waits->deadlines, &wait->deadline, wait->since_ms + timeout_ms);
    }
    request->caller->wait = wait->id;
    node->shared.more_work = true;
}

void own_wait_end(struct kvapp_node *node, struct own_wait *wait, struct slice text)
{
    wait->is_ended = true;
    buf_clear(&wait->error);
    buf_append_slice(&wait->error, text);
    own_wait_move(&node->waits->ended, wait);
    node->shared.more_work = true;
}

void waits_give_up(const struct caller *caller)
{
    struct kvapp_node *node = caller->node;
    if (caller->wait == 0 || stream_waits_give_up(node, caller)) {
        return;
    }
    struct own_wait *wait = own_wait_find(node->waits, caller->wait);
    if (wait != NULL) {
        own_wait_end(node, wait, slice_of(NULL, 0));
    }
}

/* Ends the wait with the error, unless its command is on the way. Returns whether it does. */
static bool refuse(const struct caller *caller, struct slice error)
{
    struct kvapp_node *node = caller->node;
    if (caller->wait == 0 || stream_waits_refuse(node, caller, error)) {
        return caller->wait != 0;
    }
    struct own_wait *wait = own_wait_find(node->waits, caller->wait);
    const bool may_end = wait != NULL && wait->state != WAIT_SENT && !wait->is_ended;
    if (may_end) {
        own_wait_end(node, wait, error);
    }
    return may_end;
}

void waits_forbid(const struct caller *caller, struct slice error)
{
    struct waits *waits = caller->node->waits;
    struct own_wait *wait = refuse(caller, error) ? NULL : own_wait_find(waits, caller->wait);
    if (wait != NULL && wait->refusal.size == 0) {
        buf_append_slice(&wait->refusal, error);
    }
}

static void time_out(const struct caller *caller)
{
    struct kvapp_node *node = caller->node;
    if (caller->wait == 0 || stream_waits_time_out(node, caller)) {
        return;
    }
    struct own_wait *wait = own_wait_find(node->waits, caller->wait);
    if (wait != NULL && !wait->is_timed_out && !wait->is_ended) {
        heap_remove(&node->waits->deadlines, &wait->deadline);
        heap_push(&node->waits->deadlines, &wait->deadline, 0);
        node->shared.more_work = true;
    }
}

bool waits_unblock(const struct caller *caller, struct slice error)
{
    if (!waits_is_blocked(caller)) {
        return false;
    }
    if (error.size > 0) {
        return refuse(caller, error);
    }
    time_out(caller);
    return true;
}

bool waits_is_blocked(const struct caller *caller)
{
    const struct waits *waits = caller->node->waits;
    if (caller->wait == 0) {
        return false;
    }
    const struct own_wait *wait = own_wait_find(waits, caller->wait);
    return wait == NULL ? stream_waits_is_blocked(&waits->streams, caller) : wait->found_nothing;
}

/* ---- entries ---- */

uint64_t waits_applied(struct kvapp_node *node, uint64_t index, const struct reply *reply)
{
    const uint64_t cause = node->waits->queue.notes_written ? wait_queue_written(node, index) : 0;
    const uint64_t id = kv_served_wait(node_kv(node));
    if (id == 0) {
        return cause;
    }
    wait_queue_applied(node, id, reply);
    struct own_wait *wait = own_wait_find(node->waits, id);
    if (wait != NULL && reply_is_error(reply)) {
        own_wait_refused(node, wait);
    }
    return cause;
}

/* ---- the turn ---- */

static void end_ended(struct kvapp_node *node)
{
    while (!list_empty(&node->waits->ended)) {
        struct own_wait *wait = CONTAINER_OF(node->waits->ended.next, struct own_wait, link);
        if (wait->error.size > 0) {
            struct buf error = wait->error;
            wait->error = (struct buf){0};
            own_wait_finish_with_error(node, wait, buf_slice(&error));
            buf_done(&error);
        } else {
            own_wait_fail(node, wait, KV_ERR_CONNECTION);
        }
    }
}

static void end_late(struct kvapp_node *node)
{
    struct heap_node *first;
    size_t count = 0;
    while ((first = heap_top(&node->waits->deadlines)) != NULL &&
           first->key <= shared_now_ms(&node->shared)) {
        if (count++ == TURN_WAITS_MAX) {
            node->shared.more_work = true;
            return;
        }
        struct own_wait *wait = CONTAINER_OF(first, struct own_wait, deadline);
        if (wait->state == WAIT_SENT) {
            wait->is_timed_out = true; /* The answer will come, as to any write. */
            heap_remove(&node->waits->deadlines, &wait->deadline);
        } else if (wait->is_timed_out) {
            own_wait_fail(node, wait, KV_ERR_NO_LEADER);
        } else if (!wait->found_nothing && wait->state == WAIT_UNSENT) {
            /* Its time was short, and the command is yet to be sent. */
            own_wait_time_out(node, wait);
        } else {
            own_wait_check_at_end(node, wait);
        }
    }
}

/* The server stops, and takes no element any more. */
static void end_idle(struct kvapp_node *node)
{
    struct list *next;
    stream_waits_stop(&node->waits->streams);
    for (struct list *at = node->waits->all.next; at != &node->waits->all; at = next) {
        struct own_wait *wait = CONTAINER_OF(at, struct own_wait, all);
        next = at->next;
        if (wait->state != WAIT_SENT || MUTATION(stop_at_once)) {
            own_wait_fail(node, wait, KV_ERR_STOPPED);
        }
    }
}

void waits_step(struct kvapp_node *node)
{
    /* The queue must be open before it hears of this server's own waits. */
    wait_queue_update(node);
    if (node->shared.state == NODE_DRAINING) {
        end_idle(node);
    }
    if (node->waits->own.count > 0 || node->waits->forgotten.size > 0) {
        end_ended(node);
        waits_tell_untold(node);
        end_late(node);
        waits_tell_forgotten(node);
    }
    if (!kv_is_suspended(node_kv(node))) {
        wait_queue_serve(node);
    }
    waits_send_unsent(node);
    held_replies_step(&node->waits->queue);
    if (!kv_is_suspended(node_kv(node))) {
        stream_waits_step(node);
    }
}

void waits_offer_expected(struct kvapp_node *node)
{
    if (node->waits->queue.has_expected && !kv_is_suspended(node_kv(node))) {
        wait_queue_serve(node);
        waits_send_unsent(node);
    }
}

uint64_t waits_next_us(struct kvapp_node *node)
{
    const struct waits *waits = node->waits;
    const struct heap_node *first = heap_top(&waits->deadlines);
    const uint64_t times_ms[] = {
        first == NULL ? UINT64_MAX : first->key,
        list_empty(&waits->paused) ? UINT64_MAX : waits->retry_ms,
        stream_waits_next_ms(&waits->streams),
        wait_queue_next_ms(&waits->queue),
    };
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; i < sizeof times_ms / sizeof times_ms[0]; i++) {
        next_ms = times_ms[i] < next_ms ? times_ms[i] : next_ms;
    }
    return next_ms == UINT64_MAX ? UINT64_MAX : next_ms * 1000;
}

bool waits_is_drained(const struct kvapp_node *node)
{
    const struct waits *waits = node->waits;
    return waits->own.count == 0;
}

void waits_stop(struct kvapp_node *node)
{
    wait_queue_stop(&node->waits->queue);
    stream_waits_stop(&node->waits->streams);
    while (!list_empty(&node->waits->all)) {
        struct own_wait *wait = CONTAINER_OF(node->waits->all.next, struct own_wait, all);
        own_wait_fail(node, wait,
                      wait->state == WAIT_SENT ? KV_ERR_OUTCOME_UNKNOWN : KV_ERR_STOPPED);
    }
}

void waits_init(struct waits *waits, struct kvapp_node *node)
{
    caller_init(&waits->caller, node, waits_on_answer);
    waits->caller.has_many_clients = true;
    list_init(&waits->all);
    list_init(&waits->unsent);
    list_init(&waits->paused);
    list_init(&waits->untold);
    list_init(&waits->ended);
    wait_queue_init(&waits->queue, node);
    stream_waits_init(&waits->streams, node);
}

void waits_start(struct waits *waits, uint64_t random)
{
    waits->next_id = (random << 32) + 1;
}

void waits_done(struct waits *waits)
{
    CHECK(waits->own.count == 0);
    hash_table_done(&waits->own);
    heap_done(&waits->deadlines);
    buf_done(&waits->forgotten);
    caller_done(&waits->caller);
    if (waits->empty != NULL) {
        kv_free(waits->empty);
    }
    wait_queue_done(&waits->queue);
    stream_waits_done(&waits->streams);
}
