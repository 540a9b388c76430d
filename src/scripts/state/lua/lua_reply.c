/*
 * Turns replies of requests into Lua values, and the value of a script into its reply. Both follow
 * the version of RESP that the script has chosen by redis.setresp(): 2 or 3.
 *
 *     RESP2    null ─ false │ map ─ {key, value, ...} │ set ─ {member, ...} │ double ─ string
 *     RESP3    null ─ nil │ {map={key=value}} │ {set={member=true}} │ {double=1.5}
 *              {big_number="123"} │ {verbatim_string={format="txt", string="..."}} │ true │ false
 *
 * A script can return a table of the second kind whichever version it has chosen. Its client gets
 * the form of its own version.
 */
#include "scripts/state/lua/lua_internal.h"

#include "base/assert.h"
#include "base/number.h"
#include "base/prefault.h"

#include <lauxlib.h>
#include <math.h>

enum {
    STEPS_PER_VALUE = 2,    /* steps for each value in the reply */
    REPLY_DEPTH_MAX = 1000, /* levels of nested arrays in a reply */
};

const char error_is_of_call[] = "ignore_error_stats_update";

/* ---- replies of requests ---- */

void push_slice(lua_State *lua, struct slice bytes)
{
    lua_pushlstring(lua, (const char *)bytes.data, bytes.size);
}

void push_field(lua_State *lua, const char *name, struct slice text)
{
    lua_createtable(lua, 0, 1);
    push_slice(lua, text);
    lua_setfield(lua, -2, name);
}

/* Reads so many bytes, and the end of their line. */
static struct slice next_bytes(struct reader *reply, size_t size)
{
    const struct slice bytes = reader_bytes(reply, size);
    (void)reader_bytes(reply, 2);
    return bytes;
}

/* Reads a line up to CR LF, and returns it without these two bytes. */
static struct slice next_line(struct reader *reply)
{
    const uint8_t *end = memchr(reply->at, '\r', reply->left);
    CHECK(end != NULL);
    return next_bytes(reply, (size_t)(end - reply->at));
}

/* Puts the value on top of the stack into a new table, as its only field. */
static void wrap(lua_State *lua, const char *name)
{
    lua_createtable(lua, 0, 1);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, name);
}

/* "txt:some text" */
static void push_verbatim(lua_State *lua, struct slice bytes)
{
    enum { FORMAT_SIZE = 3 };
    CHECK(bytes.size > FORMAT_SIZE);
    lua_createtable(lua, 0, 2);
    push_slice(lua, slice_of(bytes.data, FORMAT_SIZE));
    lua_setfield(lua, -2, "format");
    push_slice(lua, slice_of(bytes.data + FORMAT_SIZE + 1, bytes.size - FORMAT_SIZE - 1));
    lua_setfield(lua, -2, "string");
    wrap(lua, "verbatim_string");
}

/* Pushes the table of an array, a push, a map or a set with so many elements. */
static void push_elements(lua_State *lua, struct reader *reply, uint8_t kind, int count)
{
    const bool is_array = kind == '*' || kind == '>';
    lua_createtable(lua, is_array ? count : 0, is_array ? 0 : count);
    for (int i = 1; i <= count; i++) {
        run_spend(lua, 1);
        push_reply(lua, reply);
        if (is_array) {
            lua_rawseti(lua, -2, i);
            continue;
        }
        if (kind == '%') {
            push_reply(lua, reply);
        } else {
            lua_pushboolean(lua, true);
        }
        lua_rawset(lua, -3);
    }
    if (!is_array) {
        wrap(lua, kind == '%' ? "map" : "set");
    }
}

/* Pushes a string or a collection. `line` has its size, which is -1 for a null of RESP2. */
static void push_sized(lua_State *lua, struct reader *reply, uint8_t kind, struct slice line)
{
    int64_t size = 0;
    CHECK(number_parse(line, &size));
    if (size < 0) {
        lua_pushboolean(lua, false);
    } else if (kind == '$') {
        push_slice(lua, next_bytes(reply, (size_t)size));
    } else if (kind == '=') {
        push_verbatim(lua, next_bytes(reply, (size_t)size));
    } else {
        CHECK(kind == '*' || kind == '>' || kind == '%' || kind == '~');
        push_elements(lua, reply, kind, (int)size);
    }
}

