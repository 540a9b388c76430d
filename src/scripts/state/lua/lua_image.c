/*
 * Opening the libraries and compiling a script take longer than most runs. So the interpreter keeps
 * images of its memory, and each run begins with a copy of one. The base image has the
 * environment that all scripts share. Each of the others adds a compiled script or a loaded library
 * of functions, and the optional libraries that it uses. Their pointers stay valid
 * because the arena keeps its address. An image is
 *
 *     bytes that Lua uses u32 │ size of the used arena u32 │ code begin u32 │ code end u32
 *     │ padding │ used arena │ padding │ a library's variables (lua_variables.c)
 *
 * The code is the part of the arena with the script's bytecode and constants: most of the image of
 * a long script. Only the collector and the growth of the string table write to it, because scripts
 * have no setfenv, which could change the function in place. Short runs need neither, so the next
 * run of the same script does not copy the code again.
 */
#include "scripts/state/lua/lua_internal.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/pause.h"
#include "base/prefetch.h"

enum {
    /* The images of scripts may take a part of the free memory, within these bounds. */
    IMAGES_PARTS = 16,
    IMAGES_SIZE_MIN = 8 * 1024 * 1024,
    IMAGES_SIZE_MAX = 256 * 1024 * 1024,
    TOP_OFFSET = 4,
    CODE_BEGIN_OFFSET = 8,
    CODE_END_OFFSET = 12,
    IMAGE_OVERHEAD = 16 + CACHE_LINE,
    /* Bytecode repeats the name of an upvalue in each function, so it can be huge. */
    BYTECODE_SIZE_MAX = 2 * 1024 * 1024,
    LOADED_CHUNK_SIZE = 4096, /* bytes of bytecode between two pause points */
};

static size_t image_size(const struct run *run)
{
    return IMAGE_OVERHEAD + run->memory.top;
}

/* Returns the offset of the arena's bytes in an image. They are aligned like the arena, because
 * memcpy is 20 times slower on some AMD processors if the two are a few bytes out of step. */
static size_t content_offset(const uint8_t *image)
{
    return IMAGE_OVERHEAD - ((uintptr_t)image + IMAGE_OVERHEAD) % CACHE_LINE;
}

static void save_image(const struct run *run, uint8_t *image)
{
    put_u32(image, (uint32_t)run->memory.used);
    put_u32(image + TOP_OFFSET, (uint32_t)run->memory.top);
    put_u32(image + CODE_BEGIN_OFFSET, run->interpreter->code.begin);
    put_u32(image + CODE_END_OFFSET, run->interpreter->code.end);
    memcpy(image + content_offset(image), run->interpreter->arena, run->memory.top);
}

static struct global_state *global_of(const struct run *run)
{
    return ((struct thread *)run->interpreter->lua)->global;
}

/* Notes the image with which the run begins. */
static void note_image(struct run *run, struct slice image)
{
    const size_t top = get_u32(image.data + TOP_OFFSET);
    run->loaded = slice_of(image.data + content_offset(image.data), top);
    run->variables = slice_of(image.data + IMAGE_OVERHEAD + top, image.size - IMAGE_OVERHEAD - top);
}

static void restore_image(struct run *run, struct slice image)
{
    note_image(run, image);
    const size_t top = run->loaded.size;
    const uint8_t *content = run->loaded.data;
    uint8_t *arena = run->interpreter->arena;
    struct resident_code *code = &run->interpreter->code;
    if (code->image == image.data && code->chain_count == global_of(run)->chain_count) {
        memcpy(arena, content, code->begin);
        memcpy(arena + code->end, content + code->end, top - code->end);
#ifndef NDEBUG
        CHECK(memcmp(arena, content, top) == 0);
#endif
    } else {
        memcpy(arena, content, top);
        *code = (struct resident_code){.image = image.data,
                                       .begin = get_u32(image.data + CODE_BEGIN_OFFSET),
                                       .end = get_u32(image.data + CODE_END_OFFSET),
                                       .chain_count = global_of(run)->chain_count};
    }
    lua_memory_begin(&run->memory, arena, top, get_u32(image.data));
    lua_setallocf(run->interpreter->lua, run_allocate, run);
}

