/* The commands of `kvapp client` for other types than strings. */
#include "fake_client.h"
#include "tools/shell/commands.h"
#include "tools/shell/completion.h"
#include "tools/shell/shell_words.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

struct fixture {
    struct cli cli;
    char *text;
    size_t size;
    enum exit_status exit_status;
};

static int set_up(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);
    struct kvapp_client_options options = {.cluster = "127.0.0.1:8080"};
    assert_non_null(fixture);
    assert_int_equal(kvapp_client_new(&options, &fixture->cli.client), 0);
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    kvapp_client_free(fixture->cli.client);
    output_done(&fixture->cli.output);
    free(fixture->text);
    free(fixture);
    return 0;
}

/* Executes a line of the shell and returns what it printed. */
static const char *run(struct fixture *fixture, const char *line)
{
    struct shell_words words = {0};
    char error[128];
    free(fixture->text);
    fixture->text = NULL;
    FILE *out = open_memstream(&fixture->text, &fixture->size);
    assert_non_null(out);
    fixture->cli.output.out = out;
    fixture->cli.output.complaints = out;
    fixture->cli.remarks = out;
    assert_int_equal(shell_words_split(&words, slice_of_string(line), error, sizeof error), 0);
    fixture->exit_status = cli_command_run(&fixture->cli, words.at, words.count, NULL);
    (void)fclose(out);
    shell_words_done(&words);
    return fixture->text;
}

static void results_are_printed_one_element_a_line(void **state)
{
    struct fixture *fixture = *state;
    assert_string_equal(run(fixture, "hset planet name earth moons 1"), "2\n");
    assert_string_equal(run(fixture, "HGET planet name"), "earth\n");
    assert_string_equal(run(fixture, "hgetall planet"), "moons\t1\nname\tearth\n");
    assert_string_equal(run(fixture, "hmget planet name none moons"), "earth\n\n1\n");
    assert_string_equal(run(fixture, "rpush list 'a b' \"\\x01\""), "2\n");
    assert_string_equal(run(fixture, "lrange list 0 -1"), "a b\n\\x01\n");
    assert_string_equal(run(fixture, "lmpop 1 list left count 2"), "list\na b\n\\x01\n");
    assert_string_equal(run(fixture, "zadd scores -inf low 1.5 high"), "2\n");
    assert_string_equal(run(fixture, "zrange scores 0 -1 withscores"), "low\t-inf\nhigh\t1.5\n");
    assert_string_equal(run(fixture, "hmset planet a b"), "OK\n");
    assert_int_equal(fixture->exit_status, EXIT_DONE);
}

static void an_entry_of_a_stream_is_a_line(void **state)
{
    struct fixture *fixture = *state;
    assert_string_equal(run(fixture, "xadd s 1-1 name earth moons 1"), "1-1\n");
    assert_string_equal(run(fixture, "xadd s 1-2 name mars"), "1-2\n");
    assert_string_equal(run(fixture, "xrange s - +"), "1-1\tname\tearth\tmoons\t1\n"
                                                      "1-2\tname\tmars\n");
    assert_string_equal(run(fixture, "xread streams s 1-1"), "s\n1-2\tname\tmars\n");
    assert_string_equal(run(fixture, "xgroup create s readers 0"), "OK\n");
    assert_string_equal(run(fixture, "xgroup destroy s readers"), "1\n");
    fixture->cli.output.json = true;
    assert_string_equal(run(fixture, "xread streams s 1-1"),
                        "{\"ok\":true,\"result\":{\"s\":[[\"1-2\",[\"name\",\"mars\"]]]},"
                        "\"revision\":4}\n");
}

static void what_does_not_exist_is_no_result(void **state)
{
    struct fixture *fixture = *state;
    assert_string_equal(run(fixture, "hget planet name"), "Nothing found\n");
    assert_int_equal(fixture->exit_status, EXIT_NOT);
    assert_string_equal(run(fixture, "blpop list 10"), "Nothing found\n");
    assert_int_equal(fixture->exit_status, EXIT_NOT);
    assert_string_equal(run(fixture, "lrange list 0 -1"), "Nothing found\n");
    assert_int_equal(fixture->exit_status, EXIT_DONE);
    assert_string_equal(run(fixture, "llen list"), "0\n");
}

static void results_are_json(void **state)
{
    struct fixture *fixture = *state;
    fixture->cli.output.json = true;
    assert_string_equal(run(fixture, "hset h f v"), "{\"ok\":true,\"result\":1,\"revision\":1}\n");
    assert_string_equal(run(fixture, "hgetall h"),
                        "{\"ok\":true,\"result\":{\"f\":\"v\"},\"revision\":1}\n");
    assert_string_equal(run(fixture, "hget h none"),
                        "{\"ok\":true,\"result\":null,\"revision\":1}\n");
    (void)run(fixture, "hset h \"\\xff\" v");
    assert_string_equal(run(fixture, "hgetall h"),
                        "{\"ok\":true,\"result\":[[\"f\",\"v\"],[{\"value_base64\":\"/w==\"},"
                        "\"v\"]],\"revision\":2}\n");
    (void)run(fixture, "zadd z 1.5 a inf b");
    assert_string_equal(run(fixture, "zrange z 0 -1 withscores"),
                        "{\"ok\":true,\"result\":[[\"a\",1.5],[\"b\",\"inf\"]],\"revision\":3}\n");
    assert_string_equal(run(fixture, "zmpop 1 z min"),
                        "{\"ok\":true,\"result\":[\"z\",[[\"a\",1.5]]],\"revision\":4}\n");
}

