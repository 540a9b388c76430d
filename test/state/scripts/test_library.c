/* Libraries of functions: what their texts register, and how functions run. */
#include "../machine/kv_driver.h"
#include "../redis/all_rows.h"
#include "state/commands/functions.h"
#include "state/scripts/library.h"
#include "state/scripts/script.h"

enum { LOAD = 2305 };

struct world {
    struct driver driver;
    struct lua_interpreter interpreter;
    struct buf answer;
};

static int begin(void **state)
{
    struct world *world = memory_new(1, sizeof *world);
    world->driver = driver_new(10, 10);
    *state = world;
    return 0;
}

static int end(void **state)
{
    struct world *world = *state;
    driver_done(&world->driver);
    lua_interpreter_done(&world->interpreter);
    buf_done(&world->answer);
    free(world);
    return 0;
}

static const char *answer_of(struct world *world)
{
    buf_put_u8(&world->answer, 0);
    return (const char *)world->answer.data;
}

/* Loads "#!lua name=lib" and the program, and stores the library. Returns the error, or "". */
static const char *load(struct world *world, const char *program)
{
    const struct resp_writer writer = {.out = &world->answer, .version = 2};
    struct buf program_text = {0};
    struct buf library = {0};
    buf_clear(&world->answer);
    buf_print(&program_text, "#!lua name=lib\n%s", program);
    if (library_load(&world->interpreter, buf_slice(&program_text), &library, &writer)) {
        struct buf arguments = {0};
        buf_put_sized(&arguments, text("load"));
        buf_put_sized(&arguments, text("replace"));
        buf_put_sized(&arguments, buf_slice(&library));
        const struct command call = {
            .operation = OPERATION_CALL, .number = LOAD, .arguments = buf_slice(&arguments)};
        assert_int_equal(apply(&world->driver, call).status, 0);
        buf_done(&arguments);
    }
    buf_done(&library);
    buf_done(&program_text);
    return answer_of(world);
}

/* Calls a function with the key "k" and the argument "a". */
static const char *call(struct world *world, const char *name)
{
    const struct slice words[] = {text("1"), text("k"), text("a")};
    const struct script_caller caller = {.calls_function = true};
    const struct resp_writer writer = {.out = &world->answer, .version = 2};
    struct script_state script_state;
    struct buf request = {0};
    struct buf entries = {0};
    buf_clear(&world->answer);
    assert_true(script_translate(text(name), words, 3, &caller, &writer, &request));
    assert_int_equal(script_request_check(buf_slice(&request)), 0);
    assert_int_equal(script_request_level(buf_slice(&request)), 6);
    script_state_begin(&script_state, all_rows(), world->driver.kv, world->driver.time_ms);
    (void)script_run(&world->interpreter, &script_state, buf_slice(&request), 1, &world->answer,
                     &entries);
    script_state_done(&script_state);
    buf_done(&entries);
    buf_done(&request);
    return answer_of(world);
}

static void a_function_gets_its_keys_and_arguments(void **state)
{
    assert_string_equal(load(*state, "redis.register_function('f', function(keys, arguments)\n"
                                     "return {keys[1], arguments[1], redis.call('ping')} end)"),
                        "");
    assert_string_equal(call(*state, "F"), "*3\r\n$1\r\nk\r\n$1\r\na\r\n+PONG\r\n");
    assert_string_equal(call(*state, "g"), "-ERR Function not found\r\n");
}

static void each_call_begins_with_the_library_as_it_was_loaded(void **state)
{
    assert_string_equal(load(*state, "local n = 0\nredis.register_function('f', function()\n"
                                     "n = n + 1 return n end)"),
                        "");
    assert_string_equal(call(*state, "f"), ":1\r\n");
    assert_string_equal(call(*state, "f"), ":1\r\n");
}

static void a_function_can_use_the_libraries_of_scripts(void **state)
{
    assert_string_equal(load(*state, "redis.register_function('f', function()\n"
                                     "return cjson.encode({math.floor(7.5)}) end)"),
                        "");
    assert_string_equal(call(*state, "f"), "$3\r\n[7]\r\n");
    assert_string_equal(call(*state, "f"), "$3\r\n[7]\r\n");
}

static void errors_name_the_function(void **state)
{
    assert_string_equal(load(*state, "redis.register_function('f', function() return x end)"), "");
    assert_string_equal(call(*state, "f"),
                        "-ERR user_function:2: Script attempted to access nonexistent global "
                        "variable 'x' script: f, on @user_function:2.\r\n");
}

static void a_library_cannot_do_much_while_it_is_loaded(void **state)
{
    static const char *const cases[][2] = {
        {"while true do end", "-ERR Error registering functions: ERR FUNCTION LOAD timeout\r\n"},
        {"local s = 'x' for i = 1, 23 do s = s .. s end"
         " redis.register_function('f', function() return s end)",
         "-ERR Error registering functions: ERR the library uses more than 8 MiB of memory\r\n"},
        {"redis.call('get', 'a')", "-ERR Error registering functions: ERR user_function:2: Script "
                                   "attempted to access nonexistent global variable 'call'\r\n"},
        {"local s = '' for i = 1, 2000 do s = s .. 'item ' .. i end"
         " server.register_function('f', function() return server.call('echo', s) end)",
         ""},
        {"return 1", "-ERR No functions registered\r\n"},
        {"local s = ('x') for i = 1, 19 do s = s .. s end for i = 1, 3 do "
         "redis.register_function{function_name='f' .. i, callback=redis.log, description=s} end",
         "-ERR Error registering functions: ERR the descriptions of the functions are too long"
         "\r\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(load(*state, cases[i][0]), cases[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_function_gets_its_keys_and_arguments, begin, end),
        cmocka_unit_test_setup_teardown(each_call_begins_with_the_library_as_it_was_loaded, begin,
                                        end),
        cmocka_unit_test_setup_teardown(a_function_can_use_the_libraries_of_scripts, begin, end),
        cmocka_unit_test_setup_teardown(errors_name_the_function, begin, end),
        cmocka_unit_test_setup_teardown(a_library_cannot_do_much_while_it_is_loaded, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
