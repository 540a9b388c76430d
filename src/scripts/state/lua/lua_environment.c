/*
 * The script sandbox: Lua's libraries, minus the functions that could escape it, and Redis's
 * libraries. All of these tables are read-only for scripts.
 */
#include "scripts/state/lua/lua_internal.h"
#include "scripts/state/script.h"

#include "base/amounts.h"
#include "base/pause.h"

#include <lauxlib.h>
#include <lua-bitop.h>
#include <lua-cjson.h>
#include <lualib.h>

/* ---- functions of Lua that are replaced ---- */

struct source {
    struct reader rest;
    size_t size;
};

/* The chunks are small, because the compiler may visit all earlier branches for each new one. */
static const char *read_source(lua_State *lua, void *context, size_t *ret_size)
{
    enum { CHUNK_SIZE = 256, BYTES_PER_STEP = 4 };
    struct source *source = context;
    struct reader *rest = &source->rest;
    *ret_size = least(rest->left, CHUNK_SIZE);
    if (run_of(lua)->state == NULL) { /* Only a running script pauses by the clock. */
        pause_point((source->size - rest->left) / 2);
    }
    /* The parser's stack has no room for an error, so an ended run gets no more text instead. */
    return run_continues(lua, *ret_size / BYTES_PER_STEP)
               ? (const char *)reader_bytes(rest, *ret_size).data
               : NULL;
}

int compile_text(lua_State *lua, struct slice text, const char *name)
{
    struct source source = {.rest = reader_of(text), .size = text.size};
    const int err = lua_load(lua, read_source, &source, name);
    run_spend(lua, 0);
    return err;
}

/* Lua does not check precompiled code, which could do anything, so it is refused. */
int script_compile(lua_State *lua, struct slice text)
{
    if (text.size > 0 && text.data[0] == LUA_SIGNATURE[0]) {
        lua_pushstring(lua, "user_script: precompiled scripts are not accepted");
        return LUA_ERRSYNTAX;
    }
    struct script_header header;
    (void)script_header_read(text, NULL, &header);
    /* The line break stays, so that line numbers are right. */
    return compile_text(lua, slice_after(text, header.size), "@user_script");
}

static int load_string(lua_State *lua)
{
    const struct slice text = check_string(lua, 1);
    if (script_compile(lua, text) == 0) {
        return 1;
    }
    lua_pushnil(lua);
    lua_insert(lua, -2);
    return 2;
}

/* Replaces Lua's pcall: the error of a request becomes its text. */
static int protected_call(lua_State *lua)
{
    luaL_checkany(lua, 1);
    int err = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0);
    const char *text = err != 0 && lua_istable(lua, -1) ? text_field(lua, "err") : NULL;
    if (text != NULL) {
        lua_pushstring(lua, text);
        lua_replace(lua, -2);
    }
    lua_pushboolean(lua, err == 0);
    lua_insert(lua, 1);
    return lua_gettop(lua);
}

/* os.clock, which is all that Valkey's scripts have of `os`: seconds of processor time. Here they
 * count from the beginning of the run. */
static int processor_time(lua_State *lua)
{
    const struct run *run = run_of(lua);
    const bool is_measured = run->state != NULL && run->state->time.busy_us != NULL;
    const uint64_t us =
        is_measured ? script_time_used_us(&run->state->time) : run->steps / STEPS_PER_US;
    lua_pushnumber(lua, (lua_Number)us / 1e6);
    return 1;
}

/* ---- tables that cannot be changed ---- */

static const char read_only_error[] = "Attempt to modify a readonly table";

static int missing_global(lua_State *lua)
{
    return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
                      luaL_optstring(lua, 2, "?"));
}

static int refuse_change(lua_State *lua)
{
    return luaL_error(lua, read_only_error);
}

void protect_table(lua_State *lua)
{
    lua_newtable(lua);
    lua_createtable(lua, 0, 2);
    lua_pushvalue(lua, -3);
    lua_setfield(lua, -2, "__index");
    lua_pushcfunction(lua, refuse_change);
    lua_setfield(lua, -2, "__newindex");
    lua_setmetatable(lua, -2);
    lua_remove(lua, -2);
}

void refuse_missing(lua_State *lua)
{
    lua_createtable(lua, 0, 1);
    lua_pushcfunction(lua, missing_global);
    lua_setfield(lua, -2, "__index");
    lua_setmetatable(lua, -2);
}

static bool is_protected(lua_State *lua, int place)
{
    bool is = false;
    if (lua_istable(lua, place) && lua_getmetatable(lua, place) != 0) {
        lua_pushstring(lua, "__newindex");
        lua_rawget(lua, -2);
        is = lua_tocfunction(lua, -1) == refuse_change;
        lua_pop(lua, 2);
    }
    return is;
}

