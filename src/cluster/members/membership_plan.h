/*
 * Checks a membership change before it is proposed: the resulting members, the quorum sizes during
 * and after the change, and whether enough voters are ready. A pure function.
 */
#ifndef CLUSTER_MEMBERS_MEMBERSHIP_PLAN_H
#define CLUSTER_MEMBERS_MEMBERSHIP_PLAN_H

#include "wire/native_frames/admin.h"

enum { PLAN_SENTENCE_SIZE = 512 };

/* A member as the leader sees it. */
struct plan_view {
    bool reachable;
    bool caught_up;
    bool is_witness;
    const char *address; /* where the member is known to respond; NULL: not known */
};

struct plan_question {
    const struct raft_membership *present;    /* not joint */
    struct plan_view views[RAFT_MEMBERS_MAX]; /* in the order of present->members */
    const struct membership_edit *edits;      /* applied one after the other */
    size_t edit_count;
    uint32_t client_port_offset;
    bool force; /* rejects only impossible changes */
};

/*
 * Returns 0 with the plan, or an error with a sentence for the operator:
 *
 * - KV_ERR_INVALID: an edit does not fit the members, or there would be no data voter or too many
 *   members. There is no plan.
 * - KV_ERR_REFUSED, with the plan: during or after the change too few voters would be reachable and
 *   caught up for a quorum, a learner would vote before it is caught up, or a single data voter
 *   would be left beside a witness.
 */
int membership_plan_make(const struct plan_question *question, struct admin_plan *ret_plan,
                         char sentence[PLAN_SENTENCE_SIZE]);

/* Inserts a learner in the order of the ids. There must be room for it. */
void membership_add_learner(struct raft_membership *wanted, uint64_t id, const char *address,
                            bool is_kept);
void membership_drop(struct raft_membership *membership, size_t place);

#endif
