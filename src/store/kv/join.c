/*
 * JOIN: executes commands that were logged in parts (store/large_values/uploads.h) as one step.
 * They are a client's request or transaction, or the effects of a script. Either all are executed,
 * or none.
 */
#include "store/commands/check.h"
#include "store/encoding/command_row.h"
#include "store/kv/state.h"
#include "store/large_values/uploads.h"

static int check_one(struct map *map, struct slice bytes)
{
    struct command command;
    int err = command_decode(bytes, &command);
    if (err == 0) {
        err = command_check_large(&command);
    }
    if (err != 0) {
        return err;
    }
    const bool is_for_map = operation_is_batch(command.operation) ||
                            operation_row(command.operation)->native.execute != NULL;
    if (!is_for_map || !operation_is_write(command.operation) || command.session != 0) {
        return KV_ERR_INVALID;
    }
    return uploads_are_complete(map, command.commands) ? 0 : KV_ERR_UPLOAD_GONE;
}

static void execute_one(struct store *store, struct slice bytes, size_t room,
                        struct reply *ret_reply)
{
    struct command command;
    CHECK(command_decode(bytes, &command) == 0);
    *ret_reply = (struct reply){0};
    store->room = room;
    store->reads_may_lend = (command.options & OPTION_LARGE) != 0;
    executor_run(store, &command, ret_reply);
}

void join_execute(struct store *store, const struct command *join, struct reply *reply)
{
    const struct upload upload = upload_decode(join->value);
    struct buf bytes = {0};
    int err = upload_read(&store->map, &upload, &bytes) ? 0 : KV_ERR_UPLOAD_GONE;
    /* The upload is kept if there may be a retry, so its size is added to the budget instead: after
     * a cache has made room, or when the client's server can stream the reply. */
    const bool is_bounded =
        executor_has_work_limit(store) && store->budget.replies == REPLIES_BOUNDED;
    const bool may_retry = store->budget.evictable > 0 || is_bounded;
    if (may_retry) {
        store->budget.weight_max += upload.size;
    } else {
        (void)upload_remove(&store->map, &upload);
    }
    struct joined_commands all = joined_commands_of(join, buf_slice(&bytes));
    struct slice one;
    for (struct joined_commands unchecked = all;
         err == 0 && joined_commands_next(&unchecked, &one);) {
        err = check_one(&store->map, one);
    }
    reply->status = err;
    const size_t room =
        (join->options & OPTION_EFFECTS) != 0 || store->budget.replies == REPLIES_STREAMED
            ? REPLY_SIZE_MAX
            : executor_large_room(store, upload.size);
    store->is_joined = true;
    while (err == 0 && joined_commands_next(&all, &one)) {
        execute_one(store, one, room, reply);
    }
    store->is_joined = false;
    if (may_retry && reply->status != KV_ERR_BUSY &&
        !(is_bounded && reply->status == KV_ERR_REPLY_TOO_LARGE)) {
        (void)upload_remove(&store->map, &upload);
    }
    buf_done(&bytes);
}
