/* The table of Redis's commands: the rows, finding them, the errors of redis-server 7.0.15, and
 * COMMAND. */
#include "redis/state/handlers.h"

#include "all_rows.h"
#include "base/slots.h"
#include "store/users/command_set.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { WORDS_MAX = 16 };

/* A request of C strings. */
struct typed {
    struct slice words[WORDS_MAX];
    struct resp_request request;
};

static void type_words(struct typed *typed, const char *const *words)
{
    typed->request = (struct resp_request){.arguments = typed->words, .count = 0};
    while (words[typed->request.count] != NULL) {
        assert_true(typed->request.count < WORDS_MAX);
        typed->words[typed->request.count] = slice_of_string(words[typed->request.count]);
        typed->request.count++;
    }
}

/* Reads words with one blank between them. */
static void type_line(struct typed *typed, const char *line)
{
    typed->request = (struct resp_request){.arguments = typed->words, .count = 0};
    for (const char *at = line; *at != '\0'; at += *at == ' ') {
        assert_true(typed->request.count < WORDS_MAX);
        size_t size = strcspn(at, " ");
        typed->words[typed->request.count++] = slice_of(at, size);
        at += size;
    }
}

static const struct command_row *find_line(const char *line)
{
    struct typed typed;
    type_line(&typed, line);
    return redis_find(all_rows(), &typed.request);
}

/* ---- the rows ---- */

static bool has_category(const struct command_row *row, const char *category)
{
    const int number = access_category_named(slice_of_string(category));
    assert_int_not_equal(number, ACCESS_NONE);
    return (access_categories(row) >> number & 1) != 0;
}

static void every_row_is_complete(void **state)
{
    (void)state;
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(all_rows(), i)) != NULL; i++) {
        assert_int_not_equal(row->arity, 0);
        const char *const texts[] = {row->name, row->group, row->since, row->complexity,
                                     row->summary};
        for (size_t n = 0; n < sizeof texts / sizeof texts[0]; n++) {
            assert_non_null(texts[n]);
            assert_true(strlen(texts[n]) > 0);
        }
    }
}

static void a_row_is_for_the_store_or_for_the_connection(void **state)
{
    (void)state;
    bool seen[REDIS_ID_COUNT] = {false};
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(all_rows(), i)) != NULL; i++) {
        bool has_id = redis_id(row) != REDIS_FOR_STORE;
        const bool is_older = row->translate != NULL && row->render != NULL;
        assert_int_equal((row->execute != NULL || is_older) + has_id, 1);
        const enum redis_id id = redis_id(row);
        const struct redis_handler *handler = row->redis;
        assert_true(id != REDIS_OTHER || (row->flags & ROW_CONTAINER) != 0 ||
                    handler->execute != NULL || handler->describe != NULL ||
                    handler->refusal != NULL);
        assert_false(has_id && id != REDIS_OTHER && seen[id]);
        seen[redis_id(row)] = true;
    }
    for (size_t id = 0; id < REDIS_ID_COUNT; id++) {
        assert_true(seen[id]);
    }
}

static void a_row_does_not_contradict_itself(void **state)
{
    (void)state;
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(all_rows(), i)) != NULL; i++) {
        /* Those who may write keys must not be allowed to change users by that. */
        if ((row->flags & ROW_CHANGES_USERS) != 0) {
            assert_false(has_category(row, "write"));
        }
        assert_false((row->flags & ROW_WRITES) != 0 && (row->flags & ROW_READS) != 0);
        if (row->flags & ROW_DENYOOM) {
            assert_true(row->flags & ROW_WRITES);
        }
        const struct fixed_keys keys = command_row_fixed_keys(row);
        if (keys.first == 0) {
            assert_int_equal(keys.last, 0);
            assert_int_equal(keys.step, 0);
        } else {
            /* The smallest request has the first key and the last one. */
            const bool may_be_left_out = row->arity < 0 && keys.last < 0;
            assert_true(keys.first < abs(row->arity) + may_be_left_out);
            assert_true(keys.last < abs(row->arity));
            assert_true(keys.last < 0 || keys.last >= keys.first);
            assert_true(keys.step >= 1);
        }
        if ((row->flags & ROW_CONTAINER) != 0) {
            assert_int_equal(keys.first, 0);
        }
        if (row->arity > 0) {
            int words_of_name = strchr(row->name, '|') != NULL ? 2 : 1;
            assert_int_equal(row->syntax != NULL, row->arity > words_of_name);
        }
    }
}

