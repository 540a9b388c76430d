/*
 * The limits of a run: its steps and its memory.
 *
 * There is one memory limit, struct lua_limit: what the run holds, plus what the server has free at
 * that moment. So the script's writes and other clients lower it. It also covers garbage, because
 * Lua collects only at certain points, and never because an allocation fails.
 */
#include "scripts/state/lua/lua_internal.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/prefault.h"

#include <lauxlib.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    MEMORY_DEFAULT = 512 * 1024 * 1024,
    /* A reply moves from the page to the batch's reply, to RESP and to Lua, and is in two of them
     * at a time. So is an answer on its way to the client. */
    READ_COPIES = 2,
    REPLY_PARTS = READ_COPIES + 1, /* of the limit, since a growing buffer has unused capacity */
    ARGUMENT_COPIES = 2,           /* that translating a request makes */
    LOGGED_COPIES = 2, /* that logging the changes and messages makes, after Lua's end */
    REPLY_ROOM_MIN = VALUE_SIZE_MAX + 256 * 1024, /* Every single value fits. */
    NEVER_PERCENT = 1000 * 1000, /* a growth after which Lua would begin to collect by itself */

    INSTRUCTIONS_PER_STEP = 5,
    INSTRUCTIONS_PER_HOOK = 1000, /* between two calls of count_steps() */
    INSTRUCTIONS_PER_HOOK_MIN = 20,
    INSTRUCTIONS_TO_FIRST_HOOK = 100,
    STEPS_PER_LOOK = 20 * 1000, /* between two looks at the clock in a function of C */
    LARGE_MEMORY = 512 * 1024,
    COLLECTED_PER_STEP = 128, /* bytes in use that make a collection one step longer */
    REFUSAL_SIZE_MAX = 512,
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

void run_refuse(lua_State *lua, const char *format, ...)
{
    struct run *run = run_of(lua);
    char text[REFUSAL_SIZE_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    script_state_exceed(run->state, slice_of_string(text));
    run->ended = true;
}

/* ---- memory ---- */

size_t run_limit(const struct lua_interpreter *interpreter, size_t held, size_t wanted)
{
    const struct lua_limit *limit = &interpreter->limit;
    return limit->get == NULL ? MEMORY_DEFAULT
                              : larger(limit->get(limit->context, held, wanted), LUA_MEMORY_MIN);
}

size_t run_answer_room(size_t limit, size_t most)
{
    return least(most, larger(limit / REPLY_PARTS, REPLY_ROOM_MIN));
}

static size_t memory_held(const struct run *run)
{
    return lua_memory_size(&run->memory) + run->interpreter->scratch.size +
           run->interpreter->reply.size;
}

/* Asks for the limit, and returns how many more bytes the run may allocate. */
static size_t memory_left(struct run *run, size_t needed)
{
    const size_t held = memory_held(run);
    run->limit = run_limit(run->interpreter, held, held + needed);
    return minus(run->limit, held);
}

static void stop_for_memory(struct run *run)
{
    if (run->state != NULL) {
        script_state_stop(run->state, STOP_MEMORY);
        run->ended = true;
    }
}

/* Ends a script at its next instruction unless it may allocate `size` more bytes. */
static bool fits_memory(struct run *run, uint64_t size)
{
    if (memory_held(run) + size <= LUA_MEMORY_MIN) {
        return true;
    }
    const size_t left = memory_left(run, size);
    if (size > left) {
        stop_for_memory(run);
        return false;
    }
    lua_memory_collect_within(&run->memory, left / 2);
    return true;
}

/* A growing block may have to move, so its whole new size must be free. */
static bool fits_block(struct run *run, uint64_t size)
{
    if (size > BLOCK_SIZE_MAX && run->state != NULL) {
        script_state_exceed(run->state,
                            slice_of_string("a string or table is larger than 512 MiB"));
        run->ended = true;
    }
    return size <= BLOCK_SIZE_MAX && fits_memory(run, size);
}

void run_begin_answer(struct run *run)
{
    const size_t room = larger(memory_left(run, 0) / 4 * 3, REPLY_ROOM_MIN);
    run->answer_end =
        least(run->answer_end, run->writer->out->size + run_answer_room(run->limit, room));
}

void run_begin_request(lua_State *lua, const struct resp_request *request)
{
    struct run *run = run_of(lua);
    size_t copies = 0;
    for (size_t i = 0; i < request->count; i++) {
        copies += ARGUMENT_COPIES * request->arguments[i].size;
    }
    const size_t left = memory_left(run, copies);
    if (copies > left) {
        stop_for_memory(run);
        run_end(lua);
    }
    run->state->reply_room = run_answer_room(run->limit, left / READ_COPIES) + 1;
    run->state->write_room = left - copies / 2;
}

void run_end_request(lua_State *lua)
{
    struct run *run = run_of(lua);
    const size_t logged = kv_fork_effects(run->state->kv).size + run->state->messages.size;
    const size_t needed = minus(LOGGED_COPIES * logged, memory_held(run));
    run->state->write_room = SIZE_MAX;
    if (run->state->stop != STOP_NONE || !fits_memory(run, needed)) {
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
    if (!fits_block(run, size)) {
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
    if (size + run->memory.used / 2 > memory_left(run, size)) {
        run_collect(lua);
    }
    if (!fits_memory(run, size + run->memory.used / 2)) {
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
static void count_steps(lua_State *lua, lua_Debug *)
{
    struct run *run = run_of(lua);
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
    if (size > scratch->capacity - scratch->size &&
        !fits_block(run_of(lua), scratch->size + size)) {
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
    slice_copy(scratch_add(lua, bytes.size), bytes);
}

void scratch_push(lua_State *lua)
{
    push_slice(lua, buf_slice(&run_of(lua)->interpreter->scratch));
}
