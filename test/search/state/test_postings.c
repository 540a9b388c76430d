/* Tests of postings (search/state/index/postings.h), and of the kernels that intersect them. */
#include "base/prng.h"
#include "search/state/index/id_kernels.h"
#include "search/state/index/postings.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { IDS = 4000, SEED = 101 };

/* `details` has 0 for an id without a posting. */
static void assert_postings(const struct postings *postings, const uint32_t details[IDS])
{
    uint32_t next = 0;
    for (uint32_t i = 0; i < postings->block_count; i++) {
        const struct posting_block *block = &postings_blocks(postings)[i];
        assert_int_equal(block->last, block->ids[block->count - 1]);
        assert_int_equal(postings_seek(postings, i / 2, block->ids[0]), i);
        for (size_t at = 0; at < block->count; at++, next++) {
            for (; next < block->ids[at]; next++) {
                assert_int_equal(details[next], 0);
            }
            assert_int_equal(block->ids[at], next);
            assert_int_equal(posting_details(block)[at], details[next]);
        }
    }
    assert_int_equal(postings_seek(postings, 0, next), postings->block_count);
    for (; next < IDS; next++) {
        assert_int_equal(details[next], 0);
    }
    const struct id_bitmap *bitmap = postings_bitmap(postings);
    for (uint32_t id = 0; bitmap != NULL && id < IDS; id++) {
        assert_int_equal(id_bitmap_has(bitmap, id), details[id] != 0);
    }
}

static void postings_equal_a_model_and_return_their_memory(void **state)
{
    (void)state;
    static const unsigned percents[] = {90, 50, 3, 70, 0};
    struct prng prng;
    prng_init(&prng, SEED);
    struct postings postings = {0};
    uint32_t details[IDS] = {0};
    uint64_t memory = 0;
    for (size_t round = 0; round < sizeof percents / sizeof percents[0]; round++) {
        for (uint32_t step = 0; step < IDS; step++) {
            const uint32_t id = round == 0 ? step : step * 1777 % IDS; /* a permutation */
            assert_int_equal(postings_remove(&postings, id, &memory), details[id] != 0);
            details[id] = prng_chance(&prng, percents[round], 100) ? step + 1 : 0;
            if (details[id] != 0 && !postings_append(&postings, id, details[id])) {
                postings_add(&postings, id, details[id], &memory);
            }
            if (step % 500 == 499) {
                assert_postings(&postings, details);
            }
        }
    }
    assert_int_equal(memory, 0);
}

static void only_a_common_term_has_a_bitmap(void **state)
{
    (void)state;
    struct postings postings = {0};
    uint64_t memory = 0;
    for (uint32_t id = 0; id < IDS; id++) {
        postings_add(&postings, id, 1, &memory);
    }
    assert_non_null(postings_bitmap(&postings));
    const uint64_t before = memory;
    postings_add(&postings, INT32_MAX - 1, 1, &memory);
    assert_null(postings_bitmap(&postings));
    assert_true(memory < 2 * before);
    assert_true(postings_remove(&postings, INT32_MAX - 1, &memory));
    size_t blocks = SIZE_MAX;
    assert_true(postings_free_step(&postings, &blocks, &memory));
    assert_int_equal(memory, 0);
}

static size_t draw_run(struct prng *prng, uint32_t ids[IDS])
{
    const uint64_t gap_max = UINT64_C(1) << prng_between(prng, 0, 12);
    size_t count = 0;
    for (uint64_t id = prng_between(prng, 0, 2); id < IDS; id += prng_between(prng, 1, gap_max)) {
        ids[count++] = (uint32_t)id;
    }
    return count;
}

static void every_kernel_finds_exactly_the_common_ids(void **state)
{
    (void)state;
    static uint32_t ids[2][IDS];
    static uint32_t positions[2][IDS];
    const struct id_kernels *sets[ID_KERNEL_SETS_MAX];
    const size_t set_count = id_kernels_supported(sets);
    struct prng prng;
    prng_init(&prng, SEED);
    for (size_t round = 0; round < 2000; round++) {
        const struct id_run first = {ids[0], draw_run(&prng, ids[0]), positions[0]};
        const struct id_run second = {ids[1], draw_run(&prng, ids[1]), positions[1]};
        const struct id_run few = first.count < second.count ? first : second;
        const struct id_run many = first.count < second.count ? second : first;
        const size_t count = sets[round % set_count]->intersect(few, many);
        size_t found = 0;
        for (size_t i = 0, j = 0; i < few.count && j < many.count;) {
            const uint32_t id = few.ids[i];
            if (id == many.ids[j]) {
                assert_true(found < count);
                assert_int_equal(few.positions[found], i);
                assert_int_equal(many.positions[found++], j);
            }
            i += id <= many.ids[j];
            j += many.ids[j] <= id;
        }
        assert_int_equal(found, count);
    }
}

static struct id_run run_from(struct id_run run, uint32_t start)
{
    const size_t skipped = id_run_seek(run.ids, run.count, 0, start);
    return (struct id_run){run.ids + skipped, run.count - skipped, run.positions};
}

static void every_kernel_ranks_ids_as_an_intersection_does(void **state)
{
    (void)state;
    static uint32_t ids[2][IDS];
    static uint32_t positions[4][IDS];
    const struct id_kernels *sets[ID_KERNEL_SETS_MAX];
    const size_t set_count = id_kernels_supported(sets);
    struct prng prng;
    prng_init(&prng, SEED);
    for (size_t round = 0; round < 2000; round++) {
        struct id_run few = {ids[0], draw_run(&prng, ids[0]), positions[0]};
        struct id_run many = {ids[1], draw_run(&prng, ids[1]), positions[1]};
        uint64_t bitmap[IDS / 64 + 1] = {0};
        for (size_t i = 0; i < many.count; i++) {
            bitmap[many.ids[i] / 64] |= UINT64_C(1) << many.ids[i] % 64;
        }
        const uint32_t start = (uint32_t)prng_between(&prng, 0, IDS - 1);
        few = run_from(few, start);
        const size_t count = sets[0]->intersect(few, run_from(many, start));
        few.positions = positions[2];
        assert_int_equal(sets[round % set_count]->rank(few, bitmap, start, positions[3]), count);
        assert_memory_equal(positions[2], positions[0], count * sizeof(uint32_t));
        assert_memory_equal(positions[3], positions[1], count * sizeof(uint32_t));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(postings_equal_a_model_and_return_their_memory),
        cmocka_unit_test(only_a_common_term_has_a_bitmap),
        cmocka_unit_test(every_kernel_finds_exactly_the_common_ids),
        cmocka_unit_test(every_kernel_ranks_ids_as_an_intersection_does),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
