/*
 * Collections of all types with everything that happens to keys: copies, expiries, snapshots while
 * they change. The replies of single commands are compared with redis-server in test/redis.
 */
#include "../store/kv_random.h"
#include "../store/kv_snapshots.h"
#include "../store/kv_words.h"

enum {
    STEPS = 12000,
    SNAPSHOT_INTERVAL = 1500,
};

/* Applies one random entry to both state machines, and expects the same reply. */
static void step(struct prng *prng, struct driver *driver, struct driver *other)
{
    struct random_command chosen = {0};
    driver->time_ms += prng_between(prng, 0, 200);
    other->time_ms = driver->time_ms;
    choose_command(prng, &chosen);
    const struct reply reply = apply(driver, chosen.command);
    const struct reply twin = apply(other, chosen.command);
    assert_int_equal(reply.status, twin.status);
    assert_true(slice_equal(kv_last_events(driver->kv), kv_last_events(other->kv)));
    assert_true(slice_equal(reply.data, twin.data));
    assert_int_equal(kv_digest(driver->kv), kv_digest(other->kv));
    buf_done(&chosen.arguments);
}

/* One server goes on; the other one is replaced by what the first one's snapshot contains, which is
 * written while the first one changes. */
static void a_snapshot_restores_collections(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 20261220);
    struct driver driver = driver_with(&kv_options_default);
    struct driver other = driver_with(&kv_options_default);
    struct buf bytes = {0};
    (void)execute_line(&driver, "kv.notify KEA");
    (void)execute_line(&other, "kv.notify KEA");
    for (unsigned round = 0; round < STEPS / SNAPSHOT_INTERVAL; round++) {
        struct kv_snapshot *snapshot = kv_freeze(driver.kv);
        const uint64_t index = kv_snapshot_index(snapshot);
        const uint64_t digest = kv_snapshot_digest(snapshot);
        buf_clear(&bytes);
        bool is_written = false;
        for (unsigned i = 0; i < SNAPSHOT_INTERVAL; i++) {
            step(&prng, &driver, &other);
            is_written = is_written || !kv_snapshot_next(snapshot, &bytes);
        }
        read_snapshot(snapshot, &bytes);
        while (!kv_snapshot_free_step(snapshot, 3)) {
        }
        kv_check(driver.kv);
        kv_check(other.kv);
        int err = 0;
        struct kv *restored =
            restore_bytes(&kv_options_default, buf_slice(&bytes), index, digest, &err);
        assert_int_equal(err, 0);
        kv_check(restored);
        kv_free(restored);
        /* The second one goes on from a snapshot of the present state. */
        snapshot = kv_freeze(driver.kv);
        buf_clear(&bytes);
        read_snapshot(snapshot, &bytes);
        kv_free(other.kv);
        other.kv = restore_bytes(&kv_options_default, buf_slice(&bytes),
                                 kv_snapshot_index(snapshot), kv_snapshot_digest(snapshot), &err);
        assert_int_equal(err, 0);
        assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    }
    buf_done(&bytes);
    driver_done(&driver);
    driver_done(&other);
}

static void only_hashes_sets_and_sorted_sets_can_be_scanned(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    (void)put(&driver, "string", "bytes that are no elements");
    (void)execute_line(&driver, "rpush list a b");
    (void)execute_line(&driver, "xadd stream 1-1 a b");
    const char *const keys[] = {
        [TYPE_STRING] = "string", [TYPE_LIST] = "list", [TYPE_STREAM] = "stream"};
    for (unsigned type = 0; type < sizeof keys / sizeof keys[0]; type++) {
        if (keys[type] != NULL) {
            const struct command match = {.operation = OPERATION_MATCH,
                                          .pattern = text("*"),
                                          .target = text(keys[type]),
                                          .number = type + 1};
            assert_int_equal(query(&driver, match).status, KV_ERR_WRONG_TYPE);
        }
    }
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_snapshot_restores_collections),
        cmocka_unit_test(only_hashes_sets_and_sorted_sets_can_be_scanned),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
