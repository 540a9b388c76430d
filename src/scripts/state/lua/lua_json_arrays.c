/*
 * Redis 8.4's cjson encodes a table as an array if its metatable has the field __is_cjson_array,
 * and can give decoded arrays such a metatable. That keeps `[]` from turning into `{}`. Debian's
 * cjson lacks both, so we give it input in which it cannot confuse the two, and then remove the
 * padding from its output:
 *
 *     decoding   [] ─► [0]                 [1] ─► [1,0]
 *     encoding   an empty array ─► [{}]    an empty object ─► [{},0]
 */
#include "scripts/state/lua/lua_internal.h"

#include "base/pause.h"

#include <lauxlib.h>

static const char array_field[] = "__is_cjson_array"; /* in the registry: the shared metatable */

bool json_is_marked(lua_State *lua)
{
    if (!run_of(lua)->interpreter->is_redis_8 || lua_getmetatable(lua, -1) == 0) {
        return false;
    }
    unprotect_table(lua, lua_gettop(lua));
    lua_pushstring(lua, array_field);
    lua_rawget(lua, -2);
    const bool is_marked = lua_toboolean(lua, -1);
    lua_pop(lua, 2);
    return is_marked;
}

/* Returns the offset after the string or other byte at `at`. */
static size_t skip_token(struct slice text, size_t at)
{
    const size_t begin = at;
    if (text.data[at] == '"') {
        for (at++; at < text.size && text.data[at] != '"'; at++) {
            at += text.data[at] == '\\';
        }
    }
    pause_point(1 + at - begin);
    return at < text.size ? at + 1 : text.size;
}

/* Calls the library's function with the value on top of the stack. Returns as lua_pcall does. */
static int try_original(lua_State *lua)
{
    lua_pushvalue(lua, lua_upvalueindex(2));
    lua_insert(lua, -2);
    return lua_pcall(lua, 1, 1, 0);
}

/* ---- decoding ---- */

static void push_padded(lua_State *lua, struct slice text)
{
    size_t copied = 0;
    bool is_empty = false;
    scratch_begin(lua);
    for (size_t at = 0; at < text.size; at = skip_token(text, at)) {
        const uint8_t byte = text.data[at];
        if (byte == ']') {
            scratch_put(lua, slice_of(text.data + copied, at - copied));
            scratch_put(lua, slice_of_string(is_empty ? "0" : ",0"));
            copied = at;
        }
        is_empty = byte == '[' || (is_empty && byte <= ' ');
    }
    scratch_put(lua, slice_after(text, copied));
    scratch_push(lua);
}

/* The metatable is at index 2. The keys of objects are strings, so only arrays have a length. */
static void mark_arrays(lua_State *lua)
{
    if (!lua_istable(lua, -1)) {
        return;
    }
    luaL_checkstack(lua, 4, "too many tables");
    const int length = (int)lua_objlen(lua, -1);
    if (length > 0) {
        lua_pushnil(lua);
        lua_rawseti(lua, -2, length);
        lua_pushvalue(lua, 2);
        lua_setmetatable(lua, -2);
    }
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        run_spend(lua, 1);
        mark_arrays(lua);
    }
}

int json_decode_marked(lua_State *lua)
{
    lua_getfield(lua, LUA_REGISTRYINDEX, array_field);
    if (lua_isnil(lua, 2)) {
        lua_createtable(lua, 0, 1);
        lua_pushboolean(lua, true);
        lua_setfield(lua, -2, array_field);
        protect_table(lua);
        lua_replace(lua, 2);
        lua_pushvalue(lua, 2);
        lua_setfield(lua, LUA_REGISTRYINDEX, array_field);
    }
    push_padded(lua, text_at(lua, 1));
    if (try_original(lua) != 0) {
        run_spend(lua, 0);
        lua_settop(lua, 1);
        (void)call_original(lua); /* Its error has the position in the script's own text. */
        return luaL_error(lua, "cannot decode the text");
    }
    mark_arrays(lua);
    return 1;
}

/* ---- encoding ---- */

/* Places on the stack. Tables are changed in place, because a copy would order its fields anew. */
enum { ROOT = 2, EMPTY_ARRAY, EMPTY_OBJECT, UNDO };

