/* Compares strings in blocks with a plain array of bytes. */
#include "base/memory.h"
#include "base/prng.h"
#include "store/values/string_value.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SIZE_MAX_TESTED = 3 * VALUE_SIZE_MAX, WRITE_SIZE_MAX = 3 * STRING_BLOCK_SIZE };

static const struct slice KEY = {.data = (const uint8_t *)"key", .size = 3};

struct test {
    struct prng prng;
    struct map map;
    uint8_t plain[SIZE_MAX_TESTED];
    size_t size;
};

static int set_up(void **state)
{
    struct test *test = memory_new(1, sizeof *test);
    prng_init(&test->prng, 1);
    map_select(&test->map, 0);
    test->map.revision = 1;
    *state = test;
    return 0;
}

static int tear_down(void **state)
{
    struct test *test = *state;
    map_check(&test->map);
    map_drop(&test->map);
    assert_true(map_lazy_free_step(&test->map, SIZE_MAX));
    free(test);
    return 0;
}

static struct string_value stored(const struct test *test)
{
    struct item room;
    return string_value_of(map_find(&test->map, KEY, &room));
}

/* Writes a few bytes or several blocks, often zeros, before `end`. */
static void write_randomly(struct test *test, size_t end)
{
    struct prng *prng = &test->prng;
    const size_t size = prng_between(prng, 1, prng_chance(prng, 1, 2) ? 9 : WRITE_SIZE_MAX);
    size_t offset = prng_between(prng, 0, end - size);
    offset -= prng_chance(prng, 1, 3) ? offset % STRING_BLOCK_SIZE : 0;
    const size_t filled = prng_chance(prng, 1, 2) ? size : prng_between(prng, 0, 1) * size / 2;
    for (size_t i = 0; i < size; i++) {
        test->plain[offset + i] = i < filled ? (uint8_t)prng_next(prng) : 0;
    }
    test->size = offset + size > test->size ? offset + size : test->size;
    assert_int_equal(
        string_value_write_key(&test->map, KEY, offset, slice_of(test->plain + offset, size)),
        test->size);
}

static void assert_has(const struct string_value *string, const uint8_t *bytes, size_t size)
{
    assert_int_equal(string->size, size);
    for (size_t at = 0; at < size;) {
        const struct slice piece = string_value_piece(string, at, size);
        assert_true(memcmp(piece.data, bytes + at, piece.size) == 0);
        at += piece.size;
    }
}

static void a_string_has_what_was_written_while_it_grows(void **state)
{
    struct test *test = *state;
    for (size_t end = VALUE_SIZE_MAX / 2; end <= SIZE_MAX_TESTED; end += VALUE_SIZE_MAX / 4) {
        for (int i = 0; i < 50; i++) {
            write_randomly(test, end);
        }
        const struct string_value string = stored(test);
        assert_has(&string, test->plain, test->size);
        assert_int_equal(string_value_has_blocks(&string), test->size > VALUE_SIZE_MAX);
    }
}

static void equal_strings_have_equal_digests_however_they_were_written(void **state)
{
    struct test *test = *state;
    for (int i = 0; i < 1000; i++) {
        write_randomly(test, SIZE_MAX_TESTED);
    }
    struct string_value at_once = {0};
    string_value_write(&at_once, 0, slice_of(test->plain, test->size));
    assert_int_equal(at_once.blocks.digest, stored(test).blocks.digest);
    string_value_write(&at_once, test->size, slice_of("", 1));
    assert_int_not_equal(at_once.blocks.digest, stored(test).blocks.digest);
    string_value_drop(&at_once, NULL);
}

static void a_copy_keeps_its_bytes(void **state)
{
    struct test *test = *state;
    for (int i = 0; i < 200; i++) {
        write_randomly(test, SIZE_MAX_TESTED);
    }
    const struct string_value original = stored(test);
    struct string_value copy = string_value_copy(&original);
    uint8_t *before = memory_new(1, SIZE_MAX_TESTED);
    memcpy(before, test->plain, SIZE_MAX_TESTED);
    for (int i = 0; i < 200; i++) {
        write_randomly(test, SIZE_MAX_TESTED);
    }
    assert_has(&copy, before, original.size);
    string_value_drop(&copy, &test->map.garbage);
    free(before);
}

static void a_gap_takes_no_memory(void **state)
{
    struct test *test = *state;
    (void)string_value_write_key(&test->map, KEY, STRING_SIZE_MAX - 1, slice_of("x", 1));
    assert_int_equal(stored(test).size, STRING_SIZE_MAX);
    assert_true(items_memory(&test->map.database->items) < 2 * STRING_BLOCK_SIZE);
}

static void a_small_string_is_stored_without_blocks(void **state)
{
    struct test *test = *state;
    struct string_value string = {0};
    struct item_place place;
    string_value_write(&string, 1, slice_of("ab", 2));
    assert_null(map_locate(&test->map, KEY, &place));
    string_value_store(&test->map, &place, KEY, &string, 0);
    string = stored(test);
    assert_false(string_value_has_blocks(&string));
    assert_has(&string, (const uint8_t *)"\0ab", 3);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_string_has_what_was_written_while_it_grows),
        CASE(equal_strings_have_equal_digests_however_they_were_written),
        CASE(a_copy_keeps_its_bytes),
        CASE(a_gap_takes_no_memory),
        CASE(a_small_string_is_stored_without_blocks),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
