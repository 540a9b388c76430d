/*
 * Replaces a member that has lost its data directory, if its new server asks for it
 * (--replace-lost). The new server has the address of the lost one, and a new id:
 *
 *     2 of 1 2 3 is lost ─► 1 2 3, learner 1002 ─► it has caught up ─► one change: 1 3 1002
 *
 * The membership alone records the progress, because no other change gives two members the same
 * address. So a new leader can continue the replacement.
 *
 * Each step needs all other voters, connected and caught up. So the lost server's copy of the log
 * is not needed: whatever it acknowledged is on every other voter.
 */
#ifndef CLUSTER_PEERS_REPLACE_LOST_H
#define CLUSTER_PEERS_REPLACE_LOST_H

#include "cluster/members/membership_plan.h"

struct kvapp_node;

/*
 * Decides whether a server without data may take the place of the member with its address. Returns
 * 0, the membership with the new learner, and its id. Each replacement at an address raises the id
 * by 1000, so ids are never reused. Otherwise returns KV_ERR_INVALID or KV_ERR_REFUSED, with a
 * sentence.
 *
 * `question` needs no edits.
 */
int replace_lost_admit(const struct plan_question *question, const char *address,
                       struct raft_membership *ret_wanted, uint64_t *ret_id,
                       char sentence[PLAN_SENTENCE_SIZE]);

/* Returns whether a new server has caught up and may vote instead of the lost one. Then *ret_wanted
 * is the membership in which it does. */
bool replace_lost_finish(const struct plan_question *question, struct raft_membership *ret_wanted);

/* Leader: proposes a membership with a new learner at this address, by replace_lost_admit. Returns
 * 0 and its id, or an error with a sentence. */
int replace_lost_propose(struct kvapp_node *node, const char *address, uint64_t *ret_id,
                         char sentence[PLAN_SENTENCE_SIZE]);

/* Leader: replaces a lost member when the new server has caught up. */
void replace_lost_step(struct kvapp_node *node);

#endif
