/* Who may replace a member that lost its data: a table of clusters and decisions. */
#include "cluster/peers/replace_lost.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/*
 * The cluster is a list of members by rising id: "1+" is a voter, "2-" a voter that is not
 * reachable, "3~" a voter that lags behind; 'l' in front marks a learner, 'k' a permanent learner,
 * 'n' one without an incarnation. The address of node N is h:N without the thousands of N, as that
 * of a server that replaced another one.
 */
struct replace_case {
    const char *cluster;
    const char *address; /* of the server that asks; NULL: the leader looks who has caught up */
    int verdict;
    const char *result; /* the members afterwards, or a part of the sentence */
};

static const struct replace_case cases[] = {
    {"1+ 2- 3+", "h:2", 0, "1 2 3 k1002"},
    {"1+ 3+ 1002-", "h:2", 0, "1 3 1002 k2002"},
    {"1-", "h:1", 0, "1 k1001"},
    /* The one that replaces it has lost its data, too. */
    {"1+ 2- 3+ k1002-", "h:2", 0, "1 2 3 k2002"},
    /* Learners come back as learners, and `member add` lets a new server in. */
    {"1+ 2+ k4-", "h:4", 0, "1 2 k1004"},
    {"1+ 2+ l4-", "h:4", 0, "1 2 l1004"},
    /* The address belongs to nobody, or to a server that lives. */
    {"1+ 2+ 3+", "h:4", KV_ERR_INVALID, "member add N=h:4"},
    {"1+ 2+ 3+", "h:2", KV_ERR_REFUSED, "node 2 is connected"},
    {"1+ 2- 3+ k1002+", "h:2", KV_ERR_REFUSED, "node 1002 is connected"},
    /* What the server has lost must be on all others. */
    {"1+ 2- 3-", "h:2", KV_ERR_REFUSED, "node 3 at h:3 is not"},
    {"1+ 2- 3~", "h:2", KV_ERR_REFUSED, "node 3 at h:3 is not"},
    {"1+ 2- 3+ 4+ 5-", "h:2", KV_ERR_REFUSED, "member remove 5"},
    {"1+ 2- 3+ 4+ 5+ 6+ 7+ 8+ 9+", "h:2", KV_ERR_REFUSED, "at most 9 members"},
    /* The new server has caught up, and one change exchanges the two. */
    {"1+ 2- 3+ k1002+", NULL, 1, "1 3 1002"},
    {"1+ 2- 3+ k1002~", NULL, 0, ""},
    {"1+ 2- 3+ k1002-", NULL, 0, ""},
    {"1+ 2- 3+ n1002+", NULL, 0, ""},
    {"1+ 2- 3- k1002+", NULL, 0, ""},
    {"1+ 2- 3~ k1002+", NULL, 0, ""},
    {"1+ 2+ 3+ k1002+", NULL, 0, ""},
    {"1+ 2+ 3+ k4+", NULL, 0, ""},
    {"1+ 2- 3+ l1002+", NULL, 0, ""},
    {"1+ 2- 3+", NULL, 0, ""},
};

static void read_cluster(const char *text, struct raft_membership *ret_membership,
                         struct plan_view views[RAFT_MEMBERS_MAX])
{
    *ret_membership = (struct raft_membership){.count = 0};
    while (*text != '\0') {
        const char kind = *text;
        char *sign = NULL;
        text += strspn(text, "lkn");
        const uint64_t id = strtoull(text, &sign, 10);
        struct raft_member *member = &ret_membership->members[ret_membership->count];
        *member = (struct raft_member){
            .id = id,
            .voter = kind >= '0' && kind <= '9',
            .keep_learner = kind == 'k' || kind == 'n',
            .incarnation = kind == 'n' ? 0 : id + 7,
        };
        (void)snprintf(member->address, sizeof member->address, "h:%d", (int)(id % 1000));
        views[ret_membership->count++] =
            (struct plan_view){.reachable = *sign != '-', .caught_up = *sign == '+'};
        text = sign + 1 + (sign[1] == ' ');
    }
}

static void show(const struct raft_membership *membership, char text[256])
{
    size_t size = 0;
    text[0] = '\0';
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        size += (size_t)snprintf(text + size, 256 - size, "%s%s%d", i == 0 ? "" : " ",
                                 member->voter          ? ""
                                 : member->keep_learner ? "k"
                                                        : "l",
                                 (int)member->id);
    }
}

static void each_request_is_decided_as_the_table_says(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct replace_case *one = &cases[i];
        struct raft_membership present;
        struct raft_membership wanted = {.count = 0};
        struct plan_question question = {.present = &present};
        char sentence[PLAN_SENTENCE_SIZE] = "";
        char text[256];
        uint64_t id = 0;
        read_cluster(one->cluster, &present, question.views);
        const int verdict = one->address == NULL ? replace_lost_finish(&question, &wanted)
                                                 : replace_lost_admit(&question, one->address,
                                                                      &wanted, &id, sentence);
        show(&wanted, text);
        if (verdict != one->verdict || (verdict < 0 ? strstr(sentence, one->result) == NULL
                                                    : strcmp(text, one->result) != 0)) {
            fail_msg("%s, %s: %d \"%s\" %s", one->cluster, one->address, verdict, text, sentence);
        }
        assert_true(
            verdict < 0 || one->address == NULL ||
            (raft_find_member(&wanted, id) != NULL && raft_find_member(&present, id) == NULL));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_request_is_decided_as_the_table_says),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
