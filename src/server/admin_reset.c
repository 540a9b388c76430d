#include "server/admin_reset.h"

#include "cluster/node.h"
#include "io/request_file.h"
#include "server/connections/front.h"
#include "server/route.h"
#include "server/server.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"
#include "store/records/trust.h"

#include <stdio.h>

enum { LOOK_MS = 500 };

/* ---- the request ---- */

static void put_reset(const struct administrator *administrator, struct buf *batch)
{
    struct buf arguments = {0};
    buf_put_sized(&arguments, slice_of_string("resetadmin"));
    buf_put_sized(&arguments, slice_of_string(administrator->name));
    buf_put_sized(&arguments, slice_of_string(administrator->password));
    const struct command call = command_call(call_row(TRUST_NUMBER), 0, buf_slice(&arguments));
    command_encode_into_batch(&call, batch);
    buf_done(&arguments);
}

static void submit(struct admin_reset *reset)
{
    struct buf calls = {0};
    put_reset(&reset->administrator, &calls);
    const struct command batch = command_batch(buf_slice(&calls), true);
    route_submit_own(reset->caller.node->front->shards, (struct request){.caller = &reset->caller},
                     &batch);
    buf_done(&calls);
}

void admin_reset_step(struct kvapp_node *node)
{
    struct admin_reset *reset = &node->server->admin_reset;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    /* A simulated server has no real data directory. */
    if (now_ms < reset->look_ms || reset->file != NULL || !node->server->owns_io ||
        node->core.leader == 0 || node->shared.state != NODE_SERVING) {
        return;
    }
    reset->look_ms = now_ms + LOOK_MS;
    char path[sizeof node->config.data_dir + sizeof ADMIN_RESET_FILE];
    char request[REQUEST_LINE_SIZE];
    (void)snprintf(path, sizeof path, "%s/" ADMIN_RESET_FILE, node->config.data_dir);
    struct request_file *file = request_file_take(node->config.data_dir, path, request);
    if (file == NULL) {
        return;
    }
    const char *problem = administrator_parse(slice_of_string(request), &reset->administrator);
    if (problem != NULL) {
        request_file_finish(file, problem);
        return;
    }
    reset->file = file;
    submit(reset);
}

/* ---- the outcome ---- */

/* Returns why the transaction has failed, or an empty slice. */
static struct slice find_error(const struct result *result)
{
    struct reply last = result->reply;
    struct reader replies = reader_of(result->reply.data);
    while (last.status == 0 && replies.left > 0) {
        last.status =
            reply_decode(reader_sized(&replies), &last) == 0 ? last.status : KV_ERR_MALFORMED;
    }
    if (last.status != 0) {
        return slice_of_string(result->sentence != NULL ? result->sentence
                                                        : kvapp_err_sentence(last.status));
    }
    struct reader values = reader_of(last.data);
    struct reply_value value;
    const bool is_error = reply_value_next(&values, &value) && value.kind == VALUE_ERROR;
    return is_error ? value.bytes : slice_of(NULL, 0);
}

static void record(struct kvapp_node *node, const char *name, struct slice error, uint64_t revision)
{
    struct buf *line = audit_begin_own(node->front, "reset-admin");
    audit_text(line, "name", slice_of_string(name));
    if (error.size > 0) {
        audit_text(line, "error", error);
        TRACE(&node->trace, TRACE_WARN, "`kvapp reset-admin` has failed for the user %s: %.*s",
              name, SLICE_ARGS(error));
    } else {
        audit_number(line, "revision", revision);
        TRACE(&node->trace, TRACE_WARN,
              "`kvapp reset-admin` has given the user %s a new password and all permissions", name);
    }
    audit_end_own(node->front, line);
}

/* If a leader change has interrupted the request, the next step takes the file again. */
static void on_done(struct caller *caller, const struct request *request,
                    const struct result *result)
{
    struct admin_reset *reset = &caller->node->server->admin_reset;
    const int status = result->reply.status;
    const struct slice error = find_error(result);
    char reply[REQUEST_LINE_SIZE] = ADMIN_RESET_DONE;
    (void)request;
    if (error.size > 0) {
        (void)snprintf(reply, sizeof reply, "%.*s", SLICE_ARGS(error));
    }
    if (!retry_is_safe(status)) {
        record(caller->node, reset->administrator.name, error, result->reply.revision);
    }
    const bool retries = retry_is_safe(status) || status == KV_ERR_OUTCOME_UNKNOWN;
    request_file_finish(reset->file, retries ? NULL : reply);
    reset->file = NULL;
}

void admin_reset_init(struct kvapp_node *node)
{
    struct admin_reset *reset = &node->server->admin_reset;
    caller_init(&reset->caller, node, on_done);
    reset->caller.has_many_clients = true;
    reset->caller.needs_no_login = true;
}

void admin_reset_done(struct admin_reset *reset)
{
    if (reset->file != NULL) {
        request_file_finish(reset->file, NULL);
    }
}
