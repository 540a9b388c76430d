/* Strings above 1 MiB in the state machine: old entries, snapshots, sessions and loans. */
#include "../kv_snapshots.h"
#include "../kv_words.h"
#include "base/hash.h"
#include "store/commands/call.h"
#include "store/commands/store.h"
#include "store/encoding/reply_value.h"
#include "store/large_values/loans.h"

#include <inttypes.h>

enum { LARGE = 5 * VALUE_SIZE_MAX };

static struct reply set_range(struct driver *driver, int64_t offset, struct slice bytes,
                              uint32_t options)
{
    return apply(driver, (struct command){.operation = OPERATION_SET_RANGE,
                                          .key = text("k"),
                                          .value = bytes,
                                          .number = offset,
                                          .options = options});
}

/* Returns a state whose key "k" has LARGE bytes: zeros, and "end". */
static struct driver driver_with_large(void)
{
    struct driver driver = driver_with(&kv_options_default);
    assert_int_equal(set_range(&driver, LARGE - 3, text("end"), OPTION_LARGE).count, LARGE);
    return driver;
}

static void entries_of_released_versions_still_fail_at_one_mebibyte(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    const struct command append = {
        .operation = OPERATION_APPEND, .key = text("k"), .value = text("x")};
    assert_int_equal(set_range(&driver, VALUE_SIZE_MAX, text("x"), 0).status,
                     KV_ERR_VALUE_TOO_LARGE);
    assert_int_equal(set_range(&driver, VALUE_SIZE_MAX - 1, text("x"), 0).status, 0);
    assert_int_equal(apply(&driver, append).status, KV_ERR_VALUE_TOO_LARGE);
    assert_int_equal(execute_line(&driver, "setbit k 8388608 1").data.data[0], VALUE_ERROR);
    assert_int_equal(execute_line(&driver, "bitfield k set u8 8388608 1").data.data[0],
                     VALUE_ERROR);
    assert_int_equal(execute_line(&driver, "bitfield k set u8 8388607 1").status,
                     KV_ERR_VALUE_TOO_LARGE);
    driver_done(&driver);
}

static void a_string_ends_at_512_mebibytes(void **state)
{
    (void)state;
    struct driver driver = driver_with_large();
    assert_int_equal(set_range(&driver, STRING_SIZE_MAX - 1, text("x"), OPTION_LARGE).status, 0);
    assert_int_equal(set_range(&driver, STRING_SIZE_MAX, text("x"), OPTION_LARGE).status,
                     KV_ERR_VALUE_TOO_LARGE);
    assert_int_equal(set_range(&driver, INT64_MAX, text("x"), OPTION_LARGE).status,
                     KV_ERR_VALUE_TOO_LARGE);
    driver_done(&driver);
}

static void a_snapshot_has_the_string_as_it_was_when_it_began(void **state)
{
    (void)state;
    static uint8_t bytes[20 * STRING_BLOCK_SIZE];
    struct driver driver = driver_with_large();
    memset(bytes, 'x', sizeof bytes);
    assert_int_equal(set_range(&driver, 77, slice_of(bytes, sizeof bytes), 0).status, 0);
    struct kv_snapshot *snapshot = kv_freeze(driver.kv);
    assert_int_equal(set_range(&driver, LARGE - 3, text("new"), 0).status, 0);
    struct buf chunks = {0};
    int err = 0;
    read_snapshot(snapshot, &chunks);
    struct driver loaded = {.kv = restore_bytes(&kv_options_default, buf_slice(&chunks),
                                                kv_snapshot_index(snapshot),
                                                kv_snapshot_digest(snapshot), &err)};
    assert_int_equal(err, 0);
    const struct command end = {
        .operation = OPERATION_GET_RANGE, .key = text("k"), .number = -3, .last = -1};
    assert_text(query(&loaded, end).data, "end");
    assert_null(restore_bytes(&kv_options_default, slice_of(chunks.data, chunks.size / 2),
                              kv_snapshot_index(snapshot), kv_snapshot_digest(snapshot), &err));
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    buf_done(&chunks);
    driver_done(&loaded);
    driver_done(&driver);
}

static void the_digest_of_blocks_is_that_of_their_bytes(void **state)
{
    (void)state;
    struct driver driver = driver_with_large();
    uint8_t *plain = memory_new(1, LARGE + 1);
    char line[64];
    memcpy(plain + LARGE - 3, "end", 4);
    (void)snprintf(line, sizeof line, "delex k ifdeq %016" PRIx64, hash_bytes(plain, LARGE));
    assert_int_equal(execute_line(&driver, line).status, 0);
    assert_int_equal(kv_key_count(driver.kv), 0);
    free(plain);
    driver_done(&driver);
}

static void a_client_that_knows_no_loans_gets_an_error_and_changes_nothing(void **state)
{
    (void)state;
    struct driver driver = driver_with_large();
    struct buf arguments = {0};
    buf_put_sized(&arguments, text("k"));
    buf_put_sized(&arguments, text("v"));
    const struct command commands[] = {
        {.operation = OPERATION_DELETE, .key = text("k"), .options = OPTION_RETURN},
        {.operation = OPERATION_CALL,
         .number = command_row_named(text("kv.swap"))->newer.number,
         .arguments = buf_slice(&arguments),
         .session = open_session(&driver),
         .sequence = 1},
    };
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        assert_int_equal(apply(&driver, commands[i]).status, KV_ERR_REPLY_TOO_LARGE);
    }
    const struct command get = {.operation = OPERATION_GET, .key = text("k")};
    assert_int_equal(query(&driver, get).status, KV_ERR_REPLY_TOO_LARGE);
    buf_done(&arguments);
    driver_done(&driver);
}

static void a_loan_outlives_the_state_as_long_as_it_is_used(void **state)
{
    (void)state;
    struct driver driver = driver_with_large();
    struct loans loans;
    struct loan loan = {0};
    struct buf piece = {0};
    uint64_t now_ms = 0;
    loans_init(&loans);
    kv_store(driver.kv)->loans = &loans;
    const struct reply reply =
        apply(&driver, (struct command){.operation = OPERATION_DELETE,
                                        .key = text("k"),
                                        .options = OPTION_RETURN | OPTION_LARGE});
    assert_true(reply.is_loan && loan_decode(reply.data, &loan));
    driver_done(&driver);
    for (int i = 0; i < 2 * LOAN_SECONDS; i++) {
        (void)loans_step(&loans, now_ms += 1000);
        loans_renew(&loans, loan.number, loan.number);
    }
    assert_false(loans_read(&loans, loan.number, LARGE - 3, 4, &piece));
    assert_true(loans_read(&loans, loan.number, LARGE - 3, 2, &piece));
    assert_text(buf_slice(&piece), "en");
    for (int i = 0; i <= LOAN_SECONDS; i++) {
        (void)loans_step(&loans, now_ms += 1000);
    }
    assert_false(loans_read(&loans, loan.number, 0, 1, &piece));
    buf_done(&piece);
    loans_done(&loans);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_of_released_versions_still_fail_at_one_mebibyte),
        cmocka_unit_test(a_string_ends_at_512_mebibytes),
        cmocka_unit_test(a_snapshot_has_the_string_as_it_was_when_it_began),
        cmocka_unit_test(the_digest_of_blocks_is_that_of_their_bytes),
        cmocka_unit_test(a_client_that_knows_no_loans_gets_an_error_and_changes_nothing),
        cmocka_unit_test(a_loan_outlives_the_state_as_long_as_it_is_used),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
