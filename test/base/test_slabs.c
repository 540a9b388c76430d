/* The slab allocator: blocks keep their bytes, and compaction frees the holes that it reports. */
#include "base/memory.h"
#include "base/prng.h"
#include "base/slabs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { COUNT = 4000, MIB = 1024 * 1024 };

struct block {
    uint8_t *bytes;
    size_t size;
};

struct test {
    struct slabs slabs;
    struct block blocks[COUNT];
    struct prng prng;
    uint64_t allocated; /* from malloc */
};

static int set_up(void **context)
{
    struct test *test = *context = memory_new(1, sizeof *test);
    slabs_init(&test->slabs);
    prng_init(&test->prng, 1);
    memory_count(&test->allocated);
    return 0;
}

static void assert_intact(const struct test *test, size_t number)
{
    const struct block *block = &test->blocks[number];
    assert_int_equal(block->bytes[0], (uint8_t)number);
    assert_memory_equal(block->bytes, block->bytes + 1, block->size - 1);
}

static void drop(struct test *test, size_t number)
{
    struct block *block = &test->blocks[number];
    if (block->bytes != NULL) {
        assert_intact(test, number);
        slabs_free(block->bytes, block->size);
        *block = (struct block){0};
    }
}

/* Allocates before it frees, as a leaf does. */
static void replace(struct test *test, size_t number, size_t size)
{
    uint8_t *bytes = memset(slabs_allocate(&test->slabs, size), (uint8_t)number, size);
    drop(test, number);
    test->blocks[number] = (struct block){bytes, size};
}

static void move(struct test *test, size_t number)
{
    struct block *block = &test->blocks[number];
    if (block->bytes != NULL) {
        block->bytes = slabs_move(block->bytes, block->size);
    }
}

static uint64_t compact(struct test *test, uint64_t room)
{
    slabs_begin_compaction(&test->slabs, room);
    for (size_t i = 0; i < COUNT; i++) {
        move(test, i * 7 % COUNT);
    }
    return slabs_end_compaction(&test->slabs);
}

/* The leak checker finds any slab that remains. */
static int tear_down(void **context)
{
    struct test *test = *context;
    for (size_t i = 0; i < COUNT; i++) {
        drop(test, i);
    }
    assert_int_equal(slabs_holes(&test->slabs), 0);
    slabs_trim(&test->slabs);
    memory_count(NULL);
    free(test);
    return 0;
}

static void fill(struct test *test, size_t size)
{
    for (size_t i = 0; i < COUNT; i++) {
        replace(test, i, size);
    }
}

static void every_size_wastes_at_most_a_few_percent(void **context)
{
    struct test *test = *context;
    for (size_t size = 300; size < 40000; size += size / 7) {
        const size_t count = 1000 * 1000 / size + 1;
        test->allocated = 0;
        for (size_t i = 0; i < count; i++) {
            replace(test, i, size);
        }
        assert_in_range(test->allocated, count * size, count * size * 106 / 100 + 4 * size + 32768);
        for (size_t i = 0; i < count; i++) {
            drop(test, i);
        }
    }
}

static void compaction_frees_the_holes_without_any_free_memory(void **context)
{
    struct test *test = *context;
    fill(test, 1000);
    for (size_t i = 0; i < COUNT; i += 2) {
        drop(test, i);
    }
    const uint64_t holes = slabs_holes(&test->slabs);
    assert_in_range(holes, COUNT / 2 * 950, COUNT / 2 * 1050);
    test->allocated = 0;
    assert_int_equal(compact(test, 0), holes);
    assert_int_equal(slabs_holes(&test->slabs), 0);
    assert_int_equal(test->allocated, 0);
}

static void a_block_that_cannot_move_keeps_only_its_own_slab(void **context)
{
    struct test *test = *context;
    fill(test, 1000);
    for (size_t i = 1; i < COUNT; i += 2) {
        drop(test, i);
    }
    const struct block pinned = test->blocks[0];
    test->blocks[0] = (struct block){0};
    (void)compact(test, 0);
    test->blocks[0] = pinned;
    assert_in_range(slabs_holes(&test->slabs), 0, 32 * 1024);
}

static void shrinking_blocks_need_hardly_any_new_memory(void **context)
{
    struct test *test = *context;
    fill(test, 1000);
    for (size_t i = 0; i < COUNT; i += 10) {
        drop(test, i);
    }
    test->allocated = 0;
    for (size_t i = 0; i < COUNT; i++) {
        if (test->blocks[i * 7 % COUNT].bytes != NULL) {
            replace(test, i * 7 % COUNT, 500);
        }
    }
    assert_in_range(test->allocated, 0, COUNT * 500 / 10);
    uint64_t room = MIB / 8;
    for (int pass = 0; pass < 6; pass++) {
        test->allocated = 0;
        const uint64_t gain = compact(test, room);
        assert_in_range(test->allocated, 0, room + 64 * 1024);
        room += gain;
    }
    assert_in_range(slabs_holes(&test->slabs), 0, COUNT * 500 / 20);
}

static size_t draw_size(struct test *test, size_t most)
{
    return prng_between(&test->prng, 1, prng_chance(&test->prng, 1, 50) ? 40000 : most);
}

static void change(struct test *test, size_t most)
{
    const size_t number = prng_between(&test->prng, 0, COUNT - 1);
    struct block *block = &test->blocks[number];
    const size_t size = draw_size(test, most);
    if (prng_chance(&test->prng, 1, 3)) {
        drop(test, number);
    } else if (block->bytes == NULL || prng_chance(&test->prng, 1, 2)) {
        replace(test, number, size);
    } else {
        block->bytes = slabs_resize(&test->slabs, block->bytes, block->size, size);
        if (size > block->size) {
            memset(block->bytes + block->size, (uint8_t)number, size - block->size);
        }
        block->size = size;
    }
}

static void blocks_keep_their_bytes_while_sizes_drift_during_compactions(void **context)
{
    struct test *test = *context;
    for (int round = 0; round < 20; round++) {
        const size_t most = prng_between(&test->prng, 16, 1200);
        slabs_begin_compaction(&test->slabs, prng_between(&test->prng, 0, MIB));
        for (size_t i = prng_between(&test->prng, 0, COUNT / 2); i < COUNT; i++) {
            change(test, most);
            move(test, i);
        }
        (void)slabs_end_compaction(&test->slabs);
    }
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        CASE(every_size_wastes_at_most_a_few_percent),
        CASE(compaction_frees_the_holes_without_any_free_memory),
        CASE(a_block_that_cannot_move_keeps_only_its_own_slab),
        CASE(shrinking_blocks_need_hardly_any_new_memory),
        CASE(blocks_keep_their_bytes_while_sizes_drift_during_compactions),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