/* ---- finding ---- */

static void every_command_is_found_in_any_case(void **state)
{
    (void)state;
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(all_rows(), i)) != NULL; i++) {
        for (int round = 0; round < 3; round++) {
            char line[64];
            snprintf(line, sizeof line, "%s", row->name);
            for (size_t at = 0; line[at] != '\0'; at++) {
                bool upper = round == 1 || (round == 2 && at % 2 == 0);
                line[at] = (char)(upper ? toupper((unsigned char)line[at]) : line[at]);
            }
            assert_ptr_equal(redis_find_name(all_rows(), slice_of_string(line)), row);
            char *bar = strchr(line, '|');
            if (bar != NULL) {
                *bar = ' ';
            }
            assert_ptr_equal(find_line(line), row);
        }
    }
}

static void a_container_finds_its_subcommand_or_itself(void **state)
{
    (void)state;
    assert_string_equal(find_line("client")->name, "client");
    assert_string_equal(find_line("client list more")->name, "client|list");
    assert_string_equal(find_line("Sentinel Get-Master-Addr-By-Name x")->name,
                        "sentinel|get-master-addr-by-name");
    assert_string_equal(find_line("memory usage key")->name, "memory|usage");
    assert_null(find_line("client nosuch"));
    /* For all other commands the second word is only an argument. */
    assert_string_equal(find_line("get list")->name, "get");
}

static void unknown_names_are_not_found(void **state)
{
    (void)state;
    const char *const lines[] = {"ge",
                                 "gett",
                                 "nosuch",
                                 "client|list",
                                 "|",
                                 "client|",
                                 "CLIENT list|",
                                 "client x|list",
                                 "kv_fence",
                                 "get|",
                                 "client client|list"};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        assert_null(find_line(lines[i]));
    }
    assert_null(redis_find_name(all_rows(), slice_of(NULL, 0)));
    assert_null(redis_find_name(all_rows(), slice_of("get\0", 4)));
    char name[256];
    memset(name, 'g', sizeof name);
    for (size_t size = 0; size < sizeof name; size++) {
        struct slice words[] = {slice_of("client", 6), slice_of(name, size)};
        assert_null(
            redis_find(all_rows(), &(struct resp_request){.arguments = words + 1, .count = 1}));
        assert_null(redis_find(all_rows(), &(struct resp_request){.arguments = words, .count = 2}));
    }
    assert_null(redis_find(all_rows(), &(struct resp_request){.arguments = NULL, .count = 0}));
}

/* ---- errors ---- */

#define TEN "0123456789"
#define HUNDRED TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN

static void wrong_requests_get_the_errors_of_redis(void **state)
{
    (void)state;
    static const struct {
        const char *words[WORDS_MAX];
        const char *error;
    } cases[] = {
        {{"foo"}, "ERR unknown command 'foo', with args beginning with: "},
        {{"Foo", "a", "b"}, "ERR unknown command 'Foo', with args beginning with: 'a' 'b' "},
        {{"", ""}, "ERR unknown command '', with args beginning with: '' "},
        {{"a\r\nb", "\n"}, "ERR unknown command 'a  b', with args beginning with: ' ' "},
        {{"%s", "%n"}, "ERR unknown command '%s', with args beginning with: '%n' "},
        {{"client|list"}, "ERR unknown command 'client|list', with args beginning with: "},
        /* The error has at most 128 bytes of the name, and 128 bytes of the arguments without the
         * quotes of the last one. */
        {{HUNDRED HUNDRED},
         "ERR unknown command '" HUNDRED TEN TEN "01234567', with args beginning with: "},
        {{"foo", HUNDRED HUNDRED, "b"},
         "ERR unknown command 'foo', with args beginning with: '" HUNDRED TEN TEN "01234567' "},
        {{"foo", HUNDRED, HUNDRED, "c"},
         "ERR unknown command 'foo', with args beginning with: '" HUNDRED "' '" TEN TEN "01234' "},
        {{"get"}, "ERR wrong number of arguments for 'get' command"},
        {{"GET", "a", "b"}, "ERR wrong number of arguments for 'get' command"},
        {{"set", "a"}, "ERR wrong number of arguments for 'set' command"},
        {{"client"}, "ERR wrong number of arguments for 'client' command"},
        {{"client", "id", "x"}, "ERR wrong number of arguments for 'client|id' command"},
        {{"config", "help", "x"}, "ERR wrong number of arguments for 'config|help' command"},
        {{"Memory", "Usage"}, "ERR wrong number of arguments for 'memory|usage' command"},
        {{"Client", "x"}, "ERR unknown subcommand 'x'. Try CLIENT HELP."},
        {{"config", "\r\n", "y"}, "ERR unknown subcommand '  '. Try CONFIG HELP."},
        {{"cluster", HUNDRED HUNDRED},
         "ERR unknown subcommand '" HUNDRED TEN TEN "01234567'. Try CLUSTER HELP."},
        {{"exec", "x"},
         "EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' "
         "command"},
    };
    struct buf out = {0};
    struct resp_writer writer = {.out = &out, .version = 2};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct typed typed;
        type_words(&typed, cases[i].words);
        assert_false(redis_check(all_rows(), redis_find(all_rows(), &typed.request), &typed.request,
                                 &writer));
        buf_put_u8(&out, 0);
        char expected[512];
        snprintf(expected, sizeof expected, "-%s\r\n", cases[i].error);
        assert_string_equal((const char *)out.data, expected);
        buf_clear(&out);
    }
    buf_done(&out);
}

