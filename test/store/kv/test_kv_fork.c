/* A fork of the state machine: its writes, and what it notes of them. */
#include "../kv_words.h"

#include "store/commands/check.h"
#include "store/commands/store.h"
#include "store/encoding/command_iterator.h"
#include "store/executor/fork_notes.h"
#include "store/kv/fork_result.h"
#include "store/values/usage.h"
#include "types/effects/effects.h"

#include <stdio.h>

struct world {
    struct driver driver;
    struct kv *fork;
    struct buf commands;
};

static int begin(void **state)
{
    struct world *world = memory_new(1, sizeof *world);
    world->driver = driver_new(10, 10);
    *state = world;
    return 0;
}

static int end(void **state)
{
    struct world *world = *state;
    driver_done(&world->driver);
    kv_free(world->fork);
    buf_done(&world->commands);
    free(world);
    return 0;
}

static void fork_store(struct world *world)
{
    world->fork = kv_fork(world->driver.kv);
    kv_fork_begin(world->fork, world->driver.time_ms);
}

/* Adds a command to those that execute() passes to the fork. */
static void add(struct world *world, struct command command)
{
    command_encode_into_batch(&command, &world->commands);
}

static void execute(struct world *world)
{
    struct reply reply;
    kv_fork_execute(world->fork, buf_slice(&world->commands), true, &reply);
    assert_int_equal(reply.status, 0);
    buf_clear(&world->commands);
}

/* Executes a write on the fork, and frees its words. */
static void execute_call(struct world *world, struct words *words)
{
    add(world, (struct command){.operation = OPERATION_CALL,
                                .number = words->row->number,
                                .arguments = buf_slice(&words->arguments)});
    execute(world);
    buf_done(&words->arguments);
}

/* Applies the effects as one entry for each batch, and returns their number. */
static unsigned apply_effects(struct world *world)
{
    struct reader batches = reader_of(kv_fork_effects(world->fork));
    unsigned count = 0;
    for (; batches.left > 0; count++) {
        const struct command batch = {
            .operation = OPERATION_BATCH,
            .commands = reader_sized(&batches),
        };
        assert_int_equal(command_check(&batch), 0);
        struct reader replies = reader_of(apply(&world->driver, batch).data);
        while (replies.left > 0) {
            struct reply reply;
            assert_int_equal(reply_decode(reader_sized(&replies), &reply), 0);
            assert_int_equal(reply.status, 0);
        }
    }
    return count;
}

static struct command put_of(const char *key, const char *value)
{
    return (struct command){.operation = OPERATION_PUT, .key = text(key), .value = text(value)};
}

static void the_effects_make_the_store_equal_to_the_fork(void **state)
{
    struct world *world = *state;
    for (int i = 1000; i < 2000; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        (void)put(&world->driver, key, "old");
    }
    const uint64_t before = kv_digest(world->driver.kv);
    fork_store(world);
    add(world, put_of("a", "1"));
    add(world, (struct command){.operation = OPERATION_ADD, .key = text("a"), .number = 4});
    add(world, (struct command){.operation = OPERATION_DELETE, .key = text("k1100")});
    add(world, (struct command){
                   .operation = OPERATION_EXPIRE,
                   .key = text("k1200"),
                   .expiry = {.kind = EXPIRY_AFTER, .ms = 5000},
               });
    add(world,
        (struct command){.operation = OPERATION_RENAME, .key = text("k1300"), .target = text("b")});
    execute(world);
    assert_int_equal(kv_digest(world->driver.kv), before);
    kv_check(world->driver.kv);
    assert_int_equal(apply_effects(world), 1);
    assert_int_equal(kv_digest(world->driver.kv), kv_digest(world->fork));
}

static void a_hash_whose_fields_have_expired_is_gone_on_the_fork_too(void **state)
{
    struct world *world = *state;
    (void)execute_line(&world->driver, "hset hash field value");
    (void)execute_line(&world->driver, "hpexpire hash 10 fields 1 field");
    (void)put(&world->driver, "target", "old");
    world->driver.time_ms += 20;
    fork_store(world);
    add(world, (struct command){
                   .operation = OPERATION_RENAME, .key = text("hash"), .target = text("target")});
    add(world, put_of("a", "1"));
    execute(world);
    assert_int_equal(apply_effects(world), 1);
    assert_int_equal(map_digest(kv_map(world->driver.kv)), map_digest(kv_map(world->fork)));
}

static void only_writes_that_change_something_are_effects(void **state)
{
    struct world *world = *state;
    (void)put(&world->driver, "a", "1");
    fork_store(world);
    add(world, (struct command){.operation = OPERATION_GET, .key = text("a")});
    add(world, (struct command){
                   .operation = OPERATION_RENAME, .key = text("missing"), .target = text("b")});
    add(world,
        (struct command){.operation = OPERATION_APPEND, .key = text("a"), .value = text("x")});
    add(world, (struct command){.operation = OPERATION_ADD, .key = text("a"), .number = 1});
    execute(world);
    struct reader batches = reader_of(kv_fork_effects(world->fork));
    struct command_iterator commands = command_iterator_of_batch(reader_sized(&batches));
    struct command command;
    assert_true(command_next(&commands, &command));
    assert_int_equal(command.operation, OPERATION_APPEND);
    assert_true(command_iterator_is_done(&commands));
    assert_int_equal(batches.left, 0);
    kv_fork_begin(world->fork, world->driver.time_ms);
    assert_int_equal(kv_fork_effects(world->fork).size, 0);
}

