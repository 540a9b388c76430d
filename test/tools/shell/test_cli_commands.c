/* The commands of `kvapp client`: what they do, and their exact output as text and as JSON. */
#include "tools/common/shard_facts.h"
#include "tools/shell/commands.h"
#include "tools/shell/shell_words.h"

#include "fake_client.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

struct fixture {
    struct cli cli;
    char *text; /* what the last command printed */
    size_t size;
    char *remarks;
    size_t remarks_size;
    struct shell_words words;
    enum exit_status exit_status;
};

static int set_up(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);
    assert_non_null(fixture);
    struct kvapp_client_options options = {.cluster = "127.0.0.1:8080"};
    assert_int_equal(kvapp_client_new(&options, &fixture->cli.client), 0);
    fixture->cli.timeout_ms = 5000;
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    kvapp_client_free(fixture->cli.client);
    output_done(&fixture->cli.output);
    shell_words_done(&fixture->words);
    free(fixture->text);
    free(fixture->remarks);
    free(fixture);
    return 0;
}

/* Executes a line of the shell and returns what it printed. */
static const char *run(struct fixture *fixture, const char *line)
{
    free(fixture->text);
    free(fixture->remarks);
    fixture->text = NULL;
    fixture->remarks = NULL;
    FILE *out = open_memstream(&fixture->text, &fixture->size);
    FILE *remarks = open_memstream(&fixture->remarks, &fixture->remarks_size);
    assert_non_null(out);
    assert_non_null(remarks);
    fixture->cli.output.out = out;
    fixture->cli.output.complaints = out;
    fixture->cli.remarks = remarks;
    char error[128];
    assert_int_equal(shell_words_split(&fixture->words, slice_of_string(line), error, sizeof error),
                     0);
    fixture->exit_status =
        cli_command_run(&fixture->cli, fixture->words.at, fixture->words.count, NULL);
    (void)fclose(out);
    (void)fclose(remarks);
    return fixture->text;
}

static json_t *run_json(struct fixture *fixture, const char *line)
{
    fixture->cli.output.json = true;
    const char *text = run(fixture, line);
    json_error_t error;
    json_t *object = json_loads(text, JSON_ALLOW_NUL, &error);
    assert_non_null(object);
    assert_true(json_is_object(object));
    assert_int_equal(strcspn(text, "\n") + 1, strlen(text));
    return object;
}

static const char *text_of(json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    assert_non_null(text);
    return text;
}

static void replies_are_those_of_the_original_shell(void **state)
{
    struct fixture *fixture = *state;
    assert_string_equal(run(fixture, "get k"), "Key not found\n");
    assert_int_equal(fixture->exit_status, EXIT_NOT);
    assert_string_equal(run(fixture, "put k  two   words"), "OK\n");
    assert_int_equal(fixture->exit_status, EXIT_DONE);
    assert_string_equal(run(fixture, "get k"), "two words\n");
    assert_string_equal(run(fixture, "put \"a b\" ''"), "OK\n");
    assert_string_equal(run(fixture, "get 'a b'"), "\n");
    assert_string_equal(run(fixture, "list"), "a b\nk\n");
    assert_string_equal(run(fixture, "list x"), "No keys found\n");
    assert_int_equal(fixture->exit_status, EXIT_DONE);
    assert_string_equal(run(fixture, "delete k"), "OK\n");
    assert_string_equal(run(fixture, "delete k"), "Key not found\n");
    assert_int_equal(fixture->exit_status, EXIT_NOT);
    assert_string_equal(run(fixture, ""), "");
    assert_int_equal(fixture->exit_status, EXIT_DONE);
    assert_string_equal(run(fixture, "quit"), "Goodbye!\n");
    assert_true(fixture->cli.quit);
}

static void empty_value_is_an_empty_line(void **state)
{
    struct fixture *fixture = *state;
    assert_string_equal(run(fixture, "put k ''"), "OK\n");
    assert_string_equal(run(fixture, "get k"), "\n");
    fixture->cli.output.raw = true;
    assert_string_equal(run(fixture, "get k"), "\n");
    json_t *object = run_json(fixture, "get k");
    assert_string_equal(text_of(object, "value"), "");
    json_decref(object);
}

