/* Request tracing: the server reports the steps of each request (protocol/native/timeline.h). */
#include "client/client.h"

#include "wire/native_frames/timeline.h"

void kvapp_client_trace(struct kvapp_client *client, kvapp_step_fn on_step, void *context)
{
    client->on_step = on_step;
    client->step_context = context;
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
