#include "cluster/writes/write_queue.h"

#include "cluster/feature.h"
#include "cluster/node.h"
#include "wire/peer_frames/script_request.h"

void submit_here(const struct request *request, struct slice command)
{
    struct caller *caller = request->caller;
    struct kvapp_node *node = caller->node;
    struct write_queue *queue = &node->queue;
    if (request->is_read &&
        (request->reads == KVAPP_READS_STALE || caller->write_queued <= queue->writes_taken)) {
        reads_queue(caller->node, request, command);
        return;
    }
    if (request->is_script && !features_have_runner()) {
        request_fail(request, KV_ERR_REFUSED, "this server was built without scripts");
        return;
    }
    if (request->is_script && command.data[0] == SCRIPT_KILL) {
        features_kill_script(request, command);
        return;
    }
    if (request->is_script) {
        request_queue_put(&queue->scripts, request, command, caller->keeps_writes);
    } else {
        request_queue_put(&queue->writes, request, command, caller->keeps_writes);
        queue->writes_queued++;
    }
    if (!request->is_read && !caller->has_many_clients) {
        write_delay_add_client(&queue->delay, &caller->write_batch);
        caller->write_queued = queue->writes_queued;
    }
}

void write_queue_done(struct write_queue *queue)
{
    buf_done(&queue->writes.records);
    buf_done(&queue->scripts.records);
}
