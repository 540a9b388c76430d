/* Automatic leadership transfer: leadership_transfer.c. */
#ifndef CLUSTER_MEMBERS_LEADERSHIP_TRANSFER_H
#define CLUSTER_MEMBERS_LEADERSHIP_TRANSFER_H

#include "base/limits.h"

#include <stdint.h>

struct kvapp_node;
struct raft_member;
struct shared;

/* What this server knows about possible successors, in the term in which it led last. */
struct leadership_transfer {
    uint64_t term;
    uint64_t marked_ms; /* when mark_index was set */
    uint64_t mark_index;
    /* the previous mark_index: a member whose log reaches it is caught up */
    uint64_t caught_up_index;
    uint64_t retry_ms; /* the earliest time of a transfer to a member with a higher priority */
    uint64_t tried[MEMBERS_MAX]; /* the targets of transfers since this server was told to stop */
    size_t tried_count;
    uint64_t leave_ms; /* By then every other server knows the new leader. */
};

/* Tracks which members are caught up, and transfers the leadership of a server that stops. */
void leadership_transfer_step(struct kvapp_node *node);
/* Data member: transfers leadership to a member with a higher priority. */
void leadership_priority_step(struct kvapp_node *node);

/* Whether this server leads, serves, and has not begun a transfer. */
bool leadership_may_pass(const struct kvapp_node *node);
/* Whether the member is another data voter that this server can reach. */
bool leadership_could_pass_to(const struct kvapp_node *node, const struct raft_member *member);
/* Begins a transfer, unless this server has just stopped leading. Returns false if there was no
 * memory. */
bool leadership_pass_to(struct kvapp_node *node, uint64_t to);

/* As step_transfer, to the most up-to-date data member. KV_ERR_INVALID: there is none. */
int leadership_transfer_to_any(struct kvapp_node *node);
/* Whether a stopping node can stop waiting for a new leader. */
bool leadership_transfer_is_over(const struct kvapp_node *node);
/* Returns the time at which leadership_transfer_is_over has to be checked again, even if nothing
 * else happens. UINT64_MAX: there is none. */
uint64_t leadership_transfer_wake_us(const struct kvapp_node *node);
/* Whether this server can reach the given server, which may be itself. */
bool peer_is_reachable(const struct kvapp_node *node, uint64_t id);
uint32_t peer_priority(const struct shared *shared, uint64_t id);
/* Leader: whether the member has stored everything that was committed one heartbeat ago. */
bool leadership_transfer_is_caught_up(const struct kvapp_node *node, uint64_t id);

#endif
