/* Writes values that do not fit one log entry, in parts: store/large_values/uploads.h. */
#include "client/client.h"

#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/large_values/large_elements.h"
#include "store/large_values/uploads.h"

/* Of a call that is too large for a log entry, elements above this size are uploaded. */
enum { UPLOADED_SIZE_MIN = VALUE_SIZE_MAX / 8 };
enum { CALL_HEADER_MAX = 48 }; /* bytes of a call in a session, besides its arguments */

static int send_parts(struct kvapp_client *client, const struct upload *upload, struct slice value)
{
    int status = 0;
    for (struct reader rest = reader_of(value); status == 0 && rest.left > 0;) {
        const size_t offset = value.size - rest.left;
        const size_t size = rest.left < VALUE_SIZE_MAX ? rest.left : VALUE_SIZE_MAX;
        const struct command part = upload_part(upload, offset, reader_bytes(&rest, size));
        struct kvapp_reply reply;
        status = client_call(client, &part, NULL, &reply);
    }
    return status;
}

/* Uploads a value, and appends the reference to it. Afterwards `upload` has the next number. */
static int send_value(struct kvapp_client *client, struct upload *upload, struct slice value,
                      struct buf *references)
{
    upload->size = (uint32_t)value.size;
    upload_encode(upload, references);
    const int status = send_parts(client, upload, value);
    upload->number++;
    return status;
}

/* Uploads the large elements of a call, and copies its arguments with references in their place. */
static int send_elements(struct kvapp_client *client, struct upload *upload,
                         const struct command *call, struct buf *arguments, struct buf *references)
{
    struct reader rest = reader_of(call->arguments);
    struct element_places places =
        element_places_begin(call_row(call->number), 1 + reader_count_sized(rest));
    int status = 0;
    while (status == 0 && rest.left > 0) {
        struct slice argument = reader_sized(&rest);
        if ((element_places_next(&places, argument) || call_has_large_members(call)) &&
            argument.size > UPLOADED_SIZE_MIN) {
            const size_t at = references->size;
            status = send_value(client, upload, argument, references);
            argument = slice_of(references->data + at, UPLOAD_REFERENCE_SIZE);
        }
        buf_put_sized(arguments, argument);
    }
    return status;
}

static bool has_large_elements(const struct command *call)
{
    struct command large = *call;
    if (call_add_size_options(&large) != 0) {
        return false;
    }
    const bool exceeds_entry = call->arguments.size > COMMAND_SIZE_MAX - CALL_HEADER_MAX;
    struct reader rest = reader_of(call->arguments);
    struct element_places places =
        element_places_begin(call_row(call->number), 1 + reader_count_sized(rest));
    while (rest.left > 0) {
        const struct slice argument = reader_sized(&rest);
        if ((element_places_next(&places, argument) || call_has_large_members(&large)) &&
            argument.size > (exceeds_entry ? UPLOADED_SIZE_MIN : VALUE_SIZE_MAX)) {
            return true;
        }
    }
    return false;
}

bool client_needs_upload(const struct command *command)
{
    if (command->arguments.size > VALUE_SIZE_MAX && operation_is_write(command->operation)) {
        return has_large_elements(command);
    }
    return command->value.size > VALUE_SIZE_MAX && command_check_large(command) == 0;
}

int client_upload(struct kvapp_client *client, const struct command *command,
                  struct kvapp_reply *ret_reply)
{
    struct upload upload = {.id = io_random(client->loop->io)};
    struct buf references = {0};
    struct buf arguments = {0};
    const bool is_call = command_is_call(command->operation);
    struct command last = *command;
    if (is_call) {
        CHECK(call_add_size_options(&last) == 0);
    }
    const int status = is_call ? send_elements(client, &upload, &last, &arguments, &references)
                               : send_value(client, &upload, command->value, &references);
    if (status == 0) {
        last.value = buf_slice(&references);
        last.arguments = buf_slice(&arguments);
        last.options |= OPTION_UPLOADED;
        (void)client_call(client, &last, NULL, ret_reply);
    } else {
        /* Whatever became of a part, the write has certainly not happened. */
        *ret_reply = (struct kvapp_reply){
            .status = status == KV_ERR_OUTCOME_UNKNOWN ? KV_ERR_TIMEOUT : status};
    }
    buf_done(&references);
    buf_done(&arguments);
    /* Other clients need the room before the upload expires. */
    if (ret_reply->status == KV_ERR_FULL || ret_reply->status == KV_ERR_REFUSED ||
        ret_reply->status == KV_ERR_WRONG_SHARD) {
        char reason[sizeof client->error];
        const struct command drop = command_drop_uploads(upload.id);
        struct kvapp_reply unused;
        text_copy(reason, sizeof reason, slice_of_string(client->error));
        (void)client_call(client, &drop, NULL, &unused);
        client_explain(client, "%s", reason);
    }
    return ret_reply->status;
}
