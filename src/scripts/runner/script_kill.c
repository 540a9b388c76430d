/*
 * SCRIPT KILL, FUNCTION KILL and FUNCTION STATS. They only meet a script that has paused: others
 * end before the server takes a request.
 */
#include "scripts/runner/runner.h"

static void kill(struct script_state *state, bool kills_function, const struct resp_writer *writer)
{
    if (state == NULL || state->has_ended) {
        resp_error(writer, "NOTBUSY No scripts in execution right now.");
        return;
    }
    const bool is_function = script_is_function(state->running);
    if (is_function != kills_function) {
        resp_error(writer, "BUSY Redis is busy running a script. You can only call %s KILL.",
                   is_function ? "FUNCTION" : "SCRIPT");
        return;
    }
    script_state_stop(state, STOP_KILLED);
    resp_status(writer, "OK");
}

void script_runner_kill(const struct request *request, struct slice command)
{
    struct buf text = {0};
    const struct resp_writer writer = {.out = &text, .version = 2};
    kill(script_runner_paused(request->caller->node), command.data[1] != 0, &writer);
    const struct result result = {.reply.data = buf_slice(&text)};
    request_finish(request, &result);
    buf_done(&text);
}

void script_runner_describe(const struct kvapp_node *node, const struct resp_writer *writer)
{
    const struct script_state *state = script_runner_paused(node);
    if (state != NULL) {
        script_put_running(state, writer);
    } else {
        resp_null(writer);
    }
}
