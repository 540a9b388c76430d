/* Iterating over the commands of an entry, and over the keys of a command. */
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "store/large_values/uploads.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct slice text(const char *string)
{
    return slice_of_string(string);
}

/* Appends a plain command, one that is not plain, and another plain one. Their keys are a, b, c. */
static void put_three(struct buf *content)
{
    const struct command commands[] = {
        {.operation = OPERATION_PUT, .key = text("a"), .value = text("1")},
        {.operation = OPERATION_ADD, .key = text("b"), .number = 2},
        {.operation = OPERATION_GET, .database = 3, .key = text("c")},
    };
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        command_encode_into_batch(&commands[i], content);
    }
}

static void assert_text(struct buf *actual, const char *expected)
{
    buf_put_u8(actual, 0);
    assert_string_equal((const char *)actual->data, expected);
    buf_done(actual);
}

static void put_key(struct buf *out, unsigned database, struct slice key)
{
    buf_print(out, "%u:", database);
    buf_append_slice(out, key);
    buf_put_u8(out, ';');
}

/* `expected` has "name database:key;" for each command. */
static void assert_commands(struct command_iterator commands, const char *expected)
{
    struct buf actual = {0};
    for (struct command one; command_next(&commands, &one);) {
        buf_print(&actual, "%s ", command_name(&one));
        put_key(&actual, one.database, one.key);
    }
    assert_true(command_iterator_is_done(&commands));
    assert_text(&actual, expected);
}

/* `expected` has "database:key;" for each key. */
static void assert_keys(struct command_keys *keys, const char *expected)
{
    struct buf actual = {0};
    for (struct slice key; command_keys_next(keys, &key);) {
        put_key(&actual, keys->database, key);
    }
    assert_text(&actual, expected);
}

/* ---- commands ---- */

static void a_batch_yields_its_commands_in_order(void **state)
{
    (void)state;
    const char *expected = "put 0:a;add 0:b;get 3:c;";
    struct buf content = {0};
    struct buf bytes = {0};
    put_three(&content);
    const struct command batch = command_batch(buf_slice(&content), true);
    command_encode(&batch, &bytes);
    assert_commands(command_iterator_of_batch(batch.commands), expected);
    assert_commands(command_iterator_of(&batch), expected);
    assert_commands(command_iterator_of_encoded(buf_slice(&bytes)), expected);
    assert_int_equal(command_batch_count(batch.commands), 3);
    buf_done(&content);
    buf_done(&bytes);
}

static void any_other_command_yields_itself_once(void **state)
{
    (void)state;
    const struct command add = {.operation = OPERATION_ADD, .key = text("k"), .number = 1};
    struct buf bytes = {0};
    command_encode(&add, &bytes);
    assert_commands(command_iterator_of(&add), "add 0:k;");
    assert_commands(command_iterator_of_encoded(buf_slice(&bytes)), "add 0:k;");
    buf_done(&bytes);
}

static void encoded_commands_are_returned_without_their_sizes(void **state)
{
    (void)state;
    struct buf content = {0};
    struct buf again = {0};
    put_three(&content);
    struct command_iterator commands = command_iterator_of_batch(buf_slice(&content));
    for (struct slice one; command_next_encoded(&commands, &one);) {
        buf_put_sized(&again, one);
    }
    assert_true(slice_equal(buf_slice(&again), buf_slice(&content)));
    buf_done(&content);
    buf_done(&again);
}

static void a_copy_and_the_rest_continue_at_the_next_command(void **state)
{
    (void)state;
    struct buf content = {0};
    struct command first;
    put_three(&content);
    struct command_iterator commands = command_iterator_of_batch(buf_slice(&content));
    assert_true(command_next(&commands, &first));
    assert_commands(commands, "add 0:b;get 3:c;");
    assert_false(command_iterator_is_done(&commands));
    assert_commands(command_iterator_of_batch(command_iterator_rest(&commands)),
                    "add 0:b;get 3:c;");
    buf_done(&content);
}

static void the_end_leaves_the_last_command_unchanged(void **state)
{
    (void)state;
    struct buf content = {0};
    struct command last;
    put_three(&content);
    struct command_iterator commands = command_iterator_of_batch(buf_slice(&content));
    for (size_t i = 0; i < 3; i++) {
        assert_true(command_next(&commands, &last));
    }
    assert_false(command_next(&commands, &last));
    assert_true(slice_equal(last.key, text("c")));
    buf_done(&content);
}

