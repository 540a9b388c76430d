/*
 * Runs one script: prepares its environment, and turns its value or its error into a reply.
 */
#include "scripts/lua_internal.h"

#include "base/assert.h"
#include "base/memory.h"
#include "scripts/script_cache.h"

#include <lauxlib.h>
#include <stdlib.h>

enum {
    IMAGES_SIZE_MAX = 8 * 1024 * 1024, /* beyond it, images of scripts are dropped */
    MEMORY_KEPT = 4 * 1024 * 1024,     /* A run that used more than this frees the memory instead of
                                          keeping it for the next run. */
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

static void put_compile_error(lua_State *lua, const struct resp_writer *writer)
{
    resp_error(writer, "ERR Error compiling script (new function): %s", lua_tostring(lua, -1));
}

static int accept_protected(lua_State *lua)
{
    const struct run *run = run_of(lua);
    if (script_compile(lua, run->script->text) != 0) {
        put_compile_error(lua, run->writer);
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
    if (err == LUA_ERRERR) {
        resp_error(run->writer, "ERR the script failed with an error that cannot be shown");
    } else if (err != 0) {
        resp_error(run->writer, "%s", lua_tostring(lua, -1));
    } else if (!run->ended && !put_value(lua, 0, run->writer)) {
        return luaL_error(lua, "too large");
    }
    return 0;
}

/*
 * To open the libraries and to compile a script take longer than most runs. So the interpreter
 * keeps images of its memory, and each run begins with a copy: the first image has the libraries,
 * and each of the others also a compiled script. All pointers in them are right, as long as the
 * memory has its address.
 */
struct image {
    size_t text_size; /* of the script, which follows; 0: none */
    size_t size;      /* of the memory, which comes next */
    size_t used;      /* what Lua uses of it */
};

static void add_image(const struct run *run, struct slice text)
{
    struct buf *images = &run->interpreter->image;
    const struct image image = {
        .text_size = text.size, .size = run->memory.top, .used = run->memory.used};
    buf_append(images, &image, sizeof image);
    buf_append_slice(images, text);
    buf_append(images, run->interpreter->arena, image.size);
}

/* Copies the image with this script, or else the first one. Returns whether it has the script. */
static bool copy_image(struct run *run, struct slice text)
{
    struct buf *images = &run->interpreter->image;
    struct reader reader = reader_of(buf_slice(images));
    struct slice memory = {0};
    size_t used = 0;
    size_t first_size = 0;
    bool is_found = false;
    while (reader.left > 0 && !is_found) {
        struct image image;
        memcpy(&image, reader_bytes(&reader, sizeof image).data, sizeof image);
        const struct slice found = reader_bytes(&reader, image.text_size);
        const struct slice bytes = reader_bytes(&reader, image.size);
        is_found = text.size > 0 && slice_equal(found, text);
        if (memory.size == 0 || is_found) {
            memory = bytes;
            used = image.used;
        }
        first_size = first_size == 0 ? images->size - reader.left : first_size;
    }
    CHECK(memory.data != NULL); /* The first image is always there. */
    memcpy(run->interpreter->arena, memory.data, memory.size);
    lua_memory_begin(&run->memory, run->interpreter->arena, memory.size, used);
    if (!is_found && images->size > IMAGES_SIZE_MAX) {
        images->size = first_size; /* Scripts that are still in use will soon have images again. */
    }
    return is_found;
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
        /* The kernel only provides the pages that are used. */
        interpreter->arena = memory_grow(NULL, ARENA_SIZE);
        lua_memory_begin(&run->memory, interpreter->arena, 0, 0);
        interpreter->lua = lua_newstate(run_allocate, run);
        CHECK(interpreter->lua != NULL);
        run_open_collector(interpreter->lua);
        CHECK(lua_cpcall(interpreter->lua, open_environment, NULL) == 0);
        add_image(run, slice_of(NULL, 0));
    }
    const struct slice text = is_run ? run->script->text : slice_of(NULL, 0);
    const bool is_ready = copy_image(run, text);
    lua_setallocf(interpreter->lua, run_allocate, run);
    run->memory.stays_inside = true;
    if (is_run && !is_ready && lua_cpcall(interpreter->lua, prepare_protected, NULL) == 0 &&
        text.size > 0) {
        add_image(run, text);
    }
    run->steps = 0;
    run->looked_steps = 0;
    if (is_run) {
        run->memory.stays_inside = false;
        run->functions = NULL;
        run->ended = false;
    }
    return interpreter->lua;
}

void run_done(struct run *run)
{
    struct lua_interpreter *interpreter = run->interpreter;
    /* The state needs no lua_close(): it has nothing but this memory. */
    lua_memory_done(&run->memory);
    if (run->memory.top + interpreter->scratch.capacity + interpreter->reply.capacity >
        MEMORY_KEPT) {
        lua_interpreter_done(interpreter);
    }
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
    free(interpreter->arena);
    buf_done(&interpreter->image);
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
    struct run run = {.interpreter = interpreter, .script = &script, .writer = writer};
    if (!run_alone(&run, accept_protected)) {
        resp_error(writer, "ERR the script is too large");
    }
    return writer->out->size == before;
}

static size_t answer_size_max(const struct script_state *state)
{
    return state->answer_must_fit_frame ? REPLY_SIZE_MAX : LOCAL_REPLY_SIZE_MAX;
}

size_t lua_interpreter_answer_room(const struct lua_interpreter *interpreter,
                                   const struct script_state *state)
{
    return run_answer_room(interpreter, answer_size_max(state));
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
    state->lacks_memory = false;
    for (size_t i = 0; i < script->argument_count; i++) {
        run.argument_memory += script->arguments[i].size;
    }
    const bool done = run_alone(&run, run_protected) && writer->out->size <= run.answer_end;
    state->steps += run.steps + (writer->out->size - before) / ANSWER_BYTES_PER_STEP;
    if (done) {
        return true;
    }
    const bool lacks_memory =
        state->lacks_memory ||
        (writer->out->size > run.answer_end && run.answer_end < before + answer_size_max(state));
    writer->out->size = before;
    if (lacks_memory && !state->is_killed) {
        resp_error(
            writer,
            "OOM the script was stopped and its changes were discarded: it needs more than "
            "the %zu MiB of memory that the leader has free. Use less data in one script, or "
            "add memory",
            interpreter->memory_max / 1024 / 1024);
        return false;
    }
    if (state->is_killed) {
        resp_error(writer,
                   "ERR Script killed by user with SCRIPT KILL... Its changes were discarded");
        return false;
    }
    resp_error(writer,
               "ERR the script was stopped and its changes were discarded: it took more than %d "
               "steps, held more than %d MiB, or its reply is larger than %d MiB",
               (int)run_steps_max(&run), HELD_MAX / 1024 / 1024,
               (int)(answer_size_max(state) / 1024 / 1024));
    return false;
}
