/*
 * The FUNCTION subcommands that the store does not execute (scripts/state/functions.c). FUNCTION
 * LOAD runs the text of a library here, to learn its functions before it is logged. FUNCTION STATS
 * knows the running function only on the leader.
 */

#include "redis/request_job.h"
#include "scripts/front.h"
#include "scripts/runner/script_runner.h"
#include "server/connections/front.h"

/* Makes a request of the subcommand, its option unless that is empty, and the loaded libraries. It
 * is valid until the next one. Returns false if the writer has an error instead. */
static bool put_request(struct client_connection *connection, struct slice option,
                        struct resp_request *request, const struct resp_writer *writer)
{
    const struct request_job *job = redis_of(connection)->job;
    if (!request_job_succeeded(job, writer)) {
        return false;
    }
    const struct slice first[] = {request->arguments[0], request->arguments[1], option};
    *request = redis_prepared_request(connection->front, first, option.size > 0 ? 3 : 2,
                                      buf_slice(&job->result));
    return true;
}

/* FUNCTION LOAD [REPLACE] text */
static bool prepare_load(struct client_connection *connection, struct resp_request *request,
                         const struct resp_writer *writer)
{
    const size_t last = request->count - 1;
    for (size_t i = 2; i < last; i++) {
        const struct slice word = request->arguments[i];
        if (!argument_is(request, i, "replace")) {
            return WITH_ERROR(false, writer, "ERR Unknown option given: %.*s", SLICE_ARGS(word));
        }
    }
    return put_request(connection, last > 2 ? request->arguments[2] : slice_of(NULL, 0), request,
                       writer);
}

/* FUNCTION RESTORE dump [policy] */
static bool prepare_restore(struct client_connection *connection, struct resp_request *request,
                            const struct resp_writer *writer)
{
    const bool has_policy = request->count > 3;
    if (request->count > 4) {
        refuse_subcommand(request, "FUNCTION", writer);
        return false;
    }
    if (has_policy && !argument_is(request, 3, "flush") && !argument_is(request, 3, "append") &&
        !argument_is(request, 3, "replace")) {
        return WITH_ERROR(false, writer,
                          "ERR Wrong restore policy given, value should be either FLUSH, APPEND "
                          "or REPLACE.");
    }
    return put_request(connection, has_policy ? request->arguments[3] : slice_of_string("append"),
                       request, writer);
}

bool function_prepare(struct client_connection *connection, struct resp_request *request,
                      const struct resp_writer *writer)
{
    return argument_is(request, 1, "load") ? prepare_load(connection, request, writer)
                                           : prepare_restore(connection, request, writer);
}

static void cmd_function_stats(const struct handler_call *call)
{
    const struct resp_writer *writer = call->writer;
    const struct kv *kv = view_keys(call->front->node);
    resp_map(writer, 2);
    resp_bulk_string(writer, "running_script");
    script_runner_describe(call->front->node, writer);
    resp_bulk_string(writer, "engines");
    resp_map(writer, 1);
    resp_bulk_string(writer, "LUA");
    resp_map(writer, 2);
    resp_field_integer(writer, "libraries_count",
                       (int64_t)kv_database_counts(kv, LIBRARIES_DATABASE).stored);
    resp_field_integer(writer, "functions_count",
                       (int64_t)kv_database_counts(kv, FUNCTIONS_DATABASE).stored);
}

/* ---- rows ---- */

static const struct command_row rows[] = {
    {.name = "function|stats",
     .arity = 2,
     .flags = ROW_NOSCRIPT | ROW_ALLOW_BUSY,
     .group = "scripting",
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Returns the running function, and how many functions and libraries there are",
     .redis = HANDLER(.execute = cmd_function_stats, .id = REDIS_FUNCTION_STATS)},
};

const struct command_rows function_stats_rows = COMMAND_ROWS(rows);
