/* The order in which import, undo and a migration send their keys. */
#include "base/codec.h"
#include "base/prng.h"
#include "tools/import_export/load_window.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { PREFIX_SIZE_MAX = 30, SUFFIX_SIZE_MAX = 6, KEYS_MAX = 3000, SEEDS = 60 };

/* Few different bytes make duplicates, and names that differ only by trailing zeros. */
static void add_key(struct load_window *window, struct prng *prng, size_t prefix_size)
{
    static const uint8_t alphabet[] = {0, 'a', 'b', UINT8_MAX};
    const size_t size = prefix_size + prng_between(prng, 0, SUFFIX_SIZE_MAX);
    struct buf arguments = {0};
    buf_put_u32(&arguments, (uint32_t)size);
    for (size_t i = 0; i < size; i++) {
        buf_put_u8(&arguments, i < prefix_size ? 'p' : alphabet[prng_between(prng, 0, 3)]);
    }
    struct import_load call = {
        .key = {.database = (unsigned)prng_between(prng, 0, 2), .name.size = size},
        .arguments = buf_slice(&arguments),
        .seen_revision = window->count,
    };
    import_move_arguments(&call, arguments.data);
    load_window_add(window, &call);
    buf_done(&arguments);
}

static void keys_are_sorted_and_equal_ones_keep_their_order(void **)
{
    struct load_window window = {0};
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        const size_t count = seed < 3 ? seed : prng_between(&prng, 1, KEYS_MAX);
        for (size_t i = 0; i < count; i++) {
            add_key(&window, &prng, seed % PREFIX_SIZE_MAX);
        }
        load_window_sort(&window);
        assert_int_equal(window.count, count);
        /* The order is strict, so no key can have replaced another. */
        for (size_t i = 1; i < count; i++) {
            const struct import_load before = load_window_at(&window, i - 1);
            const struct import_load call = load_window_at(&window, i);
            const int order = import_compare_keys(&before, &call);
            assert_true(order < 0 || (order == 0 && before.seen_revision < call.seen_revision));
        }
        load_window_clear(&window);
    }
    load_window_done(&window);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_are_sorted_and_equal_ones_keep_their_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
