/* Large requests and answers, long histories, and memory. */
#include "base/pause.h"
#include "etcd_driver.h"
#include "store/large_values/uploads.h"

#include <inttypes.h>

enum { MANY = 20000 };

static const uint8_t zeros[ETCD_REQUEST_SIZE_MAX];

static enum etcd_error put_bytes(struct driver *driver, struct slice key, size_t value_size,
                                 int64_t lease)
{
    struct buf request = {0};
    protobuf_put_bytes(&request, 1, key);
    protobuf_put_bytes(&request, 2, slice_of(zeros, value_size));
    protobuf_put_number(&request, 3, (uint64_t)lease);
    const enum etcd_error error = send_bytes(driver, ETCD_PUT, buf_slice(&request)).error;
    buf_done(&request);
    return error;
}

/* Puts keys of 16 bytes, out of order. Their numbers are those below `count`. */
static void put_many(struct driver *driver, int count, size_t value_size, int64_t lease)
{
    for (int i = 0; i < count; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "key-%012d", (int)(i * 7919LL % count));
        assert_int_equal(put_bytes(driver, text(key), value_size, lease), ETCD_OK);
    }
}

static void compact_all(struct driver *driver)
{
    const int64_t revision = etcd_revision(map_of(driver));
    assert_int_equal(send_text(driver, ETCD_COMPACT, "1=%" PRId64, revision).error, ETCD_OK);
    while (!etcd_is_swept(map_of(driver), revision)) {
        (void)do_duty(driver, ETCD_CALL_SWEEP, 500);
    }
}

static uint64_t hash_at(struct driver *driver, int64_t revision)
{
    struct etcd_hash *hash = etcd_hash_new(revision);
    buf_clear(&driver->bytes);
    for (struct etcd_progress progress = {0}; !progress.is_done;) {
        progress = etcd_hash_step(hash, map_of(driver), &driver->bytes);
        assert_int_equal(progress.error, ETCD_OK);
    }
    etcd_hash_free(hash);
    return protobuf_number(buf_slice(&driver->bytes), 2);
}

static void a_key_with_its_history_takes_at_most_60_bytes_besides_key_and_value(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < MANY; i++) {
        const uint64_t key[2] = {prng_next(&prng), prng_next(&prng)};
        assert_int_equal(put_bytes(&driver, slice_of(key, sizeof key), 100, 0), ETCD_OK);
    }
    const uint64_t each = etcd_sizes(map_of(&driver)).bytes / MANY;
    printf("# %" PRIu64 " bytes for each key\n", each);
    assert_in_range(each, 116, 116 + 60);
    assert_int_equal(etcd_sizes(map_of(&driver)).bytes, kv_memory(driver.kv));
    driver_done(&driver);
}

static void the_largest_request_passes_the_log_and_a_snapshot(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    const size_t size = ETCD_REQUEST_SIZE_MAX - 7;
    assert_int_equal(put_bytes(&driver, text("k"), size + 1, 0), ETCD_ERR_REQUEST_TOO_LARGE);
    assert_int_equal(put_bytes(&driver, text("k"), size, 0), ETCD_OK);
    (void)send_text(&driver, ETCD_LEASE_GRANT, "1=5 2=-1");
    assert_int_equal(send_text(&driver, ETCD_PUT, "1='k' 3=-1 5=1").revision, 3);
    reload(&driver);
    const struct slice pair = protobuf_bytes(send_text(&driver, ETCD_RANGE, "1='k'").fields, 2);
    assert_bytes(protobuf_bytes(pair, 5), slice_of(zeros, size));
    driver_done(&driver);
}

