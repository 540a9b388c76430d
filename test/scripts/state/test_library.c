/* Libraries of functions: what their texts register, and how functions run. */
#include "../../redis/state/all_rows.h"
#include "../../store/kv_driver.h"
#include "scripts/state/functions.h"
#include "scripts/state/library.h"
#include "scripts/state/script.h"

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

/* Loads a library with variables of all kinds, whose function `f` has this body and returns 1. */
static void load_with_variables(struct world *world, const char *body)
{
    struct buf program = {0};
    buf_print(
        &program,
        "local n, word, flag, unset, empty = 0, 'a' .. 1, true, nil, {}\n"
        "local list, config = {3, 1, 2}, {name = 'b' .. 2, deep = {{limit = 1}}, [{}] = 0/0}\n"
        "config.self = config\n"
        "local count = (function() local own = 0 return function() own = own + 1 end end)()\n"
        "local letters = ('abc'):gmatch('.')\n"
        "local function churn() collectgarbage() for i = 1, 200 do local _ = {'c' .. i} end end\n"
        "redis.register_function('f', function() %s return 1 end)",
        body);
    buf_put_u8(&program, 0);
    assert_string_equal(load(world, (const char *)program.data), "");
    buf_done(&program);
}

static void a_call_that_changes_a_variable_fails_and_names_it(void **state)
{
    static const char *const cases[][2] = {
        {"n = n + 1", "'n'"},
        {"flag = false", "'flag'"},
        {"unset = {}", "'unset'"},
        {"unset = function() end", "'unset'"},
        {"unset = count", "'unset'"},
        {"n = cjson", "'n'"},
        {"word = nil collectgarbage() word = 'a' .. 2", "'word'"},
        {"collectgarbage() unset = setmetatable({}, {})", "'unset'"},
        {"empty.x = false", "'empty'"},
        {"rawset(empty, 1, 1)", "'empty'"},
        {"setmetatable(empty, {})", "'empty'"},
        {"table.insert(list, 4)", "'list'"},
        {"table.remove(list)", "'list'"},
        {"table.sort(list)", "'list'"},
        {"config.deep[1].limit = 2", "'config'"},
        {"config.deep = nil churn()", "'config'"},
        {"config.name, config.other = nil, config.name", "'config'"},
        {"for k in pairs(config) do if type(k) == 'table' then k.x = 1 end end", "'config'"},
        {"count()", "'own'"},
        {"letters()", "'letters'"},
        {"pcall(function() n = 1 error('x') end)", "'n'"},
        {"n = 1 error('x')", "'n'"},
        {"cjson.encode_number_precision(3)", "cjson.encode_number_precision"},
        {"cjson.encode_sparse_array(false, 2, 9)", "cjson.encode_sparse_array"},
        {"cjson.encode_invalid_numbers('null')", "cjson.encode_invalid_numbers"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        load_with_variables(*state, cases[i][0]);
        for (int run = 0; run < 2; run++) { /* with a new image, and with a cached one */
            const char *answer = call(*state, "f");
            if (strstr(answer, "were discarded") == NULL || strstr(answer, cases[i][1]) == NULL) {
                fail_msg("%s: %s", cases[i][0], answer);
            }
        }
    }
}

static void a_call_that_leaves_its_variables_as_they_were_succeeds(void **state)
{
    static const char *const bodies[] = {
        "local _ = {n, word, flag, unset, empty, list[1], config.deep, count, letters} churn()",
        "n = n + 1 flag = n == 1 n = n - 1",
        "word = nil churn() word = 'a' .. 1",
        "unset = {} unset = nil",
        "for i = 1, 100 do list[#list + 1] = i end for i = 1, 100 do table.remove(list) end",
        ("for i = 1, 99 do config[i .. ''] = i end churn() for i = 1, 99 do config[i .. ''] = nil "
         "end"),
        "setmetatable(empty, {}) setmetatable(empty, nil)",
        "unset = unset or cjson empty.floor = empty.floor or math.floor",
        "cjson.encode_number_precision(3) cjson.encode_number_precision(14)",
        "cjson.encode_number_precision(3) cjson.encode(1)",
        "cjson.encode_number_precision(3) if redis.call('get', 'k') then cjson.encode(1) end",
    };
    for (size_t i = 0; i < sizeof bodies / sizeof bodies[0]; i++) {
        load_with_variables(*state, bodies[i]);
        for (int run = 0; run < 3; run++) {
            const char *answer = call(*state, "f");
            if (strcmp(answer, ":1\r\n") != 0) {
                fail_msg("%s: %s", bodies[i], answer);
            }
        }
    }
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
        cmocka_unit_test_setup_teardown(a_call_that_changes_a_variable_fails_and_names_it, begin,
                                        end),
        cmocka_unit_test_setup_teardown(a_call_that_leaves_its_variables_as_they_were_succeeds,
                                        begin, end),
        cmocka_unit_test_setup_teardown(a_function_can_use_the_libraries_of_scripts, begin, end),
        cmocka_unit_test_setup_teardown(errors_name_the_function, begin, end),
        cmocka_unit_test_setup_teardown(a_library_cannot_do_much_while_it_is_loaded, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
