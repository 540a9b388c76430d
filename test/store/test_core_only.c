/* The store without any feature: its own commands work, and those of features are refused. */
#include "kv_snapshots.h"
#include "kv_words.h"
#include "store/encoding/reply_value.h"
#include "store/kv/memory_scan.h"
#include "store/kv/state.h"

static int set_up(void **state)
{
    static struct driver driver;
    driver = driver_new(10, 10);
    *state = &driver;
    return put(&driver, "k", "v").status;
}

static int tear_down(void **state)
{
    driver_done(*state);
    return 0;
}

static void strings_survive_a_snapshot(void **state)
{
    struct driver copy = restored_copy(*state);
    assert_text(get(&copy, "k").data, "v");
    driver_done(&copy);
}

static void the_calls_of_features_are_unknown(void **state)
{
    for (int64_t number = 0; number < CALL_BLOCKS * CALLS_PER_BLOCK; number++) {
        const struct command call = {.operation = OPERATION_CALL, .number = number};
        if (call_row(number) == NULL) {
            assert_int_equal(apply(*state, call).status, KV_ERR_COMMAND_UNKNOWN);
        }
    }
    assert_null(call_row(LOAD_NUMBER));
}

static void operations_on_collections_are_unknown(void **state)
{
    const struct command match = {
        .operation = OPERATION_MATCH, .target = text("k"), .number = TYPE_HASH + 1, .limit = 1};
    assert_int_equal(query(*state, match).status, KV_ERR_COMMAND_UNKNOWN);
    assert_int_equal(execute_line(*state, "sort k").status, KV_ERR_COMMAND_UNKNOWN);
}

static void there_is_no_change_stream(void **state)
{
    const struct reply reply = execute_line(*state, "kv.config changes-stream changes");
    assert_true(reply_is_error(&reply));
}

static void no_link_follows_an_etcd(void **state)
{
    const struct reply start = execute_line(*state, "kv.follow start link etcd http://source");
    assert_true(reply_is_error(&start));
    assert_int_equal(execute_line(*state, "kv.follow release").status, 0);
}

static void the_etcd_keyspace_is_empty(void **state)
{
    const struct driver *driver = *state;
    struct memory_scan *scan = memory_scan_new(KEYSPACE_ETCD, text(""), text(""));
    assert_true(memory_scan_step(scan, kv_map(driver->kv)));
    assert_int_equal(scan->visited, 0);
    memory_scan_free(scan);
}

/* Returns the result of loading a snapshot with one item: see store/kv/state.h. */
static int load_item(uint8_t database, uint8_t type)
{
    struct buf bytes = {0};
    const uint64_t state[] = {1, 0, 0, 1, 0}; /* revision, two times, keys, sessions */
    const uint64_t facts[] = {1, 1, 1, 0};
    buf_put_u32(&bytes, PIECE_STATE);
    buf_put_u32(&bytes, 1);
    buf_put_u64(&bytes, SNAPSHOT_FORMAT_NEWEST);
    for (size_t i = 0; i < sizeof state / sizeof state[0]; i++) {
        buf_put_u64(&bytes, state[i]);
    }
    buf_put_u32(&bytes, PIECE_ITEMS);
    buf_put_u32(&bytes, 1);
    buf_put_u16(&bytes, 0); /* The key and the value are empty. */
    buf_put_u8(&bytes, database);
    buf_put_u8(&bytes, type);
    buf_put_u32(&bytes, 0);
    for (size_t i = 0; i < sizeof facts / sizeof facts[0]; i++) {
        buf_put_u64(&bytes, facts[i]);
    }
    struct kv_load *load = kv_load_begin(&kv_options_default);
    const int err = kv_load_chunk(load, buf_slice(&bytes));
    kv_load_free(load);
    buf_done(&bytes);
    return err;
}

static void a_snapshot_with_the_data_of_a_feature_is_refused(void **)
{
    assert_int_equal(load_item(0, TYPE_STRING), 0);
    assert_int_equal(load_item(0, TYPE_HASH), KV_ERR_VERSION);
    assert_int_equal(load_item(ETCD_KEYS_DATABASE, TYPE_STRING), KV_ERR_VERSION);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(strings_survive_a_snapshot),
        CASE(the_calls_of_features_are_unknown),
        CASE(operations_on_collections_are_unknown),
        CASE(there_is_no_change_stream),
        CASE(no_link_follows_an_etcd),
        CASE(the_etcd_keyspace_is_empty),
        CASE(a_snapshot_with_the_data_of_a_feature_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