static void wrong_usage_is_explained(void **state)
{
    struct fixture *fixture = *state;
    static const struct {
        const char *line;
        const char *reply;
    } cases[] = {
        {"get", "Usage: get <key>\n"},
        {"get a b", "Usage: get <key>\n"},
        {"put a", "Usage: put <key> <value> [--ttl MS] [--if-absent]\n"
                  "\"\" is an empty value, and -- precedes a value that starts with a dash.\n"
                  "Outside the shell, -x reads the value from a file:\n"
                  "    kvapp client put KEY -x < FILE\n"},
        {"put", "Usage: put <key> <value> [--ttl MS] [--if-absent]\n"},
        {"put a b --ttl 10x", "Error: --ttl: \"10x\" is not a number in 1..9223372036854775807 ms; "
                              "a unit is allowed, as "
                              "in 60s or 5m\n"},
        {"put a b --loud",
         "Error: unknown option --loud; put -- before arguments that begin with a dash\n"},
        {"cas a 1 b --if-absent", "Error: --if-absent is not an option of this command\n"},
        {"incr", "Usage: incr <key> [number]\n"},
        {"incr a 1.5", "Error: \"1.5\" is not an integer in "
                       "-9223372036854775808..9223372036854775807\n"},
        {"incr a -9223372036854775809", "Error: \"-9223372036854775809\" is not an integer in "
                                        "-9223372036854775808..9223372036854775807\n"},
        {"append", "Usage: append <key> <value>\n"},
        {"expire a", "Usage: expire <key> <ms>\n"
                     "The time is in milliseconds unless it has a unit: 250ms, 60s, 5m, 2h, 1d.\n"
                     "A file or pipe must give the unit.\n"},
        {"expire a soon", "Error: the time: \"soon\" is not a number in "
                          "0..9223372036854775807 ms; a unit is allowed, as in 60s or 5m\n"},
        {"ttl a b", "Usage: ttl <key>\n"},
        {"delete", "Usage: delete <key>\n"},
        {"cas a 1", "Usage: put-if <key> <revision> <value> [--ttl MS]\n"},
        {"status now", "Usage: status\n"},
        {"list a b", "Usage: list [prefix] [--limit N] [--start KEY] [--end KEY] [--values]\n"},
        {"delete-range", "Error: delete-range refuses to delete all keys; specify a prefix, "
                         "--start or --end\n"},
        {"delete-range a --limit 3", "Error: --limit is not an option of this command\n"},
        {"frob a", "Unknown command: frob. Type 'help' for available commands.\n"},
        {"GET", "Usage: get <key>\n"},
        {"select 16", "Error: the keyspace must be a Redis database from 0 to 15, or etcd\n"},
        {"help frob", "Unknown command: frob. Type 'help' for available commands.\n"},
        {"\"\\x1b[2J\"", "Unknown command: \\x1b[2J. Type 'help' for available commands.\n"},
        {"list --limit 0", "Error: --limit: \"0\" is not a number in 1..9223372036854775807\n"},
        {"list --cluster a:1", "Error: --cluster is not an option of this command, only of kvapp "
                               "client itself; put -- before arguments that begin with a dash\n"},
        {"cas a one b", "Error: the revision: \"one\" is not a number in "
                        "0..9223372036854775807\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(run(fixture, cases[i].line), cases[i].reply);
        assert_int_equal(fixture->exit_status, EXIT_USAGE);
    }
}

static void errors_say_what_went_wrong_and_what_to_do(void **state)
{
    struct fixture *fixture = *state;
    static const struct {
        int status;
        const char *line;
        const char *reply;
        enum exit_status exit_status;
    } cases[] = {
        {KV_ERR_TIMEOUT, "get k",
         "Error: a:1: refused; check with 'status' that a majority of the "
         "servers is running\n",
         EXIT_NO_ANSWER},
        {KV_ERR_OUTCOME_UNKNOWN, "put k v",
         "Error: outcome unknown: the write may or may not have taken effect "
         "(a:1: refused); read the key to find out\n",
         EXIT_NO_ANSWER},
        {KV_ERR_KEY_EMPTY, "put \"\" v", "Error: the key is empty; use another key\n", EXIT_USAGE},
        {KV_ERR_BUSY, "delete k", "Error: the server is busy; try again (a:1: refused)\n",
         EXIT_NO_ANSWER},
        {KV_ERR_CONNECTION, "list",
         "Error: a:1: refused; check that the servers are "
         "running, and that --cluster lists their --bind addresses: the client itself adds 1000, "
         "or --client-port-offset, to the ports\n",
         EXIT_NO_ANSWER},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        fake_client_fail(fixture->cli.client, cases[i].status, "a:1: refused");
        assert_string_equal(run(fixture, cases[i].line), cases[i].reply);
        assert_int_equal(fixture->exit_status, cases[i].exit_status);
    }
}

static void a_write_with_unknown_outcome_names_the_commands_to_check_it(void **state)
{
    struct fixture *fixture = *state;
    fake_client_doubt(fixture->cli.client, 7, 12);
    assert_string_equal(
        run(fixture, "put k v"),
        "Error: outcome unknown: the write may or may not have taken effect; "
        "read the key to find out\n"
        "Before this client's next write, 'outcome 7 12' shows whether it was applied, and 'cancel "
        "7 12' also makes sure that it is not applied later\n");
    fake_client_doubt(fixture->cli.client, 7, 12);
    json_t *object = run_json(fixture, "delete k");
    assert_int_equal(json_integer_value(json_object_get(object, "session")), 7);
    assert_int_equal(json_integer_value(json_object_get(object, "sequence")), 12);
    json_decref(object);
}

static void each_outcome_of_a_write_has_its_own_text(void **state)
{
    struct fixture *fixture = *state;
    static const struct {
        int status;
        const char *reply;
        const char *name;
        enum exit_status exit_status;
    } cases[] = {
        {0, "Applied, at revision 19\n", "applied", EXIT_DONE},
        {KV_ERR_CONDITION, "Not applied, and never will be\n", "no_effect", EXIT_NOT},
        {KV_ERR_NOT_FOUND, "Not applied, and never will be\n", "no_effect", EXIT_NOT},
        {KV_ERR_NOT_INTEGER, "Not applied, and never will be\n", "no_effect", EXIT_NOT},
        {KV_ERR_OVERFLOW, "Not applied, and never will be\n", "no_effect", EXIT_NOT},
        {KV_ERR_VALUE_TOO_LARGE, "Not applied, and never will be\n", "no_effect", EXIT_NOT},
        {KV_ERR_OUTCOME_UNKNOWN,
         "Not applied yet, but a delayed copy may still be; 'cancel' prevents that\n", "possible",
         EXIT_NOT},
        {KV_ERR_SEQUENCE_STALE,
         "No longer known, but it cannot be applied later; read the key to find out\n", "forgotten",
         EXIT_NOT},
        {KV_ERR_SESSION_UNKNOWN,
         "No longer known, but it cannot be applied later; read the key to find out\n", "forgotten",
         EXIT_NOT},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        fake_client_fail(fixture->cli.client, cases[i].status, "");
        assert_string_equal(run(fixture, "outcome 7 12"), cases[i].reply);
        assert_int_equal(fixture->exit_status, cases[i].exit_status);
    }
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        fake_client_fail(fixture->cli.client, cases[i].status, "");
        json_t *object = run_json(fixture, "cancel 7 12");
        assert_string_equal(json_string_value(json_object_get(object, "outcome")), cases[i].name);
        json_decref(object);
    }
}

