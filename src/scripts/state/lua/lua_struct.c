/*
 * The library struct of Redis's scripts: numbers and strings as the bytes of a C struct, and back.
 * A format is a sequence of these options:
 *
 *     b B h H l L T    integers of 1, 2, 8 and 8 (size_t) bytes; lower case: signed
 *     iN IN            integers of N bytes, 4 without N
 *     f d              floating-point numbers of 4 and 8 bytes
 *     x                a zero byte
 *     cN               N bytes of a string. N = 0: all of it; unpacked: as many as the last value
 *     s                a string with a terminating zero byte
 *     < >              little-endian (as at the beginning), big-endian
 *     !N               aligns integers and floating-point numbers to N bytes, 8 without N
 */
#include "scripts/state/lua/lua_internal.h"

#include "base/double_bits.h"

#include <ctype.h>
#include <lauxlib.h>
#include <limits.h>

enum { INTEGER_SIZE_MAX = 32 };

struct format {
    lua_State *lua;
    const char *at;
    bool is_big_endian;
    size_t align;
};

/* An option, with the bytes of its value and the zeros before them. */
struct option {
    char letter;
    size_t size;
    size_t padding;
};

static struct format format_begin(lua_State *lua)
{
    return (struct format){.lua = lua, .at = luaL_checkstring(lua, 1), .align = 1};
}

static size_t read_number(struct format *format, size_t otherwise)
{
    size_t number = 0;
    if (!isdigit((unsigned char)*format->at)) {
        return otherwise;
    }
    for (; isdigit((unsigned char)*format->at); format->at++) {
        number = number * 10 + (size_t)(*format->at - '0');
        if (number > INT_MAX) {
            (void)luaL_error(format->lua, "integral size overflow");
        }
    }
    return number;
}

static size_t read_size(struct format *format, char letter)
{
    size_t size = 0;
    switch (letter) {
    case 'b':
    case 'B':
    case 'x':
        return 1;
    case 'h':
    case 'H':
        return sizeof(short);
    case 'l':
    case 'L':
        return sizeof(long);
    case 'T':
        return sizeof(size_t);
    case 'f':
        return sizeof(float);
    case 'd':
        return sizeof(double);
    case 'c':
        return read_number(format, 1);
    case 'i':
    case 'I':
        size = read_number(format, sizeof(int));
        if (size > INTEGER_SIZE_MAX) {
            (void)luaL_error(format->lua, "integral size %d is larger than limit of %d", (int)size,
                             INTEGER_SIZE_MAX);
        }
        return size;
    default:
        return 0;
    }
}

/* Reads the next option, given how many bytes come before it. Returns false at the end. */
static bool next_option(struct format *format, size_t offset, struct option *ret_option)
{
    if (*format->at == '\0') {
        return false;
    }
    run_spend(format->lua, 1);
    struct option option = {.letter = *format->at++};
    option.size = read_size(format, option.letter);
    if (option.size > 0 && option.letter != 'c') {
        const size_t align = option.size < format->align ? option.size : format->align;
        option.padding = (align - (offset & (align - 1))) & (align - 1);
    }
    *ret_option = option;
    return true;
}

/* Takes an option that has no value. */
static void take_setting(struct format *format, char letter)
{
    switch (letter) {
    case ' ':
        break;
    case '<':
    case '>':
        format->is_big_endian = letter == '>';
        break;
    case '!':
        format->align = read_number(format, sizeof(double));
        if (format->align == 0 || (format->align & (format->align - 1)) != 0) {
            (void)luaL_error(format->lua, "alignment %d is not a power of 2", (int)format->align);
        }
        break;
    default:
        (void)luaL_argerror(format->lua, 1,
                            lua_pushfstring(format->lua, "invalid format option '%c'", letter));
    }
}

static bool is_integer(char letter)
{
    return strchr("bBhHlLTiI", letter) != NULL;
}

/* ---- packing ---- */

static void put_integer(const struct format *format, uint64_t number, size_t size)
{
    uint8_t bytes[INTEGER_SIZE_MAX] = {0};
    for (size_t i = 0; i < size && i < sizeof number; i++) {
        bytes[format->is_big_endian ? size - 1 - i : i] = (uint8_t)(number >> (8 * i));
    }
    scratch_put(format->lua, slice_of(bytes, size));
}

static uint64_t integer_bits(lua_Number number)
{
    /* Beyond these limits a conversion is undefined in C. */
    static const lua_Number limit = 18446744073709551616.0; /* 2^64 */
    if (number < 0) {
        return number >= -limit / 2 ? (uint64_t)(int64_t)number : (uint64_t)INT64_MIN;
    }
    return number < limit ? (uint64_t)number : 0;
}

static void put_float(const struct format *format, lua_Number number, size_t size)
{
    const float narrow = (float)number;
    const uint32_t narrow_bits = float_to_bits(narrow);
    const uint64_t bits = double_to_bits(number);
    put_integer(format, size == sizeof narrow ? narrow_bits : bits, size);
}

static size_t put_string(const struct format *format, int argument, const struct option *option)
{
    const struct slice text = check_string(format->lua, argument);
    const size_t size = option->size == 0 ? text.size : option->size;
    luaL_argcheck(format->lua, text.size >= size, argument + 1, "string too short");
    scratch_put(format->lua, slice_of(text.data, size));
    if (option->letter == 's') {
        scratch_put(format->lua, slice_of("", 1));
    }
    return size + (option->letter == 's');
}