static void a_truncated_command_is_empty_and_ends_the_batch(void **state)
{
    (void)state;
    struct buf content = {0};
    struct slice one = {0};
    put_three(&content);
    struct command_iterator commands =
        command_iterator_of_batch(slice_of(content.data, content.size - 1));
    for (size_t i = 0; i < 3; i++) {
        assert_true(command_next_encoded(&commands, &one));
    }
    assert_int_equal(one.size, 0);
    assert_false(command_next_encoded(&commands, &one));
    buf_done(&content);
}

static void empty_input_and_a_malformed_batch_have_no_commands(void **state)
{
    (void)state;
    const uint8_t header[] = {OPERATION_BATCH, 0};
    assert_commands(command_iterator_of_batch(slice_of(NULL, 0)), "");
    assert_commands(command_iterator_of_encoded(slice_of(NULL, 0)), "");
    assert_commands(command_iterator_of_encoded(slice_of(header, sizeof header)), "");
}

static void the_last_command_of_a_join_has_no_size(void **state)
{
    (void)state;
    const struct command join = {.operation = OPERATION_JOIN, .limit = 1};
    struct buf upload = {0};
    struct buf actual = {0};
    buf_put_sized(&upload, text("first"));
    buf_append_slice(&upload, text("last"));
    struct joined_commands joined = joined_commands_of(&join, buf_slice(&upload));
    for (struct slice one; joined_commands_next(&joined, &one);) {
        buf_append_slice(&actual, one);
        buf_put_u8(&actual, ';');
    }
    assert_text(&actual, "first;last;");
    buf_done(&upload);
}

/* ---- keys ---- */

static void a_target_has_its_own_database(void **state)
{
    (void)state;
    const struct command copy = {.operation = OPERATION_COPY,
                                 .database = 1,
                                 .key = text("a"),
                                 .target = text("b"),
                                 .number = 3};
    struct command_keys keys;
    command_keys_begin(&keys, &copy);
    assert_keys(&keys, "1:a;2:b;");
}

static void a_call_has_the_keys_that_its_row_names(void **state)
{
    (void)state;
    struct buf arguments = {0};
    buf_put_sized(&arguments, text("from"));
    buf_put_sized(&arguments, text("to"));
    buf_put_sized(&arguments, text("member"));
    const struct command call =
        command_call(command_row_named(text("smove")), 0, buf_slice(&arguments));
    struct command_keys keys;
    struct slice first;
    command_keys_begin(&keys, &call);
    assert_keys(&keys, "0:from;0:to;");
    assert_true(command_first_key(&call, &first));
    assert_true(slice_equal(first, text("from")));
    buf_done(&arguments);
}

static void a_position_can_be_omitted(void **state)
{
    (void)state;
    const struct command match = {.operation = OPERATION_MATCH,
                                  .key = text("start"),
                                  .target = text("hash"),
                                  .pattern = text("*")};
    const struct command get = command_read_key(0, text("k"), true);
    struct command_keys keys;
    command_keys_begin(&keys, &match);
    assert_keys(&keys, "0:start;0:hash;");
    command_keys_begin_without_position(&keys, &match);
    assert_keys(&keys, "0:hash;");
    command_keys_begin_without_position(&keys, &get);
    assert_keys(&keys, "0:k;");
}

static void a_command_without_keys_has_no_first_key(void **state)
{
    (void)state;
    struct slice key;
    assert_false(command_first_key(&command_barrier, &key));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_batch_yields_its_commands_in_order),
        cmocka_unit_test(any_other_command_yields_itself_once),
        cmocka_unit_test(encoded_commands_are_returned_without_their_sizes),
        cmocka_unit_test(a_copy_and_the_rest_continue_at_the_next_command),
        cmocka_unit_test(the_end_leaves_the_last_command_unchanged),
        cmocka_unit_test(a_truncated_command_is_empty_and_ends_the_batch),
        cmocka_unit_test(empty_input_and_a_malformed_batch_have_no_commands),
        cmocka_unit_test(the_last_command_of_a_join_has_no_size),
        cmocka_unit_test(a_target_has_its_own_database),
        cmocka_unit_test(a_call_has_the_keys_that_its_row_names),
        cmocka_unit_test(a_position_can_be_omitted),
        cmocka_unit_test(a_command_without_keys_has_no_first_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