static void a_failed_query_for_an_outcome_is_an_error(void **state)
{
    struct fixture *fixture = *state;
    fake_client_fail(fixture->cli.client, KV_ERR_BUSY, "");
    assert_string_equal(run(fixture, "cancel 7 12"), "Error: the server is busy; try again\n");
    assert_int_equal(fixture->exit_status, EXIT_NO_ANSWER);
    assert_string_equal(run(fixture, "outcome 7 x"),
                        "Error: the sequence: \"x\" is not a number in 0..9223372036854775807\n");
    assert_string_equal(run(fixture, "outcome 7"), "Usage: outcome <session> <sequence>\n");
}

static void a_failed_condition_shows_the_present_revision(void **state)
{
    struct fixture *fixture = *state;
    assert_string_equal(run(fixture, "put-if k 0 a b"), "OK\n");
    assert_string_equal(run(fixture, "get k"), "a b\n");
    assert_string_equal(run(fixture, "put-if k 0 c"),
                        "Condition not met: the key is at revision 1\n");
    assert_int_equal(fixture->exit_status, EXIT_NOT);
    assert_string_equal(run(fixture, "cas k 1 c"), "OK\n");
    assert_string_equal(run(fixture, "cas other 5 c"),
                        "Condition not met: the key does not exist\n");
    assert_string_equal(run(fixture, "delete-if k 1"),
                        "Condition not met: the key is at revision 2\n");
    assert_string_equal(run(fixture, "delete-if k 2"), "OK\n");
    assert_string_equal(run(fixture, "get k"), "Key not found\n");
}

static void expire_and_ttl_set_and_show_the_expiry(void **state)
{
    struct fixture *fixture = *state;
    assert_string_equal(run(fixture, "ttl k"), "Key not found\n");
    assert_int_equal(fixture->exit_status, EXIT_NOT);
    assert_string_equal(run(fixture, "expire k 5"), "Key not found\n");
    assert_string_equal(run(fixture, "put k two words --ttl 2500"), "OK\n");
    assert_string_equal(run(fixture, "get k"), "two words\n");
    assert_string_equal(run(fixture, "ttl k"), "2500\n");
    assert_string_equal(run(fixture, "expire k 300"), "OK\n");
    assert_string_equal(run(fixture, "ttl k"), "300\n");
    assert_string_equal(run(fixture, "expire k 0"), "OK\n");
    assert_string_equal(run(fixture, "ttl k"), "never\n");
    assert_string_equal(run(fixture, "put-if k 3 v --ttl 70ms"), "OK\n");
    json_t *object = run_json(fixture, "ttl k");
    assert_int_equal(json_integer_value(json_object_get(object, "ttl_ms")), 70);
    assert_int_equal(json_integer_value(json_object_get(object, "revision")), 4);
    assert_int_equal(json_integer_value(json_object_get(object, "created")), 1);
    assert_int_equal(json_integer_value(json_object_get(object, "version")), 2);
    assert_int_equal(json_integer_value(json_object_get(object, "size")), 1);
    json_decref(object);
    json_decref(run_json(fixture, "expire k 0"));
    object = run_json(fixture, "ttl k");
    assert_true(json_is_null(json_object_get(object, "ttl_ms")));
    json_decref(object);
    object = run_json(fixture, "ttl nothing");
    assert_string_equal(text_of(object, "error"), "not_found");
    json_decref(object);
}

static void a_ttl_may_have_a_unit(void **state)
{
    struct fixture *fixture = *state;
    assert_string_equal(run(fixture, "put k v --ttl 5m"), "OK\n");
    assert_string_equal(run(fixture, "ttl k"), "300000\n");
}

static void a_put_if_absent_takes_a_lock_once(void **state)
{
    struct fixture *fixture = *state;
    assert_string_equal(run(fixture, "put lock me --ttl 10000 --if-absent"), "OK\n");
    assert_string_equal(run(fixture, "put lock you --if-absent"),
                        "Condition not met: the key is at revision 1\n");
    assert_int_equal(fixture->exit_status, EXIT_NOT);
    assert_string_equal(run(fixture, "put -- lock --if-absent"), "OK\n");
    assert_string_equal(run(fixture, "get -- lock"), "--if-absent\n");
    assert_string_equal(run(fixture, "append lock -- -x"), "OK, 13 bytes\n");
    assert_string_equal(run(fixture, "get lock"), "--if-absent-x\n");
}