/* Each value that a PUT replaces is in the reply to the batch, which has a limit. */
static void effects_that_do_not_fit_one_batch_become_several(void **state)
{
    struct world *world = *state;
    uint8_t *large = memory_new(1, VALUE_SIZE_MAX);
    const struct command command = {
        .operation = OPERATION_PUT,
        .key = text("a"),
        .value = slice_of(large, VALUE_SIZE_MAX),
        .options = OPTION_RETURN,
    };
    fork_store(world);
    for (int i = 0; i < 3; i++) {
        add(world, command);
        execute(world);
    }
    assert_int_equal(apply_effects(world), 3);
    kv_fork_begin(world->fork, world->driver.time_ms);
    for (int i = 0; i < BATCH_COUNT_MAX + 1; i++) {
        add(world, put_of("a", "1"));
        execute(world);
    }
    assert_int_equal(apply_effects(world), 2);
    free(large);
}

static void fork_and_store_agree_on_the_largest_delivery_count(void **state)
{
    struct world *world = *state;
    (void)execute_line(&world->driver, "xadd s 1-0 field value");
    (void)execute_line(&world->driver, "xgroup|create create s g 0");
    (void)execute_line(&world->driver, "xclaim s g a 0 1-0 force retrycount 9223372036854775807");
    fork_store(world);
    kv_fork_limit(world->fork, &(struct entry_budget){.weight_max = UINT32_MAX});
    static const char *const arguments[] = {"s", "g", "b", "0", "1-0"};
    struct words claim = words_begin("xclaim");
    for (size_t i = 0; i < sizeof arguments / sizeof arguments[0]; i++) {
        add_text(&claim, arguments[i]);
    }
    execute_call(world, &claim);
    assert_int_equal(apply_effects(world), 1);
    assert_int_equal(kv_digest(world->driver.kv), kv_digest(world->fork));
}

static void execute_entry(struct world *world, struct command command)
{
    add(world, command);
    execute(world);
    fork_result_end_entry(world->fork, kv_applied_index(world->fork));
}

/* Returns the result of one entry with this command. */
static struct fork_result *result_of(struct world *world, struct command command)
{
    kv_free(world->fork);
    world->fork = kv_fork(world->driver.kv);
    fork_result_prepare(world->fork, world->driver.kv);
    kv_fork_begin(world->fork, world->driver.time_ms);
    execute_entry(world, command);
    return fork_result_take(world->fork);
}

static void an_adopted_result_equals_the_applied_effects(void **state)
{
    struct world *world = *state;
    struct driver other = driver_new(10, 10);
    (void)put(&world->driver, "old", "1");
    (void)put(&other, "old", "1");
    struct fork_result *result = result_of(world, put_of("a", "2"));
    assert_int_equal(apply_effects(world), 1);
    assert_false(kv_adopt(world->driver.kv, result));
    assert_true(kv_adopt(other.kv, result));
    assert_int_equal(kv_digest(other.kv), kv_digest(world->driver.kv));
    fork_result_free(result);
    kv_check(other.kv);
    driver_done(&other);
}

static void a_store_that_got_observers_meanwhile_adopts_nothing(void **state)
{
    struct world *world = *state;
    struct kv *kv = world->driver.kv;
    struct fork_result *result = result_of(world, put_of("a", "1"));
    for (enum journal_section section = 0; section < JOURNAL_SECTIONS; section++) {
        kv_journal_switch(kv, section, true);
        assert_false(kv_adopt(kv, result));
        kv_journal_switch(kv, section, false);
    }
    kv_note_effects(kv, true);
    assert_false(kv_adopt(kv, result));
    kv_note_effects(kv, false);
    assert_true(kv_adopt(kv, result));
    fork_result_free(result);
}

static void adopt(struct world *world, struct command command)
{
    struct fork_result *result = result_of(world, command);
    assert_non_null(result);
    assert_true(kv_adopt(world->driver.kv, result));
    kv_report_adopted(world->driver.kv);
    fork_result_free(result);
}

static void a_cache_adopts_the_uses_of_keys(void **state)
{
    struct world *world = *state;
    const struct slice key = slice_of_string("a");
    struct fork_result *earlier = result_of(world, put_of("a", "0"));
    struct usage usage = {.now_ms = world->driver.time_ms, .counts = true};
    prng_init(&usage.chance, 1);
    usage_resize(&usage, 4096);
    kv_use_table(world->driver.kv, &usage);
    assert_false(kv_adopt(world->driver.kv, earlier));
    fork_result_free(earlier);
    adopt(world, put_of("a", "1"));
    const struct key_use first = usage_of(&usage, 0, key);
    assert_true(first.is_known);
    adopt(world, put_of("a", "2"));
    assert_int_equal(usage_of(&usage, 0, key).frequency, first.frequency + 1);
    const struct command rename = {
        .operation = OPERATION_RENAME, .key = key, .target = slice_of_string("b")};
    assert_null(result_of(world, rename));
    assert_true(usage_of(&usage, 0, key).is_known);
    adopt(world, (struct command){.operation = OPERATION_DELETE, .key = key});
    assert_false(usage_of(&usage, 0, key).is_known);
    kv_use_table(world->driver.kv, NULL);
    usage_resize(&usage, 0);
}

