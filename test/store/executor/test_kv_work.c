/* The work budget that the commands of an entry share. */
#include "../kv_driver.h"
#include "../kv_snapshots.h"
#include "../kv_words.h"
#include "base/limits.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

static struct reply run(struct driver *driver, struct buf *commands)
{
    struct reply reply = apply(
        driver, (struct command){.operation = OPERATION_BATCH, .commands = buf_slice(commands)});
    assert_int_equal(reply.status, 0);
    buf_clear(commands);
    return reply;
}

static struct reply next(struct reader *replies)
{
    struct reply reply;
    assert_int_equal(reply_decode(reader_sized(replies), &reply), 0);
    return reply;
}

/* Returns how many commands of a batch were executed. The others were rejected for their work. */
static unsigned count_done(struct reader *replies, unsigned count)
{
    unsigned done = 0;
    for (unsigned i = 0; i < count; i++) {
        struct reply reply = next(replies);
        if (reply.status == 0) {
            done++;
            continue;
        }
        assert_int_equal(reply.status, KV_ERR_TOO_MUCH_WORK);
        assert_true(reply.revision == 0 && reply.count == 0 && reply.data.size == 0);
    }
    return done;
}

static uint64_t version_of(struct driver *driver, const char *key)
{
    struct reply reply =
        query(driver, (struct command){.operation = OPERATION_STAT, .key = text(key)});
    struct key_stat stat;
    assert_int_equal(key_stat_decode(reply.data, &stat), 0);
    return stat.version;
}

/* Each command is small, but writes a value as large as that of "k". */
static const struct command rewrites[] = {
    {.operation = OPERATION_EXPIRE, .expiry = {EXPIRY_AFTER, 1000000}},
    {.operation = OPERATION_APPEND, .value = {(const uint8_t *)"x", 1}},
    {.operation = OPERATION_SET_RANGE, .value = {(const uint8_t *)"x", 1}, .number = 9},
    {.operation = OPERATION_COPY, .target = {(const uint8_t *)"t", 1}, .options = OPTION_REPLACE},
};

static void a_batch_can_rewrite_few_large_values(void **state)
{
    (void)state;
    enum { COUNT = 300, SIZE = VALUE_SIZE_MAX - COUNT };
    for (size_t i = 0; i < COUNT_OF(rewrites); i++) {
        struct driver driver = driver_new(1, 1);
        struct buf commands = {0};
        struct command command = rewrites[i];
        command.key = text("k");
        put_sized(&driver, command.key, SIZE);
        for (unsigned j = 0; j < COUNT; j++) {
            command_encode_into_batch(&command, &commands);
        }
        const struct command small = {.operation = OPERATION_ADD, .key = text("n"), .number = 1};
        command_encode_into_batch(&small, &commands);
        struct reader replies = reader_of(run(&driver, &commands).data);
        unsigned done = count_done(&replies, COUNT);
        assert_in_range(done, 100, 140);
        assert_int_equal(next(&replies).count, 1);
        bool copies = command.operation == OPERATION_COPY;
        assert_int_equal(version_of(&driver, copies ? "t" : "k"), done + (copies ? 0 : 1));
        driver_done(&driver);
        buf_done(&commands);
    }
}

/* Renames the key there and back. After a rejected rename, the way back finds no key. */
static void a_batch_can_rename_few_large_values(void **state)
{
    (void)state;
    enum { COUNT = 300 };
    struct driver driver = driver_new(1, 1);
    struct buf commands = {0};
    put_sized(&driver, text("k"), VALUE_SIZE_MAX);
    for (unsigned i = 0; i < COUNT; i++) {
        const struct command rename = {.operation = OPERATION_RENAME,
                                       .key = text(i % 2 == 0 ? "k" : "t"),
                                       .target = text(i % 2 == 0 ? "t" : "k")};
        command_encode_into_batch(&rename, &commands);
    }
    struct reader replies = reader_of(run(&driver, &commands).data);
    unsigned done = 0;
    while (next(&replies).status == 0) {
        done++;
    }
    assert_in_range(done, 100, 140);
    for (unsigned i = done + 1; i < COUNT; i++) {
        int status = next(&replies).status;
        assert_int_equal(status, (i - done) % 2 == 0 ? KV_ERR_TOO_MUCH_WORK : KV_ERR_NOT_FOUND);
    }
    assert_int_equal(kv_key_count(driver.kv), 1);
    driver_done(&driver);
    buf_done(&commands);
}