static void incr_and_append_change_the_value_of_a_key(void **state)
{
    struct fixture *fixture = *state;
    assert_string_equal(run(fixture, "incr n"), "1\n");
    assert_string_equal(run(fixture, "incr n 41"), "42\n");
    assert_string_equal(run(fixture, "incr n -50"), "-8\n");
    assert_string_equal(run(fixture, "append n  and more"), "OK, 10 bytes\n");
    assert_string_equal(run(fixture, "append x y"), "OK, 1 byte\n");
    assert_string_equal(run(fixture, "incr n"),
                        "Error: the value is not an integer or out of range\n");
    assert_int_equal(fixture->exit_status, EXIT_NOT);
    json_t *object = run_json(fixture, "incr m -9223372036854775808");
    assert_true(json_integer_value(json_object_get(object, "number")) == INT64_MIN);
    assert_int_equal(json_integer_value(json_object_get(object, "revision")), 6);
    json_decref(object);
    object = run_json(fixture, "append x z");
    assert_int_equal(json_integer_value(json_object_get(object, "size")), 2);
    json_decref(object);
    object = run_json(fixture, "incr x");
    assert_string_equal(text_of(object, "error"), "not_integer");
    json_decref(object);
}

static void list_start_and_end_limit_the_range(void **state)
{
    struct fixture *fixture = *state;
    static const char *const keys[] = {"a", "b1", "b2", "b3", "c"};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        char line[32];
        (void)snprintf(line, sizeof line, "put %s v-%s", keys[i], keys[i]);
        (void)run(fixture, line);
    }
    assert_string_equal(run(fixture, "list b"), "b1\nb2\nb3\n");
    assert_string_equal(run(fixture, "list --start b2"), "b2\nb3\nc\n");
    assert_string_equal(run(fixture, "list --end=b2"), "a\nb1\n");
    assert_string_equal(run(fixture, "list b --limit 2"), "b1\nb2\n");
    assert_string_equal(run(fixture, "list b --start b2 --limit 1 --values"), "b2\tv-b2\n");
    assert_string_equal(run(fixture, "scan --end b"), "a\tv-a\n");
    assert_string_equal(run(fixture, "delete-range b --start b2"), "OK, 2 keys deleted\n");
    assert_string_equal(run(fixture, "delete-range a"), "OK, 1 key deleted\n");
    assert_string_equal(run(fixture, "delete-range z"), "OK, 0 keys deleted\n");
    assert_string_equal(run(fixture, "list"), "b1\nc\n");
    (void)run(fixture, "put z1 v");
    (void)run(fixture, "put z2 v");
    fake_client_fail(fixture->cli.client, KV_ERR_TIMEOUT, "silence");
    assert_non_null(
        strstr(run(fixture, "delete-range z"), "\n1 key was deleted before the error\n"));
    fake_client_fail(fixture->cli.client, KV_ERR_TIMEOUT, "silence");
    json_t *object = run_json(fixture, "delete-range z");
    assert_false(json_is_true(json_object_get(object, "ok")));
    assert_int_equal(json_integer_value(json_object_get(object, "deleted")), 1);
    json_decref(object);
}

static void long_lists_are_fetched_in_pages(void **state)
{
    struct fixture *fixture = *state;
    enum { COUNT = 2500 };
    for (int i = 0; i < COUNT; i++) {
        char key[32];
        struct kvapp_reply reply;
        (void)snprintf(key, sizeof key, "k%06d", i);
        assert_int_equal(kvapp_put(fixture->cli.client, key, 7, "v", 1, &reply), 0);
    }
    const char *text = run(fixture, "list k");
    for (int i = 0; i < COUNT; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "k%06d\n", i);
        assert_memory_equal(text + (size_t)i * 8, key, 8);
    }
    assert_int_equal(strlen(text), COUNT * 8);
    assert_int_equal(fake_client_pages(fixture->cli.client), 3);
    assert_int_equal(fake_client_limit_max(fixture->cli.client), 1000);
    assert_int_equal(strlen(run(fixture, "list --limit 1001")), 1001 * 8);
    json_t *object = run_json(fixture, "list");
    assert_int_equal(json_array_size(json_object_get(object, "keys")), COUNT);
    assert_int_equal(json_integer_value(json_object_get(object, "count")), COUNT);
    json_decref(object);
}

static void a_list_stops_when_it_cannot_be_printed(void **state)
{
    struct fixture *fixture = *state;
    for (int i = 0; i < 2500; i++) {
        char key[32];
        struct kvapp_reply reply;
        (void)snprintf(key, sizeof key, "k%06d", i);
        assert_int_equal(kvapp_put(fixture->cli.client, key, 7, "v", 1, &reply), 0);
    }
    FILE *full = fopen("/dev/full", "w");
    assert_non_null(full);
    fixture->cli.output.out = full;
    fixture->cli.output.complaints = full;
    struct slice word = slice_of_string("list");
    (void)cli_command_run(&fixture->cli, &word, 1, NULL);
    assert_int_equal(fake_client_pages(fixture->cli.client), 1);
    (void)fclose(full);
}

