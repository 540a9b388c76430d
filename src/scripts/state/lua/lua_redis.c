/*
 * The table `redis` that scripts use: redis.call() and redis.pcall(), which send requests to the
 * script state, and Redis's few helper functions.
 */
#include "scripts/state/lua/lua_internal.h"

#include "base/number.h"
#include "scripts/state/script_cache.h"

#include <lauxlib.h>

enum {
    BYTES_PER_STEP = 16, /* bytes that redis.sha1hex() hashes for one step */
    LOG_DEBUG = 0,
    LOG_WARNING = 3,
    REPL_ALL = 3,
};

/* For scripts that ask which Valkey runs them: its first release, which is the closest to
 * Redis 7.0. */
#define VALKEY_VERSION_SPOKEN "7.2.5"
#define VALKEY_VERSION_NUMBER 0x070205

/* ---- requests ---- */

/* Reads a request's arguments from Lua's stack. If they are wrong, the error becomes the reply. */
static bool take_request(lua_State *lua, struct run *run, struct resp_request *ret_request)
{
    buf_clear(&run->interpreter->reply);
    const struct resp_writer writer = {.out = &run->interpreter->reply, .version = 2};
    int count = lua_gettop(lua);
    if (count == 0) {
        return WITH_ERROR(false, &writer,
                          "ERR Please specify at least one argument for this redis lib call");
    }
    /* The texts of numbers follow the slices. */
    struct slice *arguments = (void *)buf_reserve(
        &run->interpreter->arguments, (size_t)count * (sizeof *arguments + DOUBLE_TEXT_SIZE_MAX));
    char *text = (char *)(arguments + count);
    for (int i = 0; i < count; i++) {
        const int type = lua_type(lua, i + 1);
        if (type == LUA_TSTRING) {
            arguments[i] = text_at(lua, i + 1);
        } else if (type == LUA_TNUMBER) {
            const size_t size = number_format_for_redis(lua_tonumber(lua, i + 1),
                                                        run->interpreter->is_redis_8, text);
            arguments[i] = slice_of(text, size);
            text += arguments[i].size;
        } else {
            return WITH_ERROR(false, &writer,
                              "ERR Lua redis lib command arguments must be strings or integers");
        }
    }
    ret_request->arguments = arguments;
    ret_request->count = (size_t)count;
    return true;
}

/* Pushes the reply, and returns whether it is not an error. */
static bool call(lua_State *lua)
{
    struct run *run = run_of(lua);
    struct resp_request request = {0};
    run->has_worked = true;
    if (take_request(lua, run, &request)) {
        /* With thousands of arguments there would be no room for the reply. Nothing collects their
         * strings before the request is executed. */
        lua_settop(lua, 0);
        const struct resp_writer writer = {.out = &run->interpreter->reply,
                                           .version = run->version,
                                           .is_redis_8 = run->interpreter->is_redis_8};
        run_begin_request(lua, &request);
        script_state_call(run->state, &request, run->script->read_only, &writer);
        run_end_request(lua);
        run_spend(lua, run->state->work / WORK_PER_STEP);
    }
    const bool is_error = run->interpreter->reply.data[0] == '-';
    run_push_reply(lua);
    return !is_error;
}

static int redis_pcall(lua_State *lua)
{
    (void)call(lua);
    return 1;
}

static int redis_call(lua_State *lua)
{
    return call(lua) ? 1 : lua_error(lua);
}

/* ---- the rest of the table redis ---- */

int raise_text(lua_State *lua, const char *text)
{
    if (run_of(lua)->functions != NULL) { /* The error of a load gets its own prefix. */
        lua_pushstring(lua, text);
    } else {
        lua_pushfstring(lua, "ERR %s", text);
        push_field(lua, "err", text_at(lua, -1));
    }
    return lua_error(lua);
}

static int redis_sha1hex(lua_State *lua)
{
    if (lua_gettop(lua) != 1) {
        return raise_text(lua, "wrong number of arguments");
    }
    /* As in Redis, other values count as empty, such as the `false` of a missing key. */
    const struct slice text = lua_isstring(lua, 1) ? text_at(lua, 1) : slice_of_string("");
    char digest[SCRIPT_DIGEST_SIZE + 1];
    run_spend(lua, text.size / BYTES_PER_STEP);
    script_digest(text, digest);
    lua_pushstring(lua, digest);
    return 1;
}

static bool has_text(lua_State *lua)
{
    bool has = lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING;
    if (!has) {
        push_field(lua, "err", slice_of_string("ERR wrong number or type of arguments"));
    }
    return has;
}

/* redis.error_reply(). The first word of an error is its kind, so a text of only one word gets the
 * kind ERR in front. */
static int redis_error_reply(lua_State *lua)
{
    if (has_text(lua)) {
        const char *text = lua_tostring(lua, 1);
        text += text[0] == '-';
        lua_pushfstring(lua, "%s%s", strchr(text, ' ') != NULL ? "" : "ERR ", text);
        struct slice error = slice_of_string(lua_tostring(lua, -1));
        error.size = resp_error_size(error);
        push_field(lua, "err", error);
    }
    return 1;
}

