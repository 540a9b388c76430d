/* Sends admin requests (cluster/admin/admin.h) to the leader, from any member. */
#ifndef ETCD_MAINTENANCE_ASK_LEADER_H
#define ETCD_MAINTENANCE_ASK_LEADER_H

#include "cluster/requests/request.h"
#include "etcd/call.h"
#include "wire/native_frames/admin.h"

/* Receives the leader's response. After an error, only the status and the text are set. Not called
 * if the call is over. */
typedef void etcd_on_answer(struct etcd_call *call, const struct admin_response *response);

void etcd_ask_leader(struct etcd_call *call, const struct admin_request *request,
                     etcd_on_answer *on_answer);

/* If the response is an error, ends the call and returns true. */
bool etcd_fail_by_answer(struct etcd_call *call, const struct admin_response *response);

/* The `reply` callback of the HTTP/2 and gateway protocols. Admin requests are their only requests
 * whose caller is the connection. */
void etcd_take_answer(struct client_connection *connection, const struct request *request,
                      const struct result *result);

#endif
