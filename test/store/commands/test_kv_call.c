/* Calls: commands that the log names by the number of their row. */
#include "../kv_driver.h"
#include "base/limits.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/encoding/reply_value.h"

enum { KV_SWAP = 101 };

/* A call whose arguments are being collected. */
struct call {
    struct command command;
    struct buf arguments;
};

static void add_argument(struct call *call, struct slice argument)
{
    buf_put_sized(&call->arguments, argument);
    call->command.arguments = buf_slice(&call->arguments);
}

static struct call swap_of(struct slice key, struct slice value)
{
    struct call call = {.command = {.operation = OPERATION_CALL, .number = KV_SWAP}};
    add_argument(&call, key);
    add_argument(&call, value);
    return call;
}

static struct reply apply_call(struct driver *driver, struct call *call)
{
    struct reply reply = apply(driver, call->command);
    buf_done(&call->arguments);
    return reply;
}

static struct reply swap(struct driver *driver, const char *key, const char *value)
{
    struct call call = swap_of(text(key), text(value));
    return apply_call(driver, &call);
}

static void assert_result(struct slice data, const char *expected)
{
    struct reply_value result;
    struct reader reader = reader_of(data);
    assert_true(reply_value_next(&reader, &result));
    assert_true(reader_finished(&reader));
    assert_int_equal(result.kind, expected == NULL ? VALUE_NULL : VALUE_BYTES);
    assert_text(result.bytes, expected == NULL ? "" : expected);
}

static void a_swap_returns_the_previous_value(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    struct reply reply = swap(&driver, "k", "one");
    assert_int_equal(reply.status, 0);
    assert_int_equal(reply.revision, 1);
    assert_result(reply.data, NULL);
    assert_result(swap(&driver, "k", "two").data, "one");
    reply = get(&driver, "k");
    assert_text(reply.data, "two");
    assert_int_equal(reply.revision, 2);
    driver_done(&driver);
}

static void a_swap_removes_the_expiry(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    (void)apply(&driver, (struct command){.operation = OPERATION_PUT,
                                          .key = text("k"),
                                          .value = text("one"),
                                          .expiry = {EXPIRY_AFTER, 100}});
    assert_int_equal(kv_expiring_count(driver.kv), 1);
    assert_result(swap(&driver, "k", "two").data, "one");
    assert_int_equal(kv_expiring_count(driver.kv), 0);
    driver_done(&driver);
}

static void a_repeated_call_of_a_session_is_executed_once(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    uint64_t session = open_session(&driver);
    (void)put(&driver, "k", "one");
    struct reply first = {0};
    for (int i = 0; i < 2; i++) {
        struct call call = swap_of(text("k"), text("two"));
        call.command.session = session;
        call.command.sequence = 1;
        struct reply reply = apply_call(&driver, &call);
        assert_int_equal(reply.status, 0);
        assert_result(reply.data, "one");
        assert_true(i == 0 || reply.revision == first.revision);
        first = reply;
        (void)put(&driver, "k", "three");
    }
    assert_text(get(&driver, "k").data, "three");
    driver_done(&driver);
}

/* Three values of the largest size fit a reply, but not four. */
static void a_call_whose_result_does_not_fit_changes_nothing(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    put_sized(&driver, text("k"), VALUE_SIZE_MAX);
    struct buf batch = {0};
    struct command get_value = {.operation = OPERATION_GET, .key = text("k")};
    for (int i = 0; i < 3; i++) {
        command_encode_into_batch(&get_value, &batch);
    }
    struct call call = swap_of(text("k"), text("small"));
    command_encode_into_batch(&call.command, &batch);
    buf_done(&call.arguments);
    struct reply reply = apply(
        &driver, (struct command){.operation = OPERATION_BATCH, .commands = buf_slice(&batch)});
    struct reader replies = reader_of(reply.data);
    struct reply one;
    for (int i = 0; i < 4; i++) {
        assert_int_equal(reply_decode(reader_sized(&replies), &one), 0);
        assert_int_equal(one.status, i < 3 ? 0 : KV_ERR_REPLY_TOO_LARGE);
    }
    assert_int_equal(get(&driver, "k").data.size, VALUE_SIZE_MAX);
    buf_done(&batch);
    driver_done(&driver);
}

