/*
 * The native form of a transaction is one batch, as a server builds it for EXEC:
 *
 *     a guard for each watched key │ the operations and calls of each command
 */
#include "tools/connection/transaction.h"

#include "base/assert.h"
#include "base/memory.h"
#include "client/client.h"
#include "store/commands/call.h"
#include "store/commands/rendering.h"
#include "store/encoding/command_iterator.h"

#include <stdlib.h>

struct watched_revision transaction_next_watched(struct reader *reader)
{
    struct watched_revision watched = {.database = reader_u8(reader)};
    watched.revision = reader_u64(reader);
    watched.key = reader_sized(reader);
    return watched;
}

struct queued_command transaction_next_command(struct reader *reader, struct buf *scratch)
{
    struct queued_command command = {.database = reader_u8(reader)};
    command.count = reader_u32(reader);
    buf_clear(scratch);
    for (size_t i = 0; i < command.count; i++) {
        const struct slice word = reader_sized(reader);
        buf_append(scratch, &word, sizeof word);
    }
    command.words = (const struct slice *)(const void *)scratch->data;
    CHECK(command.count > 0 && command.words != NULL);
    return command;
}

/* ---- watched keys ---- */

static void put_guard(struct watched_revision watched, struct buf *commands)
{
    struct command guard = command_guard(watched.key, watched.revision, BATCH_COUNT_MAX);
    guard.database = watched.database;
    command_encode_into_batch(&guard, commands);
}

/* A guard replies with the key's revision, whether it holds or not. */
int transaction_watch(struct transaction *transaction, struct kvapp_client *client,
                      uint8_t database, struct slice key)
{
    struct buf commands = {0};
    put_guard((struct watched_revision){.database = database, .key = key}, &commands);
    const struct command batch = command_batch(buf_slice(&commands), false);
    struct kvapp_reply reply;
    const int status = client_call(client, &batch, NULL, &reply);
    buf_done(&commands);
    if (status != 0) {
        return status;
    }
    struct store_replies replies = {.reader = reader_of(slice_of(reply.data, reply.size))};
    const struct reply guard = store_replies_next(&replies);
    if (guard.status != 0 && guard.status != KV_ERR_CONDITION) {
        client_explain(client, "%s", kvapp_err_sentence(guard.status));
        return guard.status;
    }
    buf_put_u8(&transaction->watched, database);
    buf_put_u64(&transaction->watched, guard.revision);
    buf_put_sized(&transaction->watched, key);
    transaction->watched_count++;
    return 0;
}

/* ---- the batch ---- */

/* What is needed to render the result of a command. SELECT has no row. */
struct form {
    struct reply_form reply;
    size_t notes_at;
    size_t notes_size;
};

struct batch {
    struct buf commands;
    struct buf notes;
    struct form *forms;
    size_t count; /* of operations and calls, without the guards of watched keys */
    bool writes;
};

/* Whether the command's newest form may reply with a loan, which only a server can read. Its oldest
 * form makes the batch fail without effect instead. */
static bool may_lend(const struct command_row *row)
{
    return row->elements.are_returned ||
           (strcmp(row->group, "string") == 0 && strcmp(row->name, "append") != 0 &&
            strcmp(row->name, "setrange") != 0);
}

static bool has_guard(const struct buf *commands, size_t from)
{
    if (from == commands->size) {
        return false;
    }
    struct command_iterator added =
        command_iterator_of_batch(slice_of(commands->data + from, commands->size - from));
    for (struct slice one; command_next_encoded(&added, &one);) {
        if (one.data[0] == OPERATION_GUARD) {
            return true;
        }
    }
    return false;
}

/* Returns false if the command needs a Redis connection. That includes invalid arguments, for which
 * the server has Redis's errors. */
static bool translate(struct kvapp_client *client, struct queued_command command,
                      struct batch *batch, struct form *ret_form)
{
    enum { NEEDS_SERVER = ROW_ADMIN | ROW_NO_MULTI | ROW_HAS_CURSOR | ROW_HAS_LIBRARY };
    if (slice_is_word(command.words[0], "select")) {
        return true;
    }
    const struct command_row *row = command_row_named(command.words[0]);
    if (row == NULL && command.count > 1) {
        row = command_row_of(command.words[0], command.words[1]);
    }
    if (row == NULL || (row->flags & NEEDS_SERVER) != 0 || (row->traits & READS_INDEX) != 0 ||
        !command_row_fits_arity(row, command.count)) {
        return false;
    }
    const struct translation_context context = {
        .random = (row->flags & ROW_USES_RANDOM) != 0 ? io_random(client->loop->io) : 0,
        .level = may_lend(row) ? 0 : LEVEL_BATCH_REPLIES,
        .database = command.database};
    struct translation translation = {.row = row,
                                      .arguments = command.words,
                                      .count = command.count,
                                      .context = &context,
                                      .commands = &batch->commands,
                                      .notes = &batch->notes};
    const size_t commands_at = batch->commands.size;
    const size_t notes_at = batch->notes.size;
    const bool is_valid = command_translate(&translation);
    buf_done(&translation.error);
    *ret_form = (struct form){translation.form, notes_at, batch->notes.size - notes_at};
    batch->count += translation.form.count;
    batch->writes = batch->writes || (row->flags & ROW_WRITES) != 0;
    /* A failed guard, such as that of MSETNX, would look like a change of a watched key. */
    return is_valid && !has_guard(&batch->commands, commands_at);
}

