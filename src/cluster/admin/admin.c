/*
 * Admin requests: list and change the members, transfer leadership, take snapshots, finish
 * upgrades, void entries, and report health problems.
 *
 *     ASKED ─┬─► answered at once: a list, a dry run, a refusal, a redirect to the leader
 *            ├─► CHANGING ──────► committed, and no longer joint │ leadership was lost
 *            │                    (the feature level rises in the same way)
 *            ├─► TRANSFERRING ──► another server leads │ it was given up
 *            ├─► VOIDING ───────► the VOID is committed │ it was refused
 *            └─► SNAPPING ──────► durable │ it failed
 *
 * Each request ends at its deadline at the latest, or when the node closes.
 */
#include "cluster/admin/admin.h"

#include "cluster/founding.h"
#include "cluster/health/health.h"
#include "cluster/interface/submit.h"
#include "cluster/known_members.h"
#include "cluster/members/leadership_transfer.h"
#include "cluster/members/membership_plan.h"
#include "cluster/members/other_cluster.h"
#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/raft_inputs/inputs.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/snapshots/undo_log.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- replies ---- */

static void fill_members(const struct kvapp_node *node, struct admin_response *response)
{
    response->has_membership = true;
    response->index = raft_membership(node->core.raft)->index;
    response->membership = *newest_members(node);
    for (size_t i = 0; i < response->membership.count; i++) {
        uint64_t id = response->membership.members[i].id;
        response->members[i] = (struct admin_member){
            .connected = peer_is_reachable(node, id),
            .priority = peer_priority(&node->shared, id),
            .match = raft_match_index(node->core.raft, id),
        };
    }
}

static void fill_levels(const struct kvapp_node *node, struct admin_response *response)
{
    fill_members(node, response);
    response->index = level_of(&response->membership);
    for (size_t i = 0; i < response->membership.count; i++) {
        response->members[i].match = level_of_peer(node, response->membership.members[i].id);
    }
}

static struct slice list_roles(const struct kvapp_node *node, char letters[RAFT_MEMBERS_MAX])
{
    const struct raft_membership *membership = newest_members(node);
    bool has_witness = false;
    for (size_t i = 0; i < membership->count; i++) {
        const bool is_witness = member_is_witness(node, membership->members[i].id);
        letters[i] = is_witness ? ADMIN_WITNESS : ADMIN_DATA_MEMBER;
        has_witness = has_witness || is_witness;
    }
    return slice_of(letters, has_witness ? membership->count : 0);
}

static void finish(struct admin_wait *wait, const struct admin_response *response)
{
    const struct result result = {.admin = response};
    wait->state = ADMIN_NONE;
    request_finish(&wait->from, &result);
}

static void answer(struct kvapp_node *node, struct admin_wait *wait, int status,
                   const char *sentence, const struct admin_plan *plan)
{
    struct admin_response response = {
        .request_id = wait->from.id,
        .id = node->config.id,
        .status = status,
        .leader = node->core.leader,
        .text = slice_of_string(status == 0 ? "" : sentence),
    };
    if (wait->request.verb == ADMIN_SNAPSHOT) {
        response.index = storage_snapshot_newest(node->core.storage);
    } else if (wait->request.verb == ADMIN_UPGRADE) {
        fill_levels(node, &response);
    } else if (wait->request.verb != ADMIN_TRANSFER && wait->request.verb != ADMIN_HEALTH) {
        fill_members(node, &response);
    }
    char letters[RAFT_MEMBERS_MAX] = {0};
    if (status == 0 && response.has_membership) {
        response.text = list_roles(node, letters);
    }
    if (plan != NULL) {
        response.has_plan = true;
        response.plan = *plan;
    }
    finish(wait, &response);
}

static void answer_health(struct kvapp_node *node, struct admin_wait *wait)
{
    struct health health;
    struct admin_response response = {
        .request_id = wait->from.id,
        .id = node->config.id,
        .leader = node->core.leader,
        .has_health = true,
    };
    view_health(node, wait->request.is_anonymous ? HEALTH_PUBLIC : HEALTH_WITH_KEYS, &health);
    if (!wait->request.may_see_protections) {
        health_hide_protections(&health, node->config.id);
    }
    response.text = slice_of_string(health.backup.by);
    response.index = response.text.size > 0 ? health.backup.age_ms : 0;
    response.health.serves_reads = health.serves_reads;
    response.health.serves_writes = health.serves_writes;
    /* Released clients accept no more. Warnings about indexes and protections are cut first. */
    response.health.finding_count = least(health.count, ADMIN_FINDINGS_MAX);
    for (size_t i = 0; i < response.health.finding_count; i++) {
        const struct health_finding *finding = &health.findings[i];
        response.health.findings[i] = (struct admin_finding){
            .member = finding->member,
            .problem = slice_of_string(health_problem_name(finding->problem)),
            .sentence = slice_of_string(finding->sentence),
        };
    }
    finish(wait, &response);
}

