/*
 * The limits of a run: its steps and its memory.
 *
 * The memory limit, lua_interpreter.memory_max, covers Lua's values, the buffers of replies, the
 * script's changes and its answer. It also covers garbage, because Lua collects only at certain
 * points, and never because an allocation fails.
 *
 * memory_max is the memory that was free when the run began. Other clients, the script's writes and
 * heap fragmentation may have used some since, so a large run also checks lua_interpreter.guard.
 */
#include "state/scripts/lua_internal.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/prefault.h"

#include <lauxlib.h>

enum {
    MEMORY_DEFAULT = 512 * 1024 * 1024,
    ANSWER_PARTS = 4, /* of memory_max, reserved for the answer */
    /* A reply moves from the page to the batch's reply, to RESP and to Lua, and is in two of them
     * at a time. So is an answer on its way to the client. */
    READ_COPIES = 2,
    REPLY_PARTS = READ_COPIES + 1, /* of memory_max, since a growing buffer has unused capacity */
    CHANGE_COPIES = 3,             /* a change is in the fork, in the effects, and in the entries */
    NEVER_PERCENT = 1000 * 1000,   /* a growth after which Lua would begin to collect by itself */

    INSTRUCTIONS_PER_STEP = 5,
    INSTRUCTIONS_PER_HOOK = 1000, /* between two calls of count_steps() */
    INSTRUCTIONS_PER_HOOK_MIN = 20,
    INSTRUCTIONS_TO_FIRST_HOOK = 100,
    STEPS_PER_LOOK = 20 * 1000, /* between two looks at the clock in a function of C */
    LARGE_MEMORY = 512 * 1024,
    COLLECTED_PER_STEP = 128, /* bytes in use that make a collection one step longer */
};

/* ---- steps ---- */

static void count_steps(lua_State *lua, lua_Debug *unused);

static void call_hook_after(struct run *run, size_t instructions)
{
    run->interval = instructions;
    (void)lua_sethook(run->interpreter->lua, count_steps, LUA_MASKCOUNT, (int)instructions);
}

/* Checks the time limit, and may let the server have a turn. */
static void look_at_clock(struct run *run)
{
    if (run->state != NULL) {
        run->ended = run->ended || !script_time_check(run->state, run->steps);
    } else if (run->steps_max != 0) { /* A client loads a library or a script. */
        pause_point(minus(run->steps, run->looked_steps) * (1000 / STEPS_PER_US));
        run->ended = run->ended || run->steps > run->steps_max || run->interpreter->stops_loading;
    }
    run->looked_steps = run->steps;
}

bool run_continues(lua_State *lua, uint64_t steps)
{
    struct run *run = run_of(lua);
    run->steps += steps;
    look_at_clock(run);
    return !run->ended;
}

/* After the limit every instruction raises an error, so a script that catches one stops soon. */
void run_spend(lua_State *lua, uint64_t steps)
{
    struct run *run = run_of(lua);
    run->steps += steps;
    if (run->steps > run->looked_steps + STEPS_PER_LOOK) {
        look_at_clock(run);
    }
    if (run->ended) {
        call_hook_after(run, 1);
        (void)luaL_error(lua, "ended");
    }
}

static void run_end(lua_State *lua)
{
    run_of(lua)->ended = true;
    run_spend(lua, 0);
}

void run_exceed(lua_State *lua, const char *text)
{
    if (run_of(lua)->state != NULL) {
        script_state_exceed(run_of(lua)->state, slice_of_string(text));
    }
    run_end(lua);
}

/* ---- memory ---- */

size_t run_memory_max(const struct lua_interpreter *interpreter)
{
    return interpreter->memory_max != 0 ? interpreter->memory_max : MEMORY_DEFAULT;
}

size_t run_answer_room(const struct lua_interpreter *interpreter, size_t most)
{
    return least(most, run_memory_max(interpreter) / REPLY_PARTS);
}