/* The numbers that BITFIELD returns are counted before it writes. */
static void a_call_whose_numbers_do_not_fit_changes_nothing(void **state)
{
    (void)state;
    enum { NUMBERS = 10, NUMBER_SIZE = 9 };
    struct driver driver = driver_new(10, 10);
    bool has_fit[2] = {false, false};
    put_sized(&driver, text("large"), VALUE_SIZE_MAX);
    for (size_t left = 0; left < 6 * NUMBERS * NUMBER_SIZE; left += NUMBER_SIZE) {
        struct buf batch = {0};
        struct call call = {.command = {.operation = OPERATION_CALL,
                                        .number = command_row_named(text("bitfield"))->number}};
        put_sized(&driver, text("rest"), REPLY_SIZE_MAX - 3 * VALUE_SIZE_MAX - left);
        (void)put(&driver, "bits", "");
        for (int i = 0; i < 4; i++) {
            const struct command get_value = {.operation = OPERATION_GET,
                                              .key = i < 3 ? text("large") : text("rest")};
            command_encode_into_batch(&get_value, &batch);
        }
        add_argument(&call, text("bits"));
        for (int i = 0; i < NUMBERS; i++) {
            add_argument(&call, text("SET"));
            add_argument(&call, text("u8"));
            add_argument(&call, text("0"));
            add_argument(&call, text("1"));
        }
        command_encode_into_batch(&call.command, &batch);
        buf_done(&call.arguments);
        const struct reply reply = apply(
            &driver, (struct command){.operation = OPERATION_BATCH, .commands = buf_slice(&batch)});
        assert_true(reply.data.size <= REPLY_SIZE_MAX);
        const bool fits = get(&driver, "bits").data.size == 1;
        has_fit[fits] = true;
        buf_done(&batch);
    }
    assert_true(has_fit[false] && has_fit[true]);
    driver_done(&driver);
}

/* Executes a command of words with spaces between them; "+" stands for a large value. */
static struct reply call_words(struct driver *driver, const char *words, struct slice large)
{
    struct reader reader = reader_of(slice_of_string(words));
    struct call call = {.command = {.operation = OPERATION_CALL}};
    while (reader.left > 0) {
        const uint8_t *end = memchr(reader.at, ' ', reader.left);
        const size_t size = end == NULL ? reader.left : (size_t)(end - reader.at);
        const struct slice word = reader_bytes(&reader, size);
        (void)reader_bytes(&reader, end == NULL ? 0 : 1);
        if (call.command.number == 0) {
            call.command.number = command_row_named(word)->number;
        } else {
            add_argument(&call, slice_equal(word, text("+")) ? large : word);
        }
    }
    return apply_call(driver, &call);
}

/* Returns how many entries are in the reply of a command that reads or claims some. */
static size_t count_entries(const struct reply *reply, struct slice large)
{
    struct reader reader = reader_of(reply->data);
    struct reply_value value;
    size_t count = 0;
    assert_int_equal(reply->status, 0);
    while (reader.left > 0) {
        assert_true(reply_value_next(&reader, &value));
        count += value.kind == VALUE_BYTES && value.bytes.size == large.size;
    }
    return count;
}

/* Three entries of the largest size fit a reply. The others come next time. */
static void a_consumer_gets_as_many_entries_as_fit(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    const struct slice large = slice_of(memory_new(1, VALUE_SIZE_MAX), VALUE_SIZE_MAX);
    static const char *const adds[] = {"xadd s 1 f +", "xadd s 2 f +", "xadd s 3 f +",
                                       "xadd s 4 f +", "xadd t 1 f +"};
    for (size_t i = 0; i < sizeof adds / sizeof adds[0]; i++) {
        assert_int_equal(call_words(&driver, adds[i], large).status, 0);
    }
    (void)call_words(&driver, "xgroup|create create s g 0", large);
    (void)call_words(&driver, "xgroup|create create t g 0", large);
    static const struct {
        const char *words;
        size_t entries;
    } steps[] = {
        {"xreadgroup group g c streams s t > >", 3},
        {"xreadgroup group g c streams s t > >", 2},
        {"xreadgroup group g c streams s t > >", 0},
        {"xclaim s g d 0 1 2 3 4", 3},
        {"xreadgroup group g d streams s 0", 3},
        {"xreadgroup group g c streams s 0", 1},
        {"xautoclaim s g e 0 0", 3},
        {"xautoclaim s g e 0 4", 1},
        {"xreadgroup group g d streams s 0", 0},
        {"xack s g 1", 0},
        {"xreadgroup group g e streams s s 0 >", 3},
    };
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        const struct reply reply = call_words(&driver, steps[i].words, large);
        print_message("%s\n", steps[i].words);
        assert_int_equal(count_entries(&reply, large), steps[i].entries);
    }
    free((void *)large.data);
    driver_done(&driver);
}

