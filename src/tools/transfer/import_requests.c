/* The requests of an import that wait for their reply, and the errors that end it. */
#include "tools/transfer/import_keys.h"

#include "config/program/interrupt.h"
#include "store/commands/call.h"

#include <stdio.h>

bool import_fail(struct import_keys *keys, const char *format, ...)
{
    va_list arguments;
    if (!keys->has_failed) {
        va_start(arguments, format);
        /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized) */
        (void)vsnprintf(keys->error, sizeof keys->error, format, arguments);
        va_end(arguments);
    }
    keys->has_failed = true;
    return false;
}

bool import_fail_request(struct import_keys *keys, int status)
{
    keys->answers_missing =
        keys->answers_missing || status == KV_ERR_OUTCOME_UNKNOWN || status == KV_ERR_RESULT_GONE;
    if (interrupt_pending()) {
        return import_fail(keys, "interrupted");
    }
    const char *detail = kvapp_client_error(keys->client);
    return import_fail(keys, "%s%s%s", kvapp_err_sentence(status), detail[0] == '\0' ? "" : ": ",
                       detail);
}

enum import_result import_result_of(struct import_keys *keys, const struct kvapp_reply *reply)
{
    struct reader reader = reader_of(slice_of(reply->data, reply->size));
    struct reply_value value;
    if (reply->status != 0) {
        (void)import_fail_request(keys, reply->status);
    } else if (!reply_value_next(&reader, &value)) {
        (void)import_fail(keys, "the server sent an invalid reply");
    } else if (value.kind != VALUE_ERROR) {
        return IMPORT_DONE;
    } else if (slice_equal(value.bytes, slice_of_string(load_busy_error))) {
        return IMPORT_EXISTS;
    } else {
        (void)snprintf(keys->refusal, sizeof keys->refusal, "%.*s", (int)value.bytes.size,
                       (const char *)value.bytes.data);
        return IMPORT_REFUSED;
    }
    return IMPORT_FAILED;
}

int import_send(struct import_keys *keys, const struct command *command,
                struct kvapp_reply *ret_reply)
{
    if (interrupt_pending()) {
        *ret_reply = (struct kvapp_reply){.status = KV_ERR_STOPPED};
        (void)import_fail(keys, "interrupted");
        return KV_ERR_STOPPED;
    }
    keys->in_flight++;
    const int status = client_call(keys->client, command, NULL, ret_reply);
    keys->in_flight--;
    keys->answers++;
    return status;
}

enum import_result import_call(struct import_keys *keys, const char *name, struct slice arguments,
                               struct kvapp_reply *ret_reply)
{
    const struct command_row *row = command_row_named(slice_of_string(name));
    struct command command = command_call(row, 0, arguments);
    command.number = call_number(row, reader_of(arguments), 0);
    (void)import_send(keys, &command, ret_reply);
    return import_result_of(keys, ret_reply);
}
