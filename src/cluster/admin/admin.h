/* Admin requests, such as membership changes: admin.c. */
#ifndef CLUSTER_ADMIN_ADMIN_H
#define CLUSTER_ADMIN_ADMIN_H

#include "cluster/members/membership_plan.h"
#include "cluster/requests/request.h"
#include "wire/native_frames/admin.h"

struct kvapp_node;

enum { ADMIN_WAITING_MAX = 8 };

enum admin_state {
    ADMIN_NONE,
    ADMIN_ASKED,
    ADMIN_CHANGING, /* waits until `index` is committed and the membership is not joint any more */
    ADMIN_TRANSFERRING, /* waits for another leader */
    ADMIN_SNAPPING,     /* waits for a durable snapshot that includes `index` */
    ADMIN_VOIDING,      /* waits for the quarantine */
};

struct admin_wait {
    enum admin_state state;
    struct request from;
    uint64_t term; /* the Raft term in which the wait began */
    uint64_t index;
    struct admin_request request;
};

struct admin {
    struct admin_wait waits[ADMIN_WAITING_MAX];
};

/* Submits an admin request that has passed request_accept. */
void admin_submit(struct kvapp_node *node, const struct request *request,
                  const struct admin_request *asked);
/* Leader: describes the present members, without edits. */
struct plan_question admin_plan_question(const struct kvapp_node *node);
void admin_step(struct kvapp_node *node);
void admin_snapshot_failed(struct kvapp_node *node, int err, const char *sentence);
bool admin_is_drained(const struct kvapp_node *node);
/* Ends all waiting requests at shutdown. */
void admin_stop(struct kvapp_node *node);

#endif