static void expect_event(struct reader *events, const char *name, const char *key)
{
    assert_int_equal(reader_u8(events), 0);
    assert_true(slice_equal(reader_sized(events), text(name)));
    assert_true(slice_equal(reader_sized(events), text(key)));
}

static void enable_all_outputs(struct driver *driver)
{
    (void)execute_line(driver, "kv.config changes-stream log");
    kv_store(driver->kv)->map.notify = EVENT_KEYEVENT | EVENT_STRING | EVENT_EXPIRED;
    kv_journal_switch(driver->kv, JOURNAL_TRACKING, true);
    kv_note_effects(driver->kv, true);
}

static void expect_same_output(struct slice adopted, struct slice executed)
{
    assert_true(executed.size > 0);
    assert_true(slice_equal(adopted, executed));
}

static void adopted_entries_have_the_output_of_executed_ones(void **state)
{
    struct world *world = *state;
    struct kv *kv = world->driver.kv;
    struct driver other = driver_new(10, 10);
    struct command writes[] = {put_of("a", "1"), put_of("b", "2"), put_of("c", "3")};
    writes[0].expiry = (struct expiry){EXPIRY_AFTER, 30};
    enable_all_outputs(&world->driver);
    enable_all_outputs(&other);
    adopt(world, writes[0]);
    (void)apply(&other, writes[0]);
    for (uint64_t i = 1; i < 3; i++) {
        kv_fork_begin(world->fork, world->driver.time_ms + 20 * i);
        execute_entry(world, writes[i]);
    }
    struct fork_result *result = fork_result_take(world->fork);
    assert_true(kv_adopt(kv, result));
    fork_result_free(result);
    for (size_t i = 1; i < 3; i++) {
        other.time_ms += 20;
        (void)apply(&other, writes[i]);
        kv_report_adopted(kv);
        struct reader events = reader_of(kv_last_events(kv));
        if (i == 2) {
            expect_event(&events, "expired", "a");
        }
        expect_event(&events, "set", i == 1 ? "b" : "c");
        assert_int_equal(events.left, 0);
        assert_int_equal(kv_reported_revision(kv), kv_revision(other.kv));
        assert_true(kv_has_new_changes(kv));
        expect_same_output(kv_last_events(kv), kv_last_events(other.kv));
        expect_same_output(effects_bytes(kv_store(kv)->effects),
                           effects_bytes(kv_store(other.kv)->effects));
        expect_same_output(kv_journal_take(kv, JOURNAL_TRACKING),
                           kv_journal_take(other.kv, JOURNAL_TRACKING));
    }
    assert_int_equal(kv_digest(kv), kv_digest(other.kv));
    driver_done(&other);
}

static void a_fork_with_too_much_output_stops_recording_it(void **state)
{
    struct world *world = *state;
    enable_all_outputs(&world->driver);
    adopt(world, put_of("a", "1"));
    kv_fork_begin(world->fork, world->driver.time_ms);
    for (size_t i = 0; i < FORK_OUTPUT_SIZE_MAX / 16; i++) {
        add(world, put_of("a", "1"));
        execute(world);
    }
    assert_true(fork_output_size(kv_store(world->fork)) <= FORK_OUTPUT_SIZE_MAX);
    execute_entry(world, put_of("a", "1"));
    assert_null(fork_result_take(world->fork));
}

static void a_fork_with_provisional_digests_has_no_result(void **state)
{
    struct world *world = *state;
    const struct command expire = {.operation = OPERATION_EXPIRE,
                                   .key = text("a"),
                                   .expiry = {.kind = EXPIRY_AFTER, .ms = 5000}};
    char value[4096] = {0};
    memset(value, 'x', sizeof value - 1);
    (void)put(&world->driver, "a", value);
    assert_null(result_of(world, expire));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(the_effects_make_the_store_equal_to_the_fork),
        TEST(a_hash_whose_fields_have_expired_is_gone_on_the_fork_too),
        TEST(an_adopted_result_equals_the_applied_effects),
        TEST(a_store_that_got_observers_meanwhile_adopts_nothing),
        TEST(a_cache_adopts_the_uses_of_keys),
        TEST(adopted_entries_have_the_output_of_executed_ones),
        TEST(a_fork_with_too_much_output_stops_recording_it),
        TEST(a_fork_with_provisional_digests_has_no_result),
        TEST(only_writes_that_change_something_are_effects),
        TEST(effects_that_do_not_fit_one_batch_become_several),
        TEST(fork_and_store_agree_on_the_largest_delivery_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
