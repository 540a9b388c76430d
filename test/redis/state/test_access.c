/* Users: their rules, how these are written, and what they allow. */
#include "all_rows.h"
#include "base/prng.h"
#include "store/commands/command_table.h"
#include "store/users/accounts.h"
#include "store/users/check.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { WORDS_MAX = 16, TURNS = 4000 };

/* Splits a line at its blanks. */
static size_t split(const char *line, struct slice words[WORDS_MAX])
{
    size_t count = 0;
    for (const char *at = line; *at != '\0'; at += *at == ' ') {
        const size_t size = strcspn(at, " ");
        assert_true(count < WORDS_MAX);
        words[count++] = slice_of(at, size);
        at += size;
    }
    return count;
}

/* Applies the rules of a line as ACL SETUSER does. Returns the first error. */
static enum access_error set(struct user *user, const char *line,
                             const struct access_commands *commands)
{
    struct slice words[WORDS_MAX];
    struct buf prepared = {0};
    size_t open;
    const size_t count = split(line, words);
    assert_true(user_prepare_rules(words, count, &prepared, &open));
    enum access_error error = ACCESS_OK;
    struct reader rules = reader_of(buf_slice(&prepared));
    while (rules.left > 0 && error == ACCESS_OK) {
        error = user_apply(user, reader_sized(&rules), commands);
    }
    buf_done(&prepared);
    return error;
}

static char *text_of(const struct user *user, const struct access_commands *commands)
{
    struct buf text = {0};
    user_put_rules(user, commands, &text);
    buf_put_u8(&text, 0);
    return (char *)text.data;
}

/* ---- commands ---- */

/* The categories of a row follow from its flags and its group. */
static void commands_have_the_categories_that_they_have_in_redis(void **state)
{
    (void)state;
    struct access_commands *redis = calloc(1, sizeof *redis);
    assert_non_null(redis);
    access_commands_add_redis(redis);
    size_t compared = 0;
    for (size_t i = 0; i < redis->count; i++) {
        const char *name = redis->all[i].name;
        const struct command_row *row = redis_find_name(all_rows(), slice_of_string(name));
        if (row != NULL && access_categories(row) != redis->all[i].categories) {
            fail_msg("%s has other categories in Redis", name);
        }
        compared += row != NULL;
    }
    assert_true(compared > 0);
    free(redis);
}

static void a_command_with_a_row_is_not_one_that_only_redis_has(void **state)
{
    const struct access_commands *commands = *state;
    for (size_t i = 0; i < commands->count; i++) {
        const char *name = commands->all[i].name;
        const struct command_row *row = redis_find_name(all_rows(), slice_of_string(name));
        assert_int_equal(commands->all[i].is_in_kvapp, row != NULL);
        assert_true(i == 0 || strcmp(commands->all[i - 1].name, name) < 0);
    }
}

/* ---- descriptions ---- */

