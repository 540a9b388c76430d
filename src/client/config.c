/*
 * Lists and changes the options of one server. The requests are queued and sent like others
 * (send.c, replies.c), but by a client that knows only this server. A change is not retried after
 * the connection was lost, because a late retry could undo a newer change.
 */
#include "client/client.h"

int config_received(struct endpoint *endpoint, struct slice payload)
{
    struct kvapp_client *client = endpoint->client;
    struct config_response response;
    int err = config_response_decode(payload, &response);
    if (err != 0) {
        return err;
    }
    endpoint->id = response.id;
    struct pending_request *pending = requests_find(&client->requests, response.request_id);
    if (pending == NULL || pending->sent_to != endpoint || pending->config == NULL) {
        return 0;
    }
    const struct kvapp_reply reply = {
        .status = response.status, .data = payload.data, .size = payload.size};
    client_finish(client, pending, &reply);
    return 0;
}

/* Returns the text with a zero byte after it, which lives until `texts` changes. */
static const char *string_of(struct buf *texts, struct slice text)
{
    buf_set(texts, text);
    buf_put_u8(texts, 0);
    return (const char *)texts->data;
}

static void take_response(struct kvapp_client *client, const struct config_response *response,
                          kvapp_option_fn each, void *context)
{
    struct buf name = {0};
    struct buf value = {0};
    if (response->status != 0) {
        client_explain(client, "%s", string_of(&value, response->text));
    }
    for (size_t i = 0; i < response->setting_count && each != NULL; i++) {
        const struct config_entry *entry = &response->settings[i];
        const struct kvapp_option option = {.name = string_of(&name, entry->name),
                                            .value = string_of(&value, entry->value),
                                            .at_run_time = entry->at_run_time};
        each(context, &option);
    }
    buf_done(&name);
    buf_done(&value);
}

static int call_config(struct kvapp_client *client, const char *address,
                       const struct config_request *request, kvapp_option_fn each, void *context)
{
    struct kvapp_client *server_client = NULL;
    int status = client_new_for_server(client, address, &server_client);
    if (status != 0) {
        return status;
    }
    server_client->no_session = true;
    client_explain(client, "%s", "");
    struct blocking_call call = {.client = server_client};
    client_submit_request(server_client, blocking_call_done, &call)->config = request;
    status = blocking_call_await(&call);
    const struct slice payload = slice_of(call.reply.data, call.reply.size);
    struct config_response response;
    if (payload.size > 0 && config_response_decode(payload, &response) == 0) {
        take_response(client, &response, each, context);
    }
    if (status != 0 && client->error[0] == '\0') {
        client_explain(client, "%s", kvapp_client_error(server_client));
    }
    kvapp_client_free(server_client);
    return status;
}

int kvapp_config_list(struct kvapp_client *client, const char *address, kvapp_option_fn each,
                      void *context)
{
    const struct config_request request = {.verb = CONFIG_LIST_ALL};
    return call_config(client, address, &request, each, context);
}

int kvapp_config_change(struct kvapp_client *client, const char *address,
                        const struct kvapp_option *options, size_t count)
{
    struct config_request request = {.verb = CONFIG_CHANGE, .setting_count = count};
    if (count == 0 || count > CONFIG_SETTINGS_MAX) {
        return CLIENT_EXPLAINED(KV_ERR_INVALID, client, "a change must have 1 to %d options",
                                CONFIG_SETTINGS_MAX);
    }
    for (size_t i = 0; i < count; i++) {
        request.settings[i].name = slice_of_string(options[i].name);
        request.settings[i].value = slice_of_string(options[i].value);
    }
    return call_config(client, address, &request, NULL, NULL);
}

int kvapp_config_save(struct kvapp_client *client, const char *address)
{
    const struct config_request request = {.verb = CONFIG_SAVE};
    return call_config(client, address, &request, NULL, NULL);
}