static bool always(void)
{
    return true;
}

static void ctrl_c_stops_a_list_after_the_current_page(void **state)
{
    struct fixture *fixture = *state;
    for (int i = 0; i < 1500; i++) {
        char key[32];
        struct kvapp_reply reply;
        (void)snprintf(key, sizeof key, "k%06d", i);
        assert_int_equal(kvapp_put(fixture->cli.client, key, 7, "v", 1, &reply), 0);
    }
    fixture->cli.interrupted = always;
    assert_string_equal(run(fixture, "list") + 1000 * 8, "Interrupted\n");
}

static void bytes_are_escaped_unless_asked_for_raw(void **state)
{
    struct fixture *fixture = *state;
    (void)run(fixture, "put \"k\\x00\\xff\" \"a\\n\\\\b\"");
    assert_string_equal(run(fixture, "list"), "k\\x00\\xff\n");
    assert_string_equal(run(fixture, "get \"k\\x00\\xff\""), "a\\x0a\\\\b\n");
    fixture->cli.output.raw = true;
    assert_string_equal(run(fixture, "get \"k\\x00\\xff\""), "a\n\\b\n");
}

static void json_replies_read_back_as_what_was_written(void **state)
{
    struct fixture *fixture = *state;
    json_t *object = run_json(fixture, "put k \"gr\\xc3\\xbc\\xc3\\x9f\\n\"");
    assert_true(json_is_true(json_object_get(object, "ok")));
    assert_string_equal(text_of(object, "key"), "k");
    assert_int_equal(json_integer_value(json_object_get(object, "revision")), 1);
    json_decref(object);
    object = run_json(fixture, "get k");
    assert_string_equal(text_of(object, "value"), "gr\xc3\xbc\xc3\x9f\n");
    json_decref(object);
    object = run_json(fixture, "get nothing");
    assert_true(json_is_false(json_object_get(object, "ok")));
    assert_string_equal(text_of(object, "error"), "not_found");
    assert_string_equal(text_of(object, "message"), "Key not found");
    assert_int_equal(fixture->exit_status, EXIT_NOT);
    json_decref(object);
    object = run_json(fixture, "put-if k 7 x");
    assert_string_equal(text_of(object, "error"), "condition");
    assert_int_equal(json_integer_value(json_object_get(object, "revision")), 1);
    json_decref(object);
    object = run_json(fixture, "delete-range k");
    assert_int_equal(json_integer_value(json_object_get(object, "deleted")), 1);
    json_decref(object);
}

static void json_encodes_non_utf8_bytes_as_base64(void **state)
{
    struct fixture *fixture = *state;
    json_t *object = run_json(fixture, "put \"\\xff\" \"\\x00\\xfe\\xff\\xfd\"");
    assert_string_equal(text_of(object, "key_base64"), "/w==");
    assert_null(json_object_get(object, "key"));
    json_decref(object);
    object = run_json(fixture, "get \"\\xff\"");
    assert_string_equal(text_of(object, "value_base64"), "AP7//Q==");
    json_decref(object);
    json_decref(run_json(fixture, "put a \"\\xff\\xff\\xff\""));
    object = run_json(fixture, "list");
    json_t *keys = json_object_get(object, "keys");
    assert_string_equal(json_string_value(json_array_get(keys, 0)), "a");
    assert_string_equal(text_of(json_array_get(keys, 1), "key_base64"), "/w==");
    json_decref(object);
    object = run_json(fixture, "scan a");
    json_t *item = json_array_get(json_object_get(object, "items"), 0);
    assert_string_equal(text_of(item, "value_base64"), "////");
    assert_int_equal(json_integer_value(json_object_get(item, "revision")), 2);
    json_decref(object);
}

static void json_list_stays_an_object_when_a_page_fails(void **state)
{
    struct fixture *fixture = *state;
    fake_client_fail(fixture->cli.client, KV_ERR_TIMEOUT, "a:1: refused");
    json_t *object = run_json(fixture, "list");
    assert_true(json_is_false(json_object_get(object, "ok")));
    assert_string_equal(text_of(object, "error"), "timeout");
    assert_string_equal(text_of(object, "detail"), "a:1: refused");
    assert_int_equal(json_array_size(json_object_get(object, "keys")), 0);
    assert_int_equal(fixture->exit_status, EXIT_NO_ANSWER);
    json_decref(object);
}

static const struct kvapp_member three[] = {
    {.id = 1, .address = "127.0.0.1:8080", .role = ""},
    {.id = 2,
     .address = "127.0.0.1:8081",
     .reachable = true,
     .role = "follower",
     .term = 6,
     .leader = 1,
     .digest = 0xabc,
     .io_backend = "portable",
     .version = "0.1.0"},
    {.id = 3,
     .address = "127.0.0.1:8082",
     .reachable = true,
     .role = "leader",
     .term = 7,
     .leader = 3,
     .commit_index = 11,
     .applied_index = 10,
     .last_index = 12,
     .digest = 0xfedcba9876543210,
     .key_count = 4,
     .log_syncs = 9,
     .io_backend = "io_uring",
     .version = "0.1.0"},
};

