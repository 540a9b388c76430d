#include "tools/shell/member_output.h"

#include "tools/shell/table.h"

#include <inttypes.h>

static const struct column member_columns[] = {
    {"ID", "id", COLUMN_NUMBER},
    {"ADDRESS", "address", COLUMN_TEXT},
    {"ROLE", "role", COLUMN_TEXT},
    {"CONNECTED", "connected", COLUMN_TEXT},
    {"PRIORITY", "priority", COLUMN_NUMBER},
    {"STORED", "stored", COLUMN_NUMBER},
    {0},
};

static const struct column level_columns[] = {
    {"ID", "id", COLUMN_NUMBER},
    {"ADDRESS", "address", COLUMN_TEXT},
    {"UNDERSTANDS", "understands", COLUMN_NUMBER},
    {0},
};

/* Returns the role of a member. A learner that is never promoted is a `permanent_learner`. */
static const char *role_of(const struct kvapp_peers *peers, const struct kvapp_peer *peer,
                           const char *permanent_learner)
{
    if (peer->id == peers->leader) {
        return "leader";
    }
    if (peer->voter) {
        return peers->joint && !peer->voter_old ? "joining voter" : "voter";
    }
    if (peer->voter_old) {
        return "leaving voter";
    }
    return peer->keep_learner ? permanent_learner : "learner";
}

/* ---- JSON ---- */

static json_t *peer_object(const struct kvapp_peers *peers, const struct kvapp_peer *peer)
{
    json_t *object = json_object();
    output_set_number(object, "id", peer->id);
    output_set(object, "address", output_json_text(peer->address));
    /* Programs compare the role, so JSON keeps the word of the first release. */
    output_set(object, "role", json_string(role_of(peers, peer, "kept learner")));
    output_set(object, "voter", json_boolean(peer->voter));
    output_set(object, "connected", json_boolean(peer->connected));
    output_set_number(object, "priority", peer->priority);
    output_set_number(object, "stored", peer->match);
    if (peer->witness) {
        output_set(object, "witness", json_true());
    }
    return object;
}

static json_t *members_array(const struct kvapp_peers *peers)
{
    json_t *array = json_array();
    for (size_t i = 0; i < peers->count; i++) {
        output_add(array, peer_object(peers, &peers->at[i]));
    }
    return array;
}

static json_t *peers_object(const struct kvapp_peers *peers)
{
    json_t *object = json_object();
    output_set(object, "ok", json_true());
    output_set_number(object, "answered", peers->answered);
    output_set(object, "leader", output_json_number(peers->leader != 0, peers->leader));
    output_set_number(object, "index", peers->index);
    output_set(object, "joint", json_boolean(peers->joint));
    output_set(object, "members", members_array(peers));
    return object;
}

static json_t *voters_object(const struct kvapp_voters *voters)
{
    json_t *object = json_object();
    output_set_number(object, "voters", voters->count);
    output_set_number(object, "quorum", voters->quorum);
    output_set_number(object, "ready", voters->ready);
    return object;
}

/* ---- the members ---- */

void member_output_members(struct output *output, const struct kvapp_peers *peers)
{
    if (output->json) {
        output_json(output, peers_object(peers));
        return;
    }
    json_t *rows = members_array(peers);
    for (size_t i = 0; i < peers->count; i++) {
        const struct kvapp_peer *peer = &peers->at[i];
        json_t *row = json_array_get(rows, i);
        output_set(row, "role",
                   json_sprintf("%s%s", role_of(peers, peer, "permanent learner"),
                                peer->witness ? " (witness)" : ""));
        output_set(row, "stored",
                   output_json_number(peers->answered == peers->leader, peer->match));
    }
    table_print(output->out, member_columns, rows);
    json_decref(rows);
    if (peers->answered != peers->leader) {
        (void)fprintf(output->out, "This is the view of node %llu. %s\n",
                      (unsigned long long)peers->answered,
                      peers->leader == 0 ? "It cannot reach a leader."
                                         : "The leader does not reply to this client.");
    }
}

void member_output_levels(struct output *output, const struct kvapp_levels *levels)
{
    json_t *rows = json_array();
    for (size_t i = 0; i < levels->peers.count; i++) {
        json_t *row = json_object();
        output_set_number(row, "id", levels->peers.at[i].id);
        output_set(row, "address", output_json_text(levels->peers.at[i].address));
        output_set(row, "understands",
                   output_json_number(levels->understood[i] != 0, levels->understood[i]));
        output_add(rows, row);
    }
    if (output->json) {
        output_json(output, json_pack("{s:b, s:I, s:O}", "ok", true, "level",
                                      (json_int_t)levels->used, "members", rows));
    } else {
        table_print(output->out, level_columns, rows);
        (void)fprintf(output->out, "the cluster works at feature level %" PRIu32 "\n",
                      levels->used);
    }
    json_decref(rows);
}

