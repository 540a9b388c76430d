/*
 * Memberships: which are possible, which may follow each other, and which of the proposed, received
 * and recovered ones are refused. Also which messages are accepted from servers outside the
 * membership.
 */
#include "core.h"

#include "base/memory.h"
#include "kvapp/err.h"
#include "kvapp/raft.h"
#include "raft/membership.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>
#include <stdlib.h>
#include <string.h>

static const struct raft_membership three = {
    .count = 3,
    .members = {{.id = 1, .voter = true}, {.id = 2, .voter = true}, {.id = 3, .voter = true}},
};
static const struct raft_membership three_and_four = {
    .count = 4,
    .members = {{.id = 1, .voter = true, .voter_old = true},
                {.id = 2, .voter = true, .voter_old = true},
                {.id = 3, .voter_old = true},
                {.id = 4, .voter = true}},
    .joint = true,
};
static const struct raft_membership four = {
    .count = 3,
    .members = {{.id = 1, .voter = true}, {.id = 2, .voter = true}, {.id = 4, .voter = true}},
};

static struct raft_config config_of(uint64_t id)
{
    struct raft_config config = core_config(3);
    config.id = id;
    config.uncommitted_max = 8;
    return config;
}

static int new_core(uint64_t id, const struct raft_logged_membership *logged, size_t count,
                    struct raft **ret_raft)
{
    struct raft_config config = config_of(id);
    if (raft_find_member(&config.membership, id) == NULL) {
        config.membership.count = 0;
    }
    const struct raft_run runs[] = {{.term = 1, .count = 4}};
    const struct raft_restored restored = {
        .term = 1,
        .first_index = 1,
        .runs = runs,
        .run_count = 1,
        .memberships = logged,
        .membership_count = count,
    };
    return raft_new(&config, &restored, 0, ret_raft);
}

static int step(struct raft *raft, struct raft_event event, struct raft_effects *effects)
{
    return core_step(raft, &event, effects);
}

static int receive(struct raft *raft, const struct raft_message *message,
                   const struct raft_logged_membership *logged, size_t count)
{
    struct raft_event event = {
        .type = RAFT_RECEIVED,
        .now_ms = 500,
        .message = message,
        .memberships = logged,
        .membership_count = count,
    };
    return step(raft, event, NULL);
}

/* ---- the type ---- */

static void each_contradiction_of_a_membership_is_found(void **state)
{
    (void)state;
    struct raft_membership bad[8];
    for (size_t i = 0; i < 8; i++) {
        bad[i] = three_and_four;
    }
    bad[0].count = 0;
    bad[1].count = RAFT_MEMBERS_MAX + 1;
    bad[2].members[0].id = 0;
    bad[3].members[1].id = 1;
    bad[4].members[3].id = 2;
    bad[5].joint = false;
    bad[6].members[3].keep_learner = true; /* although it is a voter */
    bad[7] = three;
    bad[7].joint = true; /* without old voters */
    for (size_t i = 0; i < 8; i++) {
        assert_false(membership_is_valid(&bad[i]));
    }
    struct raft_membership nobody_votes = {.count = 1, .members = {{.id = 1}}};
    assert_false(membership_is_valid(&nobody_votes));
    assert_true(membership_is_valid(&three_and_four));
    assert_true(membership_is_valid(&three));
}

static void a_change_of_voters_is_joint_and_one_of_learners_is_not(void **state)
{
    (void)state;
    struct raft_membership first;
    struct raft_membership left;
    assert_true(membership_enter(&three, &four, &first));
    assert_true(membership_equal(&first, &three_and_four));
    membership_leave(&first, &left);
    assert_true(membership_equal(&left, &four));

    struct raft_membership learner = three;
    learner.members[learner.count++] = (struct raft_member){.id = 9};
    assert_true(membership_enter(&three, &learner, &first));
    assert_true(membership_equal(&first, &learner));

    /* A voter that becomes a learner stays a voter until the joint membership ends. */
    struct raft_membership demoted = three;
    demoted.members[2] = (struct raft_member){.id = 3, .keep_learner = true};
    assert_true(membership_enter(&three, &demoted, &first));
    assert_true(first.joint && first.members[2].voter_old);
    membership_leave(&first, &left);
    assert_true(membership_equal(&left, &demoted));
}

