/* What a server knows of the members, from its log and from their handshakes. */
#ifndef NODE_KNOWN_MEMBERS_H
#define NODE_KNOWN_MEMBERS_H

#include "kvapp/raft.h"

struct core;
struct kvapp_node;

/* The member with this id in the newest membership, NULL: none. */
const struct raft_member *node_member(const struct core *core, uint64_t id);

/* Whether a server, which may be this one, is a witness. A server that has not connected since this
 * one started counts as a data member. */
bool member_is_witness(const struct kvapp_node *node, uint64_t id);
/* Returns the number of voters for which member_is_witness holds. */
size_t witness_voter_count(const struct kvapp_node *node);

#endif