static void right_requests_pass(void **state)
{
    (void)state;
    const char *const lines[] = {"get a",
                                 "set a b",
                                 "set a b ex 5",
                                 "mget a b c",
                                 "ping",
                                 "ping x",
                                 "command",
                                 "client list",
                                 "config get save",
                                 "exec",
                                 "client list type normal"};
    struct buf out = {0};
    struct resp_writer writer = {.out = &out, .version = 2};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        struct typed typed;
        type_line(&typed, lines[i]);
        assert_true(redis_check(all_rows(), redis_find(all_rows(), &typed.request), &typed.request,
                                &writer));
        assert_int_equal(out.size, 0);
    }
    buf_done(&out);
}

/* ---- keys and slots ---- */

static void keys_are_found_among_the_arguments(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        size_t places[4];
        size_t count;
    } cases[] = {
        {"get a", {1}, 1},
        {"set a b ex 5", {1}, 1},
        {"mget a b c", {1, 2, 3}, 3},
        {"mset a 1 b 2", {1, 3}, 2},
        {"mset a 1 b", {1, 3}, 2},
        {"copy a b replace", {1, 2}, 2},
        {"memory usage a samples 5", {2}, 1},
        {"watch a", {1}, 1},
        {"kv.fence a 5", {1}, 1},
        {"ping a", {0}, 0},
        {"scan 0", {0}, 0},
        /* The number of arguments is wrong. */
        {"get", {0}, 0},
        {"copy a", {0}, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct typed typed;
        type_line(&typed, cases[i].line);
        size_t places[WORDS_MAX];
        const struct command_row *row = redis_find(all_rows(), &typed.request);
        assert_int_equal(redis_keys(row, &typed.request, places, WORDS_MAX), cases[i].count);
        for (size_t n = 0; n < cases[i].count; n++) {
            assert_int_equal(places[n], cases[i].places[n]);
        }
        size_t fewer = cases[i].count > 0 ? cases[i].count - 1 : 0;
        assert_int_equal(redis_keys(row, &typed.request, places, fewer), fewer);
    }
}

static void slots_are_those_of_redis_cluster(void **state)
{
    (void)state;
    static const struct {
        const char *key;
        unsigned slot;
    } cases[] = {
        {"", 0},
        {"123456789", 0x31c3},
        {"foo", 12182},
        {"{foo}", 12182},
        {"a{foo}b{bar}", 12182},
        {"{user1000}.following", 3443},
        {"{user1000}.followers", 3443},
        {"user1000", 3443},
        /* With nothing between the braces, or with one brace, the whole key counts. */
        {"foo{}{bar}", 8363},
        {"foo{{bar}}zap", 4015},
        {"{bar", 4015},
        {"}foo{", 8453},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(key_slot(slice_of_string(cases[i].key)), cases[i].slot);
    }
}

/* ---- COMMAND ---- */