static void an_uploaded_value_passes_a_snapshot_as_newest_and_as_older_version(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    struct buf request = {0};
    struct buf reference = {0};
    const size_t size = 3 * VALUE_SIZE_MAX + 5;
    protobuf_put_bytes(&request, 1, text("k"));
    protobuf_put_head(&request, 2, size);
    for (size_t i = 0; i < size; i++) {
        buf_put_u8(&request, (uint8_t)(i % 251));
    }
    const struct upload upload = {.id = 9, .size = (uint32_t)request.size};
    upload_encode(&upload, &reference);
    for (size_t at = 0; at < request.size; at += VALUE_SIZE_MAX) {
        const size_t left = request.size - at;
        const struct slice part =
            slice_of(request.data + at, left < VALUE_SIZE_MAX ? left : VALUE_SIZE_MAX);
        assert_int_equal(apply(&driver, upload_part(&upload, at, part)).status, 0);
    }
    const struct slice none = {0};
    assert_int_equal(call_extended(&driver, ETCD_CALL_PUT, none, buf_slice(&reference)).revision,
                     2);
    assert_int_equal(uploads_memory(map_of(&driver)), 0);
    assert_int_equal(send_text(&driver, ETCD_PUT, "1='k' 5=1").revision, 3);
    reload(&driver);
    for (int revision = 2; revision <= 3; revision++) {
        const struct slice fields = send_text(&driver, ETCD_RANGE, "1='k' 4=%d", revision).fields;
        assert_bytes(protobuf_bytes(protobuf_bytes(fields, 2), 5),
                     protobuf_bytes(buf_slice(&request), 2));
    }
    buf_done(&request);
    buf_done(&reference);
    driver_done(&driver);
}

static void calls_of_level_7_keep_their_limits_and_list_no_leases(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    struct buf txn = {0};
    const struct slice none = {0};
    (void)send_text(&driver, ETCD_LEASE_GRANT, "1=5 2=7");
    (void)encode_text("2{2{1='k' 3=7}} 2{1{1='k' 8=1}}", &txn);
    const size_t without_lease =
        call_unchecked(&driver, ETCD_CALL_TXN, buf_slice(&txn)).fields.size;
    assert_int_equal(call_extended(&driver, ETCD_CALL_TXN, buf_slice(&txn), none).fields.size,
                     without_lease + protobuf_number_size(6, 7));
    for (int i = 0; i < MANY; i++) {
        char put[32];
        (void)snprintf(put, sizeof put, "2{2{1='%d'}}", i);
        (void)encode_text(put, &txn);
    }
    assert_int_equal(call_unchecked(&driver, ETCD_CALL_TXN, buf_slice(&txn)).error,
                     ETCD_ERR_TOO_MANY_OPERATIONS);
    assert_int_equal(call_extended(&driver, ETCD_CALL_TXN, buf_slice(&txn), none).revision, 4);
    (void)encode_text("2{3{1='777' 2='778'}}", &txn);
    assert_int_equal(call_extended(&driver, ETCD_CALL_TXN, buf_slice(&txn), none).error,
                     ETCD_ERR_DUPLICATE_KEY);
    buf_clear(&txn);
    for (int depth = 0; depth < 200; depth++) {
        struct buf outer = {0};
        protobuf_put_head(&outer, 2, protobuf_message_size(4, txn.size));
        protobuf_put_message(&outer, 4, buf_slice(&txn));
        buf_done(&txn);
        txn = outer;
    }
    assert_int_equal(call_extended(&driver, ETCD_CALL_TXN, buf_slice(&txn), none).error,
                     ETCD_ERR_TOO_MANY_OPERATIONS);
    buf_done(&txn);
    driver_done(&driver);
}

static void the_longest_keys_have_history_and_bounds_may_be_longer(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    struct buf request = {0};
    uint8_t letters[ETCD_KEY_SIZE_MAX + 1];
    memset(letters, 'k', sizeof letters);
    assert_int_equal(put_bytes(&driver, slice_of(letters, 4001), 0, 0), ETCD_ERR_KEY_TOO_LARGE);
    assert_int_equal(put_bytes(&driver, slice_of(zeros, 2001), 0, 0), ETCD_ERR_KEY_TOO_LARGE);
    (void)send_text(&driver, ETCD_LEASE_GRANT, "1=5 2=1");
    assert_int_equal(put_bytes(&driver, slice_of(letters, 4000), 0, 1), ETCD_OK);
    assert_int_equal(put_bytes(&driver, slice_of(zeros, 2000), 0, 1), ETCD_OK);
    (void)send_text(&driver, ETCD_DELETE_RANGE, "1='~' 2='~'");
    reload(&driver);
    protobuf_put_bytes(&request, 1, slice_of(zeros, 100000));
    (void)encode_text("2='~' 4=3", &request);
    const struct etcd_reply reply = send_bytes(&driver, ETCD_RANGE, buf_slice(&request));
    assert_int_equal(protobuf_number(reply.fields, 4), 1);
    buf_done(&request);
    driver_done(&driver);
}