static size_t memory_of_lua(const struct run *run)
{
    return larger(run->memory.used, run->memory.top) + run->memory.overhead +
           run->interpreter->scratch.size;
}

static size_t memory_in_use(const struct run *run)
{
    return memory_of_lua(run) + run->logged_memory + run->interpreter->reply.size;
}

/* Returns the part of memory_max that is not reserved for the answer. */
static size_t working_memory(const struct run *run)
{
    const size_t memory_max = run_memory_max(run->interpreter);
    return memory_max - memory_max / ANSWER_PARTS;
}

static size_t memory_left(const struct run *run)
{
    return minus(working_memory(run), memory_in_use(run));
}

/* A growing block may have to move, so its whole new size must be free. */
static bool is_still_free(const struct run *run, uint64_t growth, uint64_t size)
{
    const struct memory_guard *guard = &run->interpreter->guard;
    return memory_in_use(run) + growth <= guard->guaranteed || guard->has_room == NULL ||
           guard->has_room(guard->context, larger(growth, size));
}

/* Ends a script at its next instruction unless a block can grow by `growth` bytes to `size`. */
static bool fits_memory(struct run *run, uint64_t growth, uint64_t size)
{
    if (size <= BLOCK_SIZE_MAX && growth <= memory_left(run) && is_still_free(run, growth, size)) {
        return true;
    }
    if (run->state != NULL) {
        if (size > BLOCK_SIZE_MAX) {
            script_state_exceed(run->state,
                                slice_of_string("a string or table is larger than 512 MiB"));
        }
        script_state_stop(run->state, STOP_MEMORY);
        run->ended = true;
    }
    return false;
}

void run_begin_answer(struct run *run)
{
    const size_t room = run_memory_max(run->interpreter) / ANSWER_PARTS + memory_left(run);
    run->answer_end = least(run->answer_end, run->writer->out->size + room);
}

void run_begin_request(struct run *run)
{
    run->state->reply_room = run_answer_room(run->interpreter, memory_left(run) / READ_COPIES) + 1;
    /* Charge Lua to the server's reserve first, so that scripts can still drain a full store. */
    const uint64_t beside_data = minus(working_memory(run), run->state->growth_room);
    run->state->displaced = minus(memory_of_lua(run), beside_data);
}

void run_end_request(lua_State *lua)
{
    struct run *run = run_of(lua);
    run->state->displaced = 0;
    const size_t effects = kv_fork_effects(run->state->kv).size;
    /* Lua's copy of the arguments is freed before the effects are copied into entries. */
    const size_t reused = least(effects, least(run->state->running.size, run->memory.used));
    run->logged_memory = CHANGE_COPIES * (effects + run->state->messages.size) - reused;
    if (run->state->stop != STOP_NONE || !fits_memory(run, 1, 0)) {
        run_end(lua);
    }
}

/* The collector marks the script's code, so the next run must restore it from the image. */
static void invalidate_code(struct run *run)
{
    run->interpreter->code = (struct resident_code){0};
}

/* Requests a collection if one is due. Lua starts it at its next safe point. */
static void ask_for_collection(struct run *run)
{
    if (lua_memory_take_due(&run->memory)) {
        invalidate_code(run);
        (void)lua_gc(run->interpreter->lua, LUA_GCRESTART, 0);
    }
}

static __attribute__((noinline)) void *resize_within_limit(struct run *run, void *block,
                                                           size_t old_size, size_t size)
{
    if (size <= old_size) {
        return lua_memory_resize(&run->memory, block, old_size, size);
    }
    if (!fits_memory(run, size - old_size, size)) {
        return NULL;
    }
    void *resized = lua_memory_resize(&run->memory, block, old_size, size);
    run->steps += 1 + (size - old_size) / COPIED_PER_STEP;
    if (!run->takes_reply) {
        ask_for_collection(run);
    }
    return resized;
}

