/* Compares deep trees with frozen versions of themselves. */
#include "base/prng.h"
#include "store/tree/elements_diff.h"

#include <endian.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { KEYS = 40000, VALUE_SIZE = 100, ROUNDS = 200 };

/* The first byte of each key's value; 0: the key does not exist. */
struct model {
    uint8_t stamps[KEYS];
};

static void write_key(struct elements *tree, struct model *model, uint32_t number, uint8_t stamp)
{
    const uint32_t key = htobe32(number);
    const uint8_t value[VALUE_SIZE] = {stamp};
    if (stamp == 0) {
        (void)elements_delete(tree, slice_of(&key, sizeof key));
    } else {
        (void)elements_put(tree, slice_of(&key, sizeof key), slice_of(value, sizeof value));
    }
    model->stamps[number] = stamp;
}

static void expect_side(const struct elements_diff_side *side, uint32_t number, uint8_t stamp)
{
    assert_int_equal(side->has_element, stamp != 0);
    if (stamp != 0) {
        assert_int_equal(be32toh(get_u32(side->element.key.data)), number);
        assert_int_equal(side->element.value.data[0], stamp);
    }
}

static void drop(const struct elements *tree)
{
    struct elements_garbage garbage = {0};
    size_t nodes = SIZE_MAX;
    elements_drop(tree->root, &garbage);
    assert_true(elements_free_step(&garbage, &nodes));
}

/* Writes a few scattered keys, or runs that split and merge nodes. */
static void change(struct elements *tree, struct model *model, struct prng *random)
{
    for (uint64_t runs = prng_between(random, 0, 4); runs > 0; runs--) {
        const uint64_t length = prng_between(random, 1, prng_between(random, 0, 3) == 0 ? 3000 : 2);
        const uint64_t first = prng_between(random, 0, KEYS - length);
        const uint8_t stamp = (uint8_t)prng_between(random, 0, 2);
        for (uint64_t number = first; number < first + length; number++) {
            write_key(tree, model, (uint32_t)number, stamp);
        }
    }
}

static void exactly_the_changed_elements_are_found(void **state)
{
    static struct model model;
    static struct model old;
    struct elements tree = {.is_sorted = true, .has_values = true};
    struct prng random;
    (void)state;
    prng_init(&random, 1);
    for (uint32_t number = 0; number < KEYS; number++) {
        write_key(&tree, &model, number, 1);
    }
    for (unsigned round = 0; round < ROUNDS; round++) {
        const struct elements frozen = tree;
        elements_share(frozen.root);
        old = model;
        change(&tree, &model, &random);
        struct elements_diff diff;
        elements_diff_begin(&diff, &frozen, &tree);
        for (uint32_t number = 0; number < KEYS; number++) {
            if (old.stamps[number] != model.stamps[number]) {
                assert_true(elements_diff_next(&diff));
                expect_side(&diff.before, number, old.stamps[number]);
                expect_side(&diff.after, number, model.stamps[number]);
            }
        }
        assert_false(elements_diff_next(&diff));
        drop(&frozen);
    }
    drop(&tree);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(exactly_the_changed_elements_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