static int check(int64_t number, const struct slice *arguments, size_t count)
{
    struct call call = {.command = {.operation = OPERATION_CALL, .number = number}};
    for (size_t i = 0; i < count; i++) {
        add_argument(&call, arguments[i]);
    }
    int err = command_check(&call.command);
    buf_done(&call.arguments);
    return err;
}

static void wrong_calls_are_rejected_before_they_are_logged(void **state)
{
    (void)state;
    uint8_t *zeros = memory_new(1, VALUE_SIZE_MAX + 1);
    struct slice good[] = {text("k"), text("v"), text("w")};
    struct slice empty_key[] = {text(""), text("v")};
    struct slice long_key[] = {slice_of(zeros, KEY_SIZE_MAX + 1), text("v")};
    struct slice long_value[] = {text("k"), slice_of(zeros, VALUE_SIZE_MAX + 1)};
    assert_int_equal(check(KV_SWAP, good, 2), 0);
    assert_int_equal(check(KV_SWAP, good, 1), KV_ERR_INVALID);
    assert_int_equal(check(KV_SWAP, good, 3), KV_ERR_INVALID);
    assert_int_equal(check(KV_SWAP, empty_key, 2), 0);
    assert_int_equal(check(KV_SWAP, long_key, 2), KV_ERR_KEY_TOO_LARGE);
    assert_int_equal(check(KV_SWAP, long_value, 2), KV_ERR_VALUE_TOO_LARGE);
    static const int64_t unknown[] = {INT64_MIN, -1, 0, 1, 99, 100, 199, 200, 100000, INT64_MAX};
    for (size_t i = 0; i < sizeof unknown / sizeof unknown[0]; i++) {
        assert_int_equal(check(unknown[i], good, 2), KV_ERR_COMMAND_UNKNOWN);
    }
    struct command cut = {
        .operation = OPERATION_CALL, .number = KV_SWAP, .arguments = slice_of("\1\0\0\0k\1\0", 7)};
    assert_int_equal(command_check(&cut), KV_ERR_MALFORMED);
    free(zeros);
}

static void the_level_of_a_batch_is_that_of_its_newest_command(void **state)
{
    (void)state;
    struct buf batch = {0};
    const struct command put_value = {.operation = OPERATION_PUT, .key = text("k")};
    command_encode_into_batch(&put_value, &batch);
    struct command command = {.operation = OPERATION_BATCH, .commands = buf_slice(&batch)};
    assert_int_equal(command_level(&put_value), LEVEL_FLOOR);
    assert_int_equal(command_level(&command), LEVEL_FLOOR);
    const struct command guard = {.operation = OPERATION_GUARD, .key = text("k"), .last = 1};
    command_encode_into_batch(&guard, &batch);
    command.commands = buf_slice(&batch);
    assert_int_equal(command_level(&guard), LEVEL_TOMBSTONES);
    assert_int_equal(command_level(&command), LEVEL_TOMBSTONES);
    buf_done(&batch);
}

static void rows_are_sorted_and_found_by_their_number(void **state)
{
    (void)state;
    const struct command_rows *file;
    for (size_t i = 0; (file = command_rows_at(i)) != NULL; i++) {
        for (size_t k = 1; k < file->count; k++) {
            assert_true(strcmp(file->rows[k - 1].name, file->rows[k].name) < 0);
        }
    }
    size_t count = 0;
    const struct command_row *row;
    for (; (row = call_at(count)) != NULL; count++) {
        assert_ptr_equal(call_row(row->number), row);
        assert_non_null(row->execute);
    }
    assert_true(count >= 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_swap_returns_the_previous_value),
        cmocka_unit_test(a_swap_removes_the_expiry),
        cmocka_unit_test(a_repeated_call_of_a_session_is_executed_once),
        cmocka_unit_test(a_call_whose_result_does_not_fit_changes_nothing),
        cmocka_unit_test(a_call_whose_numbers_do_not_fit_changes_nothing),
        cmocka_unit_test(a_consumer_gets_as_many_entries_as_fit),
        cmocka_unit_test(wrong_calls_are_rejected_before_they_are_logged),
        cmocka_unit_test(the_level_of_a_batch_is_that_of_its_newest_command),
        cmocka_unit_test(rows_are_sorted_and_found_by_their_number),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