static void redirect(struct admin_wait *wait)
{
    wait->state = ADMIN_NONE;
    request_fail(&wait->from, KV_ERR_NOT_LEADER, NULL);
}

static void begin(const struct core *core, struct admin_wait *wait, enum admin_state state,
                  uint64_t index)
{
    wait->state = state;
    wait->term = raft_term(core->raft);
    wait->index = index;
}

/* ---- changes ---- */

/* Handles the core's result for a proposed membership. */
static void follow_proposal(struct kvapp_node *node, struct admin_wait *wait, int err)
{
    if (err == 0) {
        begin(&node->core, wait, ADMIN_CHANGING, raft_membership(node->core.raft)->index);
        /* The new voters count at once. If this server does not reach a quorum of them, it steps
         * down here, so that the rest of this turn does not treat it as the leader. */
        inputs_time(node);
    } else if (err == KV_ERR_NOT_LEADER) {
        redirect(wait);
    } else if (err == KV_ERR_BUSY) {
        answer(node, wait, err,
               "a membership change or leadership transfer is in progress: try again when it has "
               "finished",
               NULL);
    } else if (err == KV_ERR_REFUSED) {
        answer(node, wait, err,
               "a new server of a split has that id, or the membership is full: wait for the "
               "split, or run `kvapp client shard cancel`",
               NULL);
    } else {
        answer(node, wait, err,
               err == KV_ERR_INVALID ? "the change would have no effect" : kvapp_err_sentence(err),
               NULL);
    }
}

struct plan_question admin_plan_question(const struct kvapp_node *node)
{
    struct plan_question question = {.present = newest_members(node),
                                     .client_port_offset = node->config.client_port_offset};
    for (size_t i = 0; i < question.present->count; i++) {
        const uint64_t id = question.present->members[i].id;
        struct peer_view peer = {0};
        (void)shared_find_peer(&node->shared, id, &peer);
        question.views[i] = (struct plan_view){
            .reachable = peer_is_reachable(node, id),
            .caught_up = leadership_transfer_is_caught_up(node, id),
            .is_witness = member_is_witness(node, id),
            .address = id == node->config.id ? node->config.address : peer.address,
        };
    }
    return question;
}

static void change(struct kvapp_node *node, struct admin_wait *wait)
{
    if (newest_members(node)->joint) {
        answer(node, wait, KV_ERR_BUSY,
               "a membership change is in progress: try again when it has finished", NULL);
        return;
    }
    struct plan_question question = admin_plan_question(node);
    question.edits = wait->request.edits;
    question.edit_count = wait->request.edit_count;
    question.force = wait->request.force;
    struct admin_plan plan;
    char sentence[PLAN_SENTENCE_SIZE];
    int err = membership_plan_make(&question, &plan, sentence);
    if (err != 0 || wait->request.dry_run) {
        answer(node, wait, err, sentence, err == KV_ERR_INVALID ? NULL : &plan);
    } else {
        follow_proposal(node, wait, step_change_members(node, &plan.wanted));
    }
}

static void upgrade(struct kvapp_node *node, struct admin_wait *wait)
{
    const struct raft_logged_membership *newest = raft_membership(node->core.raft);
    char sentence[LEVEL_SENTENCE_SIZE] = "";
    if (wait->request.dry_run) {
        answer(node, wait, 0, "", NULL);
    } else if (level_of(&newest->membership) >= LEVEL_NEWEST) {
        begin(&node->core, wait, ADMIN_CHANGING, newest->index);
        /* An earlier leader may have logged it. */
        wait->term = raft_term_at(node->core.raft, newest->index);
    } else {
        int err = level_raise(node, LEVEL_NEWEST, sentence, sizeof sentence);
        if (err == KV_ERR_REFUSED) {
            answer(node, wait, err, sentence, NULL);
        } else {
            follow_proposal(node, wait, err);
        }
    }
}

/*
 * Whether the change is complete: its entry is committed, and so is the entry that ends a joint
 * membership. A later joint membership also proves that the change is complete, because no change
 * begins before the previous one has ended.
 */
static bool is_changed(const struct core *core, const struct admin_wait *wait)
{
    const struct raft_logged_membership *newest = raft_membership(core->raft);
    if (core->commit_index < wait->index || raft_term_at(core->raft, wait->index) != wait->term) {
        return false;
    }
    if (newest->index == wait->index) {
        return !newest->membership.joint;
    }
    return newest->membership.joint || newest->index <= core->commit_index;
}

