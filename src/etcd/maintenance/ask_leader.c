/* Sends admin requests (cluster/admin/admin.h) to the leader, from any member. */
#include "etcd/maintenance/cluster.h"

#include "etcd/submit.h"
#include "server/connections/front.h"

#include <stdio.h>

void etcd_ask_leader(struct etcd_call *call, const struct admin_request *admin,
                     etcd_on_answer *on_answer)
{
    const struct request request = {
        .caller = &call->connection->caller,
        .id = (uintptr_t)call,
        .context = (uintptr_t)on_answer,
        .is_read = true,
    };
    etcd_call_ref(call);
    connection_accept(call->connection, &request);
    audit_expect_admin(call->connection, &request, admin);
    submit_admin(&request, admin, true);
}

void etcd_take_answer(struct client_connection *, const struct request *request,
                      const struct result *result)
{
    struct etcd_call *call = (struct etcd_call *)(uintptr_t)request->id;
    etcd_on_answer *on_answer = (etcd_on_answer *)(uintptr_t)request->context;
    struct admin_response response = {
        .status = result->reply.status,
        .text = slice_of_string(result->sentence == NULL ? "" : result->sentence),
    };
    if (result->admin != NULL) {
        response = *result->admin;
    } else if (response.status == 0 && admin_response_decode(result->reply.data, &response) != 0) {
        response.status = KV_ERR_MALFORMED;
    }
    if (!call->is_over) {
        on_answer(call, &response);
    }
    etcd_call_unref(call);
}

bool etcd_fail_by_answer(struct etcd_call *call, const struct admin_response *response)
{
    char text[512];
    switch (response->status) {
    case 0:
        return false;
    case KV_ERR_NO_LEADER:
        return etcd_fail(call, ETCD_ERR_NO_LEADER);
    case KV_ERR_NOT_LEADER:
    case KV_ERR_OUTCOME_UNKNOWN:
        return etcd_fail(call, ETCD_ERR_TIMEOUT_LEADER_FAILED);
    case KV_ERR_STOPPED:
        return etcd_fail(call, ETCD_ERR_STOPPED);
    default:
        break;
    }
    const struct slice cause = response->text.size > 0
                                   ? response->text
                                   : slice_of_string(kvapp_err_sentence(response->status));
    const bool will_pass = response->status == KV_ERR_BUSY || response->status == KV_ERR_TIMEOUT;
    (void)snprintf(text, sizeof text, "%.*s", (int)cause.size, (const char *)cause.data);
    etcd_call_finish(call, will_pass ? CALL_UNAVAILABLE : CALL_FAILED_PRECONDITION, text);
    return true;
}