static void a_wrong_number_of_arguments_shows_the_usage(void **state)
{
    struct fixture *fixture = *state;
    assert_string_equal(run(fixture, "hget planet"), "Usage: hget <key> <field>\n");
    assert_int_equal(fixture->exit_status, EXIT_USAGE);
    assert_string_equal(run(fixture, "hget planet name more"), "Usage: hget <key> <field>\n");
    assert_string_equal(run(fixture, "lpop"), "Usage: lpop <key> [<count>]\n");
}

static void help_comes_from_the_row(void **state)
{
    struct fixture *fixture = *state;
    const char *text = run(fixture, "help hset");
    assert_non_null(strstr(text, "Usage: hset <key> {<field> <value>}...\n"));
    assert_non_null(strstr(text, "\nTime: O("));
    assert_non_null(strstr(run(fixture, "hset --help"), "Usage: hset <key>"));
    assert_int_equal(fixture->exit_status, EXIT_DONE);
    assert_non_null(strstr(run(fixture, "help blpop"), "does not block"));
    assert_non_null(strstr(run(fixture, "help"), "hgetall"));
    assert_non_null(strstr(run(fixture, "help xgroup"), "\ndestroy <key> <groupname>: "));
}

static void help_has_the_commands_of_documents_and_filters(void **state)
{
    struct fixture *fixture = *state;
    const char *text = run(fixture, "help");
    assert_non_null(strstr(text, " json.arrappend"));
    assert_non_null(strstr(text, " bloom "));
    text = run(fixture, "help JSON.SET");
    assert_non_null(strstr(text, "Usage: json.set <key> <path> <json> "));
    assert_non_null(strstr(text, "FP16"));
    assert_string_equal(run(fixture, "bf.add seen"), "Usage: bf.add <key> <item>\n");
    assert_non_null(strstr(run(fixture, "json.sett doc"), "Did you mean 'json.set'?"));
}

static void a_document_is_printed_at_any_depth(void **state)
{
    enum { DEPTH = 127 };
    struct fixture *fixture = *state;
    char line[32 + 2 * DEPTH] = "json.set doc $ ";
    char *text = line + strlen(line);
    memset(text, '[', DEPTH);
    text[DEPTH] = '7';
    memset(text + DEPTH + 1, ']', DEPTH);
    assert_string_equal(run(fixture, line), "OK\n");
    assert_non_null(strchr(run(fixture, "json.resp doc $"), '7'));
}

static void a_key_of_another_type_names_the_command_for_it(void **state)
{
    struct fixture *fixture = *state;
    (void)run(fixture, "zadd planets 1 earth");
    fake_client_fail(fixture->cli.client, KV_ERR_WRONG_TYPE, "");
    assert_string_equal(run(fixture, "get planets"),
                        "Error: the key holds the wrong type of value (it is a sorted set: "
                        "'zrange planets 0 -1 withscores' prints it)\n");
    assert_int_equal(fixture->exit_status, EXIT_NOT);
    (void)run(fixture, "hset planet name earth");
    assert_string_equal(run(fixture, "zscore planet name"),
                        "Error: the key holds the wrong type of value (it is a hash: "
                        "'hgetall planet' prints it)\n");
}

static void the_shell_completes_their_names(void **state)
{
    (void)state;
    struct completion completion;
    completion_find(slice_of_string("hgeta"), &completion);
    assert_int_equal(completion.count, 1);
    assert_string_equal(completion.names[0], "hgetall");
    completion_find(slice_of_string("help zrangeb"), &completion);
    assert_int_equal(completion.count, 2);
    completion_find(slice_of_string("json.arra"), &completion);
    assert_int_equal(completion.count, 1);
    assert_string_equal(completion.names[0], "json.arrappend");
    completion_find(slice_of_string("bf.exists se"), &completion);
    assert_true(completion.takes_key);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(results_are_printed_one_element_a_line, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_entry_of_a_stream_is_a_line, set_up, tear_down),
        cmocka_unit_test_setup_teardown(what_does_not_exist_is_no_result, set_up, tear_down),
        cmocka_unit_test_setup_teardown(results_are_json, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_wrong_number_of_arguments_shows_the_usage, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(help_comes_from_the_row, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_key_of_another_type_names_the_command_for_it, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(help_has_the_commands_of_documents_and_filters, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_document_is_printed_at_any_depth, set_up, tear_down),
        cmocka_unit_test(the_shell_completes_their_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