static void create_base_image(struct run *run)
{
    struct lua_interpreter *interpreter = run->interpreter;
    if (interpreter->arena == NULL) {
        interpreter->arena = lua_arena_new();
    }
    lua_memory_begin(&run->memory, interpreter->arena, 0, 0);
    interpreter->lua = lua_newstate(run_allocate, run);
    CHECK(interpreter->lua != NULL);
    run_open_collector(interpreter->lua);
    CHECK(lua_cpcall(interpreter->lua, open_environment, NULL) == 0);
    save_image(run, buf_extend(&interpreter->image, image_size(run)));
}

/* ---- the image of a script ---- */

static int compile(lua_State *lua)
{
    const struct lua_script *script = run_of(lua)->script;
    return script->function.size > 0 ? library_compile(lua, script->text)
                                     : script_compile(lua, script->text);
}

static int write_bytecode(lua_State *, const void *bytes, size_t size, void *context)
{
    struct buf *bytecode = context;
    if (bytecode->size + size > BYTECODE_SIZE_MAX) {
        buf_done(bytecode);
        return 1;
    }
    pause_point(PAUSE_COMPARE + size / PAUSE_COPIED_BYTES);
    buf_append(bytecode, bytes, size);
    return 0;
}

static const char *read_bytecode(lua_State *, void *context, size_t *ret_size)
{
    struct reader *bytecode = context;
    *ret_size = least(bytecode->left, LOADED_CHUNK_SIZE);
    pause_point(*ret_size);
    return (const char *)reader_bytes(bytecode, *ret_size).data;
}

/* Appends the script's bytecode to a buffer, or nothing if it does not compile or is too large. */
static int dump_protected(lua_State *lua)
{
    struct buf *bytecode = lua_touserdata(lua, 1);
    if (compile(lua) == 0) {
        (void)lua_dump(lua, write_bytecode, bytecode);
    }
    return 0;
}

/* Moves the string table to the end of the arena, and keeps later blocks out of the gaps before it.
 * Returns false if there is no memory. */
static bool seal_code(struct run *run)
{
    struct global_state *global = global_of(run);
    const size_t size = (size_t)global->chain_count * sizeof(struct string *);
    lua_memory_forget_gaps(&run->memory);
    struct string **moved = lua_memory_resize(&run->memory, NULL, 0, size);
    if (moved == NULL) {
        return false;
    }
    memcpy(moved, global->chains, size);
    (void)lua_memory_resize(&run->memory, global->chains, size, 0);
    global->chains = moved;
    lua_memory_forget_gaps(&run->memory);
    return true;
}

/* Pushes the function, and notes where its code is. Returns false if it cannot be loaded. */
static bool load_bytecode(lua_State *lua, struct reader bytecode)
{
    struct run *run = run_of(lua);
    const struct thread *thread = (struct thread *)lua;
    const void *stack = thread->base;
    const size_t begin = run->memory.top;
    if (bytecode.left == 0 || lua_load(lua, read_bytecode, &bytecode, "") != 0) {
        return false;
    }
    /* Runs write to the stack and to the string table, which may have grown into the code. Only
     * code below ARENA_STEP is sure to keep its pages, and to load without a collection. */
    const size_t end = run->memory.top;
    if (thread->base == stack && end <= ARENA_STEP && seal_code(run)) {
        run->interpreter->code =
            (struct resident_code){.begin = (uint32_t)begin, .end = (uint32_t)end};
    }
    return true;
}

/* Leaves the script's function in the registry, or those of a library. Compiles the
 * text if there is no bytecode. */