static void a_removed_voter_stays_in_the_joint_membership(void **state)
{
    (void)state;
    struct raft_membership present = three;
    struct raft_membership wanted = three;
    struct raft_membership first;
    present.members[2].incarnation = 77;
    memcpy(present.members[2].address, "h:3", 4);
    wanted.count = 2;
    assert_true(membership_enter(&present, &wanted, &first));
    assert_true(first.members[2].voter_old && !first.members[2].voter);
    assert_int_equal(first.members[2].incarnation, 77);
    assert_string_equal(first.members[2].address, "h:3");
}

static void only_the_next_step_of_a_change_may_follow(void **state)
{
    (void)state;
    struct raft_membership learner = three;
    learner.members[learner.count++] = (struct raft_member){.id = 9};
    assert_true(membership_may_follow(&three, &learner));
    assert_true(membership_may_follow(&three, &three_and_four));
    assert_true(membership_may_follow(&three_and_four, &four));
    assert_false(membership_may_follow(&three, &four));
    assert_false(membership_may_follow(&three_and_four, &three));
    assert_false(membership_may_follow(&three_and_four, &three_and_four));
    assert_false(membership_may_follow(&four, &three_and_four));
    struct raft_membership more = three_and_four;
    more.members[3].voter_old = true; /* server 4 was no voter before */
    assert_false(membership_may_follow(&three, &more));
}

/* ---- recovered and received ---- */

static void each_contradiction_of_recovered_memberships_is_found(void **state)
{
    (void)state;
    const struct raft_logged_membership bad[][2] = {
        {{.index = 0, .membership = three_and_four}, {.index = 3, .membership = four}},
        {{.index = 3, .membership = three_and_four}, {.index = 3, .membership = four}},
        {{.index = 2, .membership = three_and_four}, {.index = 5, .membership = four}},
        {{.index = 2, .membership = three_and_four}, {.index = 3, .membership = three}},
        {{.index = 2, .membership = three_and_four}, {.index = 3}},
    };
    struct raft *raft = NULL;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_int_equal(new_core(1, bad[i], 2, &raft), KV_ERR_INVALID);
        assert_null(raft);
    }
    const struct raft_logged_membership good[] = {{.index = 2, .membership = three_and_four},
                                                  {.index = 4, .membership = four}};
    assert_int_equal(new_core(1, good, 2, &raft), 0);
    assert_int_equal(raft_membership(raft)->index, 4);
    assert_true(membership_equal(raft_membership_at(raft, 1), &three));
    assert_true(membership_equal(raft_membership_at(raft, 3), &three_and_four));
    assert_true(membership_equal(raft_membership_at(raft, 4), &four));
    raft_free(raft);
}

static void each_contradiction_of_received_memberships_is_refused(void **state)
{
    (void)state;
    const struct raft_message append = {
        .type = RAFT_APPEND_REQUEST,
        .from = 2,
        .to = 1,
        .term = 1,
        .append_request = {.prev_index = 4,
                           .prev_term = 1,
                           .entry_count = 3,
                           .run_count = 1,
                           .runs = {{.term = 1, .count = 3}}},
    };
    const struct raft_logged_membership before = {.index = 2, .membership = three_and_four};
    struct raft *raft = NULL;
    assert_int_equal(new_core(1, &before, 1, &raft), 0);
    const struct raft_logged_membership bad[] = {
        {.index = 4, .membership = four},            /* index before the entries */
        {.index = 8, .membership = four},            /* index after the entries */
        {.index = 5, .membership = three},           /* may not follow membership 2 */
        {.index = 5, .membership = {.joint = true}}, /* not a possible membership */
    };
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_int_equal(receive(raft, &append, &bad[i], 1), KV_ERR_INVALID);
        assert_int_equal(raft_last_index(raft), 4);
    }
    const struct raft_logged_membership good = {.index = 6, .membership = four};
    struct raft_message vote = {.type = RAFT_VOTE_RESPONSE, .from = 2, .to = 1, .term = 1};
    assert_int_equal(receive(raft, &vote, &good, 1), KV_ERR_INVALID);
    assert_int_equal(receive(raft, &append, &good, 1), 0);
    assert_int_equal(raft_membership(raft)->index, 6);
    raft_free(raft);
}