static void follow_change(struct kvapp_node *node, struct admin_wait *wait)
{
    if (is_changed(&node->core, wait)) {
        answer(node, wait, 0, "", NULL);
    } else if (node->core.role != RAFT_LEADER || raft_term(node->core.raft) != wait->term) {
        answer(node, wait, KV_ERR_OUTCOME_UNKNOWN,
               "leadership was lost, outcome unknown: check with `kvapp client member list`", NULL);
    } else if (shared_now_ms(&node->shared) >= wait->from.deadline_ms) {
        answer(node, wait, KV_ERR_OUTCOME_UNKNOWN,
               "no majority stored the change within 30 s, outcome unknown: check with `kvapp "
               "client member list`",
               NULL);
    }
}

/* ---- leadership transfer ---- */

static void transfer(struct kvapp_node *node, struct admin_wait *wait)
{
    uint64_t target = wait->request.target;
    if (target == node->config.id) {
        answer(node, wait, 0, "", NULL);
        return;
    }
    char sentence[100] = "there is no other voter";
    if (member_is_witness(node, target)) {
        (void)snprintf(
            sentence, sizeof sentence,
            "node %" PRIu64 " is a witness, which serves no clients: choose a data member", target);
        answer(node, wait, KV_ERR_INVALID, sentence, NULL);
        return;
    }
    int err = target == 0 ? leadership_transfer_to_any(node) : step_transfer(node, target);
    if (err == 0) {
        begin(&node->core, wait, ADMIN_TRANSFERRING, 0);
    } else if (err == KV_ERR_NOT_LEADER) {
        redirect(wait);
    } else if (err == KV_ERR_BUSY) {
        answer(node, wait, err, "a leadership transfer is already in progress", NULL);
    } else if (target == 0 && witness_voter_count(node) > 0) {
        answer(node, wait, err, "no other data member is ready to lead", NULL);
    } else {
        if (target != 0) {
            (void)snprintf(sentence, sizeof sentence, "node %" PRIu64 " is not a voter", target);
        }
        answer(node, wait, err, sentence, NULL);
    }
}

static void follow_transfer(struct kvapp_node *node, struct admin_wait *wait)
{
    bool leads = node->core.role == RAFT_LEADER;
    if (!leads && node->core.leader != 0) {
        answer(node, wait, 0, "", NULL);
    } else if ((leads && raft_transfer_target(node->core.raft) == 0) ||
               shared_now_ms(&node->shared) >= wait->from.deadline_ms) {
        answer(node, wait, KV_ERR_TIMEOUT,
               leads
                   ? "the other server did not take over in time, so this server remains the leader"
                   : "no leader was elected in time",
               NULL);
    }
}

/* ---- snapshots ---- */

static void take_snapshot(struct kvapp_node *node, struct admin_wait *wait)
{
    if (wait->request.force) {
        undo_log_drop(node->undo_log, storage_snapshot_newest(node->core.storage));
    }
    begin(&node->core, wait, ADMIN_SNAPPING, snapshot_ask(node));
}

static void follow_snapshot(struct kvapp_node *node, struct admin_wait *wait)
{
    if (storage_snapshot_newest(node->core.storage) >= wait->index) {
        answer(node, wait, 0, "", NULL);
    } else if (shared_now_ms(&node->shared) >= wait->from.deadline_ms) {
        answer(node, wait, KV_ERR_TIMEOUT,
               "the snapshot is still being written: try again to keep waiting for it", NULL);
    }
}

void admin_snapshot_failed(struct kvapp_node *node, int err, const char *sentence)
{
    for (size_t i = 0; i < ADMIN_WAITING_MAX; i++) {
        struct admin_wait *wait = &node->admin->waits[i];
        if (wait->state == ADMIN_SNAPPING) {
            answer(node, wait, err, sentence, NULL);
        }
    }
}

/* ---- voiding ---- */

static void follow_void(struct kvapp_node *node, struct admin_wait *wait)
{
    struct admin_response response = {.request_id = wait->from.id,
                                      .id = node->config.id,
                                      .index = quarantine_held_index(node->quarantine),
                                      .leader = node->core.leader};
    struct buf text = {0};
    if (node->core.role != RAFT_LEADER) {
        redirect(wait);
    } else if (quarantine_serve_void(node, &wait->request, &response.status, &text)) {
        response.text = buf_slice(&text);
        finish(wait, &response);
    } else if (shared_now_ms(&node->shared) >= wait->from.deadline_ms) {
        answer(node, wait, KV_ERR_TIMEOUT,
               "the members did not confirm the decision within 30 s: try again", NULL);
    }
    buf_done(&text);
}

/* ---- requests ---- */

void admin_submit(struct kvapp_node *node, const struct request *request,
                  const struct admin_request *asked)
{
    struct admin_wait taken = {.state = ADMIN_ASKED, .from = *request, .request = *asked};
    taken.from.deadline_ms = shared_now_ms(&node->shared) + REQUEST_TIMEOUT_MS;
    for (size_t i = 0; i < ADMIN_WAITING_MAX; i++) {
        if (node->admin->waits[i].state == ADMIN_NONE) {
            node->admin->waits[i] = taken;
            return;
        }
    }
    answer(node, &taken, KV_ERR_BUSY, "too many administrative requests are pending: try again",
           NULL);
}

