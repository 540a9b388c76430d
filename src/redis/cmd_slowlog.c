/*
 * SLOWLOG and KV.SLOWLOG: the slow requests of Redis clients (slowlog.h).
 *
 * A BLPOP that has waited gets its reply before the push that served it
 * (cluster/waits/held_replies.h), although it is executed after the push. Its entry waits in
 * `served_slowlog` to keep that order.
 */
#include "redis/execute.h"
#include "server/connections/front.h"

#include "base/number.h"

enum { COUNT_DEFAULT = 10 };

/* Returns the log with all of its entries. */
static struct slowlog *complete_log(const struct front *front)
{
    struct redis_server *server = front->redis;
    slowlog_move(&server->slowlog, &server->served_slowlog, front->options->slowlog_entries);
    return &server->slowlog;
}

/* `place`: of the argument that says how many entries the client wants */
static void put_entries(const struct handler_call *call, size_t place, bool has_steps)
{
    int64_t count = COUNT_DEFAULT;
    if (call->request->count > place &&
        (!number_parse(call->request->arguments[place], &count) || count < -1)) {
        resp_error(call->writer, "ERR count should be greater than or equal to -1");
        return;
    }
    /* -1 stands for all, and becomes the largest number. */
    slowlog_put(complete_log(call->front), (size_t)count, has_steps, call->writer);
}

static void cmd_slowlog_get(const struct handler_call *call)
{
    if (call->request->count > 3) {
        refuse_subcommand(call->request, "SLOWLOG", call->writer);
        return;
    }
    put_entries(call, 2, false);
}

static void cmd_kv_slowlog(const struct handler_call *call)
{
    if (call->request->count > 2) {
        resp_error(call->writer, "ERR wrong number of arguments for 'kv.slowlog' command");
        return;
    }
    put_entries(call, 1, true);
}

static void cmd_slowlog_len(const struct handler_call *call)
{
    resp_integer(call->writer, (int64_t)complete_log(call->front)->count);
}

static void cmd_slowlog_reset(const struct handler_call *call)
{
    /* The commands that a transaction has served come after its SLOWLOG RESET. */
    slowlog_clear(call->redis->is_executing_local ? &call->front->redis->slowlog
                                                  : complete_log(call->front));
    resp_status(call->writer, "OK");
}

/* ---- requests that took long ---- */

static void put_step(struct buf *steps, const struct step *step)
{
    char text[STEP_TEXT_SIZE];
    step_text(step, text);
    buf_put_sized(steps, slice_of_string(text));
    buf_put_u64(steps, step->after_us);
}

/* Writes down what happened to the batch: all of its requests have the same steps. */
static void put_steps(const struct redis_answered *answered, struct buf *out)
{
    const struct front *front = answered->connection->front;
    struct timeline *timeline = &redis_of(answered->connection)->timeline;
    if (answered->request != NULL) {
        request_look_up(answered->request, answered->now_us, timeline);
    }
    timeline_add(timeline, STEP_ANSWERED, front->config->id, answered->now_us);
    struct reader steps = reader_of(buf_slice(&timeline->steps));
    struct step step = {.kind = STEP_RECEIVED, .server = front->config->id};
    put_step(out, &step);
    while (step_next(&steps, &step)) {
        put_step(out, &step);
    }
}

/* Returns the first request that is worth logging. The later ones of a long transaction would push
 * the others out of the log. */
static size_t first_logged(const struct redis_answered *answered, size_t entries_max)
{
    size_t first = answered->count;
    for (size_t left = entries_max + PIPELINE_BATCH_COMMANDS_MAX; first > 0 && left > 0;) {
        const struct redis_request *request = &answered->requests[--first];
        left -= !request->is_uncounted && !request->is_rejected;
    }
    return first;
}

/* Notes the requests of a batch that took long, for SLOWLOG and LATENCY. */
static void after_replies(const struct redis_answered *answered)
{
    struct front *front = answered->connection->front;
    const struct redis_connection *redis = redis_of(answered->connection);
    const struct kvapp_node_options *options = front->options;
    const uint64_t duration_us = answered->duration_us;
    const bool is_slow = options->slowlog_us >= 0 && duration_us >= (uint64_t)options->slowlog_us;
    if (!is_slow &&
        (options->latency_monitor_ms == 0 || duration_us / 1000 < options->latency_monitor_ms)) {
        return;
    }
    char address[ADDRESS_SIZE_MAX];
    struct buf steps = {0};
    struct resp_decoder decoder = {0};
    io_stream_peer(answered->connection->stream, address);
    put_steps(answered, &steps);
    struct redis_server *server = front->redis;
    const uint64_t time_s = io_wall_ms(front->io) / 1000;
    const bool is_served = redis->timeline.waited_us > 0 && view_of(front->node).holds_replies;
    for (size_t i = first_logged(answered, options->slowlog_entries); i < answered->count; i++) {
        const struct redis_request *request = &answered->requests[i];
        if (request->is_uncounted || request->is_rejected) {
            continue;
        }
        latency_note(front->latency, LATENCY_COMMAND, duration_us);
        if (is_slow && (request->form.row->flags & ROW_SKIP_SLOWLOG) == 0) {
            const struct resp_request arguments =
                pipeline_batch_arguments(&redis->batch, request, &decoder);
            const struct command_row *row = request->form.row;
            const struct slow_request slow = {
                .request = arguments,
                .command = row->name,
                .secrets = redis_secrets_of(front, row, &arguments),
                .time_s = time_s,
                .duration_us = duration_us,
                .address = address,
                .name = buf_slice(&redis->name),
                .steps = buf_slice(&steps),
            };
            slowlog_add(is_served ? &server->served_slowlog : &server->slowlog, &slow,
                        options->slowlog_entries);
        }
    }
    if (!is_served) {
        (void)complete_log(front);
    }
    resp_decoder_done(&decoder);
    buf_done(&steps);
}

static void done(struct front *front)
{
    slowlog_clear(complete_log(front));
}

const struct redis_hooks slowlog_hooks = {.done = done, .after_replies = after_replies};

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "server"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("kv.slowlog"),
     .arity = -1,
     .flags = ROW_ADMIN | ROW_ANY_TIME,
     .since = "0.3",
     .complexity = "O(N), N entries",
     .summary = "Returns the newest SLOWLOG entries with a latency breakdown",
     .syntax = "[count]",
     .redis = HANDLER(.execute = cmd_kv_slowlog)},
    {.name = WITH_DEFAULTS("slowlog|get"),
     .arity = -2,
     .flags = ROW_ADMIN | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .since = "2.2.12",
     .complexity = "O(N), N entries",
     .summary = "Returns the newest entries",
     .syntax = "[count]",
     .redis = HANDLER(.execute = cmd_slowlog_get)},
    {.name = WITH_DEFAULTS("slowlog|len"),
     .arity = 2,
     .flags = ROW_ADMIN | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .since = "2.2.12",
     .complexity = "O(1)",
     .summary = "Returns the number of entries",
     .redis = HANDLER(.execute = cmd_slowlog_len)},
    {.name = WITH_DEFAULTS("slowlog|reset"),
     .arity = 2,
     .flags = ROW_ADMIN | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .since = "2.2.12",
     .complexity = "O(N), N entries",
     .summary = "Removes all entries",
     .redis = HANDLER(.execute = cmd_slowlog_reset)},
};

const struct command_rows redis_slowlog_rows = COMMAND_ROWS(rows);