void unprotect_table(lua_State *lua, int place)
{
    if (is_protected(lua, place)) {
        (void)luaL_getmetafield(lua, place, "__index");
        lua_replace(lua, place);
    }
}

/* next and rawget, which would find a proxy empty. */
static int read_table(lua_State *lua)
{
    unprotect_table(lua, 1);
    return call_original(lua);
}

/* pairs. Lua's own iterator is faster, but would need the unprotected table. */
static int iterate_table(lua_State *lua)
{
    if (!is_protected(lua, 1)) {
        return call_original(lua);
    }
    lua_getglobal(lua, "next");
    lua_pushvalue(lua, 1);
    lua_pushnil(lua);
    return 3;
}

/* rawset and setmetatable. */
static int change_table(lua_State *lua)
{
    if (is_protected(lua, 1)) {
        lua_pushstring(lua, read_only_error);
        return lua_error(lua);
    }
    return call_original(lua);
}

/* getmetatable. The real metatable of a protected table would let scripts remove the protection, so
 * they get an empty one that is protected, too. The metatable of strings is read-only as well. */
static int get_metatable(lua_State *lua)
{
    const bool is_string = lua_type(lua, 1) == LUA_TSTRING;
    if (!is_string && !is_protected(lua, 1)) {
        return call_original(lua);
    }
    lua_newtable(lua);
    if (is_string) {
        lua_getglobal(lua, LUA_STRLIBNAME);
        lua_setfield(lua, -2, "__index");
    }
    protect_table(lua);
    return 1;
}

/* ---- the whole environment ---- */

/* `open` returns the library's table. */
static void open_library(lua_State *lua, lua_CFunction open, const char *name)
{
    lua_pushcfunction(lua, open);
    lua_pushstring(lua, name);
    lua_call(lua, 1, 1);
    lua_setglobal(lua, name);
    bound_library(lua, name);
}

static void protect_global(lua_State *lua, const char *name)
{
    lua_getglobal(lua, name);
    protect_table(lua);
    lua_setglobal(lua, name);
}

int open_environment(lua_State *lua)
{
    /* Scripts cannot use these functions, which read files, print, load precompiled code, or run
     * without the step limit. */
    static const char *const removed[] = {"print",   "dofile",  "loadfile", "load",
                                          "getfenv", "setfenv", "newproxy", "coroutine"};
    open_library(lua, luaopen_base, "_G");
    open_library(lua, luaopen_string, LUA_STRLIBNAME);
    open_patterns(lua);
    open_redis(lua);
    for (size_t i = 0; i < sizeof removed / sizeof removed[0]; i++) {
        lua_pushnil(lua);
        lua_setglobal(lua, removed[i]);
    }
    lua_register(lua, "loadstring", load_string);
    lua_register(lua, "pcall", protected_call);
    replace_function(lua, "_G", "rawset", change_table);
    replace_function(lua, "_G", "setmetatable", change_table);
    replace_function(lua, "_G", "getmetatable", get_metatable);
    replace_function(lua, "_G", "next", read_table);
    replace_function(lua, "_G", "rawget", read_table);
    replace_function(lua, "_G", "pairs", iterate_table);
    protect_global(lua, LUA_STRLIBNAME);
    protect_global(lua, "redis");
    protect_global(lua, "_G");
    lua_getglobal(lua, "redis");
    lua_setglobal(lua, "server");
    /* Reading a global that does not exist, such as a misspelt name, is an error. */
    lua_pushvalue(lua, LUA_GLOBALSINDEX);
    refuse_missing(lua);
    return 0;
}

static int open_os(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"clock", processor_time}, {NULL, NULL}};
    luaL_register(lua, LUA_OSLIBNAME, functions);
    return 1;
}

static bool mentions(struct slice text, const char *name)
{
    pause_point(text.size / PAUSE_COPIED_BYTES);
    return slice_contains(text, name);
}

/* A script can reach a global only by its name, through _G, or in code that it compiles. */
void open_optional_libraries(lua_State *lua, struct slice text)
{
    static const luaL_Reg libraries[] = {
        {LUA_TABLIBNAME, luaopen_table}, {LUA_MATHLIBNAME, luaopen_math},
        {LUA_OSLIBNAME, open_os},        {"bit", luaopen_bit},
        {"cjson", luaopen_cjson},        {"struct", open_struct},
        {"cmsgpack", open_msgpack},
    };
    const bool needs_all = mentions(text, "_G") || mentions(text, "loadstring");
    for (size_t i = 0; i < sizeof libraries / sizeof libraries[0]; i++) {
        if (needs_all || mentions(text, libraries[i].name)) {
            open_library(lua, libraries[i].func, libraries[i].name);
            protect_global(lua, libraries[i].name);
        }
    }
}