/* Pushes what stands in for the table on top of the stack, or that table again. */
static void push_stand_in(lua_State *lua)
{
    const int length = (int)lua_objlen(lua, -1);
    if (!json_is_marked(lua)) {
        lua_pushnil(lua);
        const bool is_empty = lua_next(lua, -2) == 0;
        lua_pop(lua, is_empty ? 0 : 2);
        lua_pushvalue(lua, is_empty ? EMPTY_OBJECT : -1);
    } else if (length == 0) {
        lua_pushvalue(lua, EMPTY_ARRAY);
    } else { /* without other fields, and with null in its gaps */
        lua_createtable(lua, length, 0);
        for (int i = 1; i <= length; i++) {
            lua_rawgeti(lua, -2, i);
            if (lua_isnil(lua, -1)) {
                lua_pop(lua, 1);
                lua_pushlightuserdata(lua, NULL);
            }
            lua_rawseti(lua, -2, i);
        }
    }
}

/* Puts stand-ins into the table on top of the stack. UNDO gets each parent, key and old value. */
static void replace_tables(lua_State *lua, unsigned depth, int *undo_count)
{
    const int parent = lua_gettop(lua);
    if (depth > JSON_DEPTH_MAX) {
        run_exceed(lua, "cjson cannot encode tables that are nested more than 1,000 deep");
    }
    luaL_checkstack(lua, 8, "too many tables");
    for (lua_pushnil(lua); lua_next(lua, parent) != 0; lua_settop(lua, parent + 1)) {
        run_spend(lua, 1);
        if (!lua_istable(lua, -1)) {
            continue;
        }
        if (!lua_rawequal(lua, -1, EMPTY_ARRAY) && !lua_rawequal(lua, -1, EMPTY_OBJECT)) {
            push_stand_in(lua);
        }
        if (!lua_rawequal(lua, -1, parent + 2)) {
            for (int i = 0; i < 3; i++) {
                lua_pushvalue(lua, parent + i);
                lua_rawseti(lua, UNDO, ++*undo_count);
            }
            lua_pushvalue(lua, parent + 1);
            lua_pushvalue(lua, -2);
            lua_rawset(lua, parent);
        }
        if (!lua_rawequal(lua, -1, EMPTY_ARRAY) && !lua_rawequal(lua, -1, EMPTY_OBJECT)) {
            replace_tables(lua, depth + 1, undo_count);
        }
    }
}

/* Only stand-ins contain an empty object. */
static void push_restored(lua_State *lua, struct slice text)
{
    size_t copied = 0;
    scratch_begin(lua);
    for (size_t at = 0; at < text.size; at = skip_token(text, at)) {
        if (text.size - at > 3 && memcmp(text.data + at, "[{}", 3) == 0) {
            const bool is_array = text.data[at + 3] == ']';
            scratch_put(lua, slice_of(text.data + copied, at - copied));
            scratch_put(lua, slice_of_string(is_array ? "[]" : "{}"));
            copied = at + strlen(is_array ? "[{}]" : "[{},0]");
        }
    }
    scratch_put(lua, slice_after(text, copied));
    scratch_push(lua);
}

int json_encode_marked(lua_State *lua)
{
    for (int place = ROOT; place <= UNDO; place++) {
        lua_newtable(lua);
    }
    lua_pushvalue(lua, 1);
    lua_rawseti(lua, ROOT, 1);
    for (int place = EMPTY_ARRAY; place <= EMPTY_OBJECT; place++) {
        lua_newtable(lua);
        lua_rawseti(lua, place, 1);
    }
    lua_pushinteger(lua, 0);
    lua_rawseti(lua, EMPTY_OBJECT, 2);
    int undo_count = 0;
    lua_pushvalue(lua, ROOT);
    replace_tables(lua, 0, &undo_count);
    lua_rawgeti(lua, ROOT, 1);
    const int err = try_original(lua);
    for (; undo_count > 0; undo_count -= 3) {
        for (int i = 2; i >= 0; i--) {
            lua_rawgeti(lua, UNDO, undo_count - i);
        }
        lua_rawset(lua, -3);
        lua_pop(lua, 1);
    }
    if (err != 0) {
        return luaL_error(lua, "%s", lua_tostring(lua, -1));
    }
    push_restored(lua, text_at(lua, -1));
    return 1;
}
