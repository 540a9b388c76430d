/*
 * Compares the tree of elements with a plain array, for each form that collections use. Now and
 * then a copy is frozen: its elements must stay the same while the tree goes on changing.
 */
#include "base/memory.h"
#include "base/prng.h"
#include "store/tree/elements.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum {
    ELEMENTS_MAX = 6000,
    ELEMENT_SIZE_MAX = 3000,
    OPERATIONS = 60000,
    CHECK_INTERVAL = 3000,
};

/* ---- the model: elements in one array, each as its expiry, key and value ---- */

struct model {
    struct buf elements[ELEMENTS_MAX];
    size_t count;
};

static struct element model_element(const struct buf *bytes)
{
    struct reader reader = reader_of(buf_slice(bytes));
    struct element element = {.expires_ms = reader_u64(&reader)};
    element.key = reader_sized(&reader);
    element.value = reader_sized(&reader);
    return element;
}

static void model_insert(struct model *model, size_t at, const struct element *element)
{
    memmove(&model->elements[at + 1], &model->elements[at],
            (model->count - at) * sizeof model->elements[0]);
    struct buf bytes = {0};
    buf_put_u64(&bytes, element->expires_ms);
    buf_put_sized(&bytes, element->key);
    buf_put_sized(&bytes, element->value);
    model->elements[at] = bytes;
    model->count++;
}

static void model_remove(struct model *model, size_t at)
{
    buf_done(&model->elements[at]);
    model->count--;
    memmove(&model->elements[at], &model->elements[at + 1],
            (model->count - at) * sizeof model->elements[0]);
}

/* Returns where the key is or would be. */
static size_t model_find(const struct model *model, struct slice key, bool *ret_found)
{
    size_t from = 0;
    size_t to = model->count;
    *ret_found = false;
    while (from < to) {
        const size_t middle = from + (to - from) / 2;
        const int order = slice_compare(model_element(&model->elements[middle]).key, key);
        *ret_found = *ret_found || order == 0;
        if (order < 0) {
            from = middle + 1;
        } else {
            to = middle;
        }
    }
    return from;
}

static void expect_equal(const struct elements *elements, const struct model *model)
{
    struct elements_place place;
    struct element element;
    struct element first = {.expires_ms = UINT64_MAX};
    assert_int_equal(elements_count(elements), model->count);
    elements_seek(elements, 0, &place);
    for (size_t i = 0; i < model->count; i++) {
        const struct element expected = model_element(&model->elements[i]);
        assert_int_equal(elements_rank(elements, &place), i);
        assert_true(elements_next(elements, &place, &element));
        assert_true(slice_equal(element.key, expected.key));
        assert_true(slice_equal(element.value, expected.value));
        assert_int_equal(element.expires_ms, expected.expires_ms);
        first = element.expires_ms - 1 < first.expires_ms - 1 ? element : first;
    }
    assert_false(elements_next(elements, &place, &element));
    assert_int_equal(elements_earliest(elements), first.expires_ms);
    assert_int_equal(elements_first_to_expire(elements, &place), first.key.data != NULL);
    if (first.key.data != NULL) {
        assert_true(elements_at(elements, &place, &element));
        assert_ptr_equal(element.key.data, first.key.data);
    }
}

/* ---- random changes ---- */

struct test {
    struct prng prng;
    struct elements elements;
    struct model *model;
    struct elements_garbage garbage;
    bool may_widen;
    uint8_t key[ELEMENT_SIZE_MAX];
    uint8_t value[ELEMENT_SIZE_MAX];
};

/* Few different bytes behind a common beginning, so that keys are often equal or prefixes of each
 * other. Some are large. */
static struct slice random_bytes(struct prng *prng, uint8_t *room)
{
    static const char *const stems[] = {"", "user:00000000",
                                        "a rather long beginning of many keys"};
    const char *stem = stems[prng_between(prng, 0, 2)];
    size_t size = strlen(stem);
    memcpy(room, stem, size);
    const size_t more = prng_chance(prng, 1, 100) ? prng_between(prng, 200, ELEMENT_SIZE_MAX - size)
                                                  : prng_between(prng, 0, 9);
    for (size_t i = 0; i < more; i++) {
        room[size++] = prng_chance(prng, 1, 20) ? (uint8_t)prng_between(prng, 0, 255)
                                                : (uint8_t)prng_between(prng, '0', '5');
    }
    return slice_of(room, size);
}