static void a_batch_can_use_little_new_memory(void **state)
{
    (void)state;
    enum { COUNT = 100 };
    struct driver driver = driver_new(1, 1);
    struct buf commands = {0};
    put_sized(&driver, text("k"), VALUE_SIZE_MAX);
    for (unsigned i = 0; i < COUNT; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "copy-%u", i);
        const struct command copy = {
            .operation = OPERATION_COPY, .key = text("k"), .target = text(name)};
        command_encode_into_batch(&copy, &commands);
    }
    struct reader replies = reader_of(run(&driver, &commands).data);
    unsigned done = count_done(&replies, COUNT);
    assert_in_range(done, 16, 40);
    assert_int_equal(kv_key_count(driver.kv), done + 1);
    driver_done(&driver);
    buf_done(&commands);
}

static void a_batch_can_format_few_long_floats(void **state)
{
    (void)state;
    enum { COUNT = 200 };
    struct driver driver = driver_new(1, 1);
    struct buf commands = {0};
    put(&driver, "huge", "1e4930");
    put(&driver, "large", "1e308");
    for (unsigned i = 0; i < 2 * COUNT; i++) {
        const struct command add = {.operation = OPERATION_ADD_FLOAT,
                                    .key = text(i < COUNT ? "huge" : "large"),
                                    .value = text("1")};
        command_encode_into_batch(&add, &commands);
    }
    struct reader replies = reader_of(run(&driver, &commands).data);
    unsigned done = count_done(&replies, COUNT);
    assert_in_range(done, 20, 60);
    assert_int_equal(version_of(&driver, "huge"), done + 1);
    assert_int_equal(version_of(&driver, "large"), 1 + count_done(&replies, COUNT));
    assert_true(version_of(&driver, "large") > 1);
    driver_done(&driver);
    buf_done(&commands);
}

/* The keys and the pattern have the largest sizes of released feature levels. The match fails at
 * the second byte, which makes the test fast; the budget does not take this into account. */
static struct command make_large_match(struct driver *driver, uint8_t pattern[PATTERN_SIZE_MAX])
{
    enum { KEYS = 520 };
    uint8_t key[SHORT_KEY_SIZE_MAX];
    memset(key, 'a', sizeof key);
    for (unsigned i = 0; i < KEYS; i++) {
        put_u16(key + sizeof key - 2, (uint16_t)i);
        put_sized(driver, slice_of(key, sizeof key), 1);
    }
    memset(pattern, 'b', PATTERN_SIZE_MAX);
    pattern[0] = '?';
    return (struct command){.operation = OPERATION_MATCH,
                            .pattern = slice_of(pattern, PATTERN_SIZE_MAX)};
}

static void a_single_command_always_fits_the_work_budget(void **state)
{
    (void)state;
    struct driver driver = driver_new(1, 1);
    struct buf commands = {0};
    uint8_t pattern[PATTERN_SIZE_MAX];
    const struct command match = make_large_match(&driver, pattern);
    assert_int_equal(query(&driver, match).status, 0);
    command_encode_into_batch(&match, &commands);
    struct reader replies = reader_of(run(&driver, &commands).data);
    assert_int_equal(next(&replies).status, 0);
    /* Together with another large command, and with small commands around both. */
    const struct command add = {.operation = OPERATION_ADD, .key = text("n"), .number = 1};
    command_encode_into_batch(&add, &commands);
    command_encode_into_batch(&match, &commands);
    command_encode_into_batch(&add, &commands);
    replies = reader_of(run(&driver, &commands).data);
    assert_int_equal(next(&replies).count, 1);
    assert_int_equal(next(&replies).status, KV_ERR_TOO_MUCH_WORK);
    assert_int_equal(next(&replies).count, 2);
    driver_done(&driver);
    buf_done(&commands);
}

