/*
 * The library cmsgpack of Redis's scripts: values as MessagePack, and back. Numbers get the
 * shortest form that keeps their value. A table with the keys 1 to n is an array, any other one is
 * a map.
 */
#include "scripts/state/lua/lua_internal.h"

#include "base/double_bits.h"

#include <lauxlib.h>
#include <math.h>

enum {
    DEPTH_MAX = 16, /* tables in more tables than that become nil */
    BYTES_PER_STEP = 16,
};

/* ---- packing ---- */

/* Appends the first byte of a value, and then a number, big-endian. */
static void put(lua_State *lua, uint8_t kind, uint64_t number, unsigned size)
{
    uint8_t bytes[9] = {kind};
    for (unsigned i = 0; i < size; i++) {
        bytes[1 + i] = (uint8_t)(number >> (8 * (size - 1 - i)));
    }
    scratch_put(lua, slice_of(bytes, 1 + size));
}

/* Appends the number of bytes or elements. `few` is the kind for a number up to few_max, which is
 * part of the first byte; `kinds` are those for sizes of 8, 16 and 32 bits. */
static void put_count(lua_State *lua, uint8_t few, size_t few_max, const uint8_t kinds[3],
                      size_t count)
{
    if (count <= few_max) {
        put(lua, (uint8_t)(few | count), 0, 0);
    } else if (count <= UINT8_MAX && kinds[0] != 0) {
        put(lua, kinds[0], count, 1);
    } else if (count <= UINT16_MAX) {
        put(lua, kinds[1], count, 2);
    } else {
        put(lua, kinds[2], count, 4);
    }
}

static void pack_integer(lua_State *lua, int64_t number)
{
    static const uint8_t kinds[2][4] = {{0xcc, 0xcd, 0xce, 0xcf}, {0xd0, 0xd1, 0xd2, 0xd3}};
    if (number >= -32 && number <= INT8_MAX) {
        put(lua, (uint8_t)number, 0, 0);
        return;
    }
    const bool is_negative = number < 0;
    /* the bits that tell the number from 0 or -1, and for a signed number one more */
    const uint64_t rest = is_negative ? ~(uint64_t)number << 1 : (uint64_t)number;
    unsigned place = 0;
    while (place < 3 && rest >> (8U << place) != 0) {
        place++;
    }
    put(lua, kinds[is_negative][place], (uint64_t)number, 1U << place);
}

static void pack_number(lua_State *lua, lua_Number number)
{
    static const lua_Number limit = 9223372036854775808.0; /* 2^63 */
    if (number >= -limit && number < limit && floor(number) == number) {
        pack_integer(lua, (int64_t)number);
        return;
    }
    const float narrow = (float)number;
    const uint32_t narrow_bits = float_to_bits(narrow);
    const uint64_t bits = double_to_bits(number);
    if ((lua_Number)narrow == number) {
        put(lua, 0xca, narrow_bits, sizeof narrow_bits);
    } else {
        put(lua, 0xcb, bits, sizeof bits);
    }
}

/* Counts the elements of the table on top of the stack. Returns whether it is an array. */
static bool count_elements(lua_State *lua, size_t *ret_count)
{
    size_t count = 0;
    lua_Number highest = 0;
    bool is_array = true;
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        const lua_Number key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
        is_array = is_array && key >= 1 && floor(key) == key;
        highest = key > highest ? key : highest;
        count++;
        run_spend(lua, 1);
    }
    *ret_count = count;
    return is_array && highest == (lua_Number)count;
}

static void pack_value(lua_State *lua, unsigned depth);

