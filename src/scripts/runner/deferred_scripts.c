/*
 * A cancelled script usually stays first in the queue, and starts again. In three cases it waits in
 * another queue, where it neither fails nor holds up the scripts after it:
 *
 * - It has given way to a search that has frozen its index (search/state/index/hold.h). That index
 *   is reserved, so that no further search overtakes the script.
 * - It needs an index that is being built.
 * - Its task has not ended yet, and still uses the bytes of the request.
 *
 * No client has two scripts in flight, so the order of the queue does not matter to them.
 */
#include "scripts/runner/runner.h"

#include "cluster/node.h"
#include "cluster/writes/write_queue.h"
#include "search/state/index/engine.h"

enum {
    INDEX_WAIT_MS = REQUEST_TIMEOUT_MS - 5000, /* ends before a forwarded script times out */
    INDEX_RETRY_MS = 500,
};

static bool move_first(struct request_queue *from, struct request_queue *to)
{
    struct request request;
    struct slice script;
    if (!request_queue_peek(from, &request, &script)) {
        return false;
    }
    request_queue_put(to, &request, script, request.caller->keeps_writes);
    request_queue_take(from);
    return true;
}

static void move_all(struct request_queue *from, struct request_queue *to)
{
    while (move_first(from, to)) {
    }
    buf_done(&from->records);
    *from = (struct request_queue){0};
}

void deferred_scripts_await_index(void *context)
{
    struct kvapp_node *node = context;
    struct script_runner *runner = node->scripts;
    if (!task_is_cancelled(&runner->task)) {
        runner->awaits_index = true;
        runner->ended_scans = node_search(node)->ended_scans;
        task_cancel(&runner->task);
    }
}

/* Fails the scripts that have waited too long, and queues the others again. */
static void retry_unindexed(struct script_runner *runner)
{
    struct kvapp_node *node = runner->node;
    struct request request;
    for (struct slice script; request_queue_peek(&runner->unindexed, &request, &script);) {
        if (io_now_us(node->io) - request.started_us < (uint64_t)INDEX_WAIT_MS * 1000 &&
            node->shared.state == NODE_SERVING) {
            CHECK(move_first(&runner->unindexed, write_queue_scripts(node->queue)));
        } else {
            request_queue_take(&runner->unindexed);
            request_fail(&request, KV_ERR_BUSY,
                         "the index is still being built, so the request was not executed");
        }
    }
    move_all(&runner->unindexed, write_queue_scripts(node->queue));
    runner->unindexed_retry_ms = shared_now_ms(&node->shared) + INDEX_RETRY_MS;
    node->shared.more_work = true;
}

void deferred_scripts_add(struct script_runner *runner)
{
    runner->has_reservations |= runner->task.has_given_way;
    if (runner->awaits_index) {
        runner->awaits_index = false;
        CHECK(move_first(write_queue_scripts(runner->node->queue), &runner->unindexed));
    } else if (runner->task.has_given_way || (runner->task.is_running && runner->borrows_script)) {
        CHECK(move_first(write_queue_scripts(runner->node->queue), &runner->deferred));
    }
}

/* Puts the deferred scripts at the front of the queue. The task must have ended. */
static void deferred_scripts_return(struct script_runner *runner)
{
    struct request_queue *queue = write_queue_scripts(runner->node->queue);
    if (runner->deferred.size == 0) {
        return;
    }
    move_all(queue, &runner->deferred);
    *queue = runner->deferred;
    runner->deferred = (struct request_queue){0};
    runner->awaits_retry = true;
}

void deferred_scripts_return_all(struct script_runner *runner)
{
    move_all(&runner->unindexed, &runner->deferred);
    deferred_scripts_return(runner);
}

void deferred_scripts_step(struct script_runner *runner)
{
    struct kvapp_node *node = runner->node;
    if (runner->unindexed.size > 0 &&
        (node_search(node)->ended_scans != runner->ended_scans ||
         shared_now_ms(&node->shared) >= runner->unindexed_retry_ms)) {
        retry_unindexed(runner);
    }
    if (runner->deferred.size > 0) {
        if (engine_has_thawed(node_search(node))) {
            deferred_scripts_return(runner);
        }
    } else if (runner->has_reservations &&
               (!runner->awaits_retry || write_queue_scripts_size(node->queue) == 0)) {
        runner->has_reservations = false;
        engine_end_reservations(node_search(node));
    }
}
