/* The steps of a split in the state, and their planner. The simulator tests Raft's part. A
 * first split moves "a", and leaves "b". */
#include "../kv_lines.h"
#include "../kv_snapshots.h"
#include "base/memory.h"
#include "store/commands/call.h"
#include "store/commands/store.h"
#include "store/encoding/shard_split.h"
#include "store/slots/records.h"
#include "store/slots/shared_items.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { REFUSED = -1, KEYS = 6000 };

/* Returns the reply to a KV.SHARD, or REFUSED. */
static int64_t step(struct driver *driver, const char *line,
                    const struct shard_directory *directory)
{
    struct buf arguments = {0};
    struct buf bytes = {0};
    (void)command_of(SHARD_NUMBER, line, &arguments);
    if (directory != NULL) {
        shard_directory_encode(directory, &bytes);
        buf_put_sized(&arguments, buf_slice(&bytes));
    }
    struct reader reader = reader_of(
        apply(driver, command_call(call_row(SHARD_NUMBER), 0, buf_slice(&arguments))).data);
    struct reply_value value;
    assert_true(reply_value_next(&reader, &value));
    buf_done(&arguments);
    buf_done(&bytes);
    return value.kind == VALUE_INTEGER ? value.integer : REFUSED;
}

static int64_t step_with(struct driver *driver, const char *word, uint64_t number,
                         const struct shard_directory *directory)
{
    char line[64];
    (void)snprintf(line, sizeof line, "%s %" PRId64 "%s", word, (int64_t)number,
                   strcmp(word, "freeze") == 0 ? " 0" : "");
    return step(driver, line, directory);
}

static struct split_wish wish_for(unsigned parent, const char *address)
{
    struct split_wish wish = {
        .parent = parent,
        .first_row = {.cluster_id = 7, .member_count = 1, .members = {{1, false, "old:8080"}}},
        .member_count = 1};
    (void)snprintf(wish.members[0].address, sizeof wish.members[0].address, "%s", address);
    return wish;
}

/* The caller frees the plan, whose error is empty if it is valid. */
static struct split_plan *plan_for(const struct driver *shards, size_t count,
                                   const struct split_wish *wish, struct prng *chance)
{
    struct split_plan *plan = memory_new(1, sizeof *plan);
    struct shard_report *reports = memory_new(count, sizeof *reports);
    for (size_t i = 0; i < count; i++) {
        const struct map *map = kv_map(shards[i].kv);
        reports[i].directory = shard_directory_decode(shard_stored_directory(map));
        reports[i].number = shard_stored_own(map).number;
        reports[i].ticket = shard_stored_split(map).ticket;
        reports[i].phase = shard_stored_split(map).phase;
    }
    const bool is_planned = shard_split_plan(reports, count, wish, chance, plan);
    assert_int_equal(is_planned, plan->error[0] == '\0');
    for (size_t i = 0; i < count; i++) {
        free(reports[i].directory);
    }
    free(reports);
    return plan;
}

/* Begins the first split, and returns the child's identity. */
static uint64_t begin(struct driver *parent)
{
    struct prng chance;
    prng_init(&chance, 1);
    const struct split_wish wish = wish_for(0, "new:8080");
    struct split_plan *plan = plan_for(parent, 1, &wish, &chance);
    assert_int_equal(step_with(parent, "split", plan->ticket, &plan->after), 1);
    const uint64_t identity = plan->after.rows[1].identity;
    free(plan);
    return identity;
}

/* Returns the index of FREEZE. */
static uint64_t freeze(struct driver *parent, uint64_t identity)
{
    assert_int_equal(step_with(parent, "freeze", identity, NULL), 1);
    return kv_applied_index(parent->kv);
}

static struct driver hand_over(struct driver *parent, uint64_t identity)
{
    const uint64_t index = freeze(parent, identity);
    struct driver child = restored_copy(parent);
    assert_int_equal(step_with(parent, "release", index, NULL), 1);
    assert_int_equal(step_with(&child, "own", index, NULL), 1);
    return child;
}

/* Tells the parent that its last child has run. */
static void finish(struct driver *parent)
{
    struct shard_directory *directory =
        shard_directory_decode(shard_stored_directory(kv_map(parent->kv)));
    directory->rows[directory->count - 1].revision = 1;
    assert_int_equal(step(parent, "merge", directory), 1);
    assert_int_equal(kv_map(parent->kv)->shard.phase, SPLIT_NONE);
    free(directory);
}

/* ---- the handover ---- */

