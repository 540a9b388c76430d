/*
 * The limits of a run: its steps and its memory.
 *
 * Lua collects garbage only at certain points, and never because an allocation fails. So memory has
 * two limits. Between instructions, a run must not hold more than HELD_MAX after a collection.
 * Within an instruction it may have PASSING_MAX more, or the allocation fails: joining two strings
 * needs room for both, for a buffer, and for the result.
 *
 * A server with little free memory sets a third limit, lua_interpreter.memory_max. It covers Lua's
 * values with their garbage, the buffers of replies, the script's changes and its answer.
 */
#include "scripts/lua_internal.h"

#include "base/amounts.h"

#include <lauxlib.h>

enum {
    PASSING_MAX = 2 * HELD_MAX + GARBAGE_MAX,
    REPLY_MEMORY_MAX = 3 * LOCAL_REPLY_SIZE_MAX, /* of the Lua values that a reply becomes */
    ANSWER_PARTS = 4,                            /* of memory_max, for the answer */
    READ_COPIES = 4,   /* a reply is in the page, in the batch's reply, in RESP, and in Lua */
    CHANGE_COPIES = 3, /* a change is in the fork, in the effects, and in the entries */
    NEVER_PERCENT = 1000 * 1000, /* a growth after which Lua would begin to collect by itself */

    /* A step is a tenth of a microsecond: some instructions of the script, or other work that takes
     * as long on a slow processor. The limit is 0.3 to 1 s, during which nothing else is written.
     */
    STEPS_MAX = 10 * 1000 * 1000,
    INSTRUCTIONS_PER_STEP = 5,
    INSTRUCTIONS_PER_HOOK = 1000, /* between two calls of count_steps() */
    INSTRUCTIONS_TO_FIRST_HOOK = 100,
    STEPS_PER_LOOK = 20 * 1000, /* between two looks at the clock in a function of C */
    LARGE_MEMORY = 512 * 1024,
    COLLECTED_PER_STEP = 128, /* bytes in use that make a collection one step longer */
};

struct run *run_of(lua_State *lua)
{
    void *run = NULL;
    (void)lua_getallocf(lua, &run);
    return run;
}

/* ---- steps ---- */

static void count_steps(lua_State *lua, lua_Debug *unused);

static void call_hook_after(struct run *run, size_t instructions)
{
    run->interval = instructions;
    (void)lua_sethook(run->interpreter->lua, count_steps, LUA_MASKCOUNT, (int)instructions);
}

/* Instructions are counted alike in every run, but a single one can compare, join or search a whole
 * string or table. So this raises the steps to what the processor time corresponds to. It also lets
 * the server have a turn. */
static void look_at_clock(struct run *run)
{
    uint64_t (*const busy_us)(void) = run->interpreter->busy_us;
    const uint64_t now_us = busy_us == NULL ? 0 : busy_us();
    run->began_us = run->began_us == 0 ? now_us : run->began_us;
    const uint64_t steps = (now_us - run->began_us) * STEPS_PER_US;
    run->steps = steps > run->steps ? steps : run->steps;
    run->looked_steps = run->steps;
    struct script_state *state = run->state; /* NULL while a client loads a library */
    if (state == NULL || run->ended) {
        return;
    }
    const uint64_t pause_steps = state->pause_steps;
    run->ended = !script_state_pause(state, run->steps);
    if (state->pause_steps != pause_steps && busy_us != NULL) {
        run->began_us += busy_us() - now_us; /* The server has used this time. */
    }
}

uint64_t run_steps_max(const struct run *run)
{
    if (run->steps_max != 0) {
        return run->steps_max;
    }
    return run->interpreter->steps_max != 0 ? run->interpreter->steps_max : STEPS_MAX;
}

/* After the limit every instruction raises an error, so a script that catches one stops soon. */
void run_spend(lua_State *lua, uint64_t steps)
{
    struct run *run = run_of(lua);
    run->steps += steps;
    if (run->steps > run->looked_steps + STEPS_PER_LOOK) {
        look_at_clock(run);
    }
    if (run->ended || run->steps > run_steps_max(run)) {
        run->ended = true;
        call_hook_after(run, 1);
        (void)luaL_error(lua, "ended");
    }
}

void run_end(lua_State *lua)
{
    run_of(lua)->ended = true;
    run_spend(lua, 0);
}

/* ---- memory ---- */

static size_t held_max(const struct run *run)
{
    return HELD_MAX + run->argument_memory +
           (run->takes_reply ? REPLY_MEMORY_MAX : run->reply_memory);
}

