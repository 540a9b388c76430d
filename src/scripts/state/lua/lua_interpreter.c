/*
 * Runs one script: prepares its environment, and turns its value or its error into a reply.
 */
#include "scripts/state/lua/lua_internal.h"

#include "scripts/state/script_cache.h"

#include <lauxlib.h>
#include <stdlib.h>

enum {
    MEMORY_KEPT = 2 * 1024 * 1024, /* of the buffers, for the next run */
    ANSWER_BYTES_PER_STEP = 32,
};

/* ---- the environment ---- */

static void push_array(lua_State *lua, const struct slice *strings, size_t count)
{
    lua_createtable(lua, (int)count, 0);
    for (size_t i = 0; i < count; i++) {
        push_slice(lua, strings[i]);
        lua_rawseti(lua, -2, (int)i + 1);
    }
}

/* Pushes the script, or the function with its two arguments. Returns false if it does not compile,
 * or is not there. */
static bool push_called(lua_State *lua, const struct lua_script *script)
{
    const bool is_function = script->function.size > 0;
    if (is_function) {
        if (!push_function(lua, script->function)) {
            return false;
        }
    } else {
        lua_getfield(lua, LUA_REGISTRYINDEX, "script");
    }
    push_array(lua, script->keys, script->key_count);
    push_array(lua, script->arguments, script->argument_count);
    if (!is_function) {
        lua_setglobal(lua, "ARGV");
        lua_setglobal(lua, "KEYS");
    }
    return !lua_isnil(lua, 2);
}

/* ---- errors ---- */

/* Lua's error handler: adds the script and the line to the error. */
static int describe_error(lua_State *lua)
{
    lua_Debug where = {0};
    for (int level = 1; lua_getstack(lua, level, &where) != 0; level++) {
        (void)lua_getinfo(lua, "Sl", &where);
        if (where.what[0] != 'C') {
            break;
        }
    }
    const char *text = lua_istable(lua, 1) ? text_field(lua, "err") : NULL;
    if (text != NULL) {
        count_error_once(lua, text);
    }
    const char *kind = text == NULL ? "ERR " : "";
    text = text == NULL ? lua_tostring(lua, 1) : text;
    const struct lua_script *script = run_of(lua)->script;
    char digest[SCRIPT_DIGEST_SIZE + 1] = "";
    if (script->function.size == 0) {
        script_digest(script->text, digest);
    }
    lua_pushstring(lua, digest);
    if (script->function.size > 0) {
        push_slice(lua, script->function);
    }
    lua_pushfstring(lua, "%s%s script: %s, on %s:%d.", kind, text == NULL ? "unknown error" : text,
                    lua_tostring(lua, -1), where.source == NULL ? "?" : where.source,
                    where.currentline);
    return 1;
}

/* ---- the run ---- */

static int accept_protected(lua_State *lua)
{
    const struct run *run = run_of(lua);
    if (script_compile(lua, run->script->text) != 0) {
        resp_error(run->writer, "ERR Error compiling script (new function): %s",
                   lua_tostring(lua, -1));
    }
    return 0;
}

static int run_protected(lua_State *lua)
{
    struct run *run = run_of(lua);
    const struct lua_script *script = run->script;
    struct prng mixer; /* The scripts of a pipeline have consecutive seeds. */
    prng_init(&mixer, script->seed);
    run->random = prng_next(&mixer);
    lua_settop(lua, 0);
    lua_pushcfunction(lua, describe_error);
    if (!push_called(lua, script)) {
        if (script->function.size == 0) {
            return accept_protected(lua); /* It does not compile, and this says why. */
        }
        resp_error(run->writer, "ERR the function's library can no longer be loaded");
        return 0;
    }
    run->version = 2;
    run_count_steps(lua);
    int err = lua_pcall(lua, lua_gettop(lua) - 2, 1, 1);
    (void)lua_sethook(lua, NULL, 0, 0);
    if (err == LUA_ERRMEM) {
        return lua_error(lua);
    }
    if (!run->ended) {
        variables_check(lua);
    }
    if (!run->ended && err == 0) {
        json_check_settings(lua);
    }
    run_begin_answer(run);
    if (err == LUA_ERRERR) {
        resp_error(run->writer, "ERR the script failed with an error that cannot be shown");
    } else if (err != 0) {
        resp_error(run->writer, "%s", lua_tostring(lua, -1));
    } else if (!run->ended && !put_value(lua, 0, run->writer)) {
        run->exceeds_size = true;
        return luaL_error(lua, "too large");
    }
    return 0;
}

