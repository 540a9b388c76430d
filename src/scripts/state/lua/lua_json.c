/*
 * cjson allocates from the system allocator, and would leak that memory if a Lua error unwound its
 * functions, as when a script runs out of memory. These wrappers therefore check first that enough
 * memory is available.
 */
#include "scripts/state/lua/lua_internal.h"

#include "base/pause.h"

#include <lauxlib.h>

enum {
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
static uint64_t text_size(lua_State *lua, unsigned depth, bool *has_marks)
{
    uint64_t size = NUMBER_SIZE + escaped_size(lua, -1);
    if (lua_type(lua, -1) == LUA_TTABLE && depth < JSON_DEPTH_MAX) {
        luaL_checkstack(lua, 4, "too many tables");
        if (json_is_marked(lua)) {
            *has_marks = true;
            size += NUMBER_SIZE * (uint64_t)lua_objlen(lua, -1); /* for its gaps */
        }
        for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
            size += text_size(lua, depth + 1, has_marks);
            size += NUMBER_SIZE + escaped_size(lua, -2);
        }
    }
    return size;
}

static int encode(lua_State *lua)
{
    bool has_marks = false;
    run_of(lua)->has_worked = true;
    if (lua_gettop(lua) == 1) {
        const uint64_t size = text_size(lua, 0, &has_marks);
        if (size > BLOCK_SIZE_MAX) {
            run_exceed(lua, "the value is too large for cjson");
        }
        /* in the library's buffer and in Lua; with marks, also the stand-ins */
        run_need(lua, (has_marks ? 5 : 2) * size);
    }
    return has_marks ? json_encode_marked(lua) : call_original(lua);
}

/* ---- decoding ---- */

static int decode(lua_State *lua)
{
    struct run *run = run_of(lua);
    run->has_worked = true;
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
        if (run->marks_arrays) {
            run_need(lua, 2 * need); /* with the padding */
            return json_decode_marked(lua);
        }
        run_need(lua, need);
    }
    return call_original(lua);
}

/* ---- settings ---- */

/* The settings that affect results, with the values that their functions return by default. */
static const struct {
    const char *name;
    int defaults[3];
} settings[] = {
    {"decode_array_with_array_mt", {false}}, {"decode_invalid_numbers", {true}},
    {"decode_max_depth", {JSON_DEPTH_MAX}},  {"encode_invalid_numbers", {false}},
    {"encode_max_depth", {JSON_DEPTH_MAX}},  {"encode_number_precision", {14}},
    {"encode_sparse_array", {false, 2, 10}},
};

/* Wraps the function of a setting, whose number is the third upvalue. */
static int change_setting(lua_State *lua)
{
    const lua_Integer number = lua_tointeger(lua, lua_upvalueindex(3));
    const int count = call_original(lua);
    run_of(lua)->json_changes &= ~(1U << number);
    for (int i = 0; i < count; i++) {
        const lua_Integer value = lua_type(lua, i - count) == LUA_TNUMBER
                                      ? lua_tointeger(lua, i - count)
                                      : lua_toboolean(lua, i - count);
        run_of(lua)->json_changes |= (unsigned)(value != settings[number].defaults[i]) << number;
    }
    return count;
}

void json_check_settings(lua_State *lua)
{
    const struct run *run = run_of(lua);
    if (run->json_changes == 0 || run->has_worked) {
        return;
    }
    /* A script that could make a request has only returned early. */
    if (run->script->function.size > 0 || !slice_contains(run->script->text, "call")) {
        run_refuse(lua,
                   "cjson.%s applies only until the end of a call. Set it in each script or "
                   "function that needs it",
                   settings[__builtin_ctz(run->json_changes)].name);
    }
}

static bool check_switch(lua_State *lua)
{
    static const char *const words[] = {"off", "on", NULL};
    return lua_isboolean(lua, 1) ? lua_toboolean(lua, 1) : luaL_checkoption(lua, 1, NULL, words);
}

static int decode_array_with_array_mt(lua_State *lua)
{
    luaL_argcheck(lua, lua_gettop(lua) <= 1, 2, "found too many arguments");
    if (!lua_isnoneornil(lua, 1)) {
        run_of(lua)->marks_arrays = check_switch(lua);
    }
    lua_pushboolean(lua, run_of(lua)->marks_arrays);
    return 1;
}

/* The library's buffer would outlive the run, so it keeps none. The setting is only remembered. */
static int encode_keep_buffer(lua_State *lua)
{
    if (lua_gettop(lua) > 0) {
        lua_pushboolean(lua, check_switch(lua));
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
    if (run_of(lua)->interpreter->is_redis_8) {
        lua_pushcfunction(lua, decode_array_with_array_mt);
        lua_setfield(lua, -2, settings[0].name);
    }
    const int library = lua_gettop(lua);
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        lua_getfield(lua, library, settings[i].name);
        if (lua_isfunction(lua, -1)) { /* The first two upvalues are as in replace_function. */
            if (lua_getupvalue(lua, -1, 1) == NULL) {
                lua_pushnil(lua);
            }
            lua_insert(lua, -2);
            lua_pushinteger(lua, (lua_Integer)i);
            lua_pushcclosure(lua, change_setting, 3);
            lua_setfield(lua, library, settings[i].name);
        }
    }
    lua_settop(lua, library - 1);
    replace_function(lua, "cjson", "encode", encode);
    replace_function(lua, "cjson", "decode", decode);
    replace_function(lua, "cjson", "encode_keep_buffer", encode_keep_buffer);
}
