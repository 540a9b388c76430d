/*
 * Some functions of Lua's libraries trust their callers. They run in C, where instructions are not
 * counted, and with certain arguments they overflow the stack or take minutes. The functions here
 * check the arguments and count the cost as steps, so that a script can pause and be stopped.
 */
#include "scripts/state/lua/lua_internal.h"

#include "base/double_bits.h"

#include <lauxlib.h>
#include <lualib.h>
#include <math.h>

enum {
    MOVES_PER_STEP = 4, /* values that are moved in a table for one step */
    BYTES_PER_STEP = 16,
    COMPARED_PER_STEP = 1024, /* bytes of two strings that are compared for one step */
};

/* The new function has the same first upvalue as the library's own, which is the second one. */
int call_original(lua_State *lua)
{
    return lua_tocfunction(lua, lua_upvalueindex(2))(lua);
}

void replace_function(lua_State *lua, const char *library, const char *name, lua_CFunction function)
{
    lua_getglobal(lua, library);
    lua_getfield(lua, -1, name);
    if (lua_getupvalue(lua, -1, 1) == NULL) {
        lua_pushnil(lua);
    }
    lua_insert(lua, -2);
    lua_pushcclosure(lua, function, 2);
    lua_setfield(lua, -2, name);
    lua_pop(lua, 1);
}

static int read_text(lua_State *lua)
{
    if (lua_type(lua, 1) == LUA_TSTRING) {
        run_spend(lua, lua_objlen(lua, 1) / BYTES_PER_STEP);
    }
    return call_original(lua);
}

/* Replaces string.rep, which copies byte by byte, and loops even over an empty string. */
static int repeat(lua_State *lua)
{
    size_t done = 0;
    const char *text = luaL_checklstring(lua, 1, &done);
    const int times = luaL_checkint(lua, 2);
    const uint64_t size = times > 0 ? (uint64_t)times * done : 0;
    scratch_begin(lua);
    if (size > 0) {
        uint8_t *bytes = scratch_add(lua, size);
        memcpy(bytes, text, done);
        for (; done < size; done *= 2) {
            run_spend(lua, done / COPIED_PER_STEP);
            memcpy(bytes + done, bytes, done < size - done ? done : size - done);
        }
    }
    scratch_push(lua);
    return 1;
}

/* Counts the length of the table: a few values far apart take as long as a full table. */
static int visit_all(lua_State *lua)
{
    if (lua_istable(lua, 1)) {
        run_spend(lua, lua_objlen(lua, 1));
    }
    return call_original(lua);
}

static int call_counted(lua_State *lua)
{
    run_spend(lua, 1);
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    lua_call(lua, lua_gettop(lua) - 1, 1);
    return 1;
}

/* foreach() and foreachi(). A callback that is written in C executes no instructions. */
static int call_for_all(lua_State *lua)
{
    if (lua_iscfunction(lua, 2)) {
        lua_settop(lua, 2);
        lua_pushcclosure(lua, call_counted, 1);
    }
    return call_original(lua);
}

/* Compares for sort(): long strings can be equal up to their ends. */
static int less(lua_State *lua)
{
    if (lua_type(lua, 1) == LUA_TSTRING && lua_type(lua, 2) == LUA_TSTRING) {
        const size_t one = lua_objlen(lua, 1);
        const size_t other = lua_objlen(lua, 2);
        run_spend(lua, (one < other ? one : other) / COMPARED_PER_STEP);
    }
    run_spend(lua, 1);
    lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
    return 1;
}

static int sort(lua_State *lua)
{
    if (lua_istable(lua, 1) && lua_isnoneornil(lua, 2)) {
        if (sort_plain_array(lua)) {
            return 0;
        }
        lua_settop(lua, 1);
        lua_pushcfunction(lua, less);
        return call_original(lua);
    }
    return call_for_all(lua);
}

/* Moves the gap in a table from one index to another, by shifting the values between them. */
static void move_gap(lua_State *lua, int from, int to)
{
    const int direction = from < to ? 1 : -1;
    for (int i = from; i != to; i += direction) {
        lua_rawgeti(lua, 1, i + direction);
        lua_rawseti(lua, 1, i);
        if (i % MOVES_PER_STEP == 0) {
            run_spend(lua, 1);
        }
    }
}

static int insert(lua_State *lua)
{
    if (lua_gettop(lua) != 3 || !lua_istable(lua, 1)) {
        return call_original(lua);
    }
    const int end = (int)(lua_objlen(lua, 1) + 1);
    const int position = luaL_checkint(lua, 2);
    if (position < end) {
        move_gap(lua, end, position);
    }
    lua_rawseti(lua, 1, position);
    return 0;
}

