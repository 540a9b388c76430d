/*
 * cjson allocates from the system allocator, and would leak that memory if a Lua error unwound its
 * functions, as when a script runs out of memory. These wrappers therefore check first that enough
 * memory is available.
 */
#include "state/scripts/lua_internal.h"

#include "base/pause.h"

#include <lauxlib.h>

enum {
    DEPTH_MAX = 1000, /* the library refuses deeper tables itself */
    BYTES_PER_STEP = 16,
    /* The library's sizes are of type int, and it reserves ESCAPED_SIZE for each byte of a string.
     */
    STRING_MAX = 64 * 1024 * 1024,
    SCANNED_PER_PAUSE = 4096,
    /* bytes of memory at most, also while Lua grows a table */
    NUMBER_SIZE = 32,
    ESCAPED_SIZE = 6, /* for each byte of a string: \\u001f */
    TABLE_SIZE = 64,
    ELEMENT_SIZE = 80, /* of an array, with the header of a string */
    FIELD_SIZE = 144,  /* what a field of an object takes more */
};

static void count_scanned(size_t offset)
{
    if (offset % SCANNED_PER_PAUSE == SCANNED_PER_PAUSE - 1) {
        pause_point(SCANNED_PER_PAUSE);
    }
}

/* ---- encoding ---- */

/* Returns the size of a value's text if it is a string, else 0. */
static uint64_t escaped_size(lua_State *lua, int index)
{
    size_t size = 0;
    const char *text = lua_type(lua, index) == LUA_TSTRING ? lua_tolstring(lua, index, &size) : "";
    if (size > STRING_MAX) {
        run_exceed(lua, "cjson cannot encode a string of more than 64 MiB");
    }
    uint64_t escaped = size;
    for (size_t i = 0; i < size; i++) {
        const uint8_t byte = (uint8_t)text[i];
        escaped += byte < ' ' || byte == 0x7f ? ESCAPED_SIZE - 1
                                              : byte == '"' || byte == '\\' || byte == '/';
        count_scanned(i);
    }
    run_spend(lua, 1 + size / BYTES_PER_STEP);
    return escaped;
}

/* Returns how much memory the text of the value on top of the stack needs. */
static uint64_t text_size(lua_State *lua, unsigned depth)
{
    uint64_t size = NUMBER_SIZE + escaped_size(lua, -1);
    if (lua_type(lua, -1) == LUA_TTABLE && depth < DEPTH_MAX) {
        luaL_checkstack(lua, 4, "too many tables");
        for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
            size += text_size(lua, depth + 1);
            size += NUMBER_SIZE + escaped_size(lua, -2);
        }
    }
    return size;
}

static int encode(lua_State *lua)
{
    if (lua_gettop(lua) == 1) {
        const uint64_t size = text_size(lua, 0);
        if (size > BLOCK_SIZE_MAX) {
            run_exceed(lua, "the value is too large for cjson");
        }
        run_need(lua, 2 * size); /* in the library's buffer, and in Lua */
    }
    return call_original(lua);
}

/* ---- decoding ---- */

static int decode(lua_State *lua)
{
    if (lua_gettop(lua) == 1 && lua_isstring(lua, 1) != 0) {
        size_t size = 0;
        const char *text = lua_tolstring(lua, 1, &size);
        uint64_t need = 2 * (uint64_t)size + TABLE_SIZE;
        run_spend(lua, size / BYTES_PER_STEP);
        bool is_quoted = false;
        bool is_escaped = false;
        for (size_t i = 0; i < size; i++) {
            count_scanned(i);
            is_quoted ^= text[i] == '"' && !is_escaped;
            is_escaped = text[i] == '\\' && !is_escaped;
            if (is_quoted) {
                continue;
            }
            need += text[i] == '{' || text[i] == '[' ? TABLE_SIZE + ELEMENT_SIZE : 0;
            need += text[i] == ',' ? ELEMENT_SIZE : 0;
            need += text[i] == ':' ? FIELD_SIZE : 0;
        }
        run_need(lua, need);
    }
    return call_original(lua);
}

/* ---- settings ---- */

/* The library's buffer would outlive the run, so it keeps none. The setting is only remembered. */
static int encode_keep_buffer(lua_State *lua)
{
    if (lua_gettop(lua) > 0 && !lua_isboolean(lua, 1)) {
        static const char *const words[] = {"off", "on", NULL};
        lua_pushboolean(lua, luaL_checkoption(lua, 1, NULL, words));
        lua_replace(lua, 1);
    }
    if (lua_gettop(lua) > 0) {
        lua_pushvalue(lua, 1);
        lua_setfield(lua, LUA_REGISTRYINDEX, "encode_keep_buffer");
    }
    lua_getfield(lua, LUA_REGISTRYINDEX, "encode_keep_buffer");
    return 1;
}

void bound_json(lua_State *lua)
{
    lua_getglobal(lua, "cjson");
    lua_getfield(lua, -1, "encode_keep_buffer");
    lua_pushboolean(lua, false);
    lua_call(lua, 1, 0);
    lua_pushnil(lua); /* makes another instance, with a buffer of its own */
    lua_setfield(lua, -2, "new");
    lua_pushboolean(lua, true);
    lua_setfield(lua, LUA_REGISTRYINDEX, "encode_keep_buffer");
    lua_pop(lua, 1);
    replace_function(lua, "cjson", "encode", encode);
    replace_function(lua, "cjson", "decode", decode);
    replace_function(lua, "cjson", "encode_keep_buffer", encode_keep_buffer);
}