/* A server uses this to interrupt long work for other clients. */
static void the_work_of_an_entry_is_returned(void **state)
{
    (void)state;
    struct driver driver = driver_new(1, 1);
    struct command append = {.operation = OPERATION_APPEND, .key = text("k"), .value = text("x")};
    put_sized(&driver, text("k"), VALUE_SIZE_MAX / 2);
    assert_int_equal(apply(&driver, append).status, 0);
    assert_in_range(kv_applied_work(driver.kv), VALUE_SIZE_MAX / 2, 2 * VALUE_SIZE_MAX);
    put(&driver, "k", "small");
    assert_in_range(kv_applied_work(driver.kv), 0, 1000);
    driver_done(&driver);
}

static struct reply run_partly(struct driver *driver, struct buf *commands)
{
    struct reply reply = apply(driver, (struct command){.operation = OPERATION_BATCH,
                                                        .options = OPTION_PARTLY,
                                                        .commands = buf_slice(commands)});
    assert_int_equal(reply.status, 0);
    buf_clear(commands);
    return reply;
}

/* This can be the first command. Then nothing is executed, and the caller sends that command alone.
 */
static void a_batch_may_end_before_a_command_with_too_much_work(void **state)
{
    (void)state;
    struct driver driver = driver_new(1, 1);
    struct buf commands = {0};
    uint8_t pattern[PATTERN_SIZE_MAX];
    const struct command match = make_large_match(&driver, pattern);
    const struct command add = {.operation = OPERATION_ADD, .key = text("n"), .number = 1};
    for (unsigned before = 0; before < 2; before++) {
        for (unsigned i = 0; i < before; i++) {
            command_encode_into_batch(&add, &commands);
        }
        command_encode_into_batch(&match, &commands);
        command_encode_into_batch(&add, &commands);
        assert_int_equal(run_partly(&driver, &commands).count, before);
        assert_int_equal(get(&driver, "n").status, before == 0 ? KV_ERR_NOT_FOUND : 0);
    }
    command_encode_into_batch(&match, &commands);
    assert_int_equal(run_partly(&driver, &commands).count, 1);
    driver_done(&driver);
    buf_done(&commands);
}

/* Uses up nearly the whole budget of a batch. */
static void add_much_work(struct buf *commands)
{
    for (unsigned i = 0; i < 200; i++) {
        const struct command append = {
            .operation = OPERATION_APPEND, .key = text("k"), .value = text("x")};
        command_encode_into_batch(&append, commands);
    }
}

static void puts_deletes_and_small_commands_always_fit_the_work_budget(void **state)
{
    (void)state;
    enum { COUNT = 2000, SIZE = 1000 };
    struct driver driver = driver_new(1, 1);
    struct buf commands = {0};
    put_sized(&driver, text("k"), VALUE_SIZE_MAX / 2);
    put_sized(&driver, text("other"), VALUE_SIZE_MAX);
    put_sized(&driver, text("third"), VALUE_SIZE_MAX);
    put_sized(&driver, text("small"), SIZE);
    add_much_work(&commands);
    add_much_work(&commands);
    for (unsigned i = 0; i < COUNT; i++) {
        struct command command = rewrites[i % COUNT_OF(rewrites)];
        command.key = text("small");
        command_encode_into_batch(&command, &commands);
    }
    const struct command put_over = {
        .operation = OPERATION_PUT, .key = text("other"), .value = text("v")};
    const struct command drop = {.operation = OPERATION_DELETE, .key = text("third")};
    const struct command list = {.operation = OPERATION_LIST};
    command_encode_into_batch(&put_over, &commands);
    command_encode_into_batch(&drop, &commands);
    command_encode_into_batch(&list, &commands);
    struct reader replies = reader_of(run(&driver, &commands).data);
    assert_true(count_done(&replies, 400) < 400);
    assert_int_equal(count_done(&replies, COUNT + 3), COUNT + 3);
    driver_done(&driver);
    buf_done(&commands);
}