static void push_integer(lua_State *lua, struct slice line)
{
    int64_t value = 0;
    CHECK(number_parse(line, &value));
    lua_pushnumber(lua, (lua_Number)value);
}

/* Of the doubles in replies, the parser rejects only "nan" and "-nan". */
static void push_double(lua_State *lua, struct slice line)
{
    double value = 0;
    lua_pushnumber(lua, number_parse_double_loosely(line, &value) ? value : (double)NAN);
    wrap(lua, "double");
}

/* Reads everything that redis/state/resp/resp_write.h can write. */
void push_reply(lua_State *lua, struct reader *reply)
{
    luaL_checkstack(lua, 6, "");
    const uint8_t kind = reader_u8(reply);
    const struct slice line = next_line(reply);
    switch (kind) {
    case '+':
        push_field(lua, "ok", line);
        break;
    case '-':
        push_field(lua, "err", line);
        lua_pushboolean(lua, true);
        lua_setfield(lua, -2, error_is_of_call);
        break;
    case '(':
        push_field(lua, "big_number", line);
        break;
    case '_':
        lua_pushnil(lua);
        break;
    case '#':
        lua_pushboolean(lua, line.data[0] == 't');
        break;
    case ':':
        push_integer(lua, line);
        break;
    case ',':
        push_double(lua, line);
        break;
    default:
        push_sized(lua, reply, kind, line);
        break;
    }
}

/* ---- the reply of a script ---- */

struct slice text_at(lua_State *lua, int place)
{
    size_t size = 0;
    const char *text = lua_tolstring(lua, place, &size);
    return slice_of(text, size);
}

struct slice check_string(lua_State *lua, int place)
{
    size_t size = 0;
    const char *text = luaL_checklstring(lua, place, &size);
    return slice_of(text, size);
}

static int64_t integer_of(lua_Number number)
{
    /* Beyond these limits a conversion is undefined in C. Return what x86-64 does. */
    static const lua_Number limit = 9223372036854775808.0; /* 2^63 */
    bool fits = number >= -limit && number < limit;
    return fits ? (int64_t)number : INT64_MIN;
}

const char *text_field(lua_State *lua, const char *name)
{
    lua_pushstring(lua, name);
    lua_rawget(lua, -2);
    const char *text = lua_type(lua, -1) == LUA_TSTRING ? lua_tostring(lua, -1) : NULL;
    lua_pop(lua, 1); /* The table still holds the string. */
    return text;
}

/* Pushes the field of the table on top of the stack, and returns true, if it has this type. */
static bool push_typed(lua_State *lua, const char *name, int type)
{
    lua_pushstring(lua, name);
    lua_rawget(lua, -2);
    const bool has_type = lua_type(lua, -1) == type;
    if (!has_type) {
        lua_pop(lua, 1);
    }
    return has_type;
}

void count_error_once(lua_State *lua, const char *error)
{
    lua_pushstring(lua, error_is_of_call);
    lua_rawget(lua, -2);
    if (lua_toboolean(lua, -1)) {
        script_calls_return_error(&run_of(lua)->state->calls, error);
    }
    lua_pop(lua, 1);
}

/* Appends the values before the first nil. */
static bool put_array(lua_State *lua, unsigned depth, const struct resp_writer *writer)
{
    int count = 0;
    for (bool more = true; more; count += more) {
        lua_rawgeti(lua, -1, count + 1);
        more = !lua_isnil(lua, -1);
        lua_pop(lua, 1);
    }
    resp_array(writer, (size_t)count);
    for (int i = 1; i <= count; i++) {
        lua_rawgeti(lua, -1, i);
        if (!put_value(lua, depth + 1, writer)) {
            return false;
        }
        lua_pop(lua, 1);
    }
    return true;
}

