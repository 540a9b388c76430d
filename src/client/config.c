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

struct config_call {
    struct kvapp_client *client; /* the caller's, for the explanation of an error */
    kvapp_option_fn each;        /* NULL: the call lists nothing */
    void *context;
    int status;
    bool is_done;
};

/* Returns the text with a zero byte after it, which lives until `texts` changes. */
static const char *string_of(struct buf *texts, struct slice text)
{
    buf_set(texts, text);
    buf_put_u8(texts, 0);
    return (const char *)texts->data;
}

static void take_response(struct config_call *call, const struct config_response *response)
{
    struct buf name = {0};
    struct buf value = {0};
    if (response->status != 0) {
        client_explain(call->client, "%s", string_of(&value, response->text));
    }
    for (size_t i = 0; i < response->setting_count && call->each != NULL; i++) {
        const struct config_entry *entry = &response->settings[i];
        const struct kvapp_option option = {.name = string_of(&name, entry->name),
                                            .value = string_of(&value, entry->value),
                                            .at_run_time = entry->at_run_time};
        call->each(call->context, &option);
    }
    buf_done(&name);
    buf_done(&value);
}

static void call_done(void *context, const struct kvapp_reply *reply)
{
    struct config_call *call = context;
    struct config_response response;
    call->status = reply->status;
    call->is_done = true;
    if (reply->size > 0 &&
        config_response_decode(slice_of(reply->data, reply->size), &response) == 0) {
        take_response(call, &response);
    }
}

static int call_config(struct kvapp_client *client, const char *address,
                       const struct config_request *request, struct config_call *call)
{
    struct kvapp_client *server_client = NULL;
    int status = client_new_for_server(client, address, &server_client);
    if (status != 0) {
        return status;
    }
    server_client->no_session = true;
    client_explain(client, "%s", "");
    call->client = client;
    client_submit_request(server_client, call_done, call)->config = request;
    while (!call->is_done) {
        client_wait(server_client);
    }
    if (call->status != 0 && client->error[0] == '\0') {
        client_explain(client, "%s", kvapp_client_error(server_client));
    }
    kvapp_client_free(server_client);
    return call->status;
}

int kvapp_config_list(struct kvapp_client *client, const char *address, kvapp_option_fn each,
                      void *context)
{
    const struct config_request request = {.verb = CONFIG_LIST_ALL};
    struct config_call call = {.each = each, .context = context};
    return call_config(client, address, &request, &call);
}

int kvapp_config_change(struct kvapp_client *client, const char *address,
                        const struct kvapp_option *options, size_t count)
{
    struct config_request request = {.verb = CONFIG_CHANGE, .setting_count = count};
    struct config_call call = {0};
    if (count == 0 || count > CONFIG_SETTINGS_MAX) {
        client_explain(client, "a change must have 1 to %d options", CONFIG_SETTINGS_MAX);
        return KV_ERR_INVALID;
    }
    for (size_t i = 0; i < count; i++) {
        request.settings[i].name = slice_of_string(options[i].name);
        request.settings[i].value = slice_of_string(options[i].value);
    }
    return call_config(client, address, &request, &call);
}

int kvapp_config_save(struct kvapp_client *client, const char *address)
{
    const struct config_request request = {.verb = CONFIG_SAVE};
    struct config_call call = {0};
    return call_config(client, address, &request, &call);
}
