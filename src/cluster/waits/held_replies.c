#include "cluster/waits/held_replies.h"

#include "base/memory.h"
#include "cluster/node.h"
#include "cluster/waits/waits.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"

#include <stdlib.h>

enum { HELD_MS_MAX = 1000 };

struct held_reply {
    struct list link;
    uint64_t cause;
    uint64_t until_ms;
    struct request request;
    struct reply reply;
    struct buf data; /* of the reply */
};

void held_replies_hold(struct held_replies *replies, uint64_t cause, const struct request *request,
                       const struct reply *reply, uint64_t duration_ms)
{
    struct shared *shared = &request->caller->node->shared;
    struct held_reply *held = memory_new(1, sizeof *held);
    held->cause = cause;
    held->until_ms = shared_now_ms(shared) + duration_ms;
    held->request = *request;
    if (request->timeline != NULL) {
        const uint64_t now_us = io_clock_us(shared->io);
        request_look_up(request, now_us, request->timeline);
        timeline_add(request->timeline, STEP_HELD, shared->config->id, now_us);
        held->request.index = 0; /* It has been looked up. */
    }
    held->reply = *reply;
    buf_append_slice(&held->data, reply->data);
    held->reply.data = buf_slice(&held->data);
    list_init(&held->link);
    list_push(&replies->all, &held->link);
    shared->more_work = true;
}

static void end(struct held_reply *held)
{
    const struct result result = {.reply = held->reply};
    list_remove(&held->link);
    request_finish(&held->request, &result);
    buf_done(&held->data);
    free(held);
}

/* As held_replies_release; with `all_scripts` it also sends all replies to scripts. */
static void release(struct held_replies *replies, uint64_t oldest, bool all_scripts)
{
    struct list *all = &replies->all;
    struct list ended;
    struct list *next;
    list_init(&ended);
    for (struct list *at = all->next; at != all; at = next) {
        const struct held_reply *held = CONTAINER_OF(at, struct held_reply, link);
        const struct shared *shared = &held->request.caller->node->shared;
        next = at->next;
        if (held->cause < oldest || held->until_ms <= shared_now_ms(shared) ||
            shared->state != NODE_SERVING || (all_scripts && held->request.is_script)) {
            list_remove(at);
            list_push(&ended, at);
        }
    }
    while (!list_empty(&ended)) {
        end(CONTAINER_OF(ended.next, struct held_reply, link));
    }
}

void held_replies_release(struct held_replies *replies, uint64_t oldest)
{
    release(replies, oldest, false);
}

/* ---- writes for which clients wait ---- */

bool held_replies_add(struct kvapp_node *node, uint64_t cause, const struct request *request,
                      const struct reply *reply)
{
    const bool is_held = cause != 0 && node->shared.state == NODE_SERVING;
    if (is_held) {
        held_replies_hold(&node->waits->queue.held, cause, request, reply, HELD_MS_MAX);
    }
    return is_held;
}

void held_replies_step(struct wait_queue *queue)
{
    if (!list_empty(&queue->held.all)) {
        held_replies_release(&queue->held, wait_queue_oldest_cause(queue));
    }
}

void held_replies_release_scripts(struct wait_queue *queue)
{
    release(&queue->held, 0, true);
}

/* ---- pipelines ---- */

/* Whether a request can end between the two commands. One request may become several commands of
 * the same kind, such as DEL with several keys, and must not be cut in two. */
static bool may_end_between(const struct command *one, enum operation next)
{
    return one->operation != next || next == OPERATION_RENAME || next == OPERATION_COPY ||
           (command_is_call(next) && operation_is_write(next));
}

struct slice held_replies_cut(const struct wait_queue *queue, struct slice bytes,
                              struct buf *scratch)
{
    struct command batch;
    if (queue->keys.count == 0 || !operation_is_batch(bytes.data[0]) ||
        command_decode(bytes, &batch) != 0 || (batch.options & OPTION_PARTLY) == 0) {
        return bytes;
    }
    struct command_iterator commands = command_iterator_of_batch(batch.commands);
    struct command command;
    bool is_waited = false;
    while (command_next(&commands, &command)) {
        struct command_iterator ahead = commands;
        struct slice next;
        if (!command_next_encoded(&ahead, &next)) {
            break;
        }
        is_waited = is_waited || wait_queue_is_written_by(queue, &command);
        if (is_waited && may_end_between(&command, (enum operation)next.data[0])) {
            batch.commands.size -= command_iterator_rest(&commands).size;
            buf_clear(scratch);
            command_encode(&batch, scratch);
            return buf_slice(scratch);
        }
    }
    return bytes;
}