static void describe(struct buf *out, unsigned version, const char *line)
{
    struct typed typed;
    type_line(&typed, line);
    struct resp_writer writer = {.out = out, .version = version};
    const struct command_row *row = redis_find(all_rows(), &typed.request);
    assert_true(redis_check(all_rows(), row, &typed.request, &writer));
    buf_clear(out);
    row->redis->describe(all_rows(), &typed.request, &writer);
    buf_put_u8(out, 0);
}

static void command_info_looks_as_in_redis(void **state)
{
    (void)state;
    struct buf out = {0};
    describe(&out, 2, "COMMAND INFO get nosuch");
    assert_string_equal(
        (const char *)out.data,
        "*2\r\n*10\r\n$3\r\nget\r\n:2\r\n*2\r\n+readonly\r\n+fast\r\n:1\r\n:1\r\n:1\r\n"
        "*3\r\n+@read\r\n+@string\r\n+@fast\r\n*0\r\n"
        "*1\r\n*6\r\n$5\r\nflags\r\n*2\r\n+RO\r\n+access\r\n"
        "$12\r\nbegin_search\r\n*4\r\n$4\r\ntype\r\n$5\r\nindex\r\n$4\r\nspec\r\n"
        "*2\r\n$5\r\nindex\r\n:1\r\n"
        "$9\r\nfind_keys\r\n*4\r\n$4\r\ntype\r\n$5\r\nrange\r\n$4\r\nspec\r\n"
        "*6\r\n$7\r\nlastkey\r\n:0\r\n$7\r\nkeystep\r\n:1\r\n$5\r\nlimit\r\n:0\r\n"
        "*0\r\n$-1\r\n");
    describe(&out, 3, "COMMAND INFO get nosuch");
    assert_string_equal(
        (const char *)out.data,
        "*2\r\n*10\r\n$3\r\nget\r\n:2\r\n~2\r\n+readonly\r\n+fast\r\n:1\r\n:1\r\n:1\r\n"
        "~3\r\n+@read\r\n+@string\r\n+@fast\r\n~0\r\n"
        "~1\r\n%3\r\n$5\r\nflags\r\n~2\r\n+RO\r\n+access\r\n"
        "$12\r\nbegin_search\r\n%2\r\n$4\r\ntype\r\n$5\r\nindex\r\n$4\r\nspec\r\n"
        "%1\r\n$5\r\nindex\r\n:1\r\n"
        "$9\r\nfind_keys\r\n%2\r\n$4\r\ntype\r\n$5\r\nrange\r\n$4\r\nspec\r\n"
        "%3\r\n$7\r\nlastkey\r\n:0\r\n$7\r\nkeystep\r\n:1\r\n$5\r\nlimit\r\n:0\r\n"
        "~0\r\n_\r\n");
    buf_done(&out);
}

/* Returns the number of elements of the first value, which has this type. */
static long count_of(const struct buf *out, char type)
{
    assert_int_equal(out->data[0], type);
    return strtol((const char *)out->data + 1, NULL, 10);
}

static void command_describes_every_command(void **state)
{
    (void)state;
    struct buf out = {0};
    int rows = 0;
    int commands = 0;
    const struct command_row *row;
    for (; (row = redis_row(all_rows(), (size_t)rows)) != NULL; rows++) {
        commands += strchr(row->name, '|') == NULL;
    }
    describe(&out, 2, "command count");
    assert_int_equal(count_of(&out, ':'), commands);
    describe(&out, 2, "command");
    assert_int_equal(count_of(&out, '*'), commands);
    describe(&out, 2, "command info");
    assert_int_equal(count_of(&out, '*'), commands);
    describe(&out, 2, "command docs");
    assert_int_equal(count_of(&out, '*'), 2 * commands);
    describe(&out, 3, "command docs");
    assert_int_equal(count_of(&out, '%'), commands);
    for (size_t i = 0; (row = redis_row(all_rows(), i)) != NULL; i++) {
        char name[64];
        snprintf(name, sizeof name, "$%zu\r\n%s\r\n", strlen(row->name), row->name);
        assert_non_null(strstr((const char *)out.data, name));
        assert_non_null(strstr((const char *)out.data, row->summary));
    }
    describe(&out, 3, "command list");
    assert_int_equal(count_of(&out, '*'), rows);
    buf_done(&out);
}

