/* The simulated cluster that somebody watches: its scenes, its orders and its time line. */
#include "base/assert.h"
#include "sim/viewer/scenes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SECOND_US = 1000 * 1000, SEEDS_MAX = 500 };

/* Watches a run up to a certain time, and keeps its events, each in a line. */
struct viewer {
    struct watch_audience audience;
    uint64_t until_us;
    struct buf seen;
};

static void tell(struct watch_audience *audience, struct slice event)
{
    struct viewer *viewer = CONTAINER_OF(audience, struct viewer, audience);
    buf_append_slice(&viewer->seen, event);
    buf_put_u8(&viewer->seen, '\n');
}

static uint64_t wait_for_viewer(struct watch_audience *audience, uint64_t now_us)
{
    const struct viewer *viewer = CONTAINER_OF(audience, struct viewer, audience);
    return now_us < viewer->until_us ? viewer->until_us : WATCH_STOP;
}

/* Returns what there is to see, with a NUL. The caller frees it. */
static char *watch(const struct watch_recipe *recipe, uint64_t seconds)
{
    struct viewer viewer = {
        .audience = {.tell = tell, .wait = wait_for_viewer},
        .until_us = seconds * SECOND_US,
    };
    watch_run(recipe, &viewer.audience);
    buf_put_u8(&viewer.seen, '\0');
    return (char *)viewer.seen.data;
}

static struct watch_recipe recipe_of(const char *scene)
{
    const struct watch_recipe recipe = {.scene = scene_find(slice_of_string(scene))};
    assert_non_null(recipe.scene);
    return recipe;
}

/* Returns the first text that does not stand behind the ones before it, or NULL. */
static const char *missing(const char *seen, const char *const *texts)
{
    for (size_t i = 0; texts[i] != NULL; i++) {
        seen = strstr(seen, texts[i]);
        if (seen == NULL) {
            return texts[i];
        }
    }
    return NULL;
}

static const char *missing_in(const struct scene *scene, uint64_t seconds, const char *const *texts)
{
    const struct watch_recipe recipe = {.scene = scene};
    char *seen = watch(&recipe, seconds);
    const char *text = missing(seen, texts);
    free(seen);
    return text;
}

/* A change of the servers may change what chance brings. Then another seed shows the same again. */
static void expect_story(const char *name, uint64_t seconds, const char *const *texts)
{
    struct scene scene = *scene_find(slice_of_string(name));
    const char *text = missing_in(&scene, seconds, texts);
    if (text == NULL) {
        return;
    }
    for (scene.seed = 1; scene.seed < SEEDS_MAX && missing_in(&scene, seconds, texts) != NULL;) {
        scene.seed++;
    }
    fail_msg("the scene %s never comes to: %s; it does with seed %llu", name, text,
             (unsigned long long)scene.seed);
}

static void an_election_follows_the_death_of_a_leader(void **state)
{
    (void)state;
    expect_story("election", 12,
                 (const char *const[]){"elected in term 1", "put key-01: OK", "is killed",
                                       "elected in term 2", "put key-02: OK", "follows leader",
                                       NULL});
}

static void the_first_scene_explains_each_step(void **state)
{
    (void)state;
    expect_story("election", 5,
                 (const char *const[]){"follower -> pre-candidate", "timed out first",
                                       "becomes a candidate", "elected in term 1",
                                       "two of three votes", "\"from\":0,", "put key-01",
                                       "commit 3:1", "\"to\":0,", "the leader commits it", NULL});
}

static uint64_t number_after(const char *text, const char *name)
{
    const char *found = strstr(text, name);
    assert_non_null(found);
    return strtoull(found + strlen(name), NULL, 10);
}

static void the_first_election_begins_when_the_first_timer_runs_out(void **state)
{
    (void)state;
    const struct watch_recipe recipe = recipe_of("election");
    char *seen = watch(&recipe, 4);
    uint64_t first_us = UINT64_MAX;
    char *rest = seen;
    const char *line = strsep(&rest, "\n");
    for (; strstr(line, "pre-candidate") == NULL; line = strsep(&rest, "\n")) {
        if (strstr(line, "\"state\":\"up\"") != NULL) {
            const uint64_t timeout_us = number_after(line, "\"timeout\":");
            first_us = timeout_us != 0 && timeout_us < first_us ? timeout_us : first_us;
        }
    }
    /* The simulator wakes a process a little late. */
    assert_in_range(number_after(line, "\"at\":"), first_us, first_us + SECOND_US / 50);
    free(seen);
}

static void two_candidates_split_the_votes(void **state)
{
    (void)state;
    expect_story("split-vote", 16,
                 (const char *const[]){
                     "is killed", "starts an election for term 2", "starts an election for term 2",
                     "no server won the election of term 2", "candidate -> leader", NULL});
}

static void a_leader_without_a_majority_commits_nothing(void **state)
{
    (void)state;
    expect_story("cut-off", 14,
                 (const char *const[]){"is isolated", "a client writes a key", "elected in term 2",
                                       "put key-02: OK", "truncates", NULL});
}

static void figure_8_overwrites_an_entry_that_a_majority_had(void **state)
{
    (void)state;
    expect_story("figure-8", 20,
                 (const char *const[]){"elected in term 1", "elected in term 2",
                                       "elected in term 3", "not committed: ", "elected in term 4",
                                       "truncates", "all links are restored", NULL});
}

static void a_server_that_was_away_gets_a_snapshot(void **state)
{
    (void)state;
    expect_story("snapshot", 16,
                 (const char *const[]){"log compacted", "snapshot to ", "is installed", NULL});
}

