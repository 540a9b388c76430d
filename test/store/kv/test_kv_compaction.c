/* Compaction reaches the blocks of every kind of value, and changes nothing else. */
#include "../kv_words.h"
#include "base/slabs.h"
#include "store/kv/kv.h"
#include "store/tree/tree_memory.h"

enum { ROUNDS = 3000, VALUE_SIZE = 300, SLACK = 200 * 1024 };

/* Two states share the slabs, so that freeing one leaves holes among the blocks of the other. */
struct test {
    struct slabs slabs;
    struct driver kept;
    struct driver other;
};

typedef void writer(struct driver *driver, unsigned round);

static void call(struct driver *driver, const char *name, const char *key, unsigned round,
                 const char *before)
{
    char value[VALUE_SIZE + 1];
    struct words words = words_begin(name);
    (void)snprintf(value, sizeof value, "%0*u", VALUE_SIZE, round * 7919 % ROUNDS);
    add_text(&words, key);
    if (before != NULL) {
        add_text(&words, before);
    }
    add_text(&words, value);
    assert_int_equal(execute_words(driver, &words).status, 0);
}

static void write_string(struct driver *driver, unsigned round)
{
    char key[32];
    (void)snprintf(key, sizeof key, "key:%u", round * 7919 % ROUNDS);
    put_sized(driver, text(key), VALUE_SIZE);
}

static void write_small_set(struct driver *driver, unsigned round)
{
    char key[32];
    (void)snprintf(key, sizeof key, "set:%u", round % (ROUNDS / 5));
    call(driver, "sadd", key, round, NULL);
}

static void write_list(struct driver *driver, unsigned round)
{
    call(driver, "rpush", "list", round, NULL);
}

static void write_sorted_set(struct driver *driver, unsigned round)
{
    call(driver, "zadd", "scores", round, "1");
}

/* Returns the number of steps. `between` writes between them; it may be NULL. */
static unsigned compact(struct test *test, writer *between)
{
    struct kv_move_cursor cursor = {0};
    unsigned steps = 0;
    slabs_begin_compaction(&test->slabs, UINT32_MAX);
    for (; !kv_move_step(test->kept.kv, &cursor); steps++) {
        if (between != NULL) {
            between(&test->kept, steps);
        }
    }
    (void)slabs_end_compaction(&test->slabs);
    return steps;
}

static struct test *fragment(writer *write)
{
    struct test *test = memory_new(1, sizeof *test);
    slabs_init(&test->slabs);
    tree_memory_use(&test->slabs);
    test->kept = driver_new(1, 1);
    test->other = driver_new(1, 1);
    for (unsigned round = 0; round < ROUNDS; round++) {
        write(&test->kept, round);
        write(&test->other, round);
    }
    driver_done(&test->other);
    assert_true(slabs_holes(&test->slabs) > kv_memory(test->kept.kv) / 2);
    return test;
}

static void end(struct test *test)
{
    driver_done(&test->kept);
    slabs_trim(&test->slabs);
    tree_memory_use(NULL);
    free(test);
}

static void check_holes_are_freed(writer *write)
{
    struct test *test = fragment(write);
    const uint64_t digest = kv_digest(test->kept.kv);
    (void)compact(test, NULL);
    (void)compact(test, NULL);
    assert_in_range(slabs_holes(&test->slabs), 0, SLACK / 2);
    assert_int_equal(kv_digest(test->kept.kv), digest);
    end(test);
}

static void the_holes_between_strings_and_collections_are_freed(void **context)
{
    (void)context;
    check_holes_are_freed(write_string);
    check_holes_are_freed(write_small_set);
    check_holes_are_freed(write_list);
    check_holes_are_freed(write_sorted_set);
}

static void pop_many(struct driver *driver, unsigned round)
{
    (void)round;
    (void)execute_line(driver, "zpopmin scores 100");
}

static void elements_that_are_removed_between_steps_make_it_skip_no_others(void **context)
{
    (void)context;
    struct test *test = fragment(write_sorted_set);
    (void)compact(test, pop_many);
    (void)compact(test, NULL);
    assert_in_range(slabs_holes(&test->slabs), 0, SLACK);
    end(test);
}

static void a_frozen_state_keeps_its_blocks_in_place(void **context)
{
    (void)context;
    struct test *test = fragment(write_string);
    struct kv *fork = kv_fork(test->kept.kv);
    const uint64_t digest = kv_digest_recompute(fork);
    for (unsigned round = 0; round < ROUNDS / 10; round++) {
        write_string(&test->kept, round);
    }
    (void)compact(test, write_string);
    assert_int_equal(kv_digest_recompute(fork), digest);
    kv_free(fork);
    end(test);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_holes_between_strings_and_collections_are_freed),
        cmocka_unit_test(elements_that_are_removed_between_steps_make_it_skip_no_others),
        cmocka_unit_test(a_frozen_state_keeps_its_blocks_in_place),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