static int remove_one(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    const int last = (int)lua_objlen(lua, 1);
    const int position = luaL_optint(lua, 2, last);
    if (position < 1 || position > last) {
        return 0;
    }
    lua_rawgeti(lua, 1, position);
    move_gap(lua, position, last);
    lua_pushnil(lua);
    lua_rawseti(lua, 1, last);
    return 1;
}

/* math.random. Lua's own function uses the numbers of the whole process. This is the generator of
 * POSIX's lrand48, so a seed gives the same numbers as in Redis. */
static int draw(lua_State *lua)
{
    struct run *run = run_of(lua);
    run->random = (run->random * 0x5deece66d + 11) & ((UINT64_C(1) << 48) - 1);
    const lua_Number part = (lua_Number)((run->random >> 17) % INT32_MAX) / INT32_MAX;
    const int count = lua_gettop(lua);
    if (count == 0) {
        lua_pushnumber(lua, part);
        return 1;
    }
    const lua_Number from = count == 1 ? 1 : luaL_checkint(lua, 1);
    const lua_Number to = luaL_checkint(lua, count == 1 ? 1 : 2);
    if (count > 2) {
        return luaL_error(lua, "wrong number of arguments");
    }
    luaL_argcheck(lua, from <= to, count, "interval is empty");
    lua_pushnumber(lua, floor(part * (to - from + 1)) + from);
    return 1;
}

static int seed(lua_State *lua)
{
    run_of(lua)->random = (uint64_t)(uint32_t)luaL_checkint(lua, 1) << 16 | 0x330e;
    return 0;
}

/* collectgarbage. A script cannot stop or tune the collector, on which its limit depends. */
static int collect(lua_State *lua)
{
    const char *option = luaL_optstring(lua, 1, "collect");
    if (strcmp(option, "count") == 0) {
        return call_original(lua);
    }
    if (strcmp(option, "collect") == 0) {
        run_collect(lua);
        run_spend(lua, 0);
    }
    lua_pushinteger(lua, 0);
    return 1;
}

/* Replaces Lua's own function, where the number of values can overflow and pass the check. */
static int unpack(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    const int64_t first = luaL_optint(lua, 2, 1);
    const int64_t last = luaL_opt(lua, luaL_checkint, 3, (int)lua_objlen(lua, 1));
    if (last < first) {
        return 0;
    }
    const int64_t count = last - first + 1;
    if (count > INT32_MAX || !lua_checkstack(lua, (int)count)) {
        return luaL_error(lua, "too many results to unpack");
    }
    run_spend(lua, (uint64_t)count);
    for (int64_t i = first; i <= last; i++) {
        lua_rawgeti(lua, 1, (int)i);
    }
    return (int)count;
}

/* bit.tohex. The library writes beyond its buffer if the number of digits is -2^31, which it cannot
 * negate. This passes the number as the library converts it, and at most eight digits. */
static int to_hex(lua_State *lua)
{
    if (lua_isnumber(lua, 2) != 0) {
        static const double shift = 6755399441055744.0; /* 2^52 + 2^51 */
        const double shifted = lua_tonumber(lua, 2) + shift;
        const uint64_t bits = double_to_bits(shifted);
        const int32_t digits = (int32_t)(uint32_t)bits;
        lua_pushinteger(lua, digits < -8 ? -8 : digits);
        lua_replace(lua, 2);
    }
    return call_original(lua);
}

void bound_library(lua_State *lua, const char *name)
{
    static const struct {
        const char *library;
        const char *name;
        lua_CFunction function;
    } rows[] = {
        {"_G", "collectgarbage", collect},
        {LUA_TABLIBNAME, "foreach", call_for_all},
        {"_G", "tonumber", read_text},
        {"_G", "unpack", unpack},
        {LUA_STRLIBNAME, "rep", repeat},
        {LUA_TABLIBNAME, "concat", visit_all},
        {LUA_TABLIBNAME, "foreachi", call_for_all},
        {LUA_TABLIBNAME, "insert", insert},
        {LUA_TABLIBNAME, "maxn", visit_all},
        {LUA_TABLIBNAME, "remove", remove_one},
        {LUA_TABLIBNAME, "sort", sort},
        {LUA_MATHLIBNAME, "random", draw},
        {LUA_MATHLIBNAME, "randomseed", seed},
        {"bit", "tohex", to_hex},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (strcmp(rows[i].library, name) == 0) {
            replace_function(lua, name, rows[i].name, rows[i].function);
        }
    }
    if (strcmp(name, "cjson") == 0) {
        bound_json(lua);
    }
}