static void a_delete_range_ends_early_at_the_work_budget(void **state)
{
    (void)state;
    enum { COUNT = 3000 };
    struct driver driver = driver_new(1, 1);
    struct buf commands = {0};
    put_sized(&driver, text("k"), VALUE_SIZE_MAX - 200);
    for (unsigned i = 0; i < COUNT; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "range-%04u", i);
        put(&driver, name, "v");
    }
    add_much_work(&commands);
    const struct command drop = {.operation = OPERATION_DELETE_RANGE, .prefix = text("range-")};
    command_encode_into_batch(&drop, &commands);
    struct reader replies = reader_of(run(&driver, &commands).data);
    (void)count_done(&replies, 200);
    struct reply reply = next(&replies);
    assert_true(reply.more);
    assert_in_range(reply.count, 1, COUNT - 1);
    assert_int_equal(kv_key_count(driver.kv), 1 + COUNT - reply.count);
    uint64_t left = COUNT - reply.count;
    reply = apply(&driver, drop);
    assert_true(reply.count == left && !reply.more);
    driver_done(&driver);
    buf_done(&commands);
}

/* One replica has a frozen snapshot, so it copies items that the other one changes in place. */
static void replicas_reject_the_same_commands(void **state)
{
    (void)state;
    struct driver drivers[2] = {driver_new(1, 1), driver_new(1, 1)};
    struct buf commands = {0};
    struct buf replies = {0};
    struct kv_snapshot *snapshot = NULL;
    for (size_t i = 0; i < 2; i++) {
        put_sized(&drivers[i], text("k"), VALUE_SIZE_MAX / 2);
        snapshot = kv_freeze(drivers[i].kv);
        if (i == 0) {
            assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
        }
        for (unsigned j = 0; j < 600; j++) {
            struct command command = rewrites[j % COUNT_OF(rewrites)];
            command.key = text("k");
            command_encode_into_batch(&command, &commands);
        }
        struct reply reply = run(&drivers[i], &commands);
        if (i == 0) {
            buf_append_slice(&replies, reply.data);
        } else {
            assert_true(slice_equal(buf_slice(&replies), reply.data));
        }
    }
    assert_true(kv_digest(drivers[0].kv) == kv_digest(drivers[1].kv));
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    driver_done(&drivers[0]);
    driver_done(&drivers[1]);
    buf_done(&commands);
    buf_done(&replies);
}

/* The set has lost members since it was large. A server that starts again knows nothing of that. */
static void the_work_does_not_depend_on_how_a_collection_became_small(void **state)
{
    (void)state;
    enum { MEMBERS = 110 };
    struct driver driver = driver_new(1, 1);
    struct driver restarted = driver;
    struct buf bytes = {0};
    char line[32];
    int err = 0;
    for (int i = 0; i < MEMBERS; i++) {
        (void)snprintf(line, sizeof line, "sadd s m%08d", i * 37 % MEMBERS);
        (void)execute_line(&driver, line);
    }
    for (int i = 0; i < MEMBERS; i += 5) {
        (void)snprintf(line, sizeof line, "srem s m%08d", i);
        (void)execute_line(&driver, line);
    }
    struct kv_snapshot *snapshot = kv_freeze(driver.kv);
    read_snapshot(snapshot, &bytes);
    restarted.kv = restore_bytes(&kv_options_default, buf_slice(&bytes),
                                 kv_snapshot_index(snapshot), kv_snapshot_digest(snapshot), &err);
    assert_int_equal(err, 0);
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    const struct command copy = {
        .operation = OPERATION_COPY, .key = text("s"), .target = text("t")};
    (void)apply(&driver, copy);
    (void)apply(&restarted, copy);
    assert_int_equal(kv_applied_work(driver.kv), kv_applied_work(restarted.kv));
    driver_done(&driver);
    driver_done(&restarted);
    buf_done(&bytes);
}