static int redis_status_reply(lua_State *lua)
{
    if (has_text(lua)) {
        push_field(lua, "ok", slice_of_string(lua_tostring(lua, 1)));
    }
    return 1;
}

/* Writes nothing, because clients may not write to the server's log. */
static int redis_log(lua_State *lua)
{
    if (lua_gettop(lua) < 2) {
        return raise_text(lua, "redis.log() requires two arguments or more.");
    }
    if (lua_isnumber(lua, 1) == 0) {
        return raise_text(lua, "First argument must be a number (log level).");
    }
    const lua_Number level = lua_tonumber(lua, 1);
    if (level < (double)LOG_DEBUG || level > (double)LOG_WARNING) {
        const bool is_redis_8 = run_of(lua)->interpreter->is_redis_8;
        return raise_text(lua, is_redis_8 ? "Invalid log level." : "Invalid debug level.");
    }
    return 0;
}

/* Changes nothing, because the cluster always replicates a script's effects. */
static int redis_set_repl(lua_State *lua)
{
    const lua_Number flags = lua_tonumber(lua, 1);
    return flags >= 0 && flags <= (double)REPL_ALL
               ? 0
               : raise_text(lua,
                            "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or "
                            "REPL_NONE.");
}

static int redis_true(lua_State *lua)
{
    lua_pushboolean(lua, true);
    return 1;
}

/* For breakpoint() and debug(), since there is no debugger. */
static int redis_false(lua_State *lua)
{
    lua_pushboolean(lua, false);
    return 1;
}

/* Whether the user of the script may make a request. */
static int redis_acl_check_cmd(lua_State *lua)
{
    struct run *run = run_of(lua);
    struct resp_request request = {0};
    if (!take_request(lua, run, &request)) {
        run_push_reply(lua);
        return lua_error(lua);
    }
    const struct command_row *row = redis_find(run->state->index, &request);
    if (row == NULL) {
        return raise_text(lua, "Invalid command passed to redis.acl_check_cmd()");
    }
    if (run->interpreter->is_redis_8 && !command_row_fits_arity(row, request.count)) {
        return raise_text(lua, "Wrong number of args for redis.acl_check_cmd()");
    }
    lua_pushboolean(lua, script_state_permits(run->state, row, &request));
    return 1;
}

/* Chooses the version of RESP whose values requests return from now on. */
static int redis_setresp(lua_State *lua)
{
    if (lua_gettop(lua) != 1) {
        return raise_text(lua, "redis.setresp() requires one argument.");
    }
    const lua_Number version = lua_tonumber(lua, 1);
    if (version < 2 || version >= 4) {
        return raise_text(lua, "RESP version must be 2 or 3.");
    }
    run_of(lua)->version = (unsigned)version;
    return 0;
}

static const luaL_Reg redis_functions[] = {
    {"call", redis_call},
    {"pcall", redis_pcall},
    {"error_reply", redis_error_reply},
    {"status_reply", redis_status_reply},
    {"sha1hex", redis_sha1hex},
    {"setresp", redis_setresp},
    {"log", redis_log},
    {"set_repl", redis_set_repl},
    {"replicate_commands", redis_true},
    {"breakpoint", redis_false},
    {"debug", redis_false},
    {"acl_check_cmd", redis_acl_check_cmd},
    {NULL, NULL},
};

static const struct {
    const char *name;
    int value;
} redis_numbers[] = {
    {"LOG_DEBUG", LOG_DEBUG}, {"LOG_VERBOSE", 1},
    {"LOG_NOTICE", 2},        {"LOG_WARNING", LOG_WARNING},
    {"REPL_NONE", 0},         {"REPL_AOF", 1},
    {"REPL_SLAVE", 2},        {"REPL_REPLICA", 2},
    {"REPL_ALL", REPL_ALL},   {"VALKEY_VERSION_NUM", VALKEY_VERSION_NUMBER},
};

/* Adds the numbers and the versions to the table on top of the stack. */
static void set_constants(lua_State *lua)
{
    for (size_t i = 0; i < sizeof redis_numbers / sizeof redis_numbers[0]; i++) {
        lua_pushinteger(lua, redis_numbers[i].value);
        lua_setfield(lua, -2, redis_numbers[i].name);
    }
    const bool is_redis_8 = run_of(lua)->interpreter->is_redis_8;
    lua_pushinteger(lua, redis_version_number(is_redis_8));
    lua_setfield(lua, -2, "REDIS_VERSION_NUM");
    lua_pushstring(lua, redis_version_text(is_redis_8));
    lua_setfield(lua, -2, "REDIS_VERSION");
    lua_pushstring(lua, VALKEY_VERSION_SPOKEN);
    lua_setfield(lua, -2, "VALKEY_VERSION");
    lua_pushstring(lua, "valkey");
    lua_setfield(lua, -2, "SERVER_NAME");
}

void open_redis(lua_State *lua)
{
    luaL_register(lua, "redis", redis_functions);
    set_constants(lua);
    lua_pop(lua, 1);
}

void push_library_functions(lua_State *lua)
{
    lua_newtable(lua);
    lua_pushcfunction(lua, redis_log);
    lua_setfield(lua, -2, "log");
    lua_pushcfunction(lua, register_function);
    lua_setfield(lua, -2, "register_function");
    set_constants(lua);
}