static void a_frozen_shard_reads_but_applies_no_write_until_the_outcome(void **state)
{
    (void)state;
    struct driver parent = driver_new(10, 10);
    const uint64_t session = open_session(&parent);
    assert_int_equal(put(&parent, "a", "1").status, 0);
    const uint64_t index = freeze(&parent, begin(&parent));
    assert_int_equal(put_once(&parent, (struct stamp){session, 1, 0}, "a", "2").status,
                     KV_ERR_BUSY);
    assert_int_equal(step(&parent, "cancel", NULL), REFUSED);
    assert_text(get(&parent, "a").data, "1");
    assert_int_equal(step_with(&parent, "abort", index, NULL), 1);
    assert_int_equal(put_once(&parent, (struct stamp){session, 1, 0}, "a", "2").status, 0);
    assert_text(get(&parent, "a").data, "2");
    driver_done(&parent);
}

static void only_the_first_outcome_for_a_freeze_counts(void **state)
{
    (void)state;
    struct driver parent = driver_new(10, 10);
    const uint64_t identity = begin(&parent);
    assert_int_equal(step_with(&parent, "freeze", identity + 1, NULL), 0);
    const uint64_t first = freeze(&parent, identity);
    assert_int_equal(step_with(&parent, "abort", first, NULL), 1);
    assert_int_equal(step_with(&parent, "release", first, NULL), 0);
    const uint64_t second = freeze(&parent, identity);
    assert_int_equal(step_with(&parent, "release", first, NULL), 0);
    assert_int_equal(step_with(&parent, "release", second, NULL), 1);
    assert_int_equal(step_with(&parent, "abort", second, NULL), 0);
    assert_int_equal(step(&parent, "cancel", NULL), REFUSED);
    assert_int_equal(put(&parent, "a", "1").status, KV_ERR_WRONG_SHARD);
    assert_int_equal(put(&parent, "b", "1").status, 0);
    driver_done(&parent);
}

static bool copy_users(struct driver *shard, const struct driver *source, uint64_t version)
{
    struct buf page = {0};
    struct buf arguments = {0};
    char line[32];
    (void)snprintf(line, sizeof line, "users %" PRIu64, version);
    (void)command_of(SHARD_NUMBER, line, &arguments);
    shared_items_put_page(kv_map(source->kv), slice_of(NULL, 0), &page);
    buf_put_sized(&arguments, slice_of(NULL, 0));
    buf_put_sized(&arguments, buf_slice(&page));
    (void)apply(shard, command_call(call_row(SHARD_NUMBER), 0, buf_slice(&arguments)));
    buf_done(&page);
    buf_done(&arguments);
    return shard_users_version(kv_map(shard->kv)).complete == version;
}

static void a_frozen_shard_takes_no_users_that_its_child_would_lack(void **state)
{
    (void)state;
    struct prng chance;
    prng_init(&chance, 1);
    struct driver shards[2] = {driver_new(10, 10)};
    shards[1] = hand_over(&shards[0], begin(&shards[0]));
    finish(&shards[0]);
    const struct split_wish wish = wish_for(1, "third:8080");
    struct split_plan *plan = plan_for(shards, 2, &wish, &chance);
    assert_int_equal(step_with(&shards[1], "prepare", plan->ticket, &plan->before), 1);
    assert_int_equal(step_with(&shards[1], "split", plan->ticket, &plan->after), 1);
    const uint64_t index = freeze(&shards[1], plan->after.rows[2].identity);
    const uint64_t version = shard_users_version(kv_map(shards[1].kv)).complete + 1;
    assert_false(copy_users(&shards[1], &shards[0], version));
    assert_int_equal(step_with(&shards[1], "release", index, NULL), 1);
    assert_true(copy_users(&shards[1], &shards[0], version));
    free(plan);
    driver_done(&shards[0]);
    driver_done(&shards[1]);
}

static int set_policy(struct driver *shard, const char *line, uint32_t options)
{
    struct buf arguments = {0};
    struct command command =
        command_of(command_row_named(text("kv.config"))->number, line, &arguments);
    command.options = options;
    const int status = apply(shard, command).status;
    buf_done(&arguments);
    return status;
}

static void a_server_that_has_missed_the_split_changes_no_setting(void **state)
{
    (void)state;
    struct driver parent = driver_new(10, 10);
    const uint64_t identity = begin(&parent);
    assert_int_equal(set_policy(&parent, "maxmemory-policy allkeys-lru", 0), 0);
    struct driver child = hand_over(&parent, identity);
    assert_int_equal(map_policy(kv_map(child.kv)), POLICY_ALLKEYS_LRU);
    assert_int_equal(set_policy(&parent, "maxmemory-policy noeviction", 0), KV_ERR_BUSY);
    assert_int_equal(map_policy(kv_map(parent.kv)), POLICY_ALLKEYS_LRU);
    assert_int_equal(set_policy(&parent, "maxmemory-policy noeviction", OPTION_SHARED), 0);
    assert_int_equal(map_policy(kv_map(parent.kv)), POLICY_NOEVICTION);
    driver_done(&parent);
    driver_done(&child);
}