static void pack_table(lua_State *lua, unsigned depth)
{
    static const uint8_t arrays[3] = {0, 0xdc, 0xdd};
    static const uint8_t maps[3] = {0, 0xde, 0xdf};
    size_t count = 0;
    if (count_elements(lua, &count)) {
        put_count(lua, 0x90, 15, arrays, count);
        for (size_t i = 1; i <= count; i++) {
            lua_rawgeti(lua, -1, (int)i);
            pack_value(lua, depth + 1);
        }
        return;
    }
    put_count(lua, 0x80, 15, maps, count);
    for (lua_pushnil(lua); lua_next(lua, -2) != 0;) {
        lua_pushvalue(lua, -2);
        pack_value(lua, depth + 1);
        pack_value(lua, depth + 1);
    }
}

/* Packs the value on top of the stack, and removes it. */
static void pack_value(lua_State *lua, unsigned depth)
{
    static const uint8_t strings[3] = {0xd9, 0xda, 0xdb};
    struct slice text;
    luaL_checkstack(lua, 4, "too many tables");
    run_spend(lua, 1);
    switch (lua_type(lua, -1)) {
    case LUA_TSTRING:
        text.data = (const uint8_t *)lua_tolstring(lua, -1, &text.size);
        put_count(lua, 0xa0, 31, strings, text.size);
        scratch_put(lua, text);
        break;
    case LUA_TBOOLEAN:
        put(lua, lua_toboolean(lua, -1) ? 0xc3 : 0xc2, 0, 0);
        break;
    case LUA_TNUMBER:
        pack_number(lua, lua_tonumber(lua, -1));
        break;
    case LUA_TTABLE:
        if (depth < DEPTH_MAX) {
            pack_table(lua, depth);
            break;
        }
        /* fallthrough */
    default:
        put(lua, 0xc0, 0, 0);
        break;
    }
    lua_pop(lua, 1);
}

static int pack(lua_State *lua)
{
    const int count = lua_gettop(lua);
    if (count == 0) {
        return luaL_argerror(lua, 0, "MessagePack pack needs input.");
    }
    scratch_begin(lua);
    for (int i = 1; i <= count; i++) {
        lua_pushvalue(lua, i);
        pack_value(lua, 0);
    }
    scratch_push(lua);
    return 1;
}

/* ---- unpacking ---- */

static struct slice take_bytes(lua_State *lua, struct reader *reader, size_t size)
{
    const struct slice bytes = reader_bytes(reader, size);
    if (reader->failed) {
        (void)luaL_error(lua, "Missing bytes in input.");
    }
    return bytes;
}

static uint64_t take(lua_State *lua, struct reader *reader, unsigned size)
{
    const struct slice bytes = take_bytes(lua, reader, size);
    uint64_t number = 0;
    for (size_t i = 0; i < bytes.size; i++) {
        number = number << 8 | bytes.data[i];
    }
    return number;
}

static void unpack_value(lua_State *lua, struct reader *reader);

static void unpack_table(lua_State *lua, struct reader *reader, uint64_t count, bool is_map)
{
    lua_newtable(lua);
    for (uint64_t i = 1; i <= count; i++) {
        if (is_map) {
            unpack_value(lua, reader);
        } else {
            lua_pushnumber(lua, (lua_Number)i);
        }
        unpack_value(lua, reader);
        lua_settable(lua, -3);
    }
}

static void unpack_float(lua_State *lua, struct reader *reader, bool is_narrow)
{
    const uint64_t bits = take(lua, reader, is_narrow ? 4 : 8);
    const float narrow = float_from_bits((uint32_t)bits);
    lua_pushnumber(lua, is_narrow ? (lua_Number)narrow : double_from_bits(bits));
}

/* Reads a signed number of `size` bytes. */
static int64_t take_signed(lua_State *lua, struct reader *reader, unsigned size)
{
    const unsigned unused = 64 - 8 * size;
    return (int64_t)(take(lua, reader, size) << unused) >> unused;
}

