/*
 * Request tracing: the server reports the steps of each request (wire/native_frames/timeline.h). An
 * older server would close the connection on a traced request, so the client first asks for the
 * server's version.
 */
#include "client/client.h"

#include "wire/native_frames/timeline.h"

#include <stdio.h>

enum { VERSION_MIN = 3 /* 0.3 */ };

void kvapp_client_trace(struct kvapp_client *client, kvapp_step_fn on_step, void *context)
{
    client->on_step = on_step;
    client->step_context = context;
    for (size_t i = 0; i < client->endpoint_count; i++) {
        trace_begin(&client->endpoints[i]);
    }
    loop_mark(client->loop, &client->user);
}

void trace_begin(struct endpoint *endpoint)
{
    endpoint->can_trace = false;
    if (endpoint->client->on_step != NULL && endpoint->connection.state == CONNECTION_OPEN) {
        endpoint->status_wanted = true;
    }
}

static bool is_new_enough(const char *version)
{
    unsigned major = 0;
    unsigned minor = 0;
    return sscanf(version, "%u.%u", &major, &minor) == 2 && (major > 0 || minor >= VERSION_MIN);
}

/* Ends the requests that wait for this server. The next one connects again, and asks again. */
static void refuse(struct endpoint *endpoint, int status, const char *reason)
{
    struct kvapp_client *client = endpoint->client;
    for (enum route_kind route = ROUTE_LEADER; route < ROUTES; route++) {
        if (endpoint_is_target(endpoint, route)) {
            client_explain(client, "%s %s", endpoint->connection.address, reason);
            client_fail_waiting(client, route, status);
        }
    }
    connection_close(&endpoint->connection, reason);
}

void trace_take_version(struct endpoint *endpoint, struct slice version, int refusal)
{
    char text[16];
    char reason[128];
    if (endpoint->client->on_step == NULL || endpoint->can_trace) {
        return;
    }
    text_copy(text, sizeof text, version);
    endpoint->can_trace = is_new_enough(text);
    if (refusal != 0) {
        (void)snprintf(reason, sizeof reason, "did not report its version: %s",
                       kvapp_err_sentence(refusal));
        refuse(endpoint, refusal, reason);
    } else if (!endpoint->can_trace) {
        (void)snprintf(reason, sizeof reason, "runs kvapp %s; tracing needs version 0.3 or later",
                       text);
        refuse(endpoint, KV_ERR_VERSION, reason);
    }
    loop_mark(endpoint->client->loop, &endpoint->client->user);
}

int trace_received(struct endpoint *endpoint, struct slice payload)
{
    struct kvapp_client *client = endpoint->client;
    struct timeline_message message;
    const int err = timeline_message_decode(payload, &message);
    if (err != 0) {
        return err;
    }
    const struct pending_request *pending = requests_find(&client->requests, message.request_id);
    const bool is_of_session = pending == client->opening || client->stopping;
    if (client->on_step == NULL || pending == NULL || pending->sent_to != endpoint ||
        is_of_session) {
        return 0;
    }
    struct reader steps = reader_of(message.steps);
    struct step step;
    while (step_next(&steps, &step)) {
        char text[STEP_TEXT_SIZE];
        step_text(&step, text);
        const struct kvapp_step shown = {.text = text, .after_us = step.after_us};
        client->on_step(client->step_context, &shown);
    }
    return 0;
}