static void a_response_may_exceed_a_frame_and_beyond_its_limit_nothing_changes(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    struct buf txn = {0};
    put_many(&driver, 5, 1000 * 1000, 0);
    const uint64_t digest = map_digest(map_of(&driver));
    (void)encode_text("2{2{1='a'}}", &txn);
    for (int i = 0; i < 14; i++) {
        (void)encode_text("2{1{1='k' 2='~'}}", &txn);
    }
    assert_int_equal(send_bytes(&driver, ETCD_TXN, buf_slice(&txn)).error,
                     ETCD_ERR_RESPONSE_TOO_LARGE);
    assert_int_equal(map_digest(map_of(&driver)), digest);
    assert_true(send_text(&driver, ETCD_DELETE_RANGE, "1='k' 2='~' 3=1").fields.size > 5000000);
    buf_done(&txn);
    driver_done(&driver);
}

/* Asserts that the fields have the keys with the numbers from `first` on, in steps of `step`. */
static void assert_keys(struct slice fields, int first, int step, int count)
{
    struct reader reader = reader_of(fields);
    int found = 0;
    for (struct protobuf_field field; protobuf_next(&reader, &field) && field.number == 2;) {
        char key[32];
        (void)snprintf(key, sizeof key, "key-%012d", first + step * found++);
        assert_text(protobuf_bytes(field.bytes, 1), key);
    }
    assert_int_equal(found, count);
}

static void sorting_more_than_its_memory_loses_no_key(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    put_many(&driver, 2000, 10000, 0);
    assert_keys(send_text(&driver, ETCD_RANGE, "1='k' 2='~' 5=1 6=4 8=1").fields, 0, 1, 2000);
    assert_keys(send_text(&driver, ETCD_RANGE, "1='k' 2='~' 3=1900 5=2 6=4 8=1").fields, 0, 1,
                1900);
    assert_keys(send_text(&driver, ETCD_RANGE, "1='k' 2='~' 5=2 8=1").fields, 1999, -1, 2000);
    driver_done(&driver);
}

static void a_page_of_an_old_revision_takes_one_step_and_counts_all_keys(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    struct buf request = {0};
    struct buf page = {0};
    put_many(&driver, 2 * MANY, 0, 0);
    (void)send_text(&driver, ETCD_DELETE_RANGE, "1='key-0000000001' 2='key-0000000002'");
    (void)send_text(&driver, ETCD_PUT, "1='key-new'");
    (void)encode_text("1='k' 2='l' 3=500 4=40001", &request);
    struct etcd_range *range = etcd_range_new(buf_slice(&request));
    assert_true(etcd_range_step(range, map_of(&driver), SIZE_MAX, &page).is_done);
    assert_keys(buf_slice(&page), 0, 1, 500);
    assert_int_equal(protobuf_number(buf_slice(&page), 4), 2 * MANY);
    /* So many changes that counting takes several steps, in either way. */
    for (int half = 0; half < 2; half++) {
        (void)send_text(&driver, ETCD_DELETE_RANGE, "1='k' 2='key-0000000%d'", half == 0 ? 18 : 39);
        assert_bytes(send_bytes(&driver, ETCD_RANGE, buf_slice(&request)).fields, buf_slice(&page));
    }
    etcd_range_free(range);
    buf_done(&request);
    buf_done(&page);
    driver_done(&driver);
}