void run_done(struct run *run)
{
    struct lua_interpreter *interpreter = run->interpreter;
    const size_t size = lua_memory_size(&run->memory);
    interpreter->freed += size > LUA_MEMORY_MIN ? size : 0;
    /* The state needs no lua_close(): it has nothing but this memory. */
    lua_memory_done(&run->memory);
    buf_clear(&interpreter->scratch);
    buf_clear(&interpreter->reply);
    buf_shrink(&interpreter->scratch, MEMORY_KEPT / 2);
    buf_shrink(&interpreter->reply, MEMORY_KEPT);
}

/* Calls a function in a new Lua state. Returns false if a limit ended it. */
static bool run_alone(struct run *run, lua_CFunction function)
{
    lua_State *lua = run_begin(run, function == run_protected);
    const bool done = lua_cpcall(lua, function, NULL) == 0 && !run->ended && !run->takes_reply;
    run_done(run);
    return done;
}

void lua_interpreter_reserve(struct lua_interpreter *interpreter, struct lua_limit limit)
{
    interpreter->limit = limit;
    interpreter->arena = lua_arena_new();
}

void lua_interpreter_reset(struct lua_interpreter *interpreter)
{
    buf_done(&interpreter->image);
    lru_cache_clear(&interpreter->images);
    lru_cache_clear(&interpreter->digests);
    buf_done(&interpreter->scratch);
    buf_done(&interpreter->arguments);
    buf_done(&interpreter->reply);
    buf_done(&interpreter->functions);
    *interpreter = (struct lua_interpreter){
        .busy_us = interpreter->busy_us,
        .steps_max = interpreter->steps_max,
        .limit = interpreter->limit,
        .arena = interpreter->arena,
        .is_redis_8 = interpreter->is_redis_8,
    };
}

void lua_interpreter_set_version(struct lua_interpreter *interpreter, bool is_redis_8)
{
    if (interpreter->is_redis_8 != is_redis_8) {
        interpreter->is_redis_8 = is_redis_8;
        interpreter->code = (struct resident_code){0};
        buf_done(&interpreter->image);
        lru_cache_clear(&interpreter->images);
    }
}

void lua_interpreter_done(struct lua_interpreter *interpreter)
{
    lua_interpreter_reset(interpreter);
    lua_arena_free(interpreter->arena);
    interpreter->arena = NULL;
}

bool lua_interpreter_check(struct lua_interpreter *interpreter, struct slice text,
                           const struct resp_writer *writer)
{
    size_t before = writer->out->size;
    const struct lua_script script = {.text = text};
    struct run run = {
        .interpreter = interpreter, .script = &script, .writer = writer, .steps_max = UINT64_MAX};
    if (!run_alone(&run, accept_protected)) {
        interpreter->has_met_limit = true;
        resp_error(writer, interpreter->stops_loading
                               ? "ERR the script takes too long to compile: split it"
                               : "ERR the script is too large");
    }
    return writer->out->size == before;
}

size_t lua_interpreter_answer_room(const struct lua_interpreter *interpreter,
                                   const struct script_state *state)
{
    return run_answer_room(run_limit(interpreter, 0, 0), state->answer_size_max);
}

bool lua_interpreter_run(struct lua_interpreter *interpreter, const struct lua_script *script,
                         struct script_state *state, const struct resp_writer *writer)
{
    lua_interpreter_set_version(interpreter, state->is_redis_8);
    size_t before = writer->out->size;
    struct run run = {
        .interpreter = interpreter,
        .script = script,
        .state = state,
        .writer = writer,
        .answer_end = before + state->answer_size_max,
    };
    const bool done = run_alone(&run, run_protected) && writer->out->size <= run.answer_end;
    state->steps += run.steps + (writer->out->size - before) / ANSWER_BYTES_PER_STEP;
    if (done) {
        return true;
    }
    if (run.exceeds_size && run.answer_end == before + state->answer_size_max) {
        struct buf text = {0};
        buf_print(&text, "its reply is larger than %zu MiB", state->answer_size_max / 1024 / 1024);
        script_state_exceed(state, buf_slice(&text));
        buf_done(&text);
    }
    writer->out->size = before;
    script_state_put_stop(state, run.limit, writer);
    return false;
}
