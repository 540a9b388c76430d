#include "scripts/state/script_time.h"

#include "base/amounts.h"
#include "base/pause.h"
#include "scripts/state/script_state.h"

enum {
    STEPS_MAX = 15 * 1000 * 1000,
    STEPS_PER_PAUSE = 100 * 1000,
    /* A single instruction can compare whole strings, so pauses also follow the clock. */
    PAUSE_INTERVAL_US = STEPS_PER_PAUSE / STEPS_PER_US,
};

void script_time_begin(struct script_state *state, uint64_t (*busy_us)(void), uint64_t steps_max)
{
    struct script_time *time = &state->time;
    time->busy_us = busy_us;
    time->steps_end =
        busy_us != NULL ? UINT64_MAX : state->steps + (steps_max != 0 ? steps_max : STEPS_MAX);
    time->used_us = 0;
    time->measured_us = 0;
}

uint64_t script_time_used_us(struct script_time *time)
{
    const uint64_t now_us = time->busy_us();
    time->used_us += time->measured_us == 0 ? 0 : now_us - time->measured_us;
    time->measured_us = now_us;
    return time->used_us;
}

void script_time_suspend(struct script_state *state)
{
    if (state->time.busy_us != NULL) {
        (void)script_time_used_us(&state->time);
    }
}

void script_time_resume(struct script_state *state)
{
    state->time.measured_us = state->time.busy_us == NULL ? 0 : state->time.busy_us();
}

static bool is_pause_due(struct script_state *state, uint64_t steps)
{
    struct script_time *time = &state->time;
    const uint64_t steps_left = minus(time->paused_steps + STEPS_PER_PAUSE, state->steps + steps);
    const uint64_t now_us = state->clock_us == NULL ? 0 : state->clock_us(state);
    time->paused_us = time->paused_us == 0 ? now_us : time->paused_us;
    if (now_us - time->paused_us < PAUSE_INTERVAL_US) {
        return steps_left == 0;
    }
    state->steps += steps_left; /* The estimate was too low. */
    return true;
}

bool script_time_check(struct script_state *state, uint64_t steps)
{
    struct script_time *time = &state->time;
    if (!pausing.is_cancelled && state->stop == STOP_NONE && is_pause_due(state, steps)) {
        script_time_suspend(state);
        if (state->pause != NULL) {
            state->pause(state);
            script_time_resume(state);
        }
        time->paused_steps = state->steps + steps;
        time->paused_us = 0;
    }
    if (state->steps + steps > time->steps_end ||
        (time->limit_ms != 0 && time->used_us / 1000 >= time->limit_ms)) {
        script_state_stop(state, STOP_TIME);
    }
    return !pausing.is_cancelled && state->stop == STOP_NONE;
}
