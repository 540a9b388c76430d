/*
 * Libraries of functions. Their text runs once, with a table `redis` that can do little but
 * register functions. Afterwards the functions see the environment of scripts. Lua keeps them in
 * its registry, and the interpreter keeps an image of that: see lua_image.c. So a call must
 * not change its library: see lua_variables.c.
 *
 * Errors have the texts of redis-server.
 */
#include "scripts/state/lua/lua_internal.h"

#include "scripts/state/functions.h"

#include <lauxlib.h>

enum {
    LOAD_MEMORY_MAX = 8 * 1024 * 1024, /* Each call begins with a copy of it. */
};

static const char callbacks[] = "functions"; /* in the registry: name ─► function */

/* ---- redis.register_function ---- */

/* What the script wants to register. Both values are on Lua's stack. */
struct registration {
    struct library_function function;
    int callback; /* its place on the stack; 0: missing */
};

static void take_flags(lua_State *lua, int place, struct registration *registration)
{
    if (!lua_istable(lua, place)) {
        (void)raise_text(lua,
                         "flags argument to redis.register_function must be a table representing "
                         "function flags");
    }
    for (int i = 1;; i++) {
        lua_rawgeti(lua, place, i);
        if (lua_isnil(lua, -1)) {
            break;
        }
        const uint8_t flag = function_flag_named(text_at(lua, -1));
        if (flag == 0) {
            (void)raise_text(lua, "unknown flag given");
        }
        registration->function.flags |= flag;
        lua_pop(lua, 1);
    }
    lua_pop(lua, 1);
}

/* Takes one named argument. Its value is at the place. */
static void take_named(lua_State *lua, struct slice name, int place,
                       struct registration *registration)
{
    struct library_function *function = &registration->function;
    if (slice_is_word(name, "function_name")) {
        function->name = text_at(lua, place);
        if (function->name.data == NULL) {
            (void)raise_text(lua,
                             "function_name argument given to redis.register_function must be a "
                             "string");
        }
    } else if (slice_is_word(name, "description")) {
        function->description = text_at(lua, place);
        function->flags |= FUNCTION_HAS_DESCRIPTION;
        if (function->description.data == NULL) {
            (void)raise_text(
                lua, "description argument given to redis.register_function must be a string");
        }
    } else if (slice_is_word(name, "callback")) {
        registration->callback = place;
        if (!lua_isfunction(lua, place)) {
            (void)raise_text(
                lua, "callback argument given to redis.register_function must be a function");
        }
    } else if (slice_is_word(name, "flags")) {
        take_flags(lua, place, registration);
    } else {
        (void)raise_text(lua, "unknown argument given to redis.register_function");
    }
}

/* register_function{function_name="f", callback=function(keys, arguments) ... end, ...}. Keeps all
 * values on the stack. */
static void take_table(lua_State *lua, struct registration *registration)
{
    if (!lua_istable(lua, 1)) {
        (void)raise_text(
            lua, "calling redis.register_function with a single argument is only applicable "
                 "to Lua table (representing named arguments).");
    }
    for (lua_pushnil(lua); lua_next(lua, 1) != 0;) {
        luaL_checkstack(lua, 8, "too many arguments");
        lua_pushvalue(lua, -2); /* lua_next must find the key as it was. */
        const struct slice name = text_at(lua, -1);
        if (name.data == NULL) {
            (void)raise_text(lua,
                             "named argument key given to redis.register_function is not a string");
        }
        lua_insert(lua, -3);
        /* name, key, value: the value stays below the key, from which lua_next goes on */
        lua_insert(lua, -2);
        take_named(lua, name, lua_gettop(lua) - 1, registration);
    }
    if (registration->function.name.data == NULL) {
        (void)raise_text(lua, "redis.register_function must get a function name argument");
    }
    if (registration->callback == 0) {
        (void)raise_text(lua, "redis.register_function must get a callback argument");
    }
}

/* register_function("f", function(keys, arguments) ... end) */
static void take_pair(lua_State *lua, struct registration *registration)
{
    registration->function.name = text_at(lua, 1);
    registration->callback = 2;
    if (registration->function.name.data == NULL) {
        (void)raise_text(lua, "first argument to redis.register_function must be a string");
    }
    if (!lua_isfunction(lua, 2)) {
        (void)raise_text(lua, "second argument to redis.register_function must be a function");
    }
}

static void keep(lua_State *lua, const struct registration *registration)
{
    const struct slice name = registration->function.name;
    struct buf *functions = run_of(lua)->functions;
    if (name.size > FUNCTION_NAME_SIZE_MAX) {
        (void)raise_text(lua, "the name of a function is too long");
    }
    if (!function_name_is_valid(name)) {
        (void)raise_text(lua,
                         "Library names can only contain letters, numbers, or underscores(_) and "
                         "must be at least one character long");
    }
    lua_getfield(lua, LUA_REGISTRYINDEX, callbacks);
    push_slice(lua, name);
    lua_rawget(lua, -2);
    if (!lua_isnil(lua, -1)) {
        (void)raise_text(lua, "Function already exists in the library");
    }
    lua_pop(lua, 1);
    push_slice(lua, name);
    lua_pushvalue(lua, registration->callback);
    lua_rawset(lua, -3);
    library_put_function(&registration->function, functions);
    if (functions->size > LIBRARY_SIZE_MAX) {
        (void)raise_text(lua, "the descriptions of the functions are too long");
    }
}

