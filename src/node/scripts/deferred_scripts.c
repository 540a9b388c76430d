/*
 * A cancelled script usually stays first in the queue, and starts again. In two cases it waits in
 * another queue, where it neither fails nor holds up the scripts after it:
 *
 * - It has given way to a search that has frozen its index (state/search/index/hold.h). That index
 *   is reserved, so that no further search overtakes the script.
 * - Its task has not ended yet, and still uses the bytes of the request.
 *
 * No client has two scripts in flight, so the order of the queue does not matter to them.
 */
#include "node/scripts/runner.h"

#include "node/node.h"
#include "state/search/index/engine.h"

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

void deferred_scripts_add(struct script_runner *runner)
{
    runner->has_reservations |= runner->task.has_given_way;
    if (runner->task.has_given_way || (runner->task.is_running && runner->borrows_script)) {
        CHECK(move_first(write_queue_scripts(&runner->node->queue), &runner->deferred));
    }
}

void deferred_scripts_return(struct script_runner *runner)
{
    struct request_queue *queue = write_queue_scripts(&runner->node->queue);
    if (runner->deferred.size == 0) {
        return;
    }
    while (move_first(queue, &runner->deferred)) {
    }
    buf_done(&queue->records);
    *queue = runner->deferred;
    runner->deferred = (struct request_queue){0};
    runner->awaits_retry = true;
}

void deferred_scripts_step(struct script_runner *runner)
{
    struct kvapp_node *node = runner->node;
    if (runner->deferred.size > 0) {
        if (engine_has_thawed(node_search(node))) {
            deferred_scripts_return(runner);
        }
    } else if (runner->has_reservations &&
               (!runner->awaits_retry || write_queue_scripts_size(&node->queue) == 0)) {
        runner->has_reservations = false;
        engine_end_reservations(node_search(node));
    }
}