static void the_parent_answers_the_retry_of_a_write_whose_key_has_moved(void **state)
{
    (void)state;
    struct driver parent = driver_new(10, 10);
    const uint64_t session = open_session(&parent);
    const uint64_t revision = put_once(&parent, (struct stamp){session, 1, 0}, "a", "1").revision;
    struct driver child = hand_over(&parent, begin(&parent));
    const struct reply retry = put_once(&parent, (struct stamp){session, 1, 0}, "a", "1");
    assert_int_equal(retry.status, 0);
    assert_int_equal(retry.revision, revision);
    assert_int_equal(put_once(&parent, (struct stamp){session, 2, 0}, "a", "2").status,
                     KV_ERR_WRONG_SHARD);
    assert_text(get(&child, "a").data, "1");
    assert_true(put(&child, "a", "2").revision > revision);
    driver_done(&parent);
    driver_done(&child);
}

static void a_batch_with_a_moved_key_has_no_effect(void **state)
{
    (void)state;
    struct driver parent = driver_new(10, 10);
    struct driver child = hand_over(&parent, begin(&parent));
    struct buf commands = {0};
    command_encode_into_batch(&(struct command){.operation = OPERATION_PUT, .key = text("b")},
                              &commands);
    command_encode_into_batch(&(struct command){.operation = OPERATION_PUT, .key = text("a")},
                              &commands);
    assert_int_equal(apply(&parent, command_batch(buf_slice(&commands), true)).status,
                     KV_ERR_WRONG_SHARD);
    assert_int_equal(get(&parent, "b").status, KV_ERR_NOT_FOUND);
    buf_done(&commands);
    driver_done(&parent);
    driver_done(&child);
}

/* ---- the sweep ---- */

static uint64_t count_visible(const struct driver *driver)
{
    const struct map *map = kv_map(driver->kv);
    struct item room;
    uint64_t count = 0;
    for (const struct item *item = map_next_stored(map, 0, slice_of(NULL, 0), &room); item != NULL;
         item = map_next_stored(map, 0, item->key, &room)) {
        count += !map_is_expired_in(map, map->databases, item);
    }
    return count;
}

/* Each step runs on a restored snapshot. */
static void sweep(struct driver *driver)
{
    const uint64_t visible = count_visible(driver);
    size_t steps = 0;
    for (; step(driver, "sweep", NULL) == 1; steps++) {
        assert_int_equal(kv_last_events(driver->kv).size, 0);
        assert_int_equal(count_visible(driver), visible);
        const struct driver copy = restored_copy(driver);
        driver_done(driver);
        *driver = copy;
    }
    assert_true(steps > 1);
    assert_int_equal(items_count(&kv_map(driver->kv)->databases[0].items), visible);
}

static void each_key_is_visible_on_one_side_and_swept_from_the_other(void **state)
{
    (void)state;
    struct driver parent = driver_new(10, 10);
    assert_true(event_classes_parse(text("KEA"), &kv_store(parent.kv)->map.notify));
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "key:%d", i);
        assert_int_equal(put(&parent, key, "1").status, 0);
    }
    const struct command elsewhere = {.operation = OPERATION_PUT, .key = text("a"), .database = 3};
    assert_int_equal(apply(&parent, elsewhere).status, 0);
    struct driver child = hand_over(&parent, begin(&parent));
    assert_int_equal(count_visible(&parent) + count_visible(&child), KEYS);
    finish(&parent);
    sweep(&parent);
    sweep(&child);
    assert_int_equal(kv_key_count(parent.kv) + kv_key_count(child.kv), KEYS + 1);
    assert_int_equal(
        query(&parent,
              (struct command){.operation = OPERATION_GET, .key = text("a"), .database = 3})
            .status,
        0);
    driver_done(&parent);
    driver_done(&child);
}

static void a_random_key_is_found_after_a_large_hash_tag_that_has_moved(void **state)
{
    (void)state;
    struct driver parent = driver_new(10, 10);
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, i < KEYS - KEYS / 10 ? "{a}%d" : "{b}%d", i);
        assert_int_equal(put(&parent, key, "1").status, 0);
    }
    struct driver child = hand_over(&parent, begin(&parent));
    struct prng chance;
    prng_init(&chance, 1);
    for (int i = 0; i < 50; i++) {
        const struct command random = {.operation = OPERATION_RANDOM,
                                       .number = (int64_t)(prng_next(&chance) >> 1)};
        assert_true(slice_has_prefix(query(&parent, random).data, text("{b}")));
    }
    driver_done(&parent);
    driver_done(&child);
}