static void change(struct test *test, bool grows, bool may_expire)
{
    struct elements *elements = &test->elements;
    struct model *model = test->model;
    struct element element = {.key = random_bytes(&test->prng, test->key)};
    if (elements->has_values) {
        element.value = random_bytes(&test->prng, test->value);
        const bool expires = may_expire && prng_chance(&test->prng, 1, 10);
        element.expires_ms = expires ? prng_between(&test->prng, 1, 500) : 0;
    }
    struct elements_place place;
    bool found = false;
    size_t at = 0;
    if (elements->is_sorted) {
        at = model_find(model, element.key, &found);
        assert_int_equal(elements_find(elements, element.key, &place), found);
    } else {
        at = prng_chance(&test->prng, 1, 2) ? (prng_chance(&test->prng, 1, 2) ? 0 : model->count)
                                            : prng_between(&test->prng, 0, model->count);
        elements_seek(elements, at, &place);
    }
    assert_int_equal(elements_rank(elements, &place), at);
    const bool removes = prng_chance(&test->prng, grows ? 1 : 3, 4);
    if (removes && model->count > 0) {
        at = at == model->count ? at - 1 : at;
        elements_seek(elements, at, &place);
        elements_remove(elements, &place);
        model_remove(model, at);
    } else if (found ||
               (!elements->is_sorted && at < model->count && prng_chance(&test->prng, 1, 4))) {
        elements_set_value_until(
            elements, &place,
            (struct element_value){.bytes = elements->has_values ? element.value : element.key},
            element.expires_ms);
        model_remove(model, at);
        model_insert(model, at, &element);
    } else if (model->count < ELEMENTS_MAX) {
        (test->may_widen ? elements_insert_wide : elements_insert)(elements, &place, &element);
        model_insert(model, at, &element);
    }
}

/* Removes a few elements, or seldom up to half of them. */
static void remove_range(struct test *test)
{
    struct model *model = test->model;
    const uint64_t first = prng_between(&test->prng, 0, model->count);
    uint64_t count = prng_between(&test->prng, 0, prng_chance(&test->prng, 1, 20) ? 2000 : 20);
    count = count > model->count - first ? model->count - first : count;
    elements_remove_range(&test->elements, first, count);
    for (uint64_t i = 0; i < count; i++) {
        model_remove(model, first);
    }
}

/* Compares a walk of up to 200 elements from any place. */
static void walk(struct test *test)
{
    const struct model *model = test->model;
    const bool is_backward = prng_chance(&test->prng, 1, 2);
    size_t at = prng_between(&test->prng, 0, model->count);
    struct elements_walk walk;
    struct element element;
    elements_walk_begin(&test->elements, at, is_backward, &walk);
    for (unsigned i = 0; i < 200 && at != (is_backward ? 0 : model->count); i++) {
        at -= is_backward;
        assert_true(elements_walk_next(&walk, &element));
        assert_true(slice_equal(element.key, model_element(&model->elements[at]).key));
        at += !is_backward;
    }
    if (at == (is_backward ? 0 : model->count)) {
        assert_false(elements_walk_next(&walk, &element));
    }
}

static void free_elements(struct test *test, const struct elements *elements)
{
    elements_drop(elements->root, &test->garbage);
    size_t nodes = SIZE_MAX;
    assert_true(elements_free_step(&test->garbage, &nodes));
}

static void pack(struct elements *elements)
{
    for (uint64_t rank = 0; rank != UINT64_MAX;) {
        rank = elements_pack(elements, rank);
    }
}

/* Begins with a run, grows, shrinks to nothing, and grows again. */
static void behaves_as_an_array(uint64_t seed, bool is_sorted, bool has_values)
{
    struct test *test = memory_new(1, sizeof *test);
    test->model = memory_new(1, sizeof *test->model);
    prng_init(&test->prng, seed);
    test->elements =
        (struct elements){.is_sorted = is_sorted, .has_values = has_values, .has_digest = true};
    struct elements frozen = {0};
    uint64_t frozen_digest = 0;
    for (unsigned i = 0; i < OPERATIONS; i++) {
        /* The first element that expires comes into a large tree, and later into a small one. */
        change(test, (i / 10000) % 2 == 0, i > 5000 && (i / 5000) % 3 != 0);
        if (prng_chance(&test->prng, 1, 100)) {
            remove_range(test);
            walk(test);
        }
        if (prng_chance(&test->prng, 1, 500)) {
            pack(&test->elements);
        }
        if (i % CHECK_INTERVAL != 0) {
            continue;
        }
        elements_check(&test->elements);
        expect_equal(&test->elements, test->model);
        if (frozen.root != NULL) {
            elements_check(&frozen);
            assert_int_equal(elements_digest(&frozen), frozen_digest);
            free_elements(test, &frozen);
        }
        frozen = test->elements;
        elements_share(frozen.root);
        frozen_digest = elements_digest(&frozen);
    }
    free_elements(test, &frozen);
    free_elements(test, &test->elements);
    for (size_t i = 0; i < test->model->count; i++) {
        buf_done(&test->model->elements[i]);
    }
    free(test->model);
    free(test);
}

