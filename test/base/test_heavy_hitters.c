/* The most frequent names, compared with exact counts: base/heavy_hitters.c. */
#include "base/heavy_hitters.h"
#include "base/memory.h"
#include "base/prng.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { NAMES = 20000, ROUNDS = 200000 };

struct counted {
    struct heavy_hitters hitters;
    uint64_t exact[NAMES][HEAVY_HITTER_KINDS];
    uint64_t sum;
};

static void add(struct counted *counted, uint64_t number, unsigned kind, uint64_t weight)
{
    char name[24];
    const int size = snprintf(name, sizeof name, "%llu", (unsigned long long)number);
    heavy_hitters_add(&counted->hitters, slice_of(name, (size_t)size), kind, weight);
    counted->exact[number][kind] += weight;
    counted->sum += weight;
}

/* Each name is half as frequent as one with half its number. */
static void add_skewed(struct counted *counted, uint64_t seed)
{
    struct prng prng;
    print_message("# seed %llu\n", (unsigned long long)seed);
    prng_init(&prng, seed);
    for (size_t i = 0; i < ROUNDS; i++) {
        const uint64_t below = NAMES >> prng_between(&prng, 0, 14);
        add(counted, prng_between(&prng, 0, below - 1), (unsigned)prng_between(&prng, 0, 1),
            prng_between(&prng, 1, 16));
    }
}

static uint64_t number_of(const struct heavy_hitter *hitter)
{
    char text[24] = "";
    memcpy(text, hitter->name.data, hitter->name.size);
    return strtoull(text, NULL, 10);
}

static void counts_are_never_too_high_and_hardly_too_low(void **state)
{
    (void)state;
    struct counted *counted = memory_new(1, sizeof *counted);
    add_skewed(counted, 4711);
    const struct heavy_hitter *top[HEAVY_HITTERS_MAX];
    assert_int_equal(heavy_hitters_top(&counted->hitters, SIZE_MAX, top), HEAVY_HITTERS_MAX);
    const uint64_t error_max = counted->sum / HEAVY_HITTERS_MAX;
    for (size_t i = 0; i < HEAVY_HITTERS_MAX; i++) {
        const uint64_t *exact = counted->exact[number_of(top[i])];
        assert_true(top[i]->counts[0] <= exact[0] && top[i]->counts[1] <= exact[1]);
        assert_true(top[i]->counts[0] + top[i]->counts[1] + error_max >= exact[0] + exact[1]);
    }
    heavy_hitters_done(&counted->hitters);
    free(counted);
}

static void every_frequent_name_has_a_counter(void **state)
{
    (void)state;
    struct counted *counted = memory_new(1, sizeof *counted);
    add_skewed(counted, 815);
    const struct heavy_hitter *top[HEAVY_HITTERS_MAX];
    const size_t count = heavy_hitters_top(&counted->hitters, SIZE_MAX, top);
    for (uint64_t name = 0; name < NAMES; name++) {
        const uint64_t exact = counted->exact[name][0] + counted->exact[name][1];
        size_t i = 0;
        while (i < count && number_of(top[i]) != name) {
            i++;
        }
        assert_true(i < count || exact <= counted->sum / HEAVY_HITTERS_MAX);
    }
    heavy_hitters_done(&counted->hitters);
    free(counted);
}

static void few_names_are_counted_exactly_and_sorted(void **state)
{
    (void)state;
    struct counted *counted = memory_new(1, sizeof *counted);
    add(counted, 1, 0, 5);
    add(counted, 3, 1, 7);
    add(counted, 2, 0, 5);
    add(counted, 3, 0, 1);
    const struct heavy_hitter *top[2];
    assert_int_equal(heavy_hitters_top(&counted->hitters, 2, top), 2);
    assert_int_equal(number_of(top[0]), 3);
    assert_int_equal(top[0]->counts[0], 1);
    assert_int_equal(top[0]->counts[1], 7);
    assert_int_equal(number_of(top[1]), 1);
    heavy_hitters_done(&counted->hitters);
    free(counted);
}

static void cleared_names_are_forgotten(void **state)
{
    (void)state;
    struct counted *counted = memory_new(1, sizeof *counted);
    add_skewed(counted, 42);
    heavy_hitters_clear(&counted->hitters);
    add(counted, 7, 1, 2);
    const struct heavy_hitter *top[HEAVY_HITTERS_MAX];
    assert_int_equal(heavy_hitters_top(&counted->hitters, SIZE_MAX, top), 1);
    assert_int_equal(top[0]->counts[0], 0);
    assert_int_equal(top[0]->counts[1], 2);
    heavy_hitters_done(&counted->hitters);
    free(counted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(counts_are_never_too_high_and_hardly_too_low),
        cmocka_unit_test(every_frequent_name_has_a_counter),
        cmocka_unit_test(few_names_are_counted_exactly_and_sorted),
        cmocka_unit_test(cleared_names_are_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
