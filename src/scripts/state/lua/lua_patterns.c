/* string.find, match, gmatch and gsub, with a search that counts its steps (pattern.h). */
#include "scripts/state/lua/lua_internal.h"
#include "scripts/state/lua/pattern.h"

#include <lauxlib.h>
#include <lualib.h>

enum { COMPARISONS_PER_STEP = 32 };

struct lua_search {
    struct pattern_search search;
    lua_State *lua;
};

static void spend(struct pattern_search *search, uint64_t comparisons)
{
    run_spend(CONTAINER_OF(search, struct lua_search, search)->lua,
              comparisons / COMPARISONS_PER_STEP);
}

/* Both strings must stay on Lua's stack. Leaves the captures uninitialized, which are many bytes.
 */
static void begin_search(struct lua_search *state, lua_State *lua, struct slice text,
                         struct slice pattern, bool may_anchor)
{
    state->lua = lua;
    state->search.text = text;
    state->search.is_anchored = may_anchor && pattern.data[0] == '^';
    state->search.pattern = (const char *)pattern.data + state->search.is_anchored;
    state->search.spend = spend;
    state->search.comparisons = 0;
}

static bool find_next(struct lua_search *state, size_t from)
{
    const bool is_found = pattern_find(&state->search, from);
    if (state->search.error == pattern_too_complex) {
        run_exceed(state->lua, pattern_too_complex);
    } else if (state->search.error != NULL) {
        (void)luaL_error(state->lua, "%s", state->search.error);
    }
    spend(&state->search, COMPARISONS_PER_STEP + state->search.comparisons);
    state->search.comparisons = 0;
    return is_found;
}

/* ---- captures ---- */

static void push_part(const struct lua_search *state, size_t from, size_t end)
{
    lua_pushlstring(state->lua, (const char *)state->search.text.data + from, end - from);
    run_spend(state->lua, (end - from) / COMPARISONS_PER_STEP / 8); /* Lua hashes it. */
}

/* In a pattern without captures, the whole match counts as the first one. */
static void push_capture(const struct lua_search *state, unsigned number)
{
    const struct pattern_search *search = &state->search;
    if (number == 0 && search->capture_count == 0) {
        push_part(state, search->from, search->end);
    } else if (number >= search->capture_count) {
        (void)luaL_error(state->lua, "invalid capture index");
    } else if ((search->unclosed >> number & 1) != 0) {
        (void)luaL_error(state->lua, "unfinished capture");
    } else if (search->captures[number].is_position) {
        lua_pushinteger(state->lua, (lua_Integer)search->captures[number].from + 1);
    } else {
        push_part(state, search->captures[number].from, search->captures[number].end);
    }
}

/* Pushes all captures, but at least `count_min`, and returns their number. */
static int push_captures(const struct lua_search *state, unsigned count_min)
{
    const unsigned count = state->search.capture_count;
    const unsigned pushed = count > count_min ? count : count_min;
    luaL_checkstack(state->lua, (int)pushed, "too many captures");
    for (unsigned i = 0; i < pushed; i++) {
        push_capture(state, i);
    }
    return (int)pushed;
}

/* ---- find, match, gmatch ---- */

/* The third argument counts from 1, or backward from the end. */
static size_t check_start(lua_State *lua, struct slice text)
{
    const lua_Integer given = luaL_optinteger(lua, 3, 1);
    const lua_Integer position = given < 0 ? given + (lua_Integer)text.size + 1 : given;
    if (position < 1) {
        return 0;
    }
    return (size_t)position > text.size ? text.size : (size_t)position - 1;
}

static int push_nil(lua_State *lua)
{
    lua_pushnil(lua);
    return 1;
}

static int push_range(lua_State *lua, size_t from, size_t end)
{
    lua_pushinteger(lua, (lua_Integer)from + 1);
    lua_pushinteger(lua, (lua_Integer)end);
    return 2;
}

static int find(lua_State *lua)
{
    const struct slice text = check_string(lua, 1);
    const struct slice pattern = check_string(lua, 2);
    const size_t start = check_start(lua, text);
    if (lua_toboolean(lua, 4) || strpbrk((const char *)pattern.data, "$%(*+-.?[^") == NULL) {
        const uint8_t *found =
            memmem(text.data + start, text.size - start, pattern.data, pattern.size);
        const size_t from = found == NULL ? text.size : (size_t)(found - text.data);
        run_spend(lua, (from - start + pattern.size) / COMPARISONS_PER_STEP);
        return found == NULL ? push_nil(lua) : push_range(lua, from, from + pattern.size);
    }
    struct lua_search state;
    begin_search(&state, lua, text, pattern, true);
    if (!find_next(&state, start)) {
        return push_nil(lua);
    }
    const int count = push_range(lua, state.search.from, state.search.end);
    return count + push_captures(&state, 0);
}