static void status_is_a_table_of_the_members(void **state)
{
    struct fixture *fixture = *state;
    fake_client_set_members(fixture->cli.client, three, 3);
    assert_string_equal(
        run(fixture, "status"),
        "ID  ADDRESS         REACHABLE  ROLE      TERM  LEADER  LAST INDEX  COMMIT  APPLIED  KEYS"
        "  IO        DIGEST\n"
        " 1  127.0.0.1:8080  no         -            -       -           -       -        -     -"
        "  -         -\n"
        " 2  127.0.0.1:8081  yes        follower     6       1           0       0        0     0"
        "  portable  0000000000000abc\n"
        " 3  127.0.0.1:8082  yes        leader       7       3          12      11       10     4"
        "  io_uring  fedcba9876543210\n");
    assert_int_equal(fixture->exit_status, EXIT_DONE);
}

static void status_says_that_the_list_of_servers_is_old(void **state)
{
    struct fixture *fixture = *state;
    struct kvapp_peers peers = {
        .leader = 3,
        .count = 2,
        .at = {{.id = 2, .address = "127.0.0.1:8081"}, {.id = 3, .address = "127.0.0.1:8082"}},
    };
    fake_client_set_members(fixture->cli.client, three, 3);
    fake_client_set_peers(fixture->cli.client, &peers, 0);
    assert_non_null(strstr(run(fixture, "status"),
                           "127.0.0.1:8080 is no longer a member. Update --cluster to: "
                           "2=127.0.0.1:8081,3=127.0.0.1:8082\n"));
    /* The servers have other names among themselves than for this client. */
    peers.at[1] = (struct kvapp_peer){.id = 3, .address = "kv3:8080"};
    fake_client_set_peers(fixture->cli.client, &peers, 0);
    assert_null(strstr(run(fixture, "status"), "no longer"));
}

static void json_status_shows_the_leader_of_the_highest_term(void **state)
{
    struct fixture *fixture = *state;
    fake_client_set_members(fixture->cli.client, three, 3);
    json_t *object = run_json(fixture, "status");
    assert_int_equal(json_integer_value(json_object_get(object, "leader")), 3);
    json_t *members = json_object_get(object, "members");
    assert_int_equal(json_array_size(members), 3);
    json_t *dead = json_array_get(members, 0);
    assert_true(json_is_false(json_object_get(dead, "reachable")));
    assert_true(json_is_null(json_object_get(dead, "role")));
    json_t *leader = json_array_get(members, 2);
    assert_string_equal(text_of(leader, "role"), "leader");
    assert_string_equal(text_of(leader, "digest"), "fedcba9876543210");
    static const struct {
        const char *name;
        int64_t number;
    } numbers[] = {{"id", 3},      {"term", 7},      {"leader", 3},
                   {"commit", 11}, {"applied", 10},  {"last_index", 12},
                   {"keys", 4},    {"log_syncs", 9}, {"log_entries", 0}};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        json_t *number = json_object_get(leader, numbers[i].name);
        assert_true(json_is_integer(number));
        assert_int_equal(json_integer_value(number), numbers[i].number);
    }
    json_decref(object);
}

static void status_fails_if_no_member_replies(void **state)
{
    struct fixture *fixture = *state;
    fake_client_set_members(fixture->cli.client, three, 1);
    json_t *object = run_json(fixture, "status");
    assert_int_equal(fixture->exit_status, EXIT_NO_ANSWER);
    assert_true(json_is_null(json_object_get(object, "leader")));
    json_decref(object);
}

static void help_names_every_command(void **state)
{
    struct fixture *fixture = *state;
    const char *text = run(fixture, "help");
    struct cli_row_command scratch;
    struct cli_row_command other;
    const struct cli_command *command = NULL;
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        assert_non_null(strstr(text, command->name));
        assert_string_equal(cli_command_find(slice_of_string(command->name), &other)->help,
                            command->help);
        char begin[24];
        (void)snprintf(begin, sizeof begin, "%s", command->help);
        assert_true(command->group != NULL || strstr(text, begin) != NULL);
    }
    assert_ptr_equal(cli_command_find(slice_of_string("exit"), &other),
                     cli_command_find(slice_of_string("quit"), &other));
}

static void help_of_one_command_has_its_options(void **state)
{
    struct fixture *fixture = *state;
    assert_string_equal(run(fixture, "help delete"), "Usage: delete <key>\nDelete a key\n");
    assert_non_null(strstr(run(fixture, "help put"), "--ttl MS"));
    assert_non_null(strstr(run(fixture, "help put"), "\n      --if-absent "));
    assert_non_null(strstr(run(fixture, "help member add"), "member add [ID=]HOST:PORT"));
    assert_string_equal(run(fixture, "delete --help"), "Usage: delete <key>\nDelete a key\n");
    assert_int_equal(fixture->exit_status, EXIT_DONE);
    assert_string_equal(run(fixture, "delete k -h"), "Usage: delete <key>\nDelete a key\n");
    assert_non_null(strstr(run(fixture, "help member"), "member replace ID [NEW=]HOST:PORT"));
    json_t *object = run_json(fixture, "help exit");
    assert_string_equal(text_of(object, "command"), "quit");
    json_decref(object);
}

/* A terminal's usual width. */
static void assert_no_line_is_longer_than_80(const char *text)
{
    while (*text != '\0') {
        size_t size = strcspn(text, "\n");
        if (size > 80) {
            print_message("%.*s\n", (int)size, text);
        }
        assert_true(size <= 80);
        text += size;
        text += *text == '\n';
    }
}

