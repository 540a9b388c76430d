/* Turns the effects of a script that has ended into log entries. */
#include "node/scripts/runner.h"

#include "node/node.h"

enum {
    JOIN_ROOM = 128 * 1024, /* bytes of the log for the entry after the last part */
    PARTS_PER_BATCH = 2,    /* of a script's changes */
};

void script_stage(struct script_runner *runner, struct request request)
{
    struct kvapp_node *node = runner->node;
    struct caller *caller = request.caller;
    const bool has_effects = runner->entries.size > 0;
    const uint64_t user = has_effects ? request.user : 0;
    const struct slice runs =
        has_effects ? buf_slice(&runner->state.runs.bytes) : slice_of(NULL, 0);
    if (!has_effects) {
        buf_put_sized(&runner->entries, command_encoded_purge());
        if (runner->state.messages.size == 0) {
            request.tag = 0; /* If the leader dies, it can run again, so the log needs no answer. */
        }
    }
    unlogged_messages_take(&runner->unlogged, &runner->state.messages, &request);
    const struct slice messages = buf_slice(&runner->state.messages);
    struct reader entries = reader_of(buf_slice(&runner->entries));
    while (entries.left > 0) {
        const struct entry entry = {.index = runner->next_index,
                                    .time_ms = runner->state.now_ms,
                                    .payload = reader_sized(&entries)};
        stage_effects(node, entry, entries.left > 0 ? slice_of(NULL, 0) : messages,
                      entries.left > 0 ? NULL : &request, user, runs);
        caller->write_index = runner->next_index;
        runner->next_index++;
    }
    if (!list_empty(&runner->loans.lent)) {
        loans_hand_over(&runner->loans);
        state_machine_keep_loans(&node->machine, runner->next_index - 1);
    }
}

bool script_log_upload(struct script_runner *runner)
{
    struct kvapp_node *node = runner->node;
    struct reader bytes = reader_of(buf_slice(&runner->state.upload_bytes));
    struct buf encoded = {0};
    bool goes_on = true;
    for (size_t count = 1; goes_on && bytes.left > 0; count++) {
        const size_t offset = runner->state.upload.size - bytes.left;
        const size_t size = bytes.left < VALUE_SIZE_MAX ? bytes.left : VALUE_SIZE_MAX;
        const bool has_room = disk_full_has_room(&node->disk_full, size + JOIN_ROOM);
        if (has_room) {
            const struct command part =
                upload_part(&runner->state.upload, offset, reader_bytes(&bytes, size));
            buf_clear(&encoded);
            command_encode(&part, &encoded);
            stage_command(node, runner->next_index++, runner->state.now_ms, buf_slice(&encoded),
                          slice_of(NULL, 0), NULL);
        }
        if (!has_room || count % PARTS_PER_BATCH == 0 || bytes.left == 0) {
            goes_on = task_wait(&runner->task) && !disk_full_is_short(&node->disk_full);
        }
    }
    buf_done(&encoded);
    return goes_on;
}

int script_send_reply(struct script_runner *runner, const struct request *request)
{
    struct kvapp_node *node = runner->node;
    if (request->tag == 0 || (runner->entries.size == 0 && runner->state.messages.size == 0)) {
        return AHEAD_UNNEEDED;
    }
    int status = node->shared.callbacks->send_ahead(node, request, &runner->loans);
    while (status == AHEAD_PENDING) {
        runner->is_sending = true;
        status = node->shared.callbacks->send_ahead(node, task_wait(&runner->task) ? request : NULL,
                                                    &runner->loans);
    }
    runner->is_sending = false;
    return status;
}