/* Appends the table on top of the stack as a map, or its keys as a set. */
static bool put_fields(lua_State *lua, unsigned depth, bool is_map,
                       const struct resp_writer *writer)
{
    size_t count = 0;
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        run_spend(lua, 1);
        count++;
    }
    (is_map ? resp_map : resp_set)(writer, count);
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        lua_pushvalue(lua, -2);
        const bool has_key = put_value(lua, depth + 1, writer);
        lua_pop(lua, 1);
        if (!has_key || (is_map && !put_value(lua, depth + 1, writer))) {
            return false;
        }
    }
    return true;
}

/* Appends the table of a verbatim string. Returns false if a field is missing. */
static bool put_verbatim(lua_State *lua, const struct resp_writer *writer)
{
    const char *format = text_field(lua, "format");
    const bool is_complete = format != NULL && push_typed(lua, "string", LUA_TSTRING);
    if (is_complete) {
        resp_verbatim_of(writer, format, text_at(lua, -1));
        lua_pop(lua, 1);
    }
    return is_complete;
}

/* Appends a table that stands for a value of RESP3. Returns false if it stands for none. `ret_fits`
 * is what put_value returns. */
static bool put_special(lua_State *lua, unsigned depth, const struct resp_writer *writer,
                        bool *ret_fits)
{
    bool is_put = true;
    if (push_typed(lua, "double", LUA_TNUMBER)) {
        resp_double(writer, lua_tonumber(lua, -1));
    } else if (push_typed(lua, "map", LUA_TTABLE)) {
        *ret_fits = put_fields(lua, depth, true, writer);
    } else if (push_typed(lua, "set", LUA_TTABLE)) {
        *ret_fits = put_fields(lua, depth, false, writer);
    } else if (push_typed(lua, "big_number", LUA_TSTRING)) {
        resp_big_number(writer, text_at(lua, -1));
    } else if (push_typed(lua, "verbatim_string", LUA_TTABLE)) {
        is_put = put_verbatim(lua, writer);
    } else {
        return false;
    }
    if (*ret_fits) { /* Otherwise the reply ends here, whatever is on the stack. */
        lua_pop(lua, 1);
    }
    return is_put;
}

/* Appends a table: as an error, as a status, as a value of RESP3, or as an array. */
static bool put_table(lua_State *lua, unsigned depth, const struct resp_writer *writer)
{
    const char *err = text_field(lua, "err");
    const char *status = text_field(lua, "ok");
    bool fits = true;
    if (err != NULL) {
        if (depth == 0) {
            count_error_once(lua, err);
        }
        resp_error(writer, "%s", err);
    } else if (status != NULL) {
        resp_status(writer, status);
    } else if (!put_special(lua, depth, writer, &fits)) {
        return put_array(lua, depth, writer);
    }
    return fits;
}

bool put_value(lua_State *lua, unsigned depth, const struct resp_writer *writer)
{
    const bool speaks_resp3 = run_of(lua)->version >= 3;
    luaL_checkstack(lua, 6, "");
    run_spend(lua, STEPS_PER_VALUE);
    switch (lua_type(lua, -1)) {
    case LUA_TSTRING:
        if (writer->out->size + lua_objlen(lua, -1) > run_of(lua)->answer_end) {
            return false;
        }
        buf_prefault(writer->out, lua_objlen(lua, -1));
        pause_point(lua_objlen(lua, -1) / PAUSE_COPIED_BYTES);
        resp_bulk(writer, text_at(lua, -1));
        break;
    case LUA_TNUMBER:
        resp_integer(writer, integer_of(lua_tonumber(lua, -1)));
        break;
    case LUA_TTABLE:
        if (depth == REPLY_DEPTH_MAX) {
            run_exceed(lua, "its reply has more than 1000 levels of nested tables");
        }
        if (!put_table(lua, depth, writer)) {
            return false;
        }
        break;
    case LUA_TBOOLEAN:
        if (speaks_resp3) {
            resp_boolean(writer, lua_toboolean(lua, -1));
        } else if (lua_toboolean(lua, -1)) {
            resp_integer(writer, 1);
        } else {
            resp_null(writer);
        }
        break;
    default:
        resp_null(writer);
        break;
    }
    return writer->out->size <= run_of(lua)->answer_end;
}
