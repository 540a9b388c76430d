/* Compares the state with the leader's: state_digest.c. */
#ifndef CLUSTER_STATE_MACHINE_STATE_DIGEST_H
#define CLUSTER_STATE_MACHINE_STATE_DIGEST_H

#include "wire/peer_frames/peer.h"

struct kvapp_node;

struct digests {
    uint64_t sent_index;      /* leader: the index of the newest digest that was sent */
    uint64_t sent_ms;         /* leader: when that digest was sent */
    struct state_digest held; /* follower: a leader's digest, kept until this server has applied its
                                 index; index 0: none */
    uint64_t held_from;
    uint64_t held_term; /* this server's term when the digest arrived */
};

void state_digest_send(struct kvapp_node *node);
int state_digest_receive(struct kvapp_node *node, uint64_t from, struct slice payload);
/* Call it between two entries. Compares the state with the leader's digest, if that is for the last
 * applied entry. */
void state_digest_compare(struct kvapp_node *node);

#endif
