/*
 * The terms of a log, compared with a plain array of terms after each of many random changes.
 */
#include "base/log_terms.h"

#include "base/prng.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { LAST_MAX = 300 };

struct model {
    uint64_t terms[LAST_MAX + 1]; /* by index; terms[0] is 0 */
    uint64_t base;
    uint64_t last;
};

static void change(struct prng *prng, struct log_terms *terms, struct model *model)
{
    if (model->last < LAST_MAX - 4 && prng_chance(prng, 3, 4)) {
        uint64_t term = model->terms[model->last] + prng_between(prng, model->last == 0 ? 1 : 0, 2);
        uint64_t count = prng_between(prng, 1, 4);
        assert_true(log_terms_append(terms, term, count));
        assert_false(log_terms_append(terms, term - 1, 1));
        for (uint64_t i = 0; i < count; i++) {
            model->terms[++model->last] = term;
        }
    } else if (prng_chance(prng, 3, 4)) {
        uint64_t from = prng_between(prng, model->base + 1, model->last + 1);
        log_terms_truncate(terms, from);
        model->last = from - 1;
    } else if (model->last < LAST_MAX - 4) {
        model->base = prng_between(prng, model->base, model->last);
        log_terms_compact(terms, model->base);
    } else {
        model->base = 0;
        model->last = 0;
        log_terms_reset(terms, (struct log_position){0, 0});
    }
    assert_int_equal(terms->last, model->last);
    assert_int_equal(terms->base.index, model->base);
}

static void check_match_bound(struct prng *prng, const struct log_terms *terms,
                              const struct model *model)
{
    uint64_t index = prng_between(prng, 0, model->last + 2);
    uint64_t term = prng_between(prng, 0, model->terms[model->last] + 1);
    uint64_t expected = index < model->last ? index : model->last;
    while (expected > 0 && expected >= model->base && model->terms[expected] > term) {
        expected--;
    }
    assert_int_equal(log_terms_match_bound(terms, index, term), expected);
}

/* The other log's entries may begin before the base, and end after the last entry. */
static void check_first_difference(struct prng *prng, const struct log_terms *terms,
                                   const struct model *model)
{
    uint64_t first = prng_between(prng, 1, model->last + 1);
    uint64_t last = first + prng_between(prng, 0, 8);
    uint64_t term = model->terms[first <= model->last ? first : model->last];
    uint64_t expected = first;
    while (expected <= last && (expected < model->base ||
                                (expected <= model->last && model->terms[expected] == term))) {
        expected++;
    }
    assert_int_equal(log_terms_first_difference(terms, first, last, term), expected);
}

static void they_are_those_of_an_array_after_any_change(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 11);
    struct log_terms terms = {.runs = NULL};
    struct model model = {.last = 0};
    for (int i = 0; i < 5000; i++) {
        change(&prng, &terms, &model);
        uint64_t index = prng_between(&prng, 0, model.last + 2);
        bool known = index >= model.base && index <= model.last;
        assert_int_equal(log_terms_at(&terms, index), known ? model.terms[index] : 0);
        check_match_bound(&prng, &terms, &model);
        check_first_difference(&prng, &terms, &model);
    }
    log_terms_done(&terms);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(they_are_those_of_an_array_after_any_change),
    };
    return cmocka_run_group_tests_name("log_terms", tests, NULL, NULL);
}
