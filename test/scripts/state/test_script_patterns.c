/* Patterns in scripts: the same results as Lua's own library, and every search ends. */
#include "../../redis/state/all_rows.h"
#include "../../store/kv_driver.h"
#include "scripts/state/script.h"

#include <lauxlib.h>
#include <lualib.h>
#include <stdio.h>

enum { ROUNDS = 200 };

/* Returns a line for each call with a random pattern, which is often malformed. */
static const char random_calls[] =
    "local function draw(n) seed = seed * 16807 % 2147483647 return seed % n + 1 end\n"
    "local function join(parts, most)\n"
    "  local chosen = {}\n"
    "  for i = 1, draw(most) - 1 do chosen[i] = parts[draw(#parts)] end\n"
    "  return table.concat(chosen)\n"
    "end\n"
    "local bytes = {'a', 'a', 'b', 'B', '1', ' ', '(', ')', '-', ']', '%', '^', '\\0', '\\200'}\n"
    "local items = {'a', 'b', '.', '.', '*', '*', '+', '-', '?', '(', ')', '()', '(a*)', '(.-)',\n"
    "  '(.)', '%1', '%2', '%0', '^', '$', '%a', '%W', '%d', '%s', '%z', '%Z', '%p', '%u', '%l',\n"
    "  '%x', '%c', '%g', '%%', '%', '[', '[^', ']', '[a-b]', '[^%a]', '[]-b]', '[a-]', '[%]]',\n"
    "  '%b()', '%baa', '%b', '%f[a]', '%f[%z]', '%f', '\\0', '\\200'}\n"
    "local replacements = {'', 'x', '%0', '<%1%2>', '%%', '%', 7, {a = 'A', b = false, B = {}},\n"
    "  function(first, second) return second or first == 'a' and 1 end}\n"
    "local function all(text, pattern)\n"
    "  local found = {}\n"
    "  for a, b in text:gmatch(pattern) do found[#found + 1] = a .. ',' .. tostring(b) end\n"
    "  return table.concat(found, ';')\n"
    "end\n"
    "local lines = {}\n"
    "local function note(call)\n"
    "  local results = {pcall(call)}\n"
    "  if not results[1] then results[2] = results[2]:sub(-15) end\n"
    "  for i = 1, 6 do results[i] = tostring(results[i]) end\n"
    "  lines[#lines + 1] = table.concat(results, '|')\n"
    "end\n"
    "for i = 1, 100 do\n"
    "  local text, pattern, number = join(bytes, 10), join(items, 7), draw(25) - 13\n"
    "  local replacement = replacements[draw(#replacements)]\n"
    "  note(function() return text, pattern, text:find(pattern) end)\n"
    "  note(function() return text:find(pattern, number, i % 2 == 0) end)\n"
    "  note(function() return text:match(pattern, number) end)\n"
    "  note(function() return all(text, pattern) end)\n"
    "  note(function() return text:gsub(pattern, replacement, i % 4 == 0 and number or nil) end)\n"
    "end\n"
    "return table.concat(lines, '\\n')";

/* Appends the reply of a script. */
static void evaluate(struct slice program, struct buf *answer)
{
    struct kv *kv = kv_new(&kv_options_default);
    struct lua_interpreter interpreter = {0};
    struct script_state state;
    const struct resp_writer writer = {.out = answer, .version = 2};
    script_state_begin(&state, all_rows(), kv, 1000);
    script_state_next(&state, 1);
    script_time_begin(&state, NULL, 1000 * 1000);
    (void)lua_interpreter_run(&interpreter, &(struct lua_script){.text = program}, &state, &writer);
    script_state_done(&state);
    lua_interpreter_done(&interpreter);
    kv_free(kv);
}

static void evaluate_with_library(struct slice program, struct buf *answer)
{
    lua_State *lua = luaL_newstate();
    luaL_openlibs(lua);
    (void)lua_gc(lua, LUA_GCSTOP, 0); /* lua_strings.c does not support incremental collection. */
    assert_int_equal(luaL_loadbuffer(lua, (const char *)program.data, program.size, "@user_script"),
                     0);
    assert_int_equal(lua_pcall(lua, 0, 1, 0), 0);
    size_t size = 0;
    const char *result = lua_tolstring(lua, -1, &size);
    resp_bulk(&(struct resp_writer){.out = answer, .version = 2}, slice_of(result, size));
    lua_close(lua);
}

static void random_patterns_give_the_results_of_the_library(void **state)
{
    (void)state;
    for (int round = 1; round <= ROUNDS; round++) {
        struct buf program = {0};
        struct buf ours = {0};
        struct buf theirs = {0};
        buf_print(&program, "local seed = %d %s", round * 7919, random_calls);
        evaluate(buf_slice(&program), &ours);
        evaluate_with_library(buf_slice(&program), &theirs);
        assert_int_equal(ours.size, theirs.size);
        assert_memory_equal(ours.data, theirs.data, ours.size);
        buf_done(&theirs);
        buf_done(&ours);
        buf_done(&program);
    }
}

static void expect_reply(const char *program, const char *part)
{
    struct buf answer = {0};
    evaluate(text(program), &answer);
    buf_put_u8(&answer, 0);
    if (strstr((const char *)answer.data, part) == NULL) {
        fail_msg("%s returns %s", program, (const char *)answer.data);
    }
    buf_done(&answer);
}

static void a_search_that_would_take_hours_is_ended(void **state)
{
    static const char *const programs[] = {
        "return ('a'):rep(5000000):find('.-x')",
        "return ('a'):rep(100):match(('a*'):rep(30) .. 'x')",
        "return ('('):rep(5000000):gsub('%b()', '')",
        "return ('a'):rep(5000000):gmatch('(.*)%1x')()",
        "return ('a'):rep(5000000):gfind('[' .. ('b'):rep(16000) .. ']')()",
        "return ('a'):rep(5000000):gsub('()', ('%0'):rep(1000000))",
    };
    (void)state;
    for (size_t i = 0; i < sizeof programs / sizeof programs[0]; i++) {
        expect_reply(programs[i], "its changes were discarded");
    }
}

static void a_long_text_and_a_long_pattern_work(void **state)
{
    (void)state;
    expect_reply("return (('a'):rep(2000000) .. '7'):find('%d')", ":2000001");
    expect_reply("return (('a'):rep(2000000) .. 'b'):find(('a'):rep(16000) .. 'b')", ":1984001");
    expect_reply("return #('x'):rep(8192):match(('x?'):rep(8192))", ":8192");
    expect_reply("return ('x'):match(('()'):rep(33))", "too many captures");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_patterns_give_the_results_of_the_library),
        cmocka_unit_test(a_search_that_would_take_hours_is_ended),
        cmocka_unit_test(a_long_text_and_a_long_pattern_work),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