static void a_server_with_a_damaged_disk_is_repaired(void **state)
{
    (void)state;
    expect_story("damage", 12,
                 (const char *const[]){"has flipped", "lost its log",
                                       "has recovered its lost entries", NULL});
}

static void members_change_by_two_majorities(void **state)
{
    (void)state;
    expect_story("members", 16,
                 (const char *const[]){"learners 4", "1 2 3 -> 1 2 3 4", "removes server",
                                       "leader -> follower: is not a voter", "candidate -> leader",
                                       NULL});
}

static void a_witness_leads_only_to_hand_over(void **state)
{
    (void)state;
    expect_story("witness", 16,
                 (const char *const[]){"\"witness\":true", "is killed", "put key-01: OK",
                                       "is killed", "a witness, leads term",
                                       "transfers leadership to", "as its leader requested",
                                       "put key-02: OK", NULL});
}

static void a_repeated_run_shows_the_same(void **state)
{
    (void)state;
    const struct watch_recipe recipe = recipe_of("election");
    char *once = watch(&recipe, 8);
    char *again = watch(&recipe, 8);
    assert_string_equal(once, again);
    free(once);
    free(again);
}

/* Going back means to repeat the run silently, and to go on from there. */
static void what_was_seen_is_not_told_again(void **state)
{
    (void)state;
    struct watch_recipe recipe = recipe_of("election");
    char *whole = watch(&recipe, 8);
    recipe.told_us = 5 * SECOND_US;
    char *rest = watch(&recipe, 8);
    assert_true(strlen(rest) > 0 && strlen(rest) < strlen(whole));
    assert_string_equal(whole + strlen(whole) - strlen(rest), rest);
    free(whole);
    free(rest);
}

static void an_order_changes_the_course_of_a_scene(void **state)
{
    (void)state;
    struct watch_recipe recipe = recipe_of("election");
    recipe.orders[0] =
        (struct watch_order){.at_us = 3 * SECOND_US, .verb = WATCH_KILL, .server = 2};
    recipe.orders[1] =
        (struct watch_order){.at_us = 3 * SECOND_US, .verb = WATCH_KILL, .server = 3};
    recipe.orders[2] = (struct watch_order){.at_us = 3 * SECOND_US, .verb = WATCH_WRITE};
    recipe.order_count = 3;
    char *seen = watch(&recipe, 12);
    assert_null(missing(seen, (const char *const[]){"server 2 is killed", "server 3 is killed",
                                                    "no quorum replied", NULL}));
    assert_null(strstr(seen, "put key-02: OK"));
    assert_null(strstr(seen, "the leader, crashes"));
    free(seen);
}

static void impossible_orders_say_why(void **state)
{
    (void)state;
    struct watch_recipe recipe = recipe_of("five");
    const struct {
        enum watch_verb verb;
        uint32_t server;
        uint32_t other;
        const char *sentence;
    } orders[] = {
        {WATCH_START, 1, 0, "is already running"},
        {WATCH_DAMAGE, 1, 0, "more keys first"},
        {WATCH_KILL, 7, 0, "there is no such server"},
        {WATCH_CUT, 1, 1, "a link has two ends"},
        {WATCH_CUT, 1, 77, "a link has two ends"},
        {WATCH_REMOVE, 8, 0, "there is no such server"},
    };
    const char *sentences[sizeof orders / sizeof orders[0] + 1] = {0};
    for (size_t i = 0; i < sizeof orders / sizeof orders[0]; i++) {
        recipe.orders[i] = (struct watch_order){.at_us = 4 * SECOND_US,
                                                .verb = orders[i].verb,
                                                .server = orders[i].server,
                                                .other = orders[i].other};
        sentences[i] = orders[i].sentence;
        recipe.order_count++;
    }
    char *seen = watch(&recipe, 5);
    assert_null(missing(seen, sentences));
    free(seen);
}

/* The run of a seed has its own clients and faults, and can be watched from any time on. */
static void the_run_of_a_seed_begins_where_one_wants(void **state)
{
    (void)state;
    const struct watch_recipe recipe = {
        .options = {.seed = 4, .servers = 3, .duration_s = 5, .faults = 1 << FAULT_KILL},
        .from_us = 4 * SECOND_US,
    };
    char *seen = watch(&recipe, 5);
    assert_int_equal(strncmp(seen, "{\"at\":4", 7), 0);
    assert_null(missing(seen, (const char *const[]){"\"kind\":\"server\",\"server\":3",
                                                    "\"kind\":\"message\"", "client", NULL}));
    free(seen);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_election_follows_the_death_of_a_leader),
        cmocka_unit_test(the_first_scene_explains_each_step),
        cmocka_unit_test(the_first_election_begins_when_the_first_timer_runs_out),
        cmocka_unit_test(two_candidates_split_the_votes),
        cmocka_unit_test(a_leader_without_a_majority_commits_nothing),
        cmocka_unit_test(figure_8_overwrites_an_entry_that_a_majority_had),
        cmocka_unit_test(a_server_that_was_away_gets_a_snapshot),
        cmocka_unit_test(a_server_with_a_damaged_disk_is_repaired),
        cmocka_unit_test(members_change_by_two_majorities),
        cmocka_unit_test(a_witness_leads_only_to_hand_over),
        cmocka_unit_test(a_repeated_run_shows_the_same),
        cmocka_unit_test(what_was_seen_is_not_told_again),
        cmocka_unit_test(an_order_changes_the_course_of_a_scene),
        cmocka_unit_test(impossible_orders_say_why),
        cmocka_unit_test(the_run_of_a_seed_begins_where_one_wants),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
