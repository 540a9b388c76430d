#include "native/config.h"

#include "base/memory.h"
#include "config/option_table.h"
#include "server/connections/audit.h"
#include "server/connections/front.h"
#include "wire/native_frames/admin.h"

#include <stdio.h>
#include <stdlib.h>

enum { ERROR_SIZE = 1024 };

/* ---- a list ---- */

struct list_call {
    struct config_response *response;
    bool lists_all;
    struct buf texts; /* names and values, one after the other */
};

/* The texts may move while the list grows, so only their sizes are set here. */
static void add_setting(void *to, const struct kvapp_setting *setting)
{
    struct list_call *call = to;
    const struct option *option = option_find(slice_of_string(setting->name));
    if (call->response->setting_count == (call->lists_all ? CONFIG_ALL_MAX : CONFIG_SETTINGS_MAX) ||
        (!call->lists_all && option != NULL && option->is_new)) {
        return;
    }
    call->response->settings[call->response->setting_count] = (struct config_entry){
        .name.size = strlen(setting->name),
        .value.size = strlen(setting->value),
        .at_run_time = setting->at_run_time,
    };
    call->response->setting_count++;
    buf_append_slice(&call->texts, slice_of_string(setting->name));
    buf_append_slice(&call->texts, slice_of_string(setting->value));
}

static void list_settings(const struct kvapp_settings *settings, bool lists_all,
                          struct config_response *response, struct buf *ret_texts)
{
    struct list_call call = {.response = response, .lists_all = lists_all};
    settings->list(settings->context, add_setting, &call);
    const uint8_t *at = call.texts.data;
    for (size_t i = 0; i < response->setting_count; i++) {
        response->settings[i].name.data = at;
        at += response->settings[i].name.size;
        response->settings[i].value.data = at;
        at += response->settings[i].value.size;
    }
    *ret_texts = call.texts;
}

/* ---- a change ---- */

/* Returns the text as a string, or NULL if it contains a zero byte. */
static char *copy_text(struct slice text)
{
    if (text.size > 0 && memchr(text.data, 0, text.size) != NULL) {
        return NULL;
    }
    char *copy = memory_new(1, text.size + 1);
    slice_copy(copy, text);
    return copy;
}

static int change_settings(const struct kvapp_settings *settings,
                           const struct config_request *request, char *error)
{
    char *texts[2 * CONFIG_SETTINGS_MAX] = {NULL};
    struct kvapp_setting changes[CONFIG_SETTINGS_MAX];
    bool all_are_texts = true;
    for (size_t i = 0; i < request->setting_count; i++) {
        texts[2 * i] = copy_text(request->settings[i].name);
        texts[2 * i + 1] = copy_text(request->settings[i].value);
        all_are_texts = all_are_texts && texts[2 * i] != NULL && texts[2 * i + 1] != NULL;
        changes[i] = (struct kvapp_setting){.name = texts[2 * i], .value = texts[2 * i + 1]};
    }
    int err = KV_ERR_INVALID;
    if (all_are_texts) {
        err =
            settings->change(settings->context, changes, request->setting_count, error, ERROR_SIZE);
    } else {
        (void)snprintf(error, ERROR_SIZE, "options must not contain NUL bytes");
    }
    for (size_t i = 0; i < 2 * request->setting_count; i++) {
        free(texts[i]);
    }
    return err;
}

static void record_changes(const struct client_connection *connection,
                           const struct config_request *request, int status)
{
    for (size_t i = 0; i < request->setting_count; i++) {
        audit_option(connection, request->settings[i].name, request->settings[i].value, status);
    }
}

/* ---- requests ---- */

int config_take(struct client_connection *connection, struct slice payload)
{
    const struct front *front = connection->front;
    const struct kvapp_settings *settings = front->options->settings;
    struct config_request request;
    int err = config_request_decode(payload, &request);
    if (err != 0) {
        return err;
    }
    struct config_response response = {.request_id = request.request_id, .id = front->config->id};
    struct buf texts = {0};
    char error[ERROR_SIZE] = "";
    if (settings == NULL) {
        response.status = KV_ERR_INVALID;
        (void)snprintf(error, sizeof error,
                       "this server is embedded in an application, which manages its options");
    } else if (request.verb == CONFIG_LIST || request.verb == CONFIG_LIST_ALL) {
        list_settings(settings, request.verb == CONFIG_LIST_ALL, &response, &texts);
    } else if (request.verb == CONFIG_CHANGE) {
        response.status = change_settings(settings, &request, error);
        record_changes(connection, &request, response.status);
    } else {
        response.status = settings->save(settings->context, error, sizeof error);
    }
    response.text = slice_of_string(response.status == 0 ? "" : error);
    config_response_encode(&response, send_buffer_begin(&connection->out));
    connection_reply_end(connection);
    buf_done(&texts);
    return 0;
}