static int load_protected(lua_State *lua)
{
    struct run *run = run_of(lua);
    const struct reader bytecode = reader_of(buf_slice(lua_touserdata(lua, 1)));
    open_optional_libraries(lua, run->script->text);
    if (!load_bytecode(lua, bytecode) && compile(lua) != 0) {
        return lua_error(lua);
    }
    if (run->script->function.size > 0) {
        buf_clear(&run->interpreter->functions);
        run->functions = &run->interpreter->functions;
        library_register(lua);
        return 0;
    }
    lua_getglobal(lua, "_G");
    lua_setfenv(lua, -2);
    lua_setfield(lua, LUA_REGISTRYINDEX, "script");
    /* Each run only replaces the values. */
    lua_pushboolean(lua, false);
    lua_setglobal(lua, "ARGV");
    lua_pushboolean(lua, false);
    lua_setglobal(lua, "KEYS");
    return 0;
}

/* Adds the script to the base image. Returns false if that has failed. The compiler leaves several
 * times more garbage than code, which each run would copy. So its output is loaded into a second,
 * clean state. */
static bool prepare(struct run *run)
{
    struct lua_interpreter *interpreter = run->interpreter;
    struct buf bytecode = {0};
    restore_image(run, buf_slice(&interpreter->image));
    (void)lua_cpcall(interpreter->lua, dump_protected, &bytecode);
    lua_memory_done(&run->memory);
    run->steps = 0;
    run->looked_steps = 0;
    restore_image(run, buf_slice(&interpreter->image));
    const bool is_loaded = lua_cpcall(interpreter->lua, load_protected, &bytecode) == 0;
    buf_done(&bytecode);
    run->functions = NULL;
    return is_loaded && !run->ended;
}

/* Even the first call needs the image, to compare the library's variables with it. */
static void cache_library(struct run *run)
{
    lua_State *lua = run->interpreter->lua;
    struct buf variables = {0};
    push_functions(lua);
    variables_list(lua, &variables);
    lua_pop(lua, 1);
    const size_t size = image_size(run) + variables.size;
    uint8_t *image = lru_cache_put(&run->interpreter->images, run->script->text, size);
    save_image(run, image);
    slice_copy(image + image_size(run), buf_slice(&variables));
    buf_done(&variables);
    note_image(run, slice_of(image, size));
}

/* Some applications generate a new script for each call. So in a large cache, a script only gets an
 * empty entry at its first run. */
static void cache_image(struct run *run, bool has_run_before)
{
    struct lru_cache *images = &run->interpreter->images;
    if (run->script->function.size > 0) {
        cache_library(run);
    } else if (has_run_before || images->size < IMAGES_SIZE_MIN / 2) {
        save_image(run, lru_cache_put(images, run->script->text, image_size(run)));
    } else {
        (void)lru_cache_put(images, run->script->text, 0);
    }
}

lua_State *run_begin(struct run *run, bool is_run)
{
    struct lua_interpreter *interpreter = run->interpreter;
    if (interpreter->image.size == 0) {
        create_base_image(run);
    }
    run->limit = run_limit(interpreter, 0, 0);
    const size_t share = least(run->limit / IMAGES_PARTS, IMAGES_SIZE_MAX);
    lru_cache_trim(&interpreter->images, share > IMAGES_SIZE_MIN ? share : IMAGES_SIZE_MIN);
    struct slice image = is_run ? slice_of(NULL, 0) : buf_slice(&interpreter->image);
    const bool has_run = is_run && lru_cache_find(&interpreter->images, run->script->text, &image);
    if (image.size > 0 &&
        (image.size <= ARENA_STEP || lua_arena_open(interpreter->arena, ARENA_STEP, image.size))) {
        restore_image(run, image);
    } else if (prepare(run)) {
        cache_image(run, has_run);
    }
    run->steps = 0;
    run->looked_steps = 0;
    if (is_run) {
        lua_memory_begin_run(&run->memory);
    }
    return interpreter->lua;
}