static void fields_with_values_behave_as_an_array(void **state)
{
    (void)state;
    behaves_as_an_array(1, true, true);
}

/* Each tree begins with one long field, and most outgrow their wide leaf. */
static void wide_leaves_behave_as_an_array(void **state)
{
    (void)state;
    struct test *test = memory_new(1, sizeof *test);
    test->model = memory_new(1, sizeof *test->model);
    test->may_widen = true;
    prng_init(&test->prng, 4);
    for (size_t size = 500; size < ELEMENT_SIZE_MAX; size += 20) {
        test->elements =
            (struct elements){.is_sorted = true, .has_values = true, .has_digest = true};
        const struct element field = {.key = slice_of_string("b"),
                                      .value = slice_of(test->value, size)};
        assert_true(elements_put(&test->elements, field.key, field.value));
        model_insert(test->model, 0, &field);
        for (unsigned i = 0; i < 100 || test->model->count > 0; i++) {
            const struct elements frozen = test->elements;
            elements_share(frozen.root);
            change(test, i < 100, true);
            elements_check(&frozen);
            free_elements(test, &frozen);
            elements_check(&test->elements);
            expect_equal(&test->elements, test->model);
            assert_true(i > 0 || test->elements.memory < test->elements.bytes + 100);
        }
        free_elements(test, &test->elements);
    }
    free(test->model);
    free(test);
}

static void members_behave_as_an_array(void **state)
{
    (void)state;
    behaves_as_an_array(2, true, false);
}

static void a_list_behaves_as_an_array(void **state)
{
    (void)state;
    behaves_as_an_array(3, false, false);
}

/* ---- runs ---- */

static void a_run_is_read_in_place_and_copied_by_the_first_write(void **state)
{
    (void)state;
    struct buf run = {0};
    static const char *const words[] = {"a", "bc", "def"};
    for (size_t i = 0; i < 3; i++) {
        run_append(&run, &(struct element){.key = slice_of_string(words[i])}, false);
    }
    struct elements elements = {.is_sorted = true, .run = buf_slice(&run)};
    struct elements_place place;
    struct element element;
    assert_int_equal(elements_count(&elements), 3);
    assert_true(elements_find(&elements, slice_of_string("bc"), &place));
    assert_int_equal(elements_rank(&elements, &place), 1);
    assert_false(elements_find(&elements, slice_of_string("b"), &place));
    elements_insert(&elements, &place, &(struct element){.key = slice_of_string("b")});
    elements_check(&elements);
    assert_int_equal(elements.count, 4);
    uint8_t room[RUN_SIZE_MAX];
    struct slice bytes;
    assert_true(elements_as_run(&elements, room, &bytes));
    assert_int_equal(bytes.size, run.size + 2);
    elements_seek(&elements, 1, &place);
    assert_true(elements_next(&elements, &place, &element));
    assert_true(slice_equal(element.key, slice_of_string("b")));
    struct elements_garbage garbage = {0};
    size_t nodes = 1;
    elements_drop(elements.root, &garbage);
    assert_true(elements_free_step(&garbage, &nodes));
    buf_done(&run);
}

static void elements_in_order_fill_their_leaves(void **state)
{
    (void)state;
    enum { COUNT = 100000 };
    for (unsigned is_sorted = 0; is_sorted < 2; is_sorted++) {
        struct elements elements = {.is_sorted = is_sorted != 0, .has_digest = true};
        for (unsigned i = 0; i < COUNT; i++) {
            char text[16];
            (void)snprintf(text, sizeof text, "%010u", i);
            struct elements_place place;
            elements_seek(&elements, i, &place);
            elements_insert(&elements, &place, &(struct element){.key = slice_of_string(text)});
        }
        elements_check(&elements);
        assert_true(elements.memory < COUNT * 13);
        struct elements_garbage garbage = {0};
        elements_drop(elements.root, &garbage);
        size_t steps = 0;
        for (size_t nodes = 20; !elements_free_step(&garbage, &nodes); nodes = 20) {
            steps++;
        }
        assert_true(steps > 10);
    }
}