static void a_user_is_described_as_redis_does(void **state)
{
    struct access_commands *commands = *state;
    static const struct {
        const char *rules;
        const char *text;
    } cases[] = {
        {"", "off resetchannels -@all"},
        {"on nopass ~* &* +@all", "on nopass ~* &* +@all"},
        {"on allkeys allchannels allcommands", "on ~* &* +@all"},
        {"reset", "off sanitize-payload resetchannels -@all"},
        {"on >secret", "on #2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b "
                       "resetchannels -@all"},
        {"on >secret nopass", "on nopass resetchannels -@all"},
        {"on >secret <secret", "on resetchannels -@all"},
        {"+GET +set", "off resetchannels -@all +get +set"},
        {"+@all -get", "off resetchannels +@all -get"},
        {"+@hash", "off resetchannels -@all +@hash"},
        {"+@read -get", "off resetchannels -@all +@read -get"},
        {"+@json", "off resetchannels -@all +@json"},
        {"+@search -ft.drop", "off resetchannels -@all +@search -ft.drop"},
        {"+@all -@bloom +bf.exists", "off resetchannels +@all -@bloom +bf.exists"},
        {"+@read +json.set", "off resetchannels -@all +@read +json.set"},
        {"+client|list +select|0", "off resetchannels -@all +client|list +select|0"},
        {"+client -client|list", "off resetchannels -@all +client -client|list"},
        {"~a %R~b %w~c %R~d %W~d &x", "off ~a %R~b %W~c ~d resetchannels &x -@all"},
        {"~a (~b +get) (~c", NULL},
        {"~a (~b +get) ( ~c +@all )",
         "off ~a resetchannels -@all (~b resetchannels -@all +get) (~c resetchannels +@all)"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct user *user = user_new();
        if (cases[i].text == NULL) {
            struct slice words[WORDS_MAX];
            struct buf prepared = {0};
            size_t open;
            const size_t count = split(cases[i].rules, words);
            assert_false(user_prepare_rules(words, count, &prepared, &open));
            assert_int_equal(open, count - 1);
            buf_done(&prepared);
        } else {
            assert_int_equal(set(user, cases[i].rules, commands), ACCESS_OK);
            char *text = text_of(user, commands);
            assert_string_equal(text, cases[i].text);
            free(text);
        }
        user_free(user);
    }
}

static void a_wrong_rule_is_an_error(void **state)
{
    struct access_commands *commands = *state;
    static const struct {
        const char *rules;
        enum access_error error;
    } cases[] = {
        {"x", ACCESS_SYNTAX},
        {"%X~a", ACCESS_SYNTAX},
        {"%RR~a", ACCESS_SYNTAX},
        {"%~a", ACCESS_SYNTAX},
        {"+nosuch", ACCESS_UNKNOWN_COMMAND},
        {"-nosuch", ACCESS_UNKNOWN_COMMAND},
        {"+@nosuch", ACCESS_UNKNOWN_COMMAND},
        {"+client|nosuch", ACCESS_UNKNOWN_COMMAND},
        {"+client|list|x", ACCESS_HAS_SUBCOMMAND},
        {"+select|", ACCESS_SYNTAX},
        {"-select|0", ACCESS_UNKNOWN_COMMAND},
        {"#123", ACCESS_BAD_HASH},
        {"<secret", ACCESS_NO_SUCH_PASSWORD},
        {"allkeys ~a", ACCESS_HAS_ALL_KEYS},
        {"&* &a", ACCESS_HAS_ALL_CHANNELS},
        {"(x)", ACCESS_SYNTAX},
        {"(on)", ACCESS_SYNTAX},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct user *user = user_new();
        print_message("# %s\n", cases[i].rules);
        assert_int_equal(set(user, cases[i].rules, commands), cases[i].error);
        assert_int_equal(user->selector_count, 1);
        user_free(user);
    }
}

/* ---- random users ---- */

static uint64_t below(struct prng *random, uint64_t end)
{
    return prng_between(random, 0, end - 1);
}

static void put_random_rule(struct prng *random, const struct access_commands *commands,
                            char rule[64])
{
    static const char *const words[] = {
        "on",
        "off",
        "nopass",
        "resetpass",
        "sanitize-payload",
        "resetkeys",
        "allkeys",
        "resetchannels",
        "allchannels",
        "~a*",
        "%R~b",
        "%W~b",
        "%RW~c?",
        "&x",
        "&y*",
        ">one",
        ">two",
        "<one",
        "+select|0",
        "+select|1",
        "+get|x",
        "-@all",
        "+@all",
        "reset",
        "clearselectors",
        "(~q +get)",
        "(%R~r +@read",
        "+client|id)",
        "",
        "skip-sanitize-payload",
    };
    const char sign = below(random, 3) == 0 ? '-' : '+';
    switch (below(random, 3)) {
    case 0: {
        size_t categories = 0;
        while (access_category_name(categories) != NULL) {
            categories++;
        }
        (void)snprintf(rule, 64, "%c@%s", sign,
                       access_category_name((size_t)below(random, categories)));
        return;
    }
    case 1:
        (void)snprintf(rule, 64, "%c%s", sign, commands->all[below(random, commands->count)].name);
        return;
    default:
        (void)snprintf(rule, 64, "%s", words[below(random, sizeof words / sizeof words[0])]);
        return;
    }
}

static struct user *random_user(struct prng *random, const struct access_commands *commands)
{
    struct user *user = user_new();
    for (uint64_t left = below(random, 12); left > 0; left--) {
        char rule[64];
        put_random_rule(random, commands, rule);
        if (strchr(rule, '(') == NULL && strchr(rule, ')') == NULL) {
            (void)set(user, rule, commands); /* Some rules are wrong then. */
        } else if (rule[0] == '(') {
            (void)set(user, "(%R~r* +@read -get +client|id)", commands);
        }
    }
    return user;
}

/* Whether the user that a text describes is the same. */
static void assert_describes(const char *text, const struct user *user,
                             const struct access_commands *commands)
{
    struct user *other = user_from_text(slice_of_string(text));
    user_compile(other, commands);
    char *wanted = text_of(user, commands);
    char *found = text_of(other, commands);
    assert_string_equal(found, wanted);
    assert_int_equal(other->selector_count, user->selector_count);
    for (size_t i = 0; i < user->selector_count; i++) {
        assert_memory_equal(&other->selectors[i].allowed, &user->selectors[i].allowed,
                            sizeof user->selectors[i].allowed);
    }
    free(wanted);
    free(found);
    user_free(other);
}

static void a_description_makes_the_same_user(void **state)
{
    struct access_commands *commands = *state;
    struct prng random;
    const uint64_t seed = 20261220;
    print_message("# seed %llu\n", (unsigned long long)seed);
    prng_init(&random, seed);
    for (int turn = 0; turn < TURNS; turn++) {
        struct user *user = random_user(&random, commands);
        char *kept = text_of(user, NULL);
        char *listed = text_of(user, commands);
        assert_describes(kept, user, commands);
        assert_describes(listed, user, commands);
        free(kept);
        free(listed);
        user_free(user);
    }
}

/* Rules of a snapshot or of a client may be any bytes. */
static void any_bytes_make_a_user_that_can_be_written(void **state)
{
    struct access_commands *commands = *state;
    static const char letters[] = "+-@~%RW&()#!>< |*aget0\0\xff";
    struct prng random;
    prng_init(&random, 7);
    for (int turn = 0; turn < TURNS; turn++) {
        uint8_t bytes[40];
        const size_t size = (size_t)below(&random, sizeof bytes);
        for (size_t i = 0; i < size; i++) {
            bytes[i] = (uint8_t)letters[below(&random, sizeof letters - 1)];
        }
        struct user *user = user_from_text(slice_of(bytes, size));
        (void)user_apply(user, slice_of(bytes, size), commands);
        user_compile(user, commands);
        char *text = text_of(user, commands);
        assert_describes(text, user, commands);
        free(text);
        user_free(user);
    }
}

/* ---- checks ---- */

static enum access_result may(const struct access_commands *commands, const char *rules,
                              const char *line, size_t *ret_place)
{
    struct slice words[WORDS_MAX];
    const struct resp_request typed = {.arguments = words, .count = split(line, words)};
    const struct access_request request = {
        .row = redis_find(all_rows(), &typed),
        .arguments = words,
        .count = typed.count,
        .keys = redis_key_places(redis_find(all_rows(), &typed), &typed),
    };
    struct user *user = user_new();
    assert_int_equal(set(user, rules, commands), ACCESS_OK);
    const enum access_result result = user_check(user, commands, &request, ret_place);
    user_free(user);
    return result;
}

static void a_request_needs_its_command_keys_and_channels(void **state)
{
    struct access_commands *commands = *state;
    static const struct {
        const char *rules;
        const char *request;
        enum access_result result;
        size_t place;
    } cases[] = {
        {"+@all", "PING", USER_MAY, 0},
        {"~*", "GET a", USER_LACKS_COMMAND, 0},
        {"", "AUTH x", USER_MAY, 0},
        {"+get", "GET a", USER_LACKS_KEY, 1},
        {"+get ~a*", "GET ab", USER_MAY, 0},
        {"+get %R~a", "GET a", USER_MAY, 0},
        {"+get %W~a", "GET a", USER_LACKS_KEY, 1},
        {"+set %W~a", "SET a v", USER_MAY, 0},
        {"+set %W~a", "SET a v GET", USER_LACKS_KEY, 1},
        {"+set ~a", "SET a v GET", USER_MAY, 0},
        {"+incr %W~a", "INCR a", USER_LACKS_KEY, 1},
        {"+exists %W~a", "EXISTS a", USER_MAY, 0},
        {"+copy %R~a %W~b", "COPY a b", USER_MAY, 0},
        {"+copy %R~a %W~b", "COPY b a", USER_LACKS_KEY, 1},
        {"+zunionstore %R~a %W~b", "ZUNIONSTORE b 2 a a", USER_MAY, 0},
        {"+zunionstore %R~a %W~b", "ZUNIONSTORE b 2 a b", USER_LACKS_KEY, 4},
        {"+sort %R~a %W~b", "SORT a STORE b", USER_MAY, 0},
        {"+mget ~a ~b", "MGET a b c", USER_LACKS_KEY, 3},
        {"+select|1", "SELECT 1", USER_MAY, 0},
        {"+select|1", "SELECT 2", USER_LACKS_COMMAND, 0},
        {"+client|list", "CLIENT LIST", USER_MAY, 0},
        {"+client|list", "CLIENT ID", USER_LACKS_COMMAND, 0},
        {"+publish", "PUBLISH x m", USER_LACKS_CHANNEL, 1},
        {"+publish &x", "PUBLISH x m", USER_MAY, 0},
        {"+spublish &x", "SPUBLISH x m", USER_MAY, 0},
        {"+subscribe &x*", "SUBSCRIBE x1 y", USER_LACKS_CHANNEL, 2},
        {"+psubscribe &x*", "PSUBSCRIBE x*", USER_MAY, 0},
        {"+psubscribe &x*", "PSUBSCRIBE x1", USER_LACKS_CHANNEL, 1},
        {"+unsubscribe", "UNSUBSCRIBE x", USER_MAY, 0},
        {"+get ~a (+set ~b)", "SET b v", USER_MAY, 0},
        {"+get ~a (+set ~b)", "SET a v", USER_LACKS_KEY, 1},
        {"+get ~a (+set ~b)", "DEL a", USER_LACKS_COMMAND, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        size_t place = 99;
        print_message("# %s: %s\n", cases[i].rules, cases[i].request);
        assert_int_equal(may(commands, cases[i].rules, cases[i].request, &place), cases[i].result);
        assert_int_equal(cases[i].result == USER_MAY ? 0 : place, cases[i].place);
    }
}

static void only_a_user_without_limits_may_do_everything(void **state)
{
    struct access_commands *commands = *state;
    struct user *user = user_from_text(slice_of_string(user_default_rules));
    user_compile(user, commands);
    assert_true(user_may_do_everything(user, commands));
    static const char *const limits[] = {"-get", "resetkeys", "resetchannels"};
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
        struct user *limited = user_copy(user);
        assert_int_equal(set(limited, limits[i], commands), ACCESS_OK);
        assert_false(user_may_do_everything(limited, commands));
        user_free(limited);
    }
    user_free(user);
}

static void a_password_is_right_or_wrong(void **state)
{
    struct access_commands *commands = *state;
    struct user *user = user_new();
    assert_int_equal(set(user, ">one >two", commands), ACCESS_OK);
    assert_false(user_accepts(user, slice_of_string("one"))); /* The user is off. */
    assert_int_equal(set(user, "on", commands), ACCESS_OK);
    assert_true(user_accepts(user, slice_of_string("one")));
    assert_true(user_accepts(user, slice_of_string("two")));
    assert_false(user_accepts(user, slice_of_string("three")));
    assert_int_equal(set(user, "resetpass", commands), ACCESS_OK);
    assert_false(user_accepts(user, slice_of_string("one")));
    assert_int_equal(set(user, "nopass", commands), ACCESS_OK);
    assert_true(user_accepts(user, slice_of_string("three")));
    user_free(user);
}

static int set_up(void **state)
{
    struct accounts *accounts = calloc(1, sizeof *accounts);
    accounts_init(accounts, all_rows());
    *state = &accounts->commands;
    return 0;
}

static int tear_down(void **state)
{
    struct accounts *accounts = CONTAINER_OF(*state, struct accounts, commands);
    accounts_done(accounts);
    free(accounts);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commands_have_the_categories_that_they_have_in_redis),
        cmocka_unit_test(a_command_with_a_row_is_not_one_that_only_redis_has),
        cmocka_unit_test(a_user_is_described_as_redis_does),
        cmocka_unit_test(a_wrong_rule_is_an_error),
        cmocka_unit_test(a_description_makes_the_same_user),
        cmocka_unit_test(any_bytes_make_a_user_that_can_be_written),
        cmocka_unit_test(a_request_needs_its_command_keys_and_channels),
        cmocka_unit_test(only_a_user_without_limits_may_do_everything),
        cmocka_unit_test(a_password_is_right_or_wrong),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
