/*
 * Runs one script: prepares its environment, and turns its value or its error into a reply.
 */
#include "state/scripts/lua_internal.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "state/scripts/script_cache.h"

#include <lauxlib.h>
#include <stdlib.h>

enum {
    /* The images of scripts may take a part of the free memory, within these bounds. */
    IMAGES_PARTS = 16,
    IMAGES_SIZE_MIN = 8 * 1024 * 1024,
    IMAGES_SIZE_MAX = 256 * 1024 * 1024,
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
    prng_init(&run->random, script->seed);
    lua_settop(lua, 0);
    lua_pushcfunction(lua, describe_error);
    if (!push_called(lua, script)) {
        if (script->function.size == 0) {
            return accept_protected(lua); /* It does not compile, and this says why. */
        }
        resp_error(run->writer, "ERR the library of the function cannot be loaded any more");
        return 0;
    }
    run->version = 2;
    run_count_steps(lua);
    int err = lua_pcall(lua, lua_gettop(lua) - 2, 1, 1);
    (void)lua_sethook(lua, NULL, 0, 0);
    if (err == LUA_ERRMEM) {
        return lua_error(lua);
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

/*
 * To open the libraries and to compile a script take longer than most runs. So the interpreter
 * keeps images of its memory, and each run begins with a copy: the first image has the libraries,
 * and each of the others also a compiled script. All pointers in them are right, as long as the
 * memory has its address. An image is: the bytes that Lua uses (u64) │ the used part of the arena.
 */
static size_t image_size(const struct run *run)
{
    return sizeof(uint64_t) + run->memory.top;
}

static void save_image(const struct run *run, uint8_t *image)
{
    put_u64(image, run->memory.used);
    memcpy(image + sizeof(uint64_t), run->interpreter->arena, run->memory.top);
}

static void restore_image(struct run *run, struct slice image)
{
    const size_t top = image.size - sizeof(uint64_t);
    memcpy(run->interpreter->arena, image.data + sizeof(uint64_t), top);
    lua_memory_begin(&run->memory, run->interpreter->arena, top, get_u64(image.data));
}

/* Some applications generate a new script for each call. So in a large cache, a script only gets an
 * empty entry at its first run. */
static void cache_image(const struct run *run, bool has_run_before)
{
    struct lru_cache *images = &run->interpreter->images;
    if (has_run_before || images->size < IMAGES_SIZE_MIN / 2) {
        save_image(run, lru_cache_put(images, run->script->text, image_size(run)));
    } else {
        (void)lru_cache_put(images, run->script->text, 0);
    }
}

/* Leaves the script's function in the registry, or those of a library. If it does not compile,
 * there is none. */
static int prepare_protected(lua_State *lua)
{
    struct run *run = run_of(lua);
    if (run->script->function.size > 0) {
        buf_clear(&run->interpreter->functions);
        run->functions = &run->interpreter->functions;
        return load_library(lua);
    }
    if (script_compile(lua, run_of(lua)->script->text) == 0) {
        lua_getglobal(lua, "_G");
        lua_setfenv(lua, -2);
        lua_setfield(lua, LUA_REGISTRYINDEX, "script");
    }
    return 0;
}

lua_State *run_begin(struct run *run, bool is_run)
{
    struct lua_interpreter *interpreter = run->interpreter;
    if (interpreter->image.size == 0) {
        interpreter->arena = lua_arena_new();
        lua_memory_begin(&run->memory, interpreter->arena, 0, 0);
        interpreter->lua = lua_newstate(run_allocate, run);
        CHECK(interpreter->lua != NULL);
        run_open_collector(interpreter->lua);
        CHECK(lua_cpcall(interpreter->lua, open_environment, NULL) == 0);
        save_image(run, buf_extend(&interpreter->image, image_size(run)));
    }
    const size_t share = least(run_memory_max(interpreter) / IMAGES_PARTS, IMAGES_SIZE_MAX);
    lru_cache_trim(&interpreter->images, share > IMAGES_SIZE_MIN ? share : IMAGES_SIZE_MIN);
    struct slice image = {0};
    const bool has_run = is_run && lru_cache_find(&interpreter->images, run->script->text, &image);
    if (image.size > ARENA_STEP && !lua_arena_open(interpreter->arena, image.size)) {
        image.size = 0;
    }
    restore_image(run, image.size > 0 ? image : buf_slice(&interpreter->image));
    lua_setallocf(interpreter->lua, run_allocate, run);
    run->memory.stays_inside = true;
    if (is_run && image.size == 0 && lua_cpcall(interpreter->lua, prepare_protected, NULL) == 0 &&
        !run->ended) {
        cache_image(run, has_run);
    }
    run->steps = 0;
    run->looked_steps = 0;
    if (is_run) {
        run->memory.stays_inside = false;
        run->functions = NULL;
    }
    return interpreter->lua;
}

void run_done(struct run *run)
{
    struct lua_interpreter *interpreter = run->interpreter;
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

void lua_interpreter_done(struct lua_interpreter *interpreter)
{
    lua_arena_free(interpreter->arena);
    buf_done(&interpreter->image);
    lru_cache_clear(&interpreter->images);
    buf_done(&interpreter->scratch);
    buf_done(&interpreter->arguments);
    buf_done(&interpreter->reply);
    buf_done(&interpreter->functions);
    *interpreter = (struct lua_interpreter){
        .busy_us = interpreter->busy_us,
        .steps_max = interpreter->steps_max,
        .memory_max = interpreter->memory_max,
    };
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
    return run_answer_room(interpreter, state->answer_size_max);
}

bool lua_interpreter_run(struct lua_interpreter *interpreter, const struct lua_script *script,
                         struct script_state *state, const struct resp_writer *writer)
{
    size_t before = writer->out->size;
    struct run run = {
        .interpreter = interpreter,
        .script = script,
        .state = state,
        .writer = writer,
        .answer_end = before + lua_interpreter_answer_room(interpreter, state),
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
    script_state_put_stop(state, run_memory_max(interpreter), writer);
    return false;
}