static void help_fits_on_a_terminal(void **state)
{
    struct fixture *fixture = *state;
    assert_no_line_is_longer_than_80(run(fixture, "help"));
    struct cli_row_command scratch;
    const struct cli_command *command = NULL;
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        char line[64];
        (void)snprintf(line, sizeof line, "help %s", command->name);
        assert_no_line_is_longer_than_80(run(fixture, line));
    }
}

static void words_of_other_tools_and_typing_mistakes_get_a_suggestion(void **state)
{
    struct fixture *fixture = *state;
    static const struct {
        const char *word;
        const char *end;
    } cases[] = {
        {"gte", "Did you mean 'get'?\n"},
        {"SELCT", "Did you mean 'select'?\n"},
        {"lsit", "Did you mean 'list'?\n"},
        {"dlete", "Did you mean 'delete'?\n"},
        {"stat", "Did you mean 'status'?\n"},
        {"membre", "Did you mean 'member'?\n"},
        {"RM", "Did you mean 'delete <key>'?\n"},
        {"ls", "Did you mean 'list [prefix]'?\n"},
        {"monitor", "use a Redis client: redis-cli -h ::1 -p 7001.\n"},
        {"txn", "Did you mean 'put-if <key> <revision> <value>'?\n"},
        {"members", "Did you mean 'member list'?\n"},
        {"decrement", "Did you mean 'incr <key> -1'?\n"},
        {"kv", "Omit kv: the commands are get, put and so on.\n"},
        {"login", "--user NAME logs in and prompts for the password.\n"},
        {"127.0.0.1:8080", "Put --cluster before a server's address.\n"},
        {"x", "Type 'help' for available commands.\n"},
        {"hest", "Did you mean 'hset'?\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *text = run(fixture, cases[i].word);
        assert_int_equal(fixture->exit_status, EXIT_USAGE);
        assert_true(strlen(text) > strlen(cases[i].end));
        assert_string_equal(text + strlen(text) - strlen(cases[i].end), cases[i].end);
    }
}

static void options_of_other_tools_are_explained(void **state)
{
    struct fixture *fixture = *state;
    static const struct {
        const char *line;
        const char *reply;
    } cases[] = {
        {"get --prefix user:", "Error: unknown option --prefix; 'scan PREFIX' prints the keys that "
                               "begin with PREFIX, and "
                               "their values; delete-range deletes them\n"},
        {"put k v --EX=10",
         "Error: unknown option --EX=10; 'put KEY VALUE --ttl 60s' stores a key that expires\n"},
        {"put k -a", "Error: unknown option -a; --user NAME logs in; the password comes from "
                     "--password-file, from KVAPP_PASSWORD, or from the terminal; put -- before "
                     "arguments that begin with a dash\n"},
        {"put k v -ttl 5", "Error: unknown option -ttl; did you mean --ttl?\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(run(fixture, cases[i].line), cases[i].reply);
        assert_int_equal(fixture->exit_status, EXIT_USAGE);
    }
}

static void outside_the_shell_messages_name_whole_commands(void **state)
{
    struct fixture *fixture = *state;
    fixture->cli.output.program = "kvapp client ";
    assert_string_equal(run(fixture, "add a b"),
                        "Unknown command: add. 'kvapp client help' lists the commands. Did you "
                        "mean 'kvapp client put <key> <value>'?\n");
    assert_string_equal(run(fixture, "get"), "Usage: kvapp client get <key>\n");
    fake_client_fail(fixture->cli.client, KV_ERR_TIMEOUT, "");
    assert_string_equal(run(fixture, "get k"),
                        "Error: the request timed out; check with 'kvapp client status' that a "
                        "majority of the servers is running\n");
    fake_client_doubt(fixture->cli.client, 7, 12);
    assert_non_null(strstr(run(fixture, "put k v"), "\n'kvapp client outcome 7 12' shows"));
}

static void a_pattern_in_place_of_a_prefix_is_explained(void **state)
{
    struct fixture *fixture = *state;
    assert_string_equal(run(fixture, "put user:1 a"), "OK\n");
    assert_string_equal(run(fixture, "list user:*"),
                        "No keys found\n"
                        "The argument is a prefix, not a pattern: omit the *\n");
    assert_string_equal(run(fixture, "list user:"), "user:1\n");
}

static void verbose_output_is_separate_from_the_replies(void **state)
{
    struct fixture *fixture = *state;
    fixture->cli.verbose = true;
    assert_string_equal(run(fixture, "put k v"), "OK\n");
    assert_non_null(strstr(fixture->remarks, "(leader 1, "));
}

static void other_commands_reject_the_options_of_list(void **state)
{
    struct fixture *fixture = *state;
    struct slice words[] = {slice_of_string("get"), slice_of_string("k")};
    struct options options = {0};
    options.values[OPTION_LIMIT].source = OPTION_FROM_COMMAND_LINE;
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    assert_non_null(out);
    fixture->cli.output.out = out;
    fixture->cli.output.complaints = out;
    assert_int_equal(cli_command_run(&fixture->cli, words, 2, &options), EXIT_USAGE);
    (void)fclose(out);
    assert_string_equal(text,
                        "Error: get has no option --limit; it belongs to list, scan, watch\n");
    free(text);
}

/* ---- backup ---- */

static int say_whole(const char *path, struct shard_facts *ret_facts, char *error,
                     size_t error_size)
{
    (void)path;
    (void)error;
    (void)error_size;
    *ret_facts = (struct shard_facts){0};
    return 0;
}

static int say_damaged(const char *path, struct shard_facts *ret_facts, char *error,
                       size_t error_size)
{
    (void)ret_facts;
    (void)snprintf(error, error_size, "%s: damaged", path);
    return KV_ERR_DAMAGED;
}

static const struct backup_functions whole_backups = {.verify = say_whole};
static const struct backup_functions damaged_backups = {.verify = say_damaged};

static void assert_file(const char *path, const char *content)
{
    char found[64] = "";
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    (void)fread(found, 1, sizeof found - 1, file);
    (void)fclose(file);
    assert_string_equal(found, content);
}

static void backup_renames_the_file_once_it_is_verified(void **state)
{
    struct fixture *fixture = *state;
    char folder[] = "/tmp/kvapp-commands-XXXXXX";
    assert_non_null(mkdtemp(folder));
    assert_int_equal(chdir(folder), 0);
    fixture->cli.backups = &whole_backups;
    assert_string_equal(run(fixture, "backup saved"), "OK, 9 bytes, all up to revision 9\n");
    assert_file("saved", "the state");
    assert_int_equal(access("saved.unfinished", F_OK), -1);

    FILE *other = fopen("saved", "w");
    assert_non_null(other);
    (void)fputs("older", other);
    (void)fclose(other);
    assert_string_equal(run(fixture, "backup saved"),
                        "Error: saved already exists; --force overwrites it\n");
    assert_int_equal(fixture->exit_status, EXIT_USAGE);

    fixture->cli.backups = &damaged_backups;
    assert_non_null(strstr(run(fixture, "backup saved --force"), "saved.unfinished: damaged"));
    assert_int_equal(fixture->exit_status, EXIT_NO_ANSWER);
    assert_file("saved", "older");
    assert_int_equal(access("saved.unfinished", F_OK), -1);

    fake_client_fail(fixture->cli.client, KV_ERR_TIMEOUT, "nobody answers");
    assert_non_null(strstr(run(fixture, "backup saved --force"), "nobody answers"));
    assert_file("saved", "older");
    fake_client_fail(fixture->cli.client, 0, "");

    fixture->cli.backups = &whole_backups;
    assert_string_equal(run(fixture, "backup --force saved"),
                        "OK, 9 bytes, all up to revision 9\n");
    assert_file("saved", "the state");
    assert_int_equal(unlink("saved"), 0);
    assert_int_equal(chdir("/"), 0);
    assert_int_equal(rmdir(folder), 0);
}

#define WITH_CLIENT(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CLIENT(replies_are_those_of_the_original_shell),
        WITH_CLIENT(empty_value_is_an_empty_line),
        WITH_CLIENT(wrong_usage_is_explained),
        WITH_CLIENT(errors_say_what_went_wrong_and_what_to_do),
        WITH_CLIENT(a_write_with_unknown_outcome_names_the_commands_to_check_it),
        WITH_CLIENT(each_outcome_of_a_write_has_its_own_text),
        WITH_CLIENT(a_failed_query_for_an_outcome_is_an_error),
        WITH_CLIENT(a_failed_condition_shows_the_present_revision),
        WITH_CLIENT(expire_and_ttl_set_and_show_the_expiry),
        WITH_CLIENT(a_ttl_may_have_a_unit),
        WITH_CLIENT(a_put_if_absent_takes_a_lock_once),
        WITH_CLIENT(incr_and_append_change_the_value_of_a_key),
        WITH_CLIENT(list_start_and_end_limit_the_range),
        WITH_CLIENT(long_lists_are_fetched_in_pages),
        WITH_CLIENT(a_list_stops_when_it_cannot_be_printed),
        WITH_CLIENT(ctrl_c_stops_a_list_after_the_current_page),
        WITH_CLIENT(bytes_are_escaped_unless_asked_for_raw),
        WITH_CLIENT(json_replies_read_back_as_what_was_written),
        WITH_CLIENT(json_encodes_non_utf8_bytes_as_base64),
        WITH_CLIENT(json_list_stays_an_object_when_a_page_fails),
        WITH_CLIENT(status_is_a_table_of_the_members),
        WITH_CLIENT(status_says_that_the_list_of_servers_is_old),
        WITH_CLIENT(json_status_shows_the_leader_of_the_highest_term),
        WITH_CLIENT(status_fails_if_no_member_replies),
        WITH_CLIENT(help_names_every_command),
        WITH_CLIENT(help_of_one_command_has_its_options),
        WITH_CLIENT(help_fits_on_a_terminal),
        WITH_CLIENT(words_of_other_tools_and_typing_mistakes_get_a_suggestion),
        WITH_CLIENT(options_of_other_tools_are_explained),
        WITH_CLIENT(outside_the_shell_messages_name_whole_commands),
        WITH_CLIENT(a_pattern_in_place_of_a_prefix_is_explained),
        WITH_CLIENT(verbose_output_is_separate_from_the_replies),
        WITH_CLIENT(other_commands_reject_the_options_of_list),
        WITH_CLIENT(backup_renames_the_file_once_it_is_verified),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