static void command_docs_omits_unknown_commands(void **state)
{
    (void)state;
    struct buf out = {0};
    describe(&out, 3, "command docs nosuch KV.Revision nosuch");
    assert_string_equal(
        (const char *)out.data,
        "%1\r\n$11\r\nkv.revision\r\n%5\r\n"
        "$7\r\nsummary\r\n$47\r\nReturns the revision of the last write to a key\r\n"
        "$5\r\nsince\r\n$3\r\n0.1\r\n$5\r\ngroup\r\n$7\r\ngeneric\r\n"
        "$10\r\ncomplexity\r\n$4\r\nO(1)\r\n"
        "$9\r\narguments\r\n*1\r\n%3\r\n$4\r\nname\r\n$3\r\nkey\r\n"
        "$4\r\ntype\r\n$3\r\nkey\r\n$14\r\nkey_spec_index\r\n:0\r\n");
    buf_done(&out);
}

static void every_container_has_help(void **state)
{
    (void)state;
    struct buf out = {0};
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(all_rows(), i)) != NULL; i++) {
        if ((row->flags & ROW_CONTAINER) != 0) {
            char line[64];
            snprintf(line, sizeof line, "%s Help", row->name);
            describe(&out, 2, line);
            assert_true(count_of(&out, '*') >= 3);
        }
    }
    describe(&out, 2, "module help");
    assert_string_equal((const char *)out.data, "*5\r\n+MODULE and one of these:\r\n+LIST\r\n"
                                                "+    Lists the built-in modules\r\n"
                                                "+HELP\r\n+    Lists the subcommands\r\n");
    buf_done(&out);
}

static void command_list_and_getkeys_answer_as_redis(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        const char *reply;
    } cases[] = {
        {"command list x", "-ERR syntax error\r\n"},
        {"command list filterby aclcat", "-ERR syntax error\r\n"},
        {"command list filterby x y", "-ERR syntax error\r\n"},
        {"command list filterby module x", "*0\r\n"},
        {"command list filterby aclcat nosuch", "*0\r\n"},
        {"command list filterby aclcat @read", "*0\r\n"},
        {"command list filterby aclcat rea", "*0\r\n"},
        {"Command List FilterBy AclCat Transaction",
         "*6\r\n$7\r\ndiscard\r\n$4\r\nexec\r\n$8\r\nkv.fence\r\n$5\r\nmulti\r\n"
         "$7\r\nunwatch\r\n$5\r\nwatch\r\n"},
        {"command list filterby pattern GET", "*1\r\n$3\r\nget\r\n"},
        {"command list filterby pattern ge", "*0\r\n"},
        {"command list filterby pattern M?ET*",
         "*4\r\n$4\r\nmget\r\n$4\r\nmset\r\n$6\r\nmsetex\r\n$6\r\nmsetnx\r\n"},
        {"command getkeys mset a 1 b 2", "*2\r\n$1\r\na\r\n$1\r\nb\r\n"},
        {"command getkeys memory usage a", "*1\r\n$1\r\na\r\n"},
        {"command getkeys nosuch a", "-ERR Invalid command specified\r\n"},
        {"command getkeys client nosuch", "-ERR Invalid command specified\r\n"},
        {"command getkeys ping a", "-ERR The command has no key arguments\r\n"},
        {"command getkeys get a b", "-ERR Invalid number of arguments specified for command\r\n"},
    };
    struct buf out = {0};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        describe(&out, 2, cases[i].line);
        assert_string_equal((const char *)out.data, cases[i].reply);
    }
    buf_done(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_row_is_complete),
        cmocka_unit_test(a_row_is_for_the_store_or_for_the_connection),
        cmocka_unit_test(a_row_does_not_contradict_itself),
        cmocka_unit_test(every_command_is_found_in_any_case),
        cmocka_unit_test(a_container_finds_its_subcommand_or_itself),
        cmocka_unit_test(unknown_names_are_not_found),
        cmocka_unit_test(wrong_requests_get_the_errors_of_redis),
        cmocka_unit_test(right_requests_pass),
        cmocka_unit_test(keys_are_found_among_the_arguments),
        cmocka_unit_test(slots_are_those_of_redis_cluster),
        cmocka_unit_test(command_info_looks_as_in_redis),
        cmocka_unit_test(command_describes_every_command),
        cmocka_unit_test(command_docs_omits_unknown_commands),
        cmocka_unit_test(every_container_has_help),
        cmocka_unit_test(command_list_and_getkeys_answer_as_redis),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