static void memberships_from_before_it_joined_do_not_remove_a_server(void **state)
{
    (void)state;
    struct raft *raft = NULL;
    struct raft_effects *effects = memory_new(1, sizeof *effects);
    const struct raft_logged_membership before = {.index = 2, .membership = three_and_four};
    assert_int_equal(new_core(5, &before, 1, &raft), 0);
    struct raft_message append = {
        .type = RAFT_APPEND_REQUEST,
        .from = 2,
        .to = 5,
        .term = 1,
        .append_request = {.prev_index = 4,
                           .prev_term = 1,
                           .commit_index = 5,
                           .removal = true,
                           .entry_count = 1,
                           .run_count = 1,
                           .runs = {{.term = 1, .count = 1}}},
    };
    const struct raft_logged_membership next = {.index = 5, .membership = four};
    const struct raft_event event = {.type = RAFT_RECEIVED,
                                     .now_ms = 500,
                                     .message = &append,
                                     .memberships = &next,
                                     .membership_count = 1};
    assert_int_equal(step(raft, event, effects), 0);
    assert_true(effects->membership_changed);
    assert_false(effects->removed);
    raft_free(raft);
    /* Server 3 was a member, and still is. */
    assert_int_equal(new_core(3, &before, 1, &raft), 0);
    append.to = 3;
    assert_int_equal(step(raft, event, effects), 0);
    assert_true(effects->membership_changed);
    assert_true(effects->removed);
    raft_free(raft);
    /* But it is removed only if the append says so, because it may have been added again since. */
    assert_int_equal(new_core(3, &before, 1, &raft), 0);
    append.append_request.removal = false;
    assert_int_equal(step(raft, event, effects), 0);
    assert_int_equal(raft_commit_index(raft), 5);
    assert_false(effects->removed);
    raft_free(raft);
    free(effects);
}

/* ---- messages from outside the membership ---- */

static void votes_and_appends_need_no_membership_but_replies_do(void **state)
{
    (void)state;
    struct raft *raft = NULL;
    assert_int_equal(new_core(1, NULL, 0, &raft), 0);
    struct raft_message message = {
        .type = RAFT_VOTE_RESPONSE,
        .from = 9,
        .to = 1,
        .term = 7,
    };
    assert_int_equal(receive(raft, &message, NULL, 0), 0);
    message.type = RAFT_APPEND_RESPONSE;
    message.append_response = (struct raft_append_response){.success = false};
    assert_int_equal(receive(raft, &message, NULL, 0), 0);
    assert_int_equal(raft_term(raft), 1);
    message.type = RAFT_VOTE_REQUEST;
    message.vote_request = (struct raft_vote_request){.last_index = 4, .last_term = 1};
    assert_int_equal(receive(raft, &message, NULL, 0), 0);
    assert_int_equal(raft_voted_for(raft), 9);
    message.type = RAFT_APPEND_REQUEST;
    message.append_request = (struct raft_append_request){.prev_index = 4, .prev_term = 1};
    assert_int_equal(receive(raft, &message, NULL, 0), 0);
    assert_int_equal(raft_leader(raft), 9);
    raft_free(raft);
}

static void only_its_own_leader_can_start_an_election_on_a_server(void **state)
{
    (void)state;
    struct raft *raft = NULL;
    assert_int_equal(new_core(1, NULL, 0, &raft), 0);
    struct raft_message heartbeat = {
        .type = RAFT_APPEND_REQUEST, .from = 2, .to = 1, .term = 1, .append_request = {0}};
    assert_int_equal(receive(raft, &heartbeat, NULL, 0), 0);
    struct raft_message now = {.type = RAFT_TIMEOUT_NOW, .from = 3, .to = 1, .term = 1};
    assert_int_equal(receive(raft, &now, NULL, 0), 0);
    assert_int_equal(raft_role(raft), RAFT_FOLLOWER);
    now.from = 2;
    now.term = 2; /* the leader would know that this server is not in its term */
    assert_int_equal(receive(raft, &now, NULL, 0), KV_ERR_INVALID);
    now.term = 1;
    assert_int_equal(receive(raft, &now, NULL, 0), 0);
    assert_int_equal(raft_role(raft), RAFT_CANDIDATE);
    assert_int_equal(raft_term(raft), 2);
    struct raft_message request = {
        .type = RAFT_VOTE_REQUEST,
        .from = 2,
        .to = 1,
        .term = 3,
        .vote_request = {.pre = true, .transfer = true, .last_index = 4, .last_term = 1},
    };
    assert_int_equal(receive(raft, &request, NULL, 0), KV_ERR_INVALID);
    raft_free(raft);
}

/* ---- proposals ---- */

static int propose(struct raft *raft, const struct raft_membership *wanted)
{
    struct raft_event event = {
        .type = RAFT_MEMBERSHIP_PROPOSED, .now_ms = 600, .membership = wanted};
    return step(raft, event, NULL);
}

