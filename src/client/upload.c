/* Writes a value that does not fit one log entry: in parts, as commands/large/uploads.h describes.
 */
#include "client/client.h"

#include "commands/large/uploads.h"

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

int client_upload(struct kvapp_client *client, const struct command *command,
                  struct kvapp_reply *ret_reply)
{
    const struct upload upload = {.id = io_random(client->loop->io),
                                  .size = (uint32_t)command->value.size};
    const int status = send_parts(client, &upload, command->value);
    if (status == 0) {
        struct buf reference = {0};
        upload_encode(&upload, &reference);
        struct command last = *command;
        last.value = buf_slice(&reference);
        last.options |= OPTION_UPLOADED;
        (void)client_call(client, &last, NULL, ret_reply);
        buf_done(&reference);
    } else {
        /* Whatever became of a part, the write has certainly not happened. */
        *ret_reply = (struct kvapp_reply){
            .status = status == KV_ERR_OUTCOME_UNKNOWN ? KV_ERR_TIMEOUT : status};
    }
    if (status == KV_ERR_COMMAND_UNKNOWN) {
        client_explain(client, "the server is too old for values above 1 MiB: upgrade it");
    }
    if (ret_reply->status == KV_ERR_FULL) { /* Other clients need the room before it expires. */
        char reason[sizeof client->error];
        const struct command drop = {.operation = OPERATION_DROP_PARTS, .last = (int64_t)upload.id};
        struct kvapp_reply unused;
        client_copy_text(reason, sizeof reason, slice_of_string(client->error));
        (void)client_call(client, &drop, NULL, &unused);
        client_explain(client, "%s", reason);
    }
    return ret_reply->status;
}