/* ---- the operator ---- */

static void a_cancelled_first_split_leaves_a_cluster_without_shards(void **state)
{
    (void)state;
    struct driver parent = driver_new(10, 10);
    assert_int_equal(put(&parent, "a", "1").status, 0);
    const uint64_t digest = map_digest(kv_map(parent.kv));
    (void)begin(&parent);
    assert_true(kv_map(parent.kv)->shard.is_set);
    assert_int_equal(step(&parent, "cancel", NULL), 1);
    assert_false(kv_map(parent.kv)->shard.is_set);
    assert_int_equal(map_digest(kv_map(parent.kv)), digest);
    driver_done(&parent);
}

/* Each operator sends PREPARE to both shards, and then SPLIT to its own. */
static size_t race(struct driver shards[2], struct prng *chance)
{
    struct split_plan *plans[2] = {NULL, NULL};
    unsigned sent[2] = {0, 0};
    size_t begun = 0;
    while (sent[0] < 4 || sent[1] < 4) {
        const unsigned who = sent[0] == 4 ? 1 : sent[1] == 4 ? 0 : (unsigned)prng_next(chance) % 2;
        const struct split_wish wish = wish_for(who, "third:8080");
        const struct split_plan *plan = plans[who];
        bool continues = true;
        if (sent[who] == 0) {
            plans[who] = plan_for(shards, 2, &wish, chance);
            continues = plans[who]->error[0] == '\0';
        } else if (sent[who] < 3) {
            struct driver *shard = &shards[(who + sent[who]) % 2];
            continues = step_with(shard, "prepare", plan->ticket, &plan->before) == 1;
        } else if (step_with(&shards[who], "split", plan->ticket, &plan->after) == 1) {
            struct driver child = hand_over(&shards[who], plan->after.rows[2].identity);
            finish(&shards[who]);
            driver_done(&child);
            begun++;
        }
        sent[who] = continues ? sent[who] + 1 : 4;
    }
    free(plans[0]);
    free(plans[1]);
    return begun;
}

static void of_two_simultaneous_splits_at_most_one_begins(void **state)
{
    (void)state;
    size_t total = 0;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct prng chance;
        prng_init(&chance, seed);
        struct driver shards[2] = {driver_new(10, 10)};
        shards[1] = hand_over(&shards[0], begin(&shards[0]));
        finish(&shards[0]);
        const size_t begun = race(shards, &chance);
        if (begun > 1) {
            fail_msg("seed %" PRIu64 ": two shards have the same number", seed);
        }
        total += begun;
        driver_done(&shards[0]);
        driver_done(&shards[1]);
    }
    assert_true(total > 0);
}

static void expect_refusal(const struct split_wish *wish, const char *words)
{
    struct driver parent = driver_new(10, 10);
    struct prng chance;
    prng_init(&chance, 1);
    struct split_plan *plan = plan_for(&parent, 1, wish, &chance);
    assert_non_null(strstr(plan->error, words));
    free(plan);
    driver_done(&parent);
}

static void an_impossible_split_is_refused_with_its_cause(void **state)
{
    (void)state;
    static const bool no_slots[SLOTS];
    struct split_wish wish = wish_for(1, "new:8080");
    expect_refusal(&wish, "no shard 1");
    wish = wish_for(0, "old:8080");
    expect_refusal(&wish, "another host or port");
    wish = wish_for(0, "new:8080");
    wish.slots = no_slots;
    expect_refusal(&wish, "at least one");
    wish = wish_for(0, "new:8080");
    wish.members[0].is_witness = true;
    expect_refusal(&wish, "data members");
    wish.member_count = MEMBERS_MAX;
    expect_refusal(&wish, "fewer servers");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_frozen_shard_reads_but_applies_no_write_until_the_outcome),
        cmocka_unit_test(only_the_first_outcome_for_a_freeze_counts),
        cmocka_unit_test(a_frozen_shard_takes_no_users_that_its_child_would_lack),
        cmocka_unit_test(a_server_that_has_missed_the_split_changes_no_setting),
        cmocka_unit_test(the_parent_answers_the_retry_of_a_write_whose_key_has_moved),
        cmocka_unit_test(a_batch_with_a_moved_key_has_no_effect),
        cmocka_unit_test(each_key_is_visible_on_one_side_and_swept_from_the_other),
        cmocka_unit_test(a_random_key_is_found_after_a_large_hash_tag_that_has_moved),
        cmocka_unit_test(a_cancelled_first_split_leaves_a_cluster_without_shards),
        cmocka_unit_test(of_two_simultaneous_splits_at_most_one_begins),
        cmocka_unit_test(an_impossible_split_is_refused_with_its_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
