#include "cluster/peers/replace_lost.h"

#include "base/fixed_text.h"
#include "cluster/admin/admin.h"
#include "cluster/node.h"
#include "cluster/peers/peers.h"

#include <inttypes.h>
#include <stdio.h>

enum { ID_STEP = 1000 };

static const size_t nowhere = SIZE_MAX;

static bool is_ready(const struct plan_question *question, size_t place)
{
    return question->views[place].reachable && question->views[place].caught_up;
}

/* Returns a voter that is not ready, except for the one at `lost`; nowhere: all are. */
static size_t find_missing(const struct plan_question *question, size_t lost)
{
    const struct raft_membership *present = question->present;
    for (size_t i = 0; i < present->count; i++) {
        if (present->members[i].voter && i != lost && !is_ready(question, i)) {
            return i;
        }
    }
    return nowhere;
}

/* ---- a server without data asks ---- */

static int refuse_missing(const struct plan_question *question, size_t missing,
                          char sentence[PLAN_SENTENCE_SIZE])
{
    const struct raft_member *member = &question->present->members[missing];
    return EXPLAINED(KV_ERR_REFUSED, sentence, PLAN_SENTENCE_SIZE,
                     "all other voters must be connected and up to date first, and node %" PRIu64
                     " at %s is not: start it, or remove it if it is also lost (`kvapp client "
                     "member remove %" PRIu64 "`)",
                     member->id, member->address, member->id);
}

/* Takes the learners at this address out of `wanted`: their servers have lost their data as well,
 * or were only announced by `member add`. */
static void drop_learners(struct raft_membership *wanted, const char *address)
{
    size_t i = 0;
    while (i < wanted->count) {
        if (!wanted->members[i].voter && strcmp(wanted->members[i].address, address) == 0) {
            membership_drop(wanted, i);
        } else {
            i++;
        }
    }
}

int replace_lost_admit(const struct plan_question *question, const char *address,
                       struct raft_membership *ret_wanted, uint64_t *ret_id,
                       char sentence[PLAN_SENTENCE_SIZE])
{
    const struct raft_membership *present = question->present;
    size_t lost = nowhere;
    uint64_t id = 0; /* the highest one at this address */
    bool is_kept = false;
    for (size_t i = 0; i < present->count; i++) {
        const struct raft_member *member = &present->members[i];
        if (strcmp(member->address, address) != 0) {
            continue;
        }
        if (question->views[i].reachable) {
            return EXPLAINED(KV_ERR_REFUSED, sentence, PLAN_SENTENCE_SIZE,
                             "node %" PRIu64 " is connected and has the same address, %s",
                             member->id, address);
        }
        lost = member->voter ? i : lost;
        id = member->id;
        is_kept = is_kept || member->voter || member->keep_learner;
    }
    if (id == 0) {
        return EXPLAINED(KV_ERR_INVALID, sentence, PLAN_SENTENCE_SIZE,
                         "no member has the address %s: add it with `kvapp client member add "
                         "N=%s`, where N is an id that has never been used",
                         address, address);
    }
    const size_t missing = find_missing(question, lost);
    if (missing != nowhere) {
        return refuse_missing(question, missing, sentence);
    }
    struct raft_membership wanted = *present;
    drop_learners(&wanted, address);
    if (wanted.count == RAFT_MEMBERS_MAX) {
        return EXPLAINED(KV_ERR_REFUSED, sentence, PLAN_SENTENCE_SIZE,
                         "a cluster has at most %d members, and the replacement would briefly "
                         "exceed that: run `kvapp client member remove %" PRIu64
                         "`, then `member add`",
                         RAFT_MEMBERS_MAX, id);
    }
    do {
        id += ID_STEP;
    } while (raft_find_member(present, id) != NULL);
    /* Raft promotes other learners by itself. This one is promoted in place of the lost server. */
    membership_add_learner(&wanted, id, address, is_kept);
    *ret_wanted = wanted;
    *ret_id = id;
    return 0;
}

/* ---- the new server has caught up ---- */

/* Returns the voter with the address of this learner; nowhere: there is none. */
static size_t find_lost(const struct raft_membership *present, const struct raft_member *learner)
{
    for (size_t i = 0; i < present->count; i++) {
        if (present->members[i].voter &&
            strcmp(present->members[i].address, learner->address) == 0) {
            return i;
        }
    }
    return nowhere;
}

bool replace_lost_finish(const struct plan_question *question, struct raft_membership *ret_wanted)
{
    const struct raft_membership *present = question->present;
    for (size_t i = 0; i < present->count; i++) {
        const struct raft_member *learner = &present->members[i];
        if (learner->voter || !learner->keep_learner) {
            continue;
        }
        const size_t lost = find_lost(present, learner);
        /* Only with its incarnation in the log the others would notice if the new server lost its
         * data, too. */
        if (lost != nowhere && learner->incarnation != 0 && is_ready(question, i) &&
            !question->views[lost].reachable && find_missing(question, lost) == nowhere) {
            *ret_wanted = *present;
            ret_wanted->members[i].voter = true;
            ret_wanted->members[i].keep_learner = false;
            membership_drop(ret_wanted, lost);
            return true;
        }
    }
    return false;
}

/* ---- the leader ---- */

int replace_lost_propose(struct kvapp_node *node, const char *address, uint64_t *ret_id,
                         char sentence[PLAN_SENTENCE_SIZE])
{
    const struct plan_question question = admin_plan_question(node);
    struct raft_membership wanted;
    uint64_t id = 0;
    int err = question.present->joint
                  ? KV_ERR_BUSY
                  : replace_lost_admit(&question, address, &wanted, &id, sentence);
    if (err == 0) {
        err = step_change_members(node, &wanted);
    }
    if (err == KV_ERR_BUSY) {
        (void)snprintf(sentence, PLAN_SENTENCE_SIZE, "another membership change is in progress");
    } else if (err == 0) {
        TRACE(&node->trace, TRACE_WARN,
              "the server at %s has an empty data directory, and joins as node %" PRIu64, address,
              id);
        *ret_id = id;
    }
    return err;
}

void replace_lost_step(struct kvapp_node *node)
{
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (node->core.role != RAFT_LEADER || now_ms < node->peers->admission.replace_ms) {
        return;
    }
    node->peers->admission.replace_ms = now_ms + node->config.timing.election_max_ms;
    const struct plan_question question = admin_plan_question(node);
    struct raft_membership wanted;
    if (!question.present->joint && replace_lost_finish(&question, &wanted)) {
        (void)step_change_members(node, &wanted); /* After an error it tries again later. */
    }
}
