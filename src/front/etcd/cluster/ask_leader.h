/* Hands requests of operators (node/admin.h) to the leader, at any member. */
#ifndef FRONT_ETCD_CLUSTER_ASK_LEADER_H
#define FRONT_ETCD_CLUSTER_ASK_LEADER_H

#include "front/etcd/call.h"
#include "node/request.h"
#include "protocol/native/admin.h"

/* Gets the leader's response, of which an error has only the status and the text. It is not called
 * if the call is over. */
typedef void etcd_on_answer(struct etcd_call *call, const struct admin_response *response);

void etcd_ask_leader(struct etcd_call *call, const struct admin_request *request,
                     etcd_on_answer *on_answer);

/* Ends the call if the response is an error, and returns whether it is. */
bool etcd_fail_by_answer(struct etcd_call *call, const struct admin_response *response);

/* The `reply` of both protocols. These are the only requests whose caller is the connection. */
void etcd_take_answer(struct client_connection *connection, const struct request *request,
                      const struct result *result);

#endif
