/*
 * Protected mode at the peer port. With TLS, a certificate proves that a peer is a member (tls.c).
 * Without TLS, a peer that is not on loopback needs one of these:
 *
 *   - The incarnation that the membership has for its id. That number is random, and only members
 *     and users who may read the log know it. So a member may move, or be behind NAT.
 *   - The source address of a known host: a member of any shard, a server in this one's options, or
 *     one that a connected peer has introduced. This admits new servers and links between shards.
 *
 * Servers of every release provide both, so a rolling upgrade needs nothing else. Neither stops an
 * attacker who can read the traffic or take a member's address.
 *
 * A joining server does not know its leader's host yet. It accepts unknown hosts while it has no
 * leader, and drops all of them but the leader when the first membership arrives.
 */
#ifndef CLUSTER_PEERS_STRANGERS_H
#define CLUSTER_PEERS_STRANGERS_H

#include "cluster/peers/peers.h"

/* Copies the addresses in the node's options. */
struct strangers *strangers_new(struct kvapp_node *node);
/* Cancels the lookups of host names. */
void strangers_stop(struct strangers *strangers);
void strangers_free(struct strangers *strangers);

/* Returns 0 if the handshake may continue, FRAME_READER_RETRY while that is not known, or
 * FRAME_READER_PAUSE after it has sent a refusal. */
int strangers_check(struct inbound *inbound, const struct peer_hello *hello);
/* The same for a link from another shard. */
int strangers_check_link(struct inbound *inbound);

/* Whether a connection that was accepted from an unknown host must be closed now. */
bool strangers_must_leave(struct inbound *inbound);

#endif
