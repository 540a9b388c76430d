/*
 * Compares the order of a sorted set with a plain array. Some scores are equal, and some members
 * are prefixes of each other. The set grows and shrinks, so it often changes between its two forms.
 */
#include "base/prng.h"
#include "types/sorted_set/sorted_set.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum {
    MEMBERS = 3000, /* that exist at all */
    OPERATIONS = 60000,
    CHECK_INTERVAL = 2000,
    LARGE_SIZE = 1500,
};

struct model {
    double scores[MEMBERS];
    bool exists[MEMBERS];
};

struct test {
    struct prng prng;
    struct collection set;
    struct model model;
};

static double random_score(struct prng *prng)
{
    static const double special[] = {-INFINITY, INFINITY, -1e300, 1e-300, -1e-300, 0.5, -0.5, -0.0};
    return prng_chance(prng, 1, 4) ? special[prng_between(prng, 0, 7)]
                                   : (double)prng_between(prng, 0, 40) - 20;
}

/* Writes the member with this number. A few are large. */
static struct slice member_of(size_t number, char bytes[LARGE_SIZE])
{
    const int size = number % 500 == 499 ? LARGE_SIZE - 1 : 0;
    const int written = snprintf(bytes, LARGE_SIZE, "%0*zu", size, number);
    return slice_of(bytes, (size_t)written);
}

/* Returns how many members are before this score and member. */
static uint64_t model_rank(const struct model *model, double score, struct slice member)
{
    char bytes[LARGE_SIZE];
    uint64_t rank = 0;
    for (size_t i = 0; i < MEMBERS; i++) {
        if (model->exists[i]) {
            rank += model->scores[i] < score ||
                    (model->scores[i] == score && slice_compare(member_of(i, bytes), member) < 0);
        }
    }
    return rank;
}

static uint64_t model_count(const struct model *model)
{
    return model_rank(model, INFINITY, slice_of("~", 1));
}

static void change(struct test *test, bool grows)
{
    char bytes[LARGE_SIZE];
    const size_t number = prng_between(&test->prng, 0, MEMBERS - 1);
    const struct slice member = member_of(number, bytes);
    struct model *model = &test->model;
    double before = 0;
    const bool exists = sorted_set_score(&test->set, member, &before);
    assert_int_equal(exists, model->exists[number]);
    assert_true(!exists || before == model->scores[number]);
    if (prng_chance(&test->prng, grows ? 1 : 4, 5)) {
        assert_int_equal(sorted_set_remove(&test->set, member), exists);
        model->exists[number] = false;
        return;
    }
    const double score = random_score(&test->prng);
    if (exists) {
        sorted_set_change(&test->set, member, before, score);
    } else {
        sorted_set_add(&test->set, member, score);
    }
    model->exists[number] = true;
    model->scores[number] = score;
}

/* Removes the members from a rank on, which need not be that many. */
static void remove_some(struct test *test)
{
    const uint64_t size = elements_count(&test->set.elements);
    const uint64_t first = prng_between(&test->prng, 0, size);
    const uint64_t most = size - first < 40 ? size - first : 40;
    const uint64_t count = prng_between(&test->prng, 0, most);
    struct elements_place place;
    struct element element;
    elements_seek(&test->set.elements, first, &place);
    for (uint64_t i = 0; i < count; i++) {
        char digits[LARGE_SIZE + 1] = "";
        assert_true(elements_next(&test->set.elements, &place, &element));
        const struct slice member = sorted_set_decode(&element).member;
        memcpy(digits, member.data, member.size);
        test->model.exists[strtoul(digits, NULL, 10)] = false;
    }
    sorted_set_remove_range(&test->set, first, count);
}

static void expect_ranks(struct test *test)
{
    char bytes[LARGE_SIZE];
    struct elements_place place;
    const struct collection *set = &test->set;
    const double score = random_score(&test->prng);
    const struct slice member = member_of(prng_between(&test->prng, 0, MEMBERS - 1), bytes);
    sorted_set_find(set, score, member, &place);
    assert_int_equal(elements_rank(&set->elements, &place),
                     model_rank(&test->model, score, member));
    sorted_set_find(set, score, slice_of(NULL, 0), &place);
    assert_int_equal(elements_rank(&set->elements, &place),
                     model_rank(&test->model, score, slice_of(NULL, 0)));
    sorted_set_find_above(set, score, &place);
    assert_int_equal(elements_rank(&set->elements, &place),
                     model_rank(&test->model, score, slice_of("~", 1)));
}

static void a_sorted_set_has_the_order_of_scores_and_members(void **state)
{
    static struct test test;
    (void)state;
    prng_init(&test.prng, 20261220);
    test.set = collection_new(TYPE_SORTED_SET);
    for (unsigned i = 0; i < OPERATIONS; i++) {
        change(&test, i / (OPERATIONS / 6) % 2 == 0);
        if (i % 100 == 0) {
            expect_ranks(&test);
        }
        if (i % 500 == 0) {
            remove_some(&test);
        }
        if (i % CHECK_INTERVAL == 0) {
            assert_int_equal(elements_count(&test.set.elements), model_count(&test.model));
            elements_check(&test.set.elements);
            elements_check(&test.set.members);
            if (test.set.members.root != NULL) {
                sorted_set_check(&test.set);
            }
        }
    }
    collection_load_end(NULL, NULL, &test.set, slice_of(NULL, 0), NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_sorted_set_has_the_order_of_scores_and_members),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