/* Server 1 is alone and leads term 2. Its no-op, entry 5, is not durable yet. */
static struct raft *leader_of_one(uint64_t *ret_ticket)
{
    struct raft_config config = config_of(1);
    config.membership.count = 1;
    const struct raft_run runs[] = {{.term = 1, .count = 4}};
    const struct raft_restored restored = {
        .term = 1, .first_index = 1, .runs = runs, .run_count = 1};
    struct raft *raft = NULL;
    struct raft_effects *effects = memory_new(1, sizeof *effects);
    assert_int_equal(raft_new(&config, &restored, 0, &raft), 0);
    assert_int_equal(step(raft, (struct raft_event){.type = RAFT_TICKED, .now_ms = 500}, effects),
                     0);
    struct raft_event stored = {
        .type = RAFT_STORED, .now_ms = 500, .ticket = effects->store.ticket};
    assert_int_equal(step(raft, stored, effects), 0);
    assert_int_equal(raft_role(raft), RAFT_LEADER);
    *ret_ticket = effects->store.ticket;
    free(effects);
    return raft;
}

static void each_impossible_membership_is_refused(void **state)
{
    (void)state;
    uint64_t ticket = 0;
    struct raft *raft = leader_of_one(&ticket);
    assert_int_equal(propose(raft, &three), KV_ERR_BUSY); /* the no-op is not committed */
    struct raft_event stored = {.type = RAFT_STORED, .now_ms = 600, .ticket = ticket};
    assert_int_equal(step(raft, stored, NULL), 0);
    struct raft_membership bad[9];
    for (size_t i = 0; i < 9; i++) {
        bad[i] = three;
    }
    bad[0].count = 0;
    bad[1].count = RAFT_MEMBERS_MAX + 1;
    bad[2].members[1].id = 0;
    bad[3].members[1].id = 1;
    bad[4].joint = true;
    bad[5] = three_and_four;
    bad[6].count = 1;                /* the same as now */
    bad[7].members[0].voter = false; /* a voter can become only a permanent learner */
    bad[8].count = RAFT_MEMBERS_MAX;
    for (uint64_t i = 0; i < RAFT_MEMBERS_MAX;
         i++) { /* and server 1, which is a voter until then */
        bad[8].members[i] = (struct raft_member){.id = i + 2, .voter = true};
    }
    for (size_t i = 0; i < 9; i++) {
        assert_int_equal(propose(raft, &bad[i]), KV_ERR_INVALID);
        assert_int_equal(raft_last_index(raft), 5);
    }
    struct raft_membership any_order = {.count = 2,
                                        .members = {{.id = 2}, {.id = 1, .voter = true}}};
    assert_int_equal(propose(raft, &any_order), 0);
    assert_int_equal(raft_membership(raft)->index, 6);
    assert_int_equal(raft_membership(raft)->membership.members[0].id, 1);
    assert_int_equal(propose(raft, &three), KV_ERR_BUSY); /* the last change is not committed */
    raft_free(raft);
    assert_int_equal(new_core(1, NULL, 0, &raft), 0);
    assert_int_equal(propose(raft, &four), KV_ERR_NOT_LEADER);
    struct raft_event transfer = {.type = RAFT_TRANSFER_ASKED, .now_ms = 600};
    assert_int_equal(step(raft, transfer, NULL), KV_ERR_NOT_LEADER);
    struct raft_event step_down = {.type = RAFT_STEP_DOWN_ASKED, .now_ms = 600};
    assert_int_equal(step(raft, step_down, NULL), KV_ERR_NOT_LEADER);
    raft_free(raft);
}

static void a_change_cannot_lower_the_feature_level(void **state)
{
    (void)state;
    uint64_t ticket = 0;
    struct raft *raft = leader_of_one(&ticket);
    struct raft_effects *effects = memory_new(1, sizeof *effects);
    struct raft_event stored = {.type = RAFT_STORED, .now_ms = 600, .ticket = ticket};
    assert_int_equal(step(raft, stored, NULL), 0);
    const struct raft_membership low = {
        .count = 1, .members = {{.id = 1, .voter = true}}, .level = 1};
    struct raft_membership high = low;
    high.level = 2;
    const struct raft_event raised = {
        .type = RAFT_MEMBERSHIP_PROPOSED, .now_ms = 600, .membership = &high};
    assert_int_equal(step(raft, raised, effects), 0);
    stored.ticket = effects->store.ticket;
    assert_int_equal(step(raft, stored, NULL), 0);
    assert_int_equal(propose(raft, &low), KV_ERR_INVALID);
    assert_int_equal(raft_membership(raft)->membership.level, 2);
    /* A follower applies the same rule to what it receives. */
    assert_true(membership_may_follow(&low, &high));
    assert_false(membership_may_follow(&high, &low));
    free(effects);
    raft_free(raft);
}