static bool encode(const struct transaction *transaction, struct kvapp_client *client,
                   struct batch *batch)
{
    for (struct reader keys = reader_of(buf_slice(&transaction->watched)); keys.left > 0;) {
        put_guard(transaction_next_watched(&keys), &batch->commands);
    }
    struct reader commands = reader_of(buf_slice(&transaction->commands));
    struct buf scratch = {0};
    bool is_valid = true;
    for (size_t i = 0; is_valid && i < transaction->count; i++) {
        is_valid = translate(client, transaction_next_command(&commands, &scratch), batch,
                             &batch->forms[i]);
    }
    buf_done(&scratch);
    return is_valid && batch->count > 0;
}

/* ---- results ---- */

/* Appends the result of one command, and returns its status. */
static int render_one(const struct batch *batch, const struct form *form,
                      struct store_replies *replies, struct buf *results)
{
    const struct command_row *row = form->reply.row;
    if (row == NULL) {
        reply_put_ok(results);
        return 0;
    }
    struct rendering_context context = {0};
    if (form->notes_size > 0) {
        context.notes = slice_of(batch->notes.data + form->notes_at, form->notes_size);
    }
    struct rendering rendering = {.form = &form->reply, .replies = replies, .context = &context};
    const size_t size_before = results->size;
    if (row->render != NULL) {
        client_render(&rendering, results);
    } else {
        buf_append_slice(results, rendering_next(&rendering, 0).data);
    }
    for (; rendering.taken < form->reply.count; rendering.taken++) {
        (void)store_replies_next(replies);
    }
    if (rendering.status != 0) {
        results->size = size_before;
        reply_put_error(results, rendering.error != NULL ? rendering.error
                                                         : kvapp_err_sentence(rendering.status));
    }
    return rendering.status;
}

/* Replaces the replies to the batch by the results of the commands. */
static int render(const struct transaction *transaction, struct kvapp_client *client,
                  const struct batch *batch, struct kvapp_reply *reply)
{
    struct store_replies replies = {.reader = reader_of(slice_of(reply->data, reply->size))};
    for (size_t i = 0; i < transaction->watched_count; i++) {
        if (store_replies_next(&replies).status != 0) {
            return KV_ERR_CONDITION;
        }
    }
    struct buf results = {0};
    bool is_too_large = false;
    (void)reply_put_many(&results, VALUE_ARRAY, transaction->count);
    for (size_t i = 0; i < transaction->count; i++) {
        const int status = render_one(batch, &batch->forms[i], &replies, &results);
        is_too_large = is_too_large || status == KV_ERR_REPLY_TOO_LARGE;
    }
    client_set_result(client, &results, reply);
    return is_too_large && !batch->writes ? KV_ERR_COMMAND_UNKNOWN : 0;
}

/* Whether the batch had no effect because of a limit of the native protocol, or because the cluster
 * has too low a feature level for a command. */
static bool needs_link(int status)
{
    return status == KV_ERR_INVALID || status == KV_ERR_MALFORMED || status == KV_ERR_REFUSED ||
           status == KV_ERR_VALUE_TOO_LARGE || status == KV_ERR_REPLY_TOO_LARGE;
}

int transaction_execute(const struct transaction *transaction, struct kvapp_client *client,
                        struct kvapp_reply *ret_reply)
{
    *ret_reply = (struct kvapp_reply){.status = KV_ERR_COMMAND_UNKNOWN};
    if (transaction->count > BATCH_COUNT_MAX || transaction->commands.size > COMMAND_SIZE_MAX) {
        return ret_reply->status;
    }
    struct batch batch = {.forms = memory_new(transaction->count + 1, sizeof *batch.forms)};
    if (encode(transaction, client, &batch)) {
        struct command command = command_batch(buf_slice(&batch.commands), batch.writes);
        command.options = batch.writes ? OPTION_RETURN : 0;
        const int status = client_call(client, &command, NULL, ret_reply);
        ret_reply->status = status == 0          ? render(transaction, client, &batch, ret_reply)
                            : needs_link(status) ? KV_ERR_COMMAND_UNKNOWN
                                                 : status;
    }
    ret_reply->count = 0;
    buf_done(&batch.commands);
    buf_done(&batch.notes);
    free(batch.forms);
    return ret_reply->status;
}
