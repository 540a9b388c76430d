/*
 * The new servers of a split, which are learners of the parent until the cut, and keep its
 * cluster id. This file keeps the two sides apart. ../split/README.md has the rules.
 */
#ifndef CLUSTER_MEMBERS_NEW_SERVERS_H
#define CLUSTER_MEMBERS_NEW_SERVERS_H

#include "kvapp/raft.h"

struct kvapp_node;

struct new_servers {
    /* The parent: the last entry that the new servers of this child may get. */
    uint8_t child;
    uint64_t limit;
    /* A new server that has heard of RELEASE: it ignores the terms before this generation. */
    uint64_t generation_min;
};

static inline void new_servers_set_limit(struct new_servers *servers, unsigned child,
                                         uint64_t limit)
{
    servers->child = (uint8_t)child;
    servers->limit = limit;
}

static inline uint64_t new_servers_limit(const struct new_servers *servers, uint8_t child)
{
    return child == servers->child ? servers->limit : 0;
}

/* Whether a member may get the snapshot of this index. */
bool new_servers_allow_snapshot(const struct kvapp_node *node, uint64_t id, uint64_t index);

/* Whether this server is a new server that is still a learner of the parent. */
bool new_servers_include_self(const struct kvapp_node *node);

/* Such a server has heard of RELEASE. */
void new_servers_leave_parent(struct kvapp_node *node);

/* Whether a message comes from the parent that this server has left. A reply would give the parent
 * a term of the child. */
bool new_servers_ignore(const struct kvapp_node *node, const struct raft_message *message);

/* Whether a server with this option --shard may be connected to this one. */
bool new_servers_admit(const struct kvapp_node *node, uint64_t id, uint32_t shard);

#endif