/* Whether the run has more than it may hold, even if it has as much garbage as it can. */
static bool holds_too_much(const struct run *run)
{
    return run->memory.used > held_max(run) + GARBAGE_MAX;
}

size_t run_answer_room(const struct lua_interpreter *interpreter, size_t most)
{
    return interpreter->memory_max == 0 ? most
                                        : least(most, interpreter->memory_max / ANSWER_PARTS);
}

/* Returns what is left of memory_max. */
static size_t memory_left(const struct run *run)
{
    const struct lua_interpreter *interpreter = run->interpreter;
    if (interpreter->memory_max == 0) {
        return SIZE_MAX;
    }
    const size_t lua = run->memory.used > run->memory.top ? run->memory.used : run->memory.top;
    return minus(interpreter->memory_max - interpreter->memory_max / ANSWER_PARTS,
                 lua + run->logged_memory + interpreter->scratch.size +
                     (READ_COPIES - 1) * interpreter->reply.size);
}

/* Ends a script at its next instruction unless `size` more bytes fit. */
static bool fits_memory(struct run *run, uint64_t size)
{
    if (size <= memory_left(run)) {
        return true;
    }
    if (run->state != NULL) {
        run->state->lacks_memory = true;
        run->ended = true;
    }
    return false;
}

void run_begin_request(struct run *run)
{
    const size_t room = memory_left(run) / READ_COPIES + 1;
    run->state->read_room = room < LOCAL_REPLY_SIZE_MAX ? room : 0;
}

void run_end_request(lua_State *lua)
{
    struct run *run = run_of(lua);
    run->logged_memory =
        CHANGE_COPIES * (kv_fork_effects(run->state->kv).size + run->state->messages.size);
    if (run->state->lacks_memory || !fits_memory(run, 1)) {
        run_end(lua);
    }
}

static bool has_room(const struct run *run, uint64_t size)
{
    const size_t max = held_max(run) + (run->takes_reply ? GARBAGE_MAX : PASSING_MAX);
    return run->memory.used <= max && size <= max - run->memory.used;
}

/* Does so if it is time. Both calls only set numbers, on which Lua acts when it is safe. */
static void ask_for_collection(struct run *run)
{
    if (lua_memory_take_due(&run->memory)) {
        (void)lua_gc(run->interpreter->lua, LUA_GCRESTART, 0);
        if (holds_too_much(run)) {
            call_hook_after(run, 1);
        }
    }
}

void *run_allocate(void *context, void *block, size_t old_size, size_t size)
{
    struct run *run = context;
    if (size <= old_size) {
        return lua_memory_resize(&run->memory, block, old_size, size);
    }
    if (!has_room(run, size - old_size) || !fits_memory(run, size - old_size)) {
        return NULL;
    }
    void *resized = lua_memory_resize(&run->memory, block, old_size, size);
    run->steps += 1 + (size - old_size) / COPIED_PER_STEP;
    run->allocated += size - old_size;
    if (!run->takes_reply) {
        ask_for_collection(run);
    }
    return resized;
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
    (void)lua_gc(lua, LUA_GCCOLLECT, 0);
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
    /* The rest is for Lua's table of strings, which may have to grow. */
    const size_t max = held_max(run_of(lua)) + PASSING_MAX - GARBAGE_MAX;
    if (size > max || run_holds_more(lua, max - size)) {
        run_end(lua);
    }
}

void run_push_reply(lua_State *lua)
{
    struct run *run = run_of(lua);
    struct reader reply = reader_of(buf_slice(&run->interpreter->reply));
    const uint64_t before = run->allocated;
    run->takes_reply = true;
    push_reply(lua, &reply);
    run->takes_reply = false;
    if (run->allocated - before > run->reply_memory) {
        run->memory.due += run->allocated - before - run->reply_memory;
        run->reply_memory = run->allocated - before;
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
    run->ended = run->ended || run->takes_reply ||
                 (holds_too_much(run) && run_holds_more(lua, held_max(run)));
    look_at_clock(run);
    run_spend(lua, run->interval / INSTRUCTIONS_PER_STEP);
    call_hook_after(run, 1 + INSTRUCTIONS_PER_HOOK / (run->memory.used / LARGE_MEMORY + 1));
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
    if (size > HELD_MAX - scratch->size || !fits_memory(run_of(lua), size)) {
        run_end(lua);
    }
    run_spend(lua, size / COPIED_PER_STEP);
    uint8_t *bytes = buf_reserve(scratch, size);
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
