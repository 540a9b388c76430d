/* What a session keeps of the result of a call, so that a retry can return it. */
#include "../kv_driver.h"
#include "store/encoding/reply_value.h"
#include "store/kv/state.h"
#include "store/sessions/session.h"

enum { KV_SWAP = 101, ENCODED_SIZE = 5 /* of a value's kind and size */ };

/* Puts a value of `size` bytes, and returns the value before. */
static struct reply swap(struct driver *driver, struct stamp stamp, const char *key, size_t size)
{
    struct buf arguments = {0};
    uint8_t *value = memory_new(size + 1, 1);
    buf_put_sized(&arguments, slice_of_string(key));
    buf_put_sized(&arguments, slice_of(value, size));
    const struct reply reply = apply(driver, (struct command){.operation = OPERATION_CALL,
                                                              .number = KV_SWAP,
                                                              .session = stamp.session,
                                                              .sequence = stamp.sequence,
                                                              .acknowledged = stamp.acknowledged,
                                                              .arguments = buf_slice(&arguments)});
    buf_done(&arguments);
    free(value);
    return reply;
}

static void assert_size(struct reply reply, size_t size)
{
    struct reader reader = reader_of(reply.data);
    struct reply_value value;
    assert_int_equal(reply.status, 0);
    assert_true(reply_value_next(&reader, &value));
    assert_int_equal(value.kind, VALUE_BYTES);
    assert_int_equal(value.bytes.size, size);
}

static void a_result_above_the_limit_is_returned_once(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    const uint64_t session = open_session(&driver);
    const size_t sizes[] = {REPLY_DATA_MAX - ENCODED_SIZE, REPLY_DATA_MAX - ENCODED_SIZE + 1};
    for (size_t i = 0; i < 2; i++) {
        const struct stamp stamp = {.session = session, .sequence = i + 1};
        put_sized(&driver, text("k"), sizes[i]);
        const struct reply first = swap(&driver, stamp, "k", 1);
        assert_size(first, sizes[i]);
        const struct reply second = swap(&driver, stamp, "k", 1);
        assert_int_equal(second.status, i == 0 ? 0 : KV_ERR_RESULT_GONE);
        assert_int_equal(second.revision, first.revision);
        assert_int_equal(get(&driver, "k").data.size, 1);
    }
    driver_done(&driver);
}

static void the_outcome_of_a_call_has_its_result(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    const struct stamp stamp = {.session = open_session(&driver), .sequence = 1};
    put_sized(&driver, text("k"), 77);
    (void)swap(&driver, stamp, "k", 1);
    const struct reply asked = query(&driver, (struct command){.operation = OPERATION_OUTCOME,
                                                               .session = stamp.session,
                                                               .sequence = stamp.sequence});
    struct reply outcome;
    assert_int_equal(reply_decode(asked.data, &outcome), 0);
    assert_size(outcome, 77);
    driver_done(&driver);
}

static void an_acknowledgement_makes_room_for_results(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4096);
    const uint64_t session = open_session(&driver);
    const size_t size = REPLY_DATA_MAX - ENCODED_SIZE;
    const uint64_t fitting = SESSION_DATA_MAX / REPLY_DATA_MAX;
    put_sized(&driver, text("k"), size);
    for (uint64_t sequence = 1; sequence <= fitting + 1; sequence++) {
        assert_size(swap(&driver, (struct stamp){session, sequence, 0}, "k", size), size);
    }
    assert_size(swap(&driver, (struct stamp){session, fitting, 0}, "k", size), size);
    struct stamp stamp = {session, fitting + 1, 0};
    assert_int_equal(swap(&driver, stamp, "k", size).status, KV_ERR_RESULT_GONE);
    stamp = (struct stamp){session, fitting + 2, 1};
    assert_size(swap(&driver, stamp, "k", size), size);
    assert_size(swap(&driver, stamp, "k", size), size);
    driver_done(&driver);
}

static void all_sessions_share_the_room_for_results(void **state)
{
    (void)state;
    struct kv_options options = kv_options_default;
    options.replies_size_max = REPLIES_SIZE_PER_DATA * REPLY_DATA_MAX;
    struct driver driver = driver_with(&options);
    const struct stamp one = {.session = open_session(&driver), .sequence = 1};
    const struct stamp two = {.session = open_session(&driver), .sequence = 1};
    put_sized(&driver, text("k"), 1000);
    assert_size(swap(&driver, one, "k", 1000), 1000);
    assert_size(swap(&driver, two, "k", 1000), 1000);
    assert_size(swap(&driver, one, "k", 1000), 1000);
    assert_int_equal(swap(&driver, two, "k", 1000).status, KV_ERR_RESULT_GONE);
    driver_done(&driver);
}

/* Returns the format of a snapshot, and the state machine that was loaded from it. */
static uint32_t restore(struct kv *kv, struct driver *ret_twin)
{
    struct kv_snapshot *snapshot = kv_freeze(kv);
    struct kv_load *load = kv_load_begin(&kv_options_default);
    uint32_t format = 0;
    struct buf chunk = {0};
    while (kv_snapshot_next(snapshot, &chunk)) {
        struct reader reader = reader_of(buf_slice(&chunk));
        (void)reader_bytes(&reader, PIECE_HEADER_SIZE);
        format = format == 0 ? reader_u32(&reader) : format;
        assert_int_equal(kv_load_chunk(load, buf_slice(&chunk)), 0);
        buf_clear(&chunk);
    }
    *ret_twin = (struct driver){.time_ms = 1000};
    assert_int_equal(kv_load_end(load, kv_applied_index(kv), kv_digest(kv), &ret_twin->kv), 0);
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    buf_done(&chunk);
    return format;
}

static void a_snapshot_has_the_results(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    struct driver twin;
    const struct stamp stamp = {.session = open_session(&driver), .sequence = 1};
    put_sized(&driver, text("k"), 77);
    assert_int_equal(restore(driver.kv, &twin), SNAPSHOT_FORMAT_FIRST);
    driver_done(&twin);
    (void)swap(&driver, stamp, "k", 1);
    assert_int_equal(restore(driver.kv, &twin), SNAPSHOT_FORMAT_COLLECTIONS);
    assert_size(swap(&twin, stamp, "k", 1), 77);
    driver_done(&twin);
    (void)put_once(&driver, (struct stamp){stamp.session, 2, 1}, "k", "v");
    assert_int_equal(restore(driver.kv, &twin), SNAPSHOT_FORMAT_FIRST);
    driver_done(&twin);
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_result_above_the_limit_is_returned_once),
        cmocka_unit_test(the_outcome_of_a_call_has_its_result),
        cmocka_unit_test(an_acknowledgement_makes_room_for_results),
        cmocka_unit_test(all_sessions_share_the_room_for_results),
        cmocka_unit_test(a_snapshot_has_the_results),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
