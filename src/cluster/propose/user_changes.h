/*
 * A change to a user is in effect on every server by the time that it is acknowledged. Each server
 * checks its clients' permissions against its own state, so the leader holds the reply until the
 * followers have applied the change:
 *
 *     leader     applies ACL SETUSER ──commit index──►  follower: applies it
 *     OK ◄────── all have it ◄──────── UsersApplied ──────┘
 *
 * The leader waits for a follower only until that server's lease on the rules has certainly expired
 * (base/rules_lease.h). Such a server still has the old users, but cannot use them: its
 * reads wait for the change, the leader refuses its writes (user_changes_are_known), and it holds
 * all other commands. Changes of etcd's users and revocations are held in the same way.
 */
#ifndef CLUSTER_PROPOSE_USER_CHANGES_H
#define CLUSTER_PROPOSE_USER_CHANGES_H

#include "base/limits.h"
#include "cluster/waits/held_replies.h"

struct user_changes {
    uint64_t digest;        /* users_digest after the last applied entry */
    uint64_t other_digest;  /* the same for etcd's users and for certificates */
    bool has_initial_admin; /* This server has --initial-admin; set by src/server. */
    bool lacks_admin;       /* No user can manage users; set by src/server. */
    struct held_replies held;
    uint64_t term; /* in which `followers` was last updated */
    struct {
        uint64_t id;
        uint64_t index;     /* the newest change that it has applied */
        uint64_t absent_ms; /* since when it cannot have renewed its lease; 0: it can */
    } followers[MEMBERS_MAX];
};

/* Call it after each entry. Returns whether the entry has changed a user. */
bool user_changes_applied(struct kvapp_node *node, uint64_t index);

/* Handles a follower's UsersApplied message. */
int user_changes_received(struct kvapp_node *node, uint64_t from, struct slice payload);

/* Leader: rejects a write that would change users before the initial administrator exists. The
 * option would then never apply, and the cluster would be open. Returns whether it has replied. */
bool user_changes_rejects(const struct kvapp_node *node, const struct request *request,
                          struct slice bytes);

/* Sends the replies that need not be held any longer. */
void user_changes_step(struct kvapp_node *node);
void user_changes_stop(struct kvapp_node *node);

static inline struct held_replies *user_changes_held(struct user_changes *changes)
{
    return &changes->held;
}

static inline bool user_changes_lack_admin(const struct user_changes *changes)
{
    return changes->lacks_admin;
}

#endif