static int match(lua_State *lua)
{
    struct lua_search state;
    const struct slice text = check_string(lua, 1);
    begin_search(&state, lua, text, check_string(lua, 2), true);
    return find_next(&state, check_start(lua, text)) ? push_captures(&state, 1) : push_nil(lua);
}

/* The iterator of gmatch. Its upvalues are the text, the pattern, and where to continue. */
static int match_next(lua_State *lua)
{
    struct lua_search state;
    begin_search(&state, lua, check_string(lua, lua_upvalueindex(1)),
                 check_string(lua, lua_upvalueindex(2)), false);
    if (!find_next(&state, (size_t)lua_tointeger(lua, lua_upvalueindex(3)))) {
        return 0;
    }
    const bool is_empty = state.search.from == state.search.end;
    lua_pushinteger(lua, (lua_Integer)state.search.end + is_empty);
    lua_replace(lua, lua_upvalueindex(3));
    return push_captures(&state, 1);
}

static int gmatch(lua_State *lua)
{
    (void)check_string(lua, 1);
    (void)check_string(lua, 2);
    lua_settop(lua, 2);
    lua_pushinteger(lua, 0);
    lua_pushcclosure(lua, match_next, 3);
    return 1;
}

/* ---- gsub ---- */

enum { REPLACEMENT = 3 }; /* the argument */

/* "%0" is the match, "%1" to "%9" are captures, and "%" before another byte is left out. */
static void add_template(const struct lua_search *state, luaL_Buffer *result)
{
    const struct slice template = check_string(state->lua, REPLACEMENT);
    run_spend(state->lua, template.size / 8);
    for (size_t i = 0; i < template.size; i++) {
        const bool is_escaped = template.data[i] == '%';
        i += is_escaped; /* Lua's strings end with a zero. */
        const uint8_t byte = template.data[i];
        if (!is_escaped || byte < '0' || byte > '9') {
            luaL_addchar(result, byte);
            continue;
        }
        if (byte == '0') {
            push_part(state, state->search.from, state->search.end);
        } else {
            push_capture(state, (unsigned)(byte - '1'));
        }
        luaL_addvalue(result);
    }
}

/* Adds what a function or table returns for the match; for nil or false, the match itself. */
static void add_looked_up(const struct lua_search *state, luaL_Buffer *result)
{
    lua_State *lua = state->lua;
    if (lua_istable(lua, REPLACEMENT)) {
        push_capture(state, 0);
        lua_gettable(lua, REPLACEMENT);
    } else {
        lua_pushvalue(lua, REPLACEMENT);
        lua_call(lua, push_captures(state, 1), 1);
    }
    if (!lua_toboolean(lua, -1)) {
        lua_pop(lua, 1);
        push_part(state, state->search.from, state->search.end);
    } else if (!lua_isstring(lua, -1)) {
        (void)luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
    }
    luaL_addvalue(result);
}

static int gsub(lua_State *lua)
{
    struct lua_search state;
    const struct slice text = check_string(lua, 1);
    begin_search(&state, lua, text, check_string(lua, 2), true);
    const int most = luaL_optint(lua, 4, (lua_Integer)text.size + 1);
    const bool is_template = lua_isstring(lua, REPLACEMENT) != 0;
    luaL_argcheck(lua,
                  is_template || lua_istable(lua, REPLACEMENT) || lua_isfunction(lua, REPLACEMENT),
                  REPLACEMENT, "string/function/table expected");
    luaL_Buffer result;
    luaL_buffinit(lua, &result);
    size_t copied = 0;
    size_t next = 0;
    int count = 0;
    while (count < most && (count == 0 || !state.search.is_anchored) && find_next(&state, next)) {
        luaL_addlstring(&result, (const char *)text.data + copied, state.search.from - copied);
        (is_template ? add_template : add_looked_up)(&state, &result);
        copied = state.search.end;
        next = copied + (state.search.from == state.search.end);
        count++;
    }
    luaL_addlstring(&result, (const char *)text.data + copied, text.size - copied);
    run_spend(lua, text.size / COMPARISONS_PER_STEP);
    luaL_pushresult(&result);
    lua_pushinteger(lua, count);
    return 2;
}

void open_patterns(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"find", find}, {"gfind", gmatch}, {"gmatch", gmatch},
        {"gsub", gsub}, {"match", match},  {NULL, NULL},
    };
    lua_getglobal(lua, LUA_STRLIBNAME);
    luaL_register(lua, NULL, functions);
    lua_pop(lua, 1);
}