void *run_allocate(void *context, void *block, size_t old_size, size_t size)
{
    struct run *run = context;
    if (block == NULL && size == 0) { /* an empty array of a new table */
        return NULL;
    }
    if (block == NULL && lua_memory_is_quick(&run->memory, size)) {
        run->steps++;
        return lua_memory_take_quick(&run->memory, size);
    }
    return resize_within_limit(run, block, old_size, size);
}

void run_open_collector(lua_State *lua)
{
    (void)lua_gc(lua, LUA_GCSETSTEPMUL, 0); /* whole cycles */
    (void)lua_gc(lua, LUA_GCSETPAUSE, NEVER_PERCENT);
    (void)lua_gc(lua, LUA_GCSTOP, 0);
}

void run_collect(lua_State *lua)
{
    struct run *run = run_of(lua);
    run->steps += run->memory.used / COLLECTED_PER_STEP;
    invalidate_code(run);
    (void)lua_gc(lua, LUA_GCSTEP, 0); /* a whole cycle, which can pause: lua_hooks.c */
}

/* One collection may not be enough: it only halves the buffer in which Lua joins strings. */
bool run_holds_more(lua_State *lua, size_t size)
{
    const struct lua_memory *memory = &run_of(lua)->memory;
    size_t before = SIZE_MAX;
    while (memory->used > size && before - memory->used > size / 16) {
        before = memory->used;
        run_collect(lua);
    }
    return memory->used > size;
}

void run_need(lua_State *lua, uint64_t size)
{
    struct run *run = run_of(lua);
    /* The rest is for Lua's table of strings, which may have to grow. */
    if (size + run->memory.used / 2 > memory_left(run)) {
        run_collect(lua);
    }
    if (!fits_memory(run, size + run->memory.used / 2, 0)) {
        run_end(lua);
    }
    memory_add_to_count(size); /* C libraries call malloc directly. */
}

void run_push_reply(lua_State *lua)
{
    struct run *run = run_of(lua);
    struct reader reply = reader_of(buf_slice(&run->interpreter->reply));
    run->takes_reply = true;
    push_reply(lua, &reply);
    run->takes_reply = false;
    if (run->interpreter->reply.capacity > VALUE_SIZE_MAX) {
        buf_done(&run->interpreter->reply);
    }
    ask_for_collection(run);
}

/* ---- the hook ---- */

/* Lua calls this hook after a number of instructions. With more memory in use single instructions
 * can take longer, so it is called more often. */
static void count_steps(lua_State *lua, lua_Debug *unused)
{
    struct run *run = run_of(lua);
    (void)unused;
    /* A script may have caught the error of a reply for which there was no room. */
    run->ended = run->ended || run->takes_reply;
    look_at_clock(run);
    run_spend(lua, run->interval / INSTRUCTIONS_PER_STEP);
    call_hook_after(run, INSTRUCTIONS_PER_HOOK_MIN +
                             INSTRUCTIONS_PER_HOOK / (run->memory.used / LARGE_MEMORY + 1));
}

void run_count_steps(lua_State *lua)
{
    call_hook_after(run_of(lua), INSTRUCTIONS_TO_FIRST_HOOK);
}

/* ---- scratch space ---- */

void scratch_begin(lua_State *lua)
{
    buf_clear(&run_of(lua)->interpreter->scratch);
}

uint8_t *scratch_add(lua_State *lua, uint64_t size)
{
    struct buf *scratch = &run_of(lua)->interpreter->scratch;
    if (!fits_memory(run_of(lua), size, scratch->size + size)) {
        run_end(lua);
    }
    run_spend(lua, size / COPIED_PER_STEP);
    uint8_t *bytes = buf_reserve(scratch, size);
    prefault(bytes, size);
    scratch->size += size;
    return bytes;
}

void scratch_put(lua_State *lua, struct slice bytes)
{
    if (bytes.size > 0) {
        memcpy(scratch_add(lua, bytes.size), bytes.data, bytes.size);
    }
}

void scratch_push(lua_State *lua)
{
    push_slice(lua, buf_slice(&run_of(lua)->interpreter->scratch));
}
