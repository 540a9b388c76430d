/* What a server knows of the members, from its log and from their handshakes. */
#ifndef CLUSTER_KNOWN_MEMBERS_H
#define CLUSTER_KNOWN_MEMBERS_H

#include "kvapp/raft.h"

struct core;
struct kvapp_node;
struct shared;

/* Commit indexes from a few seconds ago. */
struct commit_marks {
    uint64_t next_ms; /* when to set `index` next */
    uint64_t index;
    uint64_t overdue_index; /* the previous `index`: a member without it is behind */
};

/* Call it about once a second. */
void commit_marks_step(struct kvapp_node *node);

/* The member with this id in the newest membership, NULL: none. */
const struct raft_member *node_member(const struct core *core, uint64_t id);

/* Whether this server has a connection to server `id`. */
bool member_is_reached(const struct shared *shared, uint64_t id);
/* Whether this server and server `id` are connected in both directions. */
bool member_takes_part(const struct shared *shared, uint64_t id);

/* Leader: whether a member with this match index lacks entries that were committed seconds ago. */
bool member_is_behind(const struct kvapp_node *node, uint64_t match);

/* Whether a server, which may be this one, is a witness. That is what it said in its last
 * handshake, or else what the membership says. */
bool member_is_witness(const struct kvapp_node *node, uint64_t id);
/* Returns the number of voters for which member_is_witness holds. */
size_t witness_voter_count(const struct kvapp_node *node);

#endif
