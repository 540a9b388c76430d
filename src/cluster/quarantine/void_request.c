/* An operator's request to void the held entry (ADMIN_VOID). It only waives the proof that no
 * server has applied the entry; voiding.c logs the decisions. */
#include "cluster/node.h"
#include "cluster/quarantine/explain.h"

#include <inttypes.h>

static const struct logged_decision *void_of(const struct quarantine *quarantine, uint64_t index)
{
    const struct logged_decision *logged =
        decisions_find_void(&quarantine->decisions, index, UINT64_MAX);
    return logged != NULL && decision_subject(logged) == index ? logged : NULL;
}

bool quarantine_serve_void(struct kvapp_node *node, const struct admin_request *request,
                           int *ret_status, struct buf *text)
{
    const struct logged_decision *logged = void_of(&node->quarantine, request->target);
    if (logged != NULL) {
        *ret_status = 0;
        buf_print(text, "entry %" PRIu64 " is void", request->target);
        return logged->index <= node->core.commit_index;
    }
    *ret_status = quarantine_plan_void(node, request->target, request->force, text);
    if (*ret_status == KV_ERR_BUSY) {
        /* The leader must also read its own HOLD. If the request lapsed meanwhile, the leader would
         * release an entry that was applied before, and start over forever. */
        if (request->force && !request->dry_run && node->quarantine.held.index == request->target) {
            node->quarantine.forced_index = request->target;
        }
        return false;
    }
    if (*ret_status != 0 || request->dry_run) {
        return true;
    }
    buf_clear(text);
    node->quarantine.forced_index = request->target;
    return false;
}
