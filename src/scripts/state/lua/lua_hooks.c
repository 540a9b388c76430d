/*
 * Pause points in loops that we cannot edit: those of the garbage collector, of Lua's libraries and
 * of cjson. The linker redirects the calls that these loops make (--wrap, as in lua_strings.c).
 * The hooks never raise an error, because cjson would leak its buffers.
 */
#include "base/number.h"
#include "base/pause.h"
#include "scripts/state/lua/lua_layout.h"

#include <string.h>

enum {
    WORK_PER_VALUE = 50,
    STEP_MULTIPLIER = 2000, /* A step marks 20 KB, or sweeps 2,000 objects. */
    WORK_PER_COLLECTOR_STEP = 50 * 1000,
    COMPARED_SIZE = 4096, /* between two pause points */
    WORK_PER_ESCAPE = 20,
};

void real_collect(lua_State *lua) __asm__("__real_luaC_step");
void hook_collect(lua_State *lua) __asm__("__wrap_luaC_step");
int real_next(lua_State *lua, int table) __asm__("__real_lua_next");
int hook_next(lua_State *lua, int table) __asm__("__wrap_lua_next");
void real_get(lua_State *lua, int table, int index) __asm__("__real_lua_rawgeti");
void hook_get(lua_State *lua, int table, int index) __asm__("__wrap_lua_rawgeti");
void real_set(lua_State *lua, int table, int index) __asm__("__real_lua_rawseti");
void hook_set(lua_State *lua, int table, int index) __asm__("__wrap_lua_rawseti");
int real_compare(const char *left, const char *right) __asm__("__real_strcoll");
int hook_compare(const char *left, const char *right) __asm__("__wrap_strcoll");
int real_parse(const char *text, lua_Number *ret_number) __asm__("__real_luaO_str2d");
int hook_parse(const char *text, lua_Number *ret_number) __asm__("__wrap_luaO_str2d");
void real_escape(void *buffer, const char *text) __asm__("__real_strbuf_append_string");
void hook_escape(void *buffer, const char *text) __asm__("__wrap_strbuf_append_string");

/* Does a whole cycle, in steps. */
void hook_collect(lua_State *lua)
{
    const struct global_state *global = ((struct thread *)lua)->global;
    (void)lua_gc(lua, LUA_GCSETSTEPMUL, STEP_MULTIPLIER);
    do {
        real_collect(lua);
        pause_point(WORK_PER_COLLECTOR_STEP);
    } while (global->collector_phase != 0);
}

/* Counts the value on top of the stack, which the caller may read byte by byte. */
static void count_value(lua_State *lua)
{
    const size_t size = lua_type(lua, -1) == LUA_TSTRING ? lua_objlen(lua, -1) : 0;
    pause_point(WORK_PER_VALUE + size / PAUSE_COPIED_BYTES);
}

int hook_next(lua_State *lua, int table)
{
    const int has_next = real_next(lua, table);
    if (has_next != 0) {
        count_value(lua);
    }
    return has_next;
}

void hook_get(lua_State *lua, int table, int index)
{
    real_get(lua, table, index);
    count_value(lua);
}

void hook_set(lua_State *lua, int table, int index)
{
    pause_point(WORK_PER_VALUE);
    real_set(lua, table, index);
}

/* Lua's `<` calls strcoll for each part of a string between two zeros. kvapp never sets LC_COLLATE,
 * so a common prefix does not affect the order. */
int hook_compare(const char *left, const char *right)
{
    size_t size = strnlen(left, COMPARED_SIZE);
    while (size == COMPARED_SIZE && strncmp(left, right, size) == 0) {
        pause_point(size / PAUSE_COPIED_BYTES);
        left += size;
        right += size;
        size = strnlen(left, COMPARED_SIZE);
    }
    pause_point(PAUSE_COMPARE + size / PAUSE_COPIED_BYTES);
    return real_compare(left, right);
}

/* Arithmetic converts a string of any length to a number. Most are integers, for which strtod is
 * slow. */
int hook_parse(const char *text, lua_Number *ret_number)
{
    const struct slice digits = slice_of_string(text);
    uint64_t integer;
    pause_point(digits.size);
    if (number_parse_digits(digits, &integer)) {
        *ret_number = (lua_Number)integer;
        return 1;
    }
    return real_parse(text, ret_number);
}

/* cjson appends an escape sequence. */
void hook_escape(void *buffer, const char *text)
{
    pause_point(WORK_PER_ESCAPE);
    real_escape(buffer, text);
}