static void ascending_runs_within_a_tree_fill_their_leaves(void **state)
{
    (void)state;
    enum { RUNS = 20, COUNT = 40000, VALUE_SIZE = 100, PACKED_SIZE = 2 + 10 + VALUE_SIZE };
    static const uint8_t value[VALUE_SIZE] = {0};
    struct elements elements = {.is_sorted = true, .has_values = true, .has_digest = true};
    for (unsigned i = 0; i < COUNT; i++) {
        char text[16];
        (void)snprintf(text, sizeof text, "%02u%08u", i % RUNS, i);
        assert_true(elements_put(&elements, slice_of_string(text), slice_of(value, sizeof value)));
    }
    elements_check(&elements);
    assert_true(elements.memory < (uint64_t)COUNT * PACKED_SIZE * 118 / 100);
    struct elements_garbage garbage = {0};
    elements_drop(elements.root, &garbage);
    assert_true(elements_free_step(&garbage, &(size_t){SIZE_MAX}));
}

static void packing_fills_the_leaves_that_deletions_have_thinned_out(void **state)
{
    (void)state;
    enum { COUNT = 90000 };
    struct elements elements = {.is_sorted = true, .has_digest = true};
    char text[16];
    for (unsigned i = 0; i < COUNT; i++) {
        (void)snprintf(text, sizeof text, "%010u", i);
        assert_true(elements_put(&elements, slice_of_string(text), slice_of(NULL, 0)));
    }
    for (unsigned i = 0; i < COUNT; i++) {
        (void)snprintf(text, sizeof text, "%010u", i);
        assert_true(i % 3 == 0 || elements_delete(&elements, slice_of_string(text)));
    }
    assert_true(elements.memory > COUNT / 3 * 14);
    pack(&elements);
    elements_check(&elements);
    assert_int_equal(elements.count, COUNT / 3);
    assert_true(elements.memory < COUNT / 3 * 13);
    struct elements_garbage garbage = {0};
    size_t nodes = SIZE_MAX;
    elements_drop(elements.root, &garbage);
    assert_true(elements_free_step(&garbage, &nodes));
}

static void append_next(struct elements *list, struct reader *strings)
{
    struct elements_place place;
    elements_seek(list, elements_count(list), &place);
    elements_insert(list, &place, &(struct element){.key = reader_sized(strings)});
}

static void filling_leaves_gives_the_same_list_as_single_insertions(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 1);
    uint8_t bytes[ELEMENT_SIZE_MAX] = {0};
    struct buf strings = {0};
    for (unsigned i = 0; i < 3000; i++) {
        put_u32(bytes, i);
        const size_t size_max = i % 50 == 0 ? sizeof bytes : i % 7 == 0 ? 300 : 20;
        buf_put_sized(&strings, slice_of(bytes, prng_between(&prng, 0, size_max)));
    }
    struct elements single = {.has_digest = true};
    struct elements filled = single;
    for (struct reader reader = reader_of(buf_slice(&strings)); reader.left > 0;) {
        append_next(&single, &reader);
    }
    for (struct reader reader = reader_of(buf_slice(&strings)); reader.left > 0;) {
        append_next(&filled, &reader);
        const struct elements frozen = filled;
        elements_share(frozen.root);
        elements_fill_last_leaf(&filled, &reader);
        elements_check(&frozen);
        elements_release(frozen.root);
    }
    elements_check(&filled);
    assert_int_equal(filled.count, single.count);
    assert_int_equal(filled.digest, single.digest);
    assert_int_equal(filled.bytes, single.bytes);
    assert_int_equal(filled.memory, single.memory);
    elements_release(single.root);
    elements_release(filled.root);
    buf_done(&strings);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fields_with_values_behave_as_an_array),
        cmocka_unit_test(wide_leaves_behave_as_an_array),
        cmocka_unit_test(members_behave_as_an_array),
        cmocka_unit_test(a_list_behaves_as_an_array),
        cmocka_unit_test(a_run_is_read_in_place_and_copied_by_the_first_write),
        cmocka_unit_test(elements_in_order_fill_their_leaves),
        cmocka_unit_test(ascending_runs_within_a_tree_fill_their_leaves),
        cmocka_unit_test(packing_fills_the_leaves_that_deletions_have_thinned_out),
        cmocka_unit_test(filling_leaves_gives_the_same_list_as_single_insertions),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
