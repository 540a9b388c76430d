/*
 * Hands the requests of etcd's calls to the node, at any member: a follower forwards writes, and a
 * request that was certainly not logged waits for a leader and is sent again.
 */
#ifndef FRONT_ETCD_SUBMIT_H
#define FRONT_ETCD_SUBMIT_H

#include "front/etcd/call.h"
#include "node/request.h"

/* Gets a reply with status 0. It is not called if the call is over, or ends with an error of the
 * node, such as "no leader". */
typedef void etcd_on_reply(struct etcd_call *call, const struct reply *reply);

/* Submits a read or a write. The command is copied. A call may have several at a time. */
void etcd_submit(struct etcd_call *call, const struct command *command, etcd_on_reply *on_reply);

/* Calls on_reply when this server has applied all that is committed now. kv_map works in it. */
void etcd_await_present(struct etcd_call *call, etcd_on_reply *on_reply);

/* Appends the field `header` that each response begins with. */
void etcd_put_header(const struct kvapp_node *node, int64_t revision, struct buf *out);

/* Sends a response, which is the header and then `fields`. etcd_respond also ends the call. */
void etcd_send(struct etcd_call *call, int64_t revision, struct slice fields);
void etcd_respond(struct etcd_call *call, int64_t revision, struct slice fields);

#endif