static void execute(struct kvapp_node *node, struct admin_wait *wait)
{
    enum admin_verb verb = wait->request.verb;
    bool is_for_leader = verb == ADMIN_CHANGE || verb == ADMIN_TRANSFER || verb == ADMIN_UPGRADE;
    if ((is_for_leader && node->core.role != RAFT_LEADER) ||
        (node->config.is_witness && verb != ADMIN_HEALTH)) {
        redirect(wait);
        return;
    }
    switch (verb) {
    case ADMIN_CHANGE:
        change(node, wait);
        break;
    case ADMIN_TRANSFER:
        transfer(node, wait);
        break;
    case ADMIN_SNAPSHOT:
        take_snapshot(node, wait);
        break;
    case ADMIN_UPGRADE:
        upgrade(node, wait);
        break;
    case ADMIN_VOID:
        begin(&node->core, wait, ADMIN_VOIDING, 0);
        break;
    case ADMIN_HEALTH:
        answer_health(node, wait);
        break;
    default:
        answer(node, wait, 0, "", NULL);
        break;
    }
}

void admin_step(struct kvapp_node *node)
{
    quarantine_stop_forcing(node->quarantine);
    for (size_t i = 0; i < ADMIN_WAITING_MAX; i++) {
        struct admin_wait *wait = &node->admin->waits[i];
        if (wait->state == ADMIN_ASKED) {
            execute(node, wait);
        }
        if (wait->state == ADMIN_CHANGING) {
            follow_change(node, wait);
        } else if (wait->state == ADMIN_TRANSFERRING) {
            follow_transfer(node, wait);
        } else if (wait->state == ADMIN_SNAPPING) {
            follow_snapshot(node, wait);
        } else if (wait->state == ADMIN_VOIDING) {
            follow_void(node, wait);
        }
    }
}

bool admin_is_drained(const struct kvapp_node *node)
{
    for (size_t i = 0; i < ADMIN_WAITING_MAX; i++) {
        if (node->admin->waits[i].state != ADMIN_NONE) {
            return false;
        }
    }
    return true;
}

void admin_stop(struct kvapp_node *node)
{
    for (size_t i = 0; i < ADMIN_WAITING_MAX; i++) {
        struct admin_wait *wait = &node->admin->waits[i];
        if (wait->state != ADMIN_NONE) {
            answer(node, wait, KV_ERR_STOPPED, "this server is shutting down", NULL);
        }
    }
}

void submit_admin(const struct request *request, const struct admin_request *admin, bool at_leader)
{
    struct kvapp_node *node = request->caller->node;
    node->shared.more_work = true;
    if (!at_leader || node_leads(node) || node->config.is_witness) {
        admin_submit(node, request, admin);
    } else if (!node->shared.callbacks->forward_admin(request, admin)) {
        request_fail(request, KV_ERR_NO_LEADER, NULL);
    }
}

/* ---- a client's permission to found a cluster: cluster/founding.h ---- */

STATIC_CHECK((int)FOUNDING_SENTENCE_SIZE >= (int)HEALTH_SENTENCE_SIZE, "it has room for a finding");

/* Whether this server has durable entries, so that its cluster needs no further permission. */
static bool has_log(const struct kvapp_node *node)
{
    const struct core *core = &node->core;
    return core->raft != NULL && (core->recovered_index > 0 || raft_is_repairing(core->raft) ||
                                  (core->commit_index > 0 && !founding_is_unfinished(node)));
}

struct found_response submit_found(struct kvapp_node *node, uint64_t cluster_id,
                                   const char *refusal)
{
    struct founding *founding = node->founding;
    struct found_response response = {.state = FOUND_REFUSED};
    const bool has_raft = node->core.raft != NULL;
    if (has_raft && other_cluster_refuses_clients(node)) {
        CHECK(other_cluster_explain(node, founding->waiting));
        response.text = slice_of_string(founding->waiting);
    } else if (has_log(node) || node->config.join[0] != '\0') {
        response.state = FOUND_DONE;
    } else if (refusal != NULL) {
        response.text = slice_of_string(refusal);
    } else {
        founding->is_asked = true;
        founding->permitted_id = cluster_id != 0 ? cluster_id : founding->permitted_id;
        node->shared.more_work = true;
        response.state = node->cluster_id != 0 ? FOUND_PREPARED : FOUND_EMPTY;
        response.cluster_id = node->cluster_id;
        response.text = slice_of_string(has_raft ? "" : founding->waiting);
    }
    return response;
}