static void a_single_server_has_no_target_for_a_transfer(void **state)
{
    (void)state;
    uint64_t ticket = 0;
    struct raft *raft = leader_of_one(&ticket);
    struct raft_event transfer = {.type = RAFT_TRANSFER_ASKED, .now_ms = 600};
    assert_int_equal(step(raft, transfer, NULL), KV_ERR_INVALID);
    assert_int_equal(raft_transfer_target(raft), 0);
    raft_free(raft);
}

static void a_server_that_abstains_does_not_become_leader_even_alone(void **state)
{
    (void)state;
    struct raft_config config = config_of(1);
    config.membership.count = 1;
    const struct raft_restored restored = {.first_index = 1};
    struct raft *raft = NULL;
    assert_int_equal(raft_new(&config, &restored, 0, &raft), 0);
    for (uint64_t now_ms = 500; now_ms <= 5000; now_ms += 500) {
        struct raft_event event = {.type = RAFT_ABSTAINED, .now_ms = now_ms};
        assert_int_equal(step(raft, event, NULL), 0);
        assert_int_equal(raft_role(raft), RAFT_FOLLOWER);
        assert_int_equal(raft_term(raft), 0);
    }
    struct raft_event ticked = {.type = RAFT_TICKED, .now_ms = 5500};
    assert_int_equal(step(raft, ticked, NULL), 0);
    assert_int_equal(raft_role(raft), RAFT_CANDIDATE);
    raft_free(raft);
}

static void a_pre_candidate_that_must_abstain_becomes_a_follower(void **state)
{
    (void)state;
    struct raft *raft = NULL;
    assert_int_equal(new_core(1, NULL, 0, &raft), 0);
    struct raft_event event = {.type = RAFT_TICKED, .now_ms = 500};
    assert_int_equal(step(raft, event, NULL), 0);
    assert_int_equal(raft_role(raft), RAFT_PRE_CANDIDATE);
    event = (struct raft_event){.type = RAFT_ABSTAINED, .now_ms = 1000};
    assert_int_equal(step(raft, event, NULL), 0);
    assert_int_equal(raft_role(raft), RAFT_FOLLOWER);
    raft_free(raft);
}

static void a_restarted_server_recalls_a_commit_index_within_its_log(void **state)
{
    (void)state;
    struct raft *raft = NULL;
    assert_int_equal(new_core(1, NULL, 0, &raft), 0);
    struct raft_event event = {.type = RAFT_COMMIT_RECALLED, .commit_index = 5};
    assert_int_equal(step(raft, event, NULL), KV_ERR_INVALID);
    event.commit_index = 3;
    assert_int_equal(step(raft, event, NULL), 0);
    assert_int_equal(raft_commit_index(raft), 3);
    assert_int_equal(step(raft, event, NULL), KV_ERR_INVALID);
    assert_int_equal(step(raft, (struct raft_event){.type = RAFT_TICKED, .now_ms = 500}, NULL), 0);
    event = (struct raft_event){.type = RAFT_COMMIT_RECALLED, .now_ms = 500, .commit_index = 4};
    assert_int_equal(step(raft, event, NULL), KV_ERR_INVALID); /* It has begun an election. */
    raft_free(raft);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_contradiction_of_a_membership_is_found),
        cmocka_unit_test(a_change_of_voters_is_joint_and_one_of_learners_is_not),
        cmocka_unit_test(a_removed_voter_stays_in_the_joint_membership),
        cmocka_unit_test(only_the_next_step_of_a_change_may_follow),
        cmocka_unit_test(each_contradiction_of_recovered_memberships_is_found),
        cmocka_unit_test(each_contradiction_of_received_memberships_is_refused),
        cmocka_unit_test(memberships_from_before_it_joined_do_not_remove_a_server),
        cmocka_unit_test(votes_and_appends_need_no_membership_but_replies_do),
        cmocka_unit_test(only_its_own_leader_can_start_an_election_on_a_server),
        cmocka_unit_test(each_impossible_membership_is_refused),
        cmocka_unit_test(a_change_cannot_lower_the_feature_level),
        cmocka_unit_test(a_single_server_has_no_target_for_a_transfer),
        cmocka_unit_test(a_server_that_abstains_does_not_become_leader_even_alone),
        cmocka_unit_test(a_pre_candidate_that_must_abstain_becomes_a_follower),
        cmocka_unit_test(a_restarted_server_recalls_a_commit_index_within_its_log),
    };
    return cmocka_run_group_tests_name("memberships of raft", tests, NULL, NULL);
}
