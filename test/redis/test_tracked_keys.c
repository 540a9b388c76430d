/* The keys of which clients have copies: src/redis/client_state/tracked_keys.c, compared with a
 * simple model. */
#include "redis/client_state/tracked_keys.h"

#include "base/prng.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { CLIENTS = 20, NAMES = 10, STEPS = 20000 };

static struct slice name_of(size_t number, char room[16])
{
    (void)snprintf(room, 16, "key:%zu", number);
    return slice_of_string(room);
}

static void check(const struct tracked_keys *keys, bool model[NAMES][CLIENTS])
{
    uint64_t items = 0;
    size_t count = 0;
    for (size_t name = 0; name < NAMES; name++) {
        char room[16];
        const struct tracked_key *key = tracked_keys_find(keys, name_of(name, room));
        size_t at = 0;
        for (size_t client = 0; client < CLIENTS; client++) {
            if (model[name][client]) {
                assert_non_null(key);
                assert_true(at < key->client_count);
                assert_int_equal(key->clients[at], client + 1);
                at++;
            }
        }
        assert_int_equal(key == NULL ? 0 : key->client_count, at);
        items += at;
        count += key != NULL;
    }
    assert_int_equal(keys->item_count, items);
    assert_int_equal(keys->table.count, count);
    assert_int_equal(keys->size > 0, count > 0);
}

static void the_table_knows_each_client_of_a_key_once(void **state)
{
    struct tracked_keys keys;
    struct prng chance;
    bool model[NAMES][CLIENTS] = {{false}};
    (void)state;
    prng_init(&chance, 1);
    tracked_keys_init(&keys);
    for (size_t step = 0; step < STEPS; step++) {
        char room[16];
        const size_t name = prng_next(&chance) % NAMES;
        const size_t client = prng_next(&chance) % CLIENTS;
        const uint64_t what = prng_next(&chance) % 100;
        struct tracked_key *key = tracked_keys_find(&keys, name_of(name, room));
        if (what < 90) {
            tracked_keys_add(&keys, name_of(name, room), client + 1);
            model[name][client] = true;
        } else if (what < 95 && key != NULL) {
            tracked_keys_remove(&keys, key);
            memset(model[name], 0, sizeof model[name]);
        } else if (what < 99 && key != NULL && model[name][client]) {
            tracked_keys_keep_one(&keys, key, client + 1);
            memset(model[name], 0, sizeof model[name]);
            model[name][client] = true;
        } else if (what == 99) {
            tracked_keys_clear(&keys);
            memset(model, 0, sizeof model);
        }
        (void)tracked_keys_free_step(&keys, 1);
        check(&keys, model);
    }
    tracked_keys_done(&keys);
}

static void the_oldest_key_is_the_first_one_that_was_added(void **state)
{
    struct tracked_keys keys;
    (void)state;
    tracked_keys_init(&keys);
    assert_null(tracked_keys_oldest(&keys));
    tracked_keys_add(&keys, slice_of_string("a"), 1);
    tracked_keys_add(&keys, slice_of_string("b"), 1);
    tracked_keys_add(&keys, slice_of_string("a"), 2);
    assert_true(slice_equal(tracked_key_name(tracked_keys_oldest(&keys)), slice_of_string("a")));
    tracked_keys_remove(&keys, tracked_keys_oldest(&keys));
    assert_true(slice_equal(tracked_key_name(tracked_keys_oldest(&keys)), slice_of_string("b")));
    tracked_keys_done(&keys);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_table_knows_each_client_of_a_key_once),
        cmocka_unit_test(the_oldest_key_is_the_first_one_that_was_added),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