static void sweeping_frees_a_long_history_in_steps_that_readers_do_not_see(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    put_many(&driver, 3000, 300, 0);
    put_many(&driver, 3000, 300, 0);
    const uint64_t before_delete = hash_at(&driver, 0);
    (void)send_text(&driver, ETCD_DELETE_RANGE, "1='key-000000001' 2='~'");
    assert_int_equal(hash_at(&driver, 6001), before_delete);
    assert_int_not_equal(hash_at(&driver, 0), before_delete);
    (void)send_text(&driver, ETCD_COMPACT, "1=6002");
    const uint64_t compacted = hash_at(&driver, 0);
    int steps = 0;
    for (; !etcd_is_swept(map_of(&driver), 6002); steps++) {
        (void)do_duty(&driver, ETCD_CALL_SWEEP, 500);
        reload(&driver);
        assert_int_equal(hash_at(&driver, 0), compacted);
    }
    assert_true(steps > 10);
    assert_true(etcd_sizes(map_of(&driver)).history_bytes < 2000 * 50); /* the delete's events */
    (void)send_text(&driver, ETCD_PUT, "1='k'");
    compact_all(&driver);
    assert_true(etcd_sizes(map_of(&driver)).history_bytes < 200);
    driver_done(&driver);
}

static void many_leases_end_in_steps_in_the_order_of_their_ends(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    struct etcd_lease lease;
    for (int id = 1; id <= 1000; id++) {
        (void)send_text(&driver, ETCD_LEASE_GRANT, "1=%d 2=%d", 2000 - id, id);
        (void)send_text(&driver, ETCD_PUT, "1='%d' 3=%d", id, id);
    }
    driver.time_ms += 2000 * 1000;
    assert_int_equal(do_duty(&driver, ETCD_CALL_END_LEASES, 200).revision, 1001 + 100);
    assert_true(etcd_lease_find(map_of(&driver), 900, &lease));
    assert_false(etcd_lease_find(map_of(&driver), 901, &lease));
    driver_done(&driver);
}

struct counting_pauser {
    struct pauser pauser;
    unsigned pauses;
};

static void count_pause(struct pauser *pauser)
{
    ((struct counting_pauser *)(void *)pauser)->pauses++;
    pauser->budget = 1000 * 1000;
}

static void a_lease_with_many_keys_pauses_within_its_one_revision(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    struct counting_pauser counter = {{.pause = count_pause, .allocations = INT64_MAX}, 0};
    (void)send_text(&driver, ETCD_LEASE_GRANT, "1=5 2=1");
    put_many(&driver, MANY, 0, 1);
    pause_begin(&counter.pauser);
    assert_int_equal(send_text(&driver, ETCD_LEASE_REVOKE, "1=1").revision, MANY + 2);
    pause_end();
    assert_true(counter.pauses > 10);
    assert_int_equal(etcd_sizes(map_of(&driver)).keys, 0);
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_with_its_history_takes_at_most_60_bytes_besides_key_and_value),
        cmocka_unit_test(the_largest_request_passes_the_log_and_a_snapshot),
        cmocka_unit_test(an_uploaded_value_passes_a_snapshot_as_newest_and_as_older_version),
        cmocka_unit_test(calls_of_level_7_keep_their_limits_and_list_no_leases),
        cmocka_unit_test(the_longest_keys_have_history_and_bounds_may_be_longer),
        cmocka_unit_test(a_response_may_exceed_a_frame_and_beyond_its_limit_nothing_changes),
        cmocka_unit_test(sorting_more_than_its_memory_loses_no_key),
        cmocka_unit_test(a_page_of_an_old_revision_takes_one_step_and_counts_all_keys),
        cmocka_unit_test(sweeping_frees_a_long_history_in_steps_that_readers_do_not_see),
        cmocka_unit_test(many_leases_end_in_steps_in_the_order_of_their_ends),
        cmocka_unit_test(a_lease_with_many_keys_pauses_within_its_one_revision),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