/* Changes a bit again and again. A value that a frozen snapshot has too is copied first. */
static void a_batch_can_change_few_bits_of_a_large_value(void **state)
{
    (void)state;
    enum { COUNT = 300 };
    uint64_t digests[2];
    for (unsigned frozen = 0; frozen < 2; frozen++) {
        struct driver driver = driver_new(1, 1);
        struct buf commands = {0};
        put_sized(&driver, text("k"), VALUE_SIZE_MAX);
        struct kv_snapshot *snapshot = frozen ? kv_freeze(driver.kv) : NULL;
        for (unsigned i = 0; i < COUNT; i++) {
            struct words words = words_begin("setbit");
            add_text(&words, "k");
            add_integer(&words, VALUE_SIZE_MAX * 8 - 1);
            add_integer(&words, i % 2);
            const struct command command = {.operation = OPERATION_CALL,
                                            .number = words.row->number,
                                            .arguments = buf_slice(&words.arguments)};
            command_encode_into_batch(&command, &commands);
            buf_done(&words.arguments);
        }
        struct reader replies = reader_of(run(&driver, &commands).data);
        (void)count_done(&replies, COUNT);
        assert_in_range(version_of(&driver, "k"), 100, 140);
        kv_check(driver.kv);
        digests[frozen] = kv_digest(driver.kv);
        if (frozen) {
            assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
        }
        driver_done(&driver);
        buf_done(&commands);
    }
    assert_true(digests[0] == digests[1]);
}

/* Each search looks at all members, and finds one. */
static void a_batch_can_search_few_large_areas(void **state)
{
    (void)state;
    enum { SEARCHES = 40, MEMBERS = 20000 };
    struct driver driver = driver_new(1, 1);
    struct buf commands = {0};
    struct words add = words_begin("zadd");
    add_text(&add, "places");
    for (int i = 0; i < MEMBERS; i++) {
        add_integer(&add, i);
        add_integer(&add, i);
    }
    assert_int_equal(execute_words(&driver, &add).status, 0);
    for (int i = 0; i < SEARCHES; i++) {
        static const char *const search[] = {"nearest",  "places", "fromlonlat", "-180",  "-85",
                                             "byradius", "100",    "km",         "count", "1"};
        struct words words = words_begin("geosearchstore");
        for (size_t word = 0; word < COUNT_OF(search); word++) {
            add_text(&words, search[word]);
        }
        const struct command command = {.operation = OPERATION_CALL,
                                        .number = words.row->number,
                                        .arguments = buf_slice(&words.arguments)};
        command_encode_into_batch(&command, &commands);
        buf_done(&words.arguments);
    }
    struct reader replies = reader_of(run(&driver, &commands).data);
    assert_in_range(count_done(&replies, SEARCHES), 10, 30);
    driver_done(&driver);
    buf_done(&commands);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_batch_can_rewrite_few_large_values),
        cmocka_unit_test(a_batch_can_rename_few_large_values),
        cmocka_unit_test(a_batch_can_use_little_new_memory),
        cmocka_unit_test(a_batch_can_format_few_long_floats),
        cmocka_unit_test(a_single_command_always_fits_the_work_budget),
        cmocka_unit_test(a_batch_may_end_before_a_command_with_too_much_work),
        cmocka_unit_test(the_work_of_an_entry_is_returned),
        cmocka_unit_test(puts_deletes_and_small_commands_always_fit_the_work_budget),
        cmocka_unit_test(a_delete_range_ends_early_at_the_work_budget),
        cmocka_unit_test(replicas_reject_the_same_commands),
        cmocka_unit_test(the_work_does_not_depend_on_how_a_collection_became_small),
        cmocka_unit_test(a_batch_can_change_few_bits_of_a_large_value),
        cmocka_unit_test(a_batch_can_search_few_large_areas),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