static int pack(lua_State *lua)
{
    static const uint8_t zeros[16];
    struct format format = format_begin(lua);
    struct option option;
    size_t offset = 0;
    int argument = 2;
    lua_pushnil(lua); /* A missing argument is nil in errors. */
    scratch_begin(lua);
    while (next_option(&format, offset, &option)) {
        size_t size = option.size;
        scratch_put(lua, slice_of(zeros, option.padding));
        if (is_integer(option.letter)) {
            put_integer(&format, integer_bits(luaL_checknumber(lua, argument++)), size);
        } else if (option.letter == 'f' || option.letter == 'd') {
            put_float(&format, luaL_checknumber(lua, argument++), size);
        } else if (option.letter == 'c' || option.letter == 's') {
            size = put_string(&format, argument++, &option);
        } else if (option.letter == 'x') {
            scratch_put(lua, slice_of(zeros, 1));
        } else {
            take_setting(&format, option.letter);
        }
        offset += option.padding + size;
    }
    scratch_push(lua);
    return 1;
}

/* ---- unpacking ---- */

static uint64_t get_integer(const struct format *format, struct slice bytes)
{
    uint64_t number = 0;
    for (size_t i = 0; i < bytes.size; i++) {
        number = number << 8 | bytes.data[format->is_big_endian ? i : bytes.size - 1 - i];
    }
    return number;
}

static lua_Number integer_value(uint64_t number, size_t size, bool is_signed)
{
    if (!is_signed) {
        return (lua_Number)number;
    }
    const unsigned unused = size > 0 && size < 8 ? 64 - 8 * (unsigned)size : 0;
    return (lua_Number)((int64_t)(number << unused) >> unused);
}

static lua_Number float_value(uint64_t bits, size_t size)
{
    const float narrow = float_from_bits((uint32_t)bits);
    return size == sizeof narrow ? (lua_Number)narrow : double_from_bits(bits);
}

static void check_size(lua_State *lua, struct slice data, size_t offset, size_t size)
{
    luaL_argcheck(lua, size <= data.size && offset <= data.size - size, 2, "data string too short");
}

/* Takes the value on top of the stack as the size of a string. */
static size_t take_size(lua_State *lua, int results)
{
    if (results == 0 || lua_isnumber(lua, -1) == 0) {
        (void)luaL_error(lua, "format 'c0' needs a previous size");
    }
    const lua_Number size = lua_tonumber(lua, -1);
    lua_pop(lua, 1);
    return size >= 0 && size <= INT_MAX ? (size_t)size : SIZE_MAX;
}

static size_t find_end(lua_State *lua, struct slice data, size_t offset)
{
    const uint8_t *end = memchr(data.data + offset, 0, data.size - offset);
    if (end == NULL) {
        (void)luaL_error(lua, "unfinished string in data");
    }
    return (size_t)(end - data.data) - offset;
}

static int unpack(lua_State *lua)
{
    struct format format = format_begin(lua);
    const struct slice data = check_string(lua, 2);
    const lua_Integer from = luaL_optinteger(lua, 3, 1);
    luaL_argcheck(lua, from != 0, 3, "offset must be 1 or greater");
    size_t offset = (size_t)from - 1;
    struct option option;
    const int before = lua_gettop(lua);
    while (next_option(&format, offset, &option)) {
        size_t size = option.size;
        offset += option.padding;
        check_size(lua, data, offset, size);
        luaL_checkstack(lua, 2, "too many results");
        const struct slice bytes = slice_of(data.data + offset, size);
        if (is_integer(option.letter)) {
            const bool is_signed = islower((unsigned char)option.letter) != 0;
            lua_pushnumber(lua, integer_value(get_integer(&format, bytes), size, is_signed));
        } else if (option.letter == 'f' || option.letter == 'd') {
            lua_pushnumber(lua, float_value(get_integer(&format, bytes), size));
        } else if (option.letter == 'c') {
            size = size == 0 ? take_size(lua, lua_gettop(lua) - before) : size;
            check_size(lua, data, offset, size);
            push_slice(lua, slice_of(data.data + offset, size));
        } else if (option.letter == 's') {
            size = find_end(lua, data, offset) + 1;
            push_slice(lua, slice_of(data.data + offset, size - 1));
        } else if (option.letter != 'x') {
            take_setting(&format, option.letter);
        }
        offset += size;
    }
    lua_pushnumber(lua, (lua_Number)offset + 1);
    return lua_gettop(lua) - before;
}

static int size_of(lua_State *lua)
{
    struct format format = format_begin(lua);
    struct option option;
    size_t offset = 0;
    while (next_option(&format, offset, &option)) {
        if (option.letter == 's') {
            return luaL_argerror(lua, 1, "option 's' has no fixed size");
        }
        if (option.letter == 'c' && option.size == 0) {
            return luaL_argerror(lua, 1, "option 'c0' has no fixed size");
        }
        if (isalnum((unsigned char)option.letter) == 0) {
            take_setting(&format, option.letter);
        }
        offset += option.padding + option.size;
    }
    lua_pushnumber(lua, (lua_Number)offset);
    return 1;
}

int open_struct(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"pack", pack},
        {"unpack", unpack},
        {"size", size_of},
        {NULL, NULL},
    };
    luaL_register(lua, "struct", functions);
    return 1;
}