void member_output_finished(struct output *output, const struct kvapp_levels *levels)
{
    (void)fprintf(output->out, "OK, the cluster works at feature level %" PRIu32 "\n",
                  levels->used);
    (void)fflush(output->out);
    uint32_t highest = 0;
    for (size_t i = 0; i < levels->peers.count; i++) {
        highest = levels->understood[i] > highest ? levels->understood[i] : highest;
    }
    for (size_t i = 0; highest > levels->used && i < levels->peers.count; i++) {
        if (levels->understood[i] == levels->used) {
            (void)fprintf(
                output->complaints,
                "node %llu at %s runs an older version of kvapp, while other members support "
                "feature level %" PRIu32 ": upgrade it, then run `upgrade finish` again\n",
                (unsigned long long)levels->peers.at[i].id, levels->peers.at[i].address, highest);
        }
    }
}

/* ---- the effect of a change ---- */

/* "Now: 3 voters (1, 2, 3 not connected), of which 2 must be up" */
static void print_voters(FILE *out, const char *when, const struct kvapp_voters *voters,
                         const struct kvapp_peers *peers)
{
    (void)fprintf(out, "%s%" PRIu32 " %s (", when, voters->count,
                  voters->count == 1 ? "voter" : "voters");
    const char *comma = "";
    for (size_t i = 0; i < peers->count; i++) {
        if (peers->at[i].voter) {
            (void)fprintf(out, "%s%s%llu%s", comma, peers->at[i].witness ? "witness " : "",
                          (unsigned long long)peers->at[i].id,
                          peers->at[i].connected ? "" : " not connected");
            comma = ", ";
        }
    }
    (void)fprintf(out, "), of which %" PRIu32 " must be up", voters->quorum);
}

static uint32_t spare(const struct kvapp_voters *voters)
{
    return voters->ready < voters->quorum ? 0 : voters->ready - voters->quorum;
}

static void print_spare(FILE *out, const struct kvapp_voters *voters)
{
    (void)fprintf(out, "; %" PRIu32 " %s ready, ", voters->ready,
                  voters->ready == 1 ? "is" : "are");
    if (voters->ready < voters->quorum) {
        (void)fprintf(out, "%" PRIu32 " too few\n", voters->quorum - voters->ready);
    } else {
        (void)fprintf(out, "so %" PRIu32 " may fail\n", spare(voters));
    }
}

static void print_meanwhile(FILE *out, const struct kvapp_plan *plan)
{
    if (!plan->joint) {
        (void)fprintf(out, "Meanwhile:  no different, since the change is a single log entry\n");
        return;
    }
    uint32_t before = spare(&plan->before);
    uint32_t after = spare(&plan->after);
    (void)fprintf(out, "Meanwhile:  both the old and the new voters need a quorum; ");
    if (plan->before.ready < plan->before.quorum || plan->after.ready < plan->after.quorum) {
        (void)fprintf(out, "one set has too few ready\n");
    } else {
        (void)fprintf(out, "%" PRIu32 " may fail\n", before < after ? before : after);
    }
}

/* Mentions learners that will become voters automatically. */
static void print_later(FILE *out, const struct kvapp_plan *plan)
{
    uint32_t voters = plan->after.count;
    for (size_t i = 0; i < plan->wanted.count; i++) {
        const struct kvapp_peer *peer = &plan->wanted.at[i];
        voters += !peer->voter && !peer->keep_learner;
    }
    if (voters > plan->after.count) {
        (void)fprintf(out,
                      "Later:      %" PRIu32 " voters, of which %" PRIu32
                      " must be up, once the learners have "
                      "caught up\n",
                      voters, voters / 2 + 1);
    }
}

void member_output_plan(struct output *output, const struct kvapp_change_result *result)
{
    const struct kvapp_plan *plan = &result->plan;
    if (output->json) {
        json_t *object = json_object();
        output_set(object, "ok", json_true());
        output_set(object, "joint", json_boolean(plan->joint));
        output_set(object, "before", voters_object(&plan->before));
        output_set(object, "after", voters_object(&plan->after));
        output_set(object, "members", members_array(&plan->wanted));
        output_json(output, object);
        return;
    }
    print_voters(output->out, "Now:        ", &plan->before, &result->peers);
    print_spare(output->out, &plan->before);
    print_meanwhile(output->out, plan);
    print_voters(output->out, "Afterwards: ", &plan->after, &plan->wanted);
    print_spare(output->out, &plan->after);
    print_later(output->out, plan);
}

void member_output_changed(struct output *output, const struct kvapp_peers *peers)
{
    if (output->json) {
        output_json(output, peers_object(peers));
        return;
    }
    struct kvapp_voters voters = {.count = 0};
    for (size_t i = 0; i < peers->count; i++) {
        voters.count += peers->at[i].voter;
    }
    voters.quorum = voters.count / 2 + 1;
    print_voters(output->out, "OK, ", &voters, peers);
    (void)fputc('\n', output->out);
}