int register_function(lua_State *lua)
{
    const int count = lua_gettop(lua);
    struct registration registration = {0};
    if (run_of(lua)->functions == NULL) {
        return raise_text(lua,
                          "redis.register_function can only be called on FUNCTION LOAD command");
    }
    if (count != 1 && count != 2) {
        return raise_text(lua, "wrong number of arguments to redis.register_function");
    }
    if (count == 1) {
        take_table(lua, &registration);
    } else {
        take_pair(lua, &registration);
    }
    keep(lua, &registration);
    return 0;
}

/* ---- loading ---- */

/* Pushes the environment in which the text runs: it only has a few functions of `redis`, which is
 * also called `server`. */
static void push_environment(lua_State *lua)
{
    lua_newtable(lua);
    push_library_functions(lua);
    refuse_missing(lua);
    protect_table(lua);
    lua_pushvalue(lua, -1);
    lua_setfield(lua, -3, "server");
    lua_setfield(lua, -2, "redis");
    refuse_missing(lua);
    protect_table(lua);
}

static int fail_load(lua_State *lua)
{
    const char *text = lua_istable(lua, -1) ? text_field(lua, "err") : lua_tostring(lua, -1);
    lua_pushfstring(lua, "Error registering functions: ERR %s",
                    text == NULL ? "unknown error" : text);
    return lua_error(lua);
}

int library_compile(lua_State *lua, struct slice text)
{
    const uint8_t *line_end = memchr(text.data, '\n', text.size);
    const size_t header_size = line_end == NULL ? text.size : (size_t)(line_end - text.data);
    return compile_text(lua, slice_after(text, header_size), "@user_function");
}

void library_register(lua_State *lua)
{
    struct run *run = run_of(lua);
    lua_newtable(lua);
    lua_setfield(lua, LUA_REGISTRYINDEX, callbacks);
    push_environment(lua);
    lua_pushvalue(lua, -1);
    lua_setfenv(lua, -3);
    lua_insert(lua, -2);
    run_count_steps(lua);
    const int err = lua_pcall(lua, 0, 0, 0);
    (void)lua_sethook(lua, NULL, 0, 0);
    if (err != 0) {
        run->exceeds_size = err == LUA_ERRMEM;
        (void)fail_load(lua);
    }
    (void)run_holds_more(lua, LOAD_MEMORY_MAX); /* The garbage does not count. */
    /* From now on the functions see the environment of scripts. */
    CHECK(lua_getmetatable(lua, -1) != 0);
    lua_pushvalue(lua, LUA_GLOBALSINDEX);
    lua_setfield(lua, -2, "__index");
}

static int load_library(lua_State *lua)
{
    if (library_compile(lua, run_of(lua)->script->text) != 0) {
        lua_pushfstring(lua, "Error compiling function: %s", lua_tostring(lua, -1));
        return lua_error(lua);
    }
    library_register(lua);
    return 0;
}

void push_functions(lua_State *lua)
{
    lua_getfield(lua, LUA_REGISTRYINDEX, callbacks);
}

bool push_function(lua_State *lua, struct slice name)
{
    push_functions(lua);
    if (lua_istable(lua, -1)) {
        push_slice(lua, name);
        lua_rawget(lua, -2);
        lua_remove(lua, -2);
    }
    return lua_isfunction(lua, -1);
}

bool lua_interpreter_load(struct lua_interpreter *interpreter, struct slice text,
                          struct buf *functions, const struct resp_writer *writer)
{
    enum { LOAD_STEPS_MAX = 2 * 1000 * 1000 }; /* ten million instructions: about 50 ms */
    const size_t before = writer->out->size;
    const struct lua_script script = {.text = text};
    struct run run = {.interpreter = interpreter,
                      .script = &script,
                      .functions = functions,
                      .steps_max = LOAD_STEPS_MAX};
    interpreter->load_count++;
    lua_State *lua = run_begin(&run, false);
    const int err = lua_cpcall(lua, load_library, NULL);
    const bool is_late = run.ended || interpreter->stops_loading;
    const bool is_large =
        err == LUA_ERRMEM || run.exceeds_size || run.memory.used > LOAD_MEMORY_MAX;
    interpreter->has_met_limit |= is_late || is_large;
    if (is_late) {
        resp_error(writer, "ERR Error registering functions: ERR FUNCTION LOAD timeout");
    } else if (is_large) {
        resp_error(
            writer,
            "ERR Error registering functions: ERR the library uses more than %d MiB of memory",
            LOAD_MEMORY_MAX / 1024 / 1024);
    } else if (err != 0) {
        resp_error(writer, "ERR %s", lua_tostring(lua, -1));
    } else if (functions->size == 0) {
        resp_error(writer, "ERR No functions registered");
    }
    run_done(&run);
    return writer->out->size == before;
}