/* The kinds that have a byte of their own. */
static void unpack_kind(lua_State *lua, struct reader *reader, uint8_t kind)
{
    switch (kind) {
    case 0xc0:
        lua_pushnil(lua);
        break;
    case 0xc2:
    case 0xc3:
        lua_pushboolean(lua, kind == 0xc3);
        break;
    case 0xca:
    case 0xcb:
        unpack_float(lua, reader, kind == 0xca);
        break;
    case 0xcc:
    case 0xcd:
    case 0xce:
    case 0xcf:
        lua_pushnumber(lua, (lua_Number)take(lua, reader, 1U << (kind - 0xcc)));
        break;
    case 0xd0:
    case 0xd1:
    case 0xd2:
    case 0xd3:
        lua_pushnumber(lua, (lua_Number)take_signed(lua, reader, 1U << (kind - 0xd0)));
        break;
    case 0xd9:
    case 0xda:
    case 0xdb:
        push_slice(lua, take_bytes(lua, reader, take(lua, reader, 1U << (kind - 0xd9))));
        break;
    case 0xdc:
    case 0xdd:
        unpack_table(lua, reader, take(lua, reader, 2U << (kind - 0xdc)), false);
        break;
    case 0xde:
    case 0xdf:
        unpack_table(lua, reader, take(lua, reader, 2U << (kind - 0xde)), true);
        break;
    default:
        (void)luaL_error(lua, "Bad data format in input.");
    }
}

/* Pushes the next value. */
static void unpack_value(lua_State *lua, struct reader *reader)
{
    luaL_checkstack(lua, 4, "too many values");
    run_spend(lua, 1);
    const uint8_t kind = (uint8_t)take(lua, reader, 1);
    if (kind < 0x80 || kind >= 0xe0) {
        lua_pushnumber(lua, (int8_t)kind);
    } else if (kind < 0xa0) {
        unpack_table(lua, reader, kind & 0xf, kind < 0x90);
    } else if (kind < 0xc0) {
        push_slice(lua, take_bytes(lua, reader, kind & 0x1f));
    } else {
        unpack_kind(lua, reader, kind);
    }
}

/* Unpacks up to `limit` values, 0: all. With a limit, the first result is the place of the next
 * value, or -1 at the end. */
static int unpack_from(lua_State *lua, lua_Integer limit, lua_Integer from)
{
    const struct slice text = check_string(lua, 1);
    if (limit < 0 || from < 0) {
        return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.",
                          (int)from, (int)text.size);
    }
    if ((size_t)from > text.size) {
        return luaL_error(lua, "Start offset %d greater than input length %d.", (int)from,
                          (int)text.size);
    }
    struct reader reader = reader_of(slice_of(text.data + from, text.size - (size_t)from));
    const int before = lua_gettop(lua);
    for (lua_Integer count = 0; reader.left > 0 && (limit == 0 || count < limit); count++) {
        unpack_value(lua, &reader);
    }
    if (limit > 0) {
        lua_pushnumber(lua, reader.left == 0 ? -1 : (lua_Number)(text.size - reader.left));
        lua_insert(lua, before + 1);
    }
    return lua_gettop(lua) - before;
}

static int unpack_all(lua_State *lua)
{
    return unpack_from(lua, 0, 0);
}

static int unpack_one(lua_State *lua)
{
    return unpack_from(lua, 1, luaL_optinteger(lua, 2, 0));
}

static int unpack_limit(lua_State *lua)
{
    return unpack_from(lua, luaL_checkinteger(lua, 2), luaL_optinteger(lua, 3, 0));
}

int open_msgpack(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"pack", pack},
        {"unpack", unpack_all},
        {"unpack_one", unpack_one},
        {"unpack_limit", unpack_limit},
        {NULL, NULL},
    };
    luaL_register(lua, "cmsgpack", functions);
    lua_pushstring(lua, "cmsgpack");
    lua_setfield(lua, -2, "_NAME");
    lua_pushstring(lua, "lua-cmsgpack 0.4.0"); /* the version whose functions these are */
    lua_setfield(lua, -2, "_VERSION");
    return 1;
}
