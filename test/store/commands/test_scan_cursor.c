/* Cursors of SCAN and HSCAN, while keys come and go and another server goes on with the scan. */
#include "../kv_driver.h"
#include "base/hash.h"
#include "base/prng.h"
#include "store/values/collection.h"
#include "store/values/scan_cursor.h"

#include <stdio.h>

enum { HSET = 312, HDEL = 301, KEYS_MAX = 3000, KEY_SIZE = 80, SERVERS = 2, PLACES = 8192 };

/* Keys of different shapes: numbers, long names with little difference, and random ones. */
static void name_key(unsigned shape, unsigned number, char ret_key[KEY_SIZE])
{
    static const char *const kinds[] = {"session", "user", "cart:of:somebody:with:a:long:name"};
    const uint64_t mixed = (number + 1) * 0x9e3779b97f4a7c15;
    switch (shape) {
    case 0:
        (void)snprintf(ret_key, KEY_SIZE, "%u", number);
        break;
    case 1:
        (void)snprintf(ret_key, KEY_SIZE, "%016llx", (unsigned long long)mixed);
        break;
    case 2:
        (void)snprintf(ret_key, KEY_SIZE, "%s:%08u:field%u", kinds[number % 3], number / 30,
                       number % 10);
        break;
    default:
        (void)snprintf(ret_key, KEY_SIZE, "%.*s%x", (int)(mixed % 40),
                       "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", number);
        break;
    }
}

struct world {
    struct driver servers[SERVERS]; /* The keys are written in another order on each. */
    struct scanned scanned;
    unsigned shape;
    struct prng random;
    bool exists[KEYS_MAX];
    unsigned seen[KEYS_MAX];
    unsigned page_count;
    unsigned places[PLACES]; /* the numbers of keys plus 1, by the keys' hashes */
};

/* Returns the number of a key, and notes it if it is new. */
static unsigned number_of(struct world *world, struct slice key, unsigned number)
{
    size_t place = hash_bytes(key.data, key.size) % PLACES;
    char name[KEY_SIZE] = "";
    for (; world->places[place] != 0; place = (place + 1) % PLACES) {
        name_key(world->shape, world->places[place] - 1, name);
        if (slice_equal(key, text(name))) {
            return world->places[place] - 1;
        }
    }
    world->places[place] = number + 1;
    return number;
}

static void write_key(struct driver *server, const struct world *world, unsigned number,
                      bool exists)
{
    char key[KEY_SIZE];
    name_key(world->shape, number, key);
    const struct slice target = world->scanned.target;
    struct command command = {.operation = exists ? OPERATION_PUT : OPERATION_DELETE,
                              .key = text(key)};
    struct buf arguments = {0};
    if (target.size > 0) {
        buf_put_sized(&arguments, target);
        buf_put_sized(&arguments, text(key));
        if (exists) {
            buf_put_sized(&arguments, text("v"));
        }
        command = (struct command){.operation = OPERATION_CALL,
                                   .number = exists ? HSET : HDEL,
                                   .arguments = buf_slice(&arguments)};
    }
    assert_int_equal(apply(server, command).status, 0);
    buf_done(&arguments);
}

static void change(struct world *world, unsigned number, bool exists)
{
    for (size_t i = 0; i < SERVERS && world->exists[number] != exists; i++) {
        write_key(&world->servers[i], world, number, exists);
    }
    world->exists[number] = exists;
}

static struct world *world_new(unsigned shape, struct slice target, unsigned count)
{
    struct world *world = memory_new(1, sizeof *world);
    world->shape = shape;
    world->scanned.target = target;
    world->scanned.has_target = target.size > 0;
    prng_init(&world->random, shape + target.size);
    for (unsigned n = 0; n < KEYS_MAX; n++) {
        char key[KEY_SIZE];
        name_key(shape, n, key);
        assert_int_equal(number_of(world, text(key), n), n);
    }
    for (size_t i = 0; i < SERVERS; i++) {
        world->servers[i] = driver_new(10, 10);
        for (unsigned n = 0; n < count; n++) {
            write_key(&world->servers[i], world, i == 0 ? n : count - 1 - n, true);
            world->exists[n] = true;
        }
    }
    return world;
}

static void world_free(struct world *world)
{
    for (size_t i = 0; i < SERVERS; i++) {
        driver_done(&world->servers[i]);
    }
    free(world);
}

/* Notes the keys of a page up to its end, and returns how many there are. */
static unsigned note_keys(struct world *world, struct reader *page, uint64_t count,
                          struct slice end)
{
    unsigned noted = 0;
    for (; count > 0; count--) {
        const struct slice key = reader_sized(page);
        (void)(world->scanned.target.size > 0 ? reader_sized(page) : slice_of(NULL, 0));
        if (end.size == 0 || slice_compare(key, end) < 0) {
            world->seen[number_of(world, key, 0)]++;
            noted++;
        }
    }
    return noted;
}

/* Returns the cursor of the next page. */
static uint64_t scan_page(struct world *world, uint64_t cursor, uint32_t count)
{
    const struct driver *server = &world->servers[world->page_count++ % SERVERS];
    const uint32_t spare = scan_cursor_spare(count);
    struct buf position = {0};
    struct buf end = {0};
    struct reply reply;
    scan_cursor_find(kv_map(server->kv), &world->scanned, cursor, &position);
    const struct command command = {.operation = OPERATION_MATCH,
                                    .key = buf_slice(&position),
                                    .pattern = text("*"),
                                    .target = world->scanned.target,
                                    .number = world->scanned.target.size > 0 ? TYPE_HASH + 1 : 0,
                                    .limit = count + spare};
    kv_query(server->kv, &command, REPLY_SIZE_MAX, &reply);
    assert_int_equal(reply.status, 0);
    struct reader page = reader_of(reply.data);
    const struct slice last = reader_sized(&page);
    cursor = 0;
    if (reply.more) {
        cursor = scan_cursor_choose(kv_map(server->kv), &world->scanned, buf_slice(&position), last,
                                    spare, &end);
        assert_true(cursor > 0 && cursor < (uint64_t)1 << 53);
    }
    const unsigned noted = note_keys(world, &page, reply.count, buf_slice(&end));
    assert_true(noted >= count || cursor == 0);
    buf_done(&position);
    buf_done(&end);
    return cursor;
}

static void each_shape(void (*check)(struct world *world, unsigned count), unsigned count)
{
    for (unsigned shape = 0; shape < 4; shape++) {
        struct world *world = world_new(shape, slice_of(NULL, 0), count);
        check(world, count);
        world_free(world);
        world = world_new(shape, text("hash"), count);
        check(world, count);
        world_free(world);
    }
}

static void check_once(struct world *world, unsigned count)
{
    for (uint32_t wanted = 1; wanted <= 100; wanted *= 10) {
        uint64_t cursor = 0;
        memset(world->seen, 0, sizeof world->seen);
        do {
            cursor = scan_page(world, cursor, wanted);
        } while (cursor != 0);
        for (unsigned n = 0; n < count; n++) {
            assert_int_equal(world->seen[n], 1);
        }
    }
}

static void a_scan_returns_each_key_once_whichever_servers_it_asks(void **state)
{
    (void)state;
    each_shape(check_once, 1500);
}

/* Every seventh key stays, and the others come and go. */
static void check_changes(struct world *world, unsigned count)
{
    for (unsigned round = 0; round < 3; round++) {
        const unsigned changes = round * round * 20;
        uint64_t cursor = 0;
        unsigned pages = 0;
        memset(world->seen, 0, sizeof world->seen);
        do {
            cursor = scan_page(world, cursor, 10);
            for (unsigned i = 0; i < changes; i++) {
                const unsigned n = (unsigned)prng_next(&world->random) % (2 * count);
                if (n % 7 != 0) {
                    change(world, n, !world->exists[n]);
                }
            }
            assert_true(++pages < count);
        } while (cursor != 0);
        for (unsigned n = 0; n < count; n += 7) {
            assert_true(world->seen[n] > 0);
        }
    }
}

static void a_key_that_stays_is_returned_while_others_come_and_go(void **state)
{
    (void)state;
    each_shape(check_changes, 700);
}

/* Deletes what it has seen. */
static void check_cleaning(struct world *world, unsigned count)
{
    uint64_t cursor = 0;
    do {
        cursor = scan_page(world, cursor, 10);
        for (unsigned n = 0; n < count; n++) {
            if (world->seen[n] > 0) {
                change(world, n, false);
            }
        }
    } while (cursor != 0);
    for (unsigned n = 0; n < count; n++) {
        assert_int_equal(world->seen[n], 1);
    }
}

static void a_scan_can_delete_all_that_it_returns(void **state)
{
    (void)state;
    each_shape(check_cleaning, 700);
}

static void any_number_is_a_cursor(void **state)
{
    (void)state;
    struct world *world = world_new(2, slice_of(NULL, 0), 500);
    struct buf position = {0};
    for (unsigned i = 0; i < 200; i++) {
        const uint64_t cursor = prng_next(&world->random) >> i % 64;
        scan_cursor_find(kv_map(world->servers[0].kv), &world->scanned, cursor, &position);
    }
    buf_done(&position);
    world_free(world);
}

/* A page is read at one time, and its end is chosen a little later. */
static void a_page_ends_although_most_keys_have_gone(void **state)
{
    (void)state;
    for (unsigned left = 0; left < 4; left++) {
        struct world *world = world_new(0, text("hash"), 300);
        struct buf end = {0};
        for (unsigned n = left; n < 300; n++) {
            change(world, n, false);
        }
        const uint64_t cursor = scan_cursor_choose(kv_map(world->servers[0].kv), &world->scanned,
                                                   slice_of(NULL, 0), text("2"), 10, &end);
        assert_true(cursor > 0 && cursor < (uint64_t)1 << 53);
        assert_true(slice_compare(buf_slice(&end), text("3")) < 0);
        buf_done(&end);
        world_free(world);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_page_ends_although_most_keys_have_gone),
        cmocka_unit_test(a_scan_returns_each_key_once_whichever_servers_it_asks),
        cmocka_unit_test(a_key_that_stays_is_returned_while_others_come_and_go),
        cmocka_unit_test(a_scan_can_delete_all_that_it_returns),
        cmocka_unit_test(any_number_is_a_cursor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
