/*
 * The calls for keys, ranges and batches. Each one turns its arguments into a command and waits for
 * the reply. command_check finds invalid commands.
 *
 * A batch is sent with its guards first, and each guard covers all commands after it. So if one
 * guard fails, the batch has no effect.
 */
#include "client/client.h"

#include "base/limits.h"
#include "store/commands/check.h"

/* The bytes of a batch besides its commands: operation and flags, session, size of the commands. */
enum { BATCH_OVERHEAD = 4 + 24 + 4 };

/* ---- commands ---- */

static void set_condition(const struct kvapp_how *how, struct command *command)
{
    if (how->revision != 0 && how->only_if != KVAPP_IF_REVISION) {
        command->options = UINT32_MAX; /* An invalid value, so that the command fails. Without it,
                                          the write would ignore the revision. */
        return;
    }
    switch (how->only_if) {
    case KVAPP_ALWAYS:
        return;
    case KVAPP_IF_ABSENT:
        command->has_expected = true;
        return;
    case KVAPP_IF_PRESENT:
        command->options = OPTION_PRESENT;
        return;
    case KVAPP_IF_REVISION:
        command->has_expected = true;
        command->expected_revision = how->revision;
        return;
    }
    command->options = UINT32_MAX; /* An invalid value, so that an unknown condition fails and does
                                      not mean "always". */
}

/* Copies all fields, also those that the operation does not have, so that command_check rejects
 * them. An invalid kind becomes an invalid operation. */
static struct command command_of(const struct kvapp_command *from)
{
    static const enum operation operations[] = {
        [KVAPP_COMMAND_GUARD] = OPERATION_GUARD,   [KVAPP_COMMAND_PUT] = OPERATION_PUT,
        [KVAPP_COMMAND_DELETE] = OPERATION_DELETE, [KVAPP_COMMAND_ADD] = OPERATION_ADD,
        [KVAPP_COMMAND_APPEND] = OPERATION_APPEND, [KVAPP_COMMAND_EXPIRE] = OPERATION_EXPIRE,
    };
    bool known = (size_t)from->kind < sizeof operations / sizeof operations[0];
    struct command command = {
        .operation = known ? operations[from->kind] : (enum operation)UINT32_MAX,
        .key = slice_of(from->key, from->key_size),
        .value = slice_of(from->value, from->value_size),
        .number = from->delta,
    };
    if (from->how.ttl_ms != 0) {
        /* Above INT64_MAX this becomes negative and is rejected. */
        command.expiry = (struct expiry){EXPIRY_AFTER, (int64_t)from->how.ttl_ms};
    }
    if (from->how.keep_ttl) {
        command.expiry.kind = EXPIRY_KEEP;
    }
    set_condition(&from->how, &command);
    return command;
}

static int call(struct kvapp_client *client, const struct command *command,
                struct kvapp_reply *ret_reply)
{
    struct command selected = *command;
    selected.database = client->database;
    return client_call(client, &selected, NULL, ret_reply);
}

static int call_command(struct kvapp_client *client, const struct kvapp_command *from,
                        struct kvapp_reply *ret_reply)
{
    const struct command command = command_of(from);
    return call(client, &command, ret_reply);
}

/* ---- single keys ---- */

/* Appends a string that is too large for one reply. Returns false if it has changed meanwhile.
 * Otherwise the reply is that to the last piece, or an error. */
static bool get_pieces(struct kvapp_client *client, struct slice key, struct buf *value,
                       struct kvapp_reply *ret_reply)
{
    uint64_t revision = 0;
    do {
        const struct command command = {.operation = OPERATION_GET_RANGE,
                                        .key = key,
                                        .number = (int64_t)value->size,
                                        .last = (int64_t)value->size + VALUE_SIZE_MAX - 1};
        if (call(client, &command, ret_reply) != 0) {
            return true;
        }
        /* An empty first piece may also be that of a key that is gone. */
        if (value->size == 0 ? ret_reply->size == 0 : ret_reply->revision != revision) {
            return false;
        }
        revision = ret_reply->revision;
        buf_append(value, ret_reply->data, ret_reply->size);
    } while (ret_reply->size == VALUE_SIZE_MAX);
    return true;
}

int kvapp_get(struct kvapp_client *client, const void *key, size_t key_size,
              struct kvapp_reply *ret_reply)
{
    enum { ATTEMPTS_MAX = 3 };
    const struct command command = {.operation = OPERATION_GET, .key = slice_of(key, key_size)};
    struct buf last = client_take_last_reply(client);
    for (int i = 1; call(client, &command, ret_reply) == KV_ERR_REPLY_TOO_LARGE; i++) {
        if (i > ATTEMPTS_MAX) {
            client_explain(client,
                           "the value must be read in chunks, and it changed during every attempt");
            break;
        }
        struct buf value = {0};
        const bool has_ended = get_pieces(client, command.key, &value, ret_reply);
        if (has_ended && ret_reply->status == 0) {
            buf_done(&client->reply);
            client->reply = value;
            ret_reply->data = value.data;
            ret_reply->size = value.size;
        } else {
            buf_done(&value);
        }
        if (has_ended) {
            break;
        }
    }
    buf_done(&last);
    return ret_reply->status;
}

int kvapp_put(struct kvapp_client *client, const void *key, size_t key_size, const void *value,
              size_t value_size, struct kvapp_reply *ret_reply)
{
    const struct kvapp_how how = {.only_if = KVAPP_ALWAYS};
    return kvapp_put_with(client, key, key_size, value, value_size, &how, ret_reply);
}

int kvapp_put_if(struct kvapp_client *client, const void *key, size_t key_size, const void *value,
                 size_t value_size, uint64_t expected, struct kvapp_reply *ret_reply)
{
    const struct kvapp_how how = {.only_if = KVAPP_IF_REVISION, .revision = expected};
    return kvapp_put_with(client, key, key_size, value, value_size, &how, ret_reply);
}

int kvapp_delete(struct kvapp_client *client, const void *key, size_t key_size,
                 struct kvapp_reply *ret_reply)
{
    struct command command = {.operation = OPERATION_DELETE, .key = slice_of(key, key_size)};
    return call(client, &command, ret_reply);
}

int kvapp_delete_if(struct kvapp_client *client, const void *key, size_t key_size,
                    uint64_t expected, struct kvapp_reply *ret_reply)
{
    struct command command = {
        .operation = OPERATION_DELETE,
        .has_expected = true,
        .expected_revision = expected,
        .key = slice_of(key, key_size),
    };
    return call(client, &command, ret_reply);
}

int kvapp_put_with(struct kvapp_client *client, const void *key, size_t key_size, const void *value,
                   size_t value_size, const struct kvapp_how *how, struct kvapp_reply *ret_reply)
{
    const struct kvapp_command put = {
        .kind = KVAPP_COMMAND_PUT,
        .key = key,
        .key_size = key_size,
        .value = value,
        .value_size = value_size,
        .how = *how,
    };
    return call_command(client, &put, ret_reply);
}

int kvapp_add(struct kvapp_client *client, const void *key, size_t key_size, int64_t delta,
              struct kvapp_reply *ret_reply)
{
    const struct kvapp_command add = {
        .kind = KVAPP_COMMAND_ADD, .key = key, .key_size = key_size, .delta = delta};
    return call_command(client, &add, ret_reply);
}

int kvapp_append(struct kvapp_client *client, const void *key, size_t key_size, const void *value,
                 size_t value_size, struct kvapp_reply *ret_reply)
{
    const struct kvapp_command append = {
        .kind = KVAPP_COMMAND_APPEND,
        .key = key,
        .key_size = key_size,
        .value = value,
        .value_size = value_size,
    };
    return call_command(client, &append, ret_reply);
}

int kvapp_expire(struct kvapp_client *client, const void *key, size_t key_size, uint64_t ttl_ms,
                 struct kvapp_reply *ret_reply)
{
    const struct kvapp_command expire = {
        .kind = KVAPP_COMMAND_EXPIRE, .key = key, .key_size = key_size, .how = {.ttl_ms = ttl_ms}};
    return call_command(client, &expire, ret_reply);
}

int kvapp_stat(struct kvapp_client *client, const void *key, size_t key_size,
               struct kvapp_reply *ret_reply, struct kvapp_stat *ret_stat)
{
    const struct command command = {.operation = OPERATION_STAT, .key = slice_of(key, key_size)};
    struct kvapp_reply reply;
    struct key_stat stat = {0};
    if (call(client, &command, &reply) == 0) {
        reply.status = key_stat_decode(slice_of(reply.data, reply.size), &stat);
    }
    if (reply.status == 0) {
        uint64_t ttl_ms = stat.expires_ms > stat.now_ms ? stat.expires_ms - stat.now_ms : 0;
        *ret_stat = (struct kvapp_stat){
            .created = stat.create,
            .revision = stat.modify,
            .version = stat.version,
            .size = stat_size(reply.count),
            .ttl_ms = stat.expires_ms == 0 ? UINT64_MAX : ttl_ms,
        };
    }
    reply.data = NULL;
    reply.size = 0;
    *ret_reply = reply;
    return reply.status;
}

/* ---- writes with unknown outcome ---- */

int kvapp_outcome(struct kvapp_client *client, uint64_t session, uint64_t sequence,
                  struct kvapp_reply *ret_reply)
{
    struct command command = {
        .operation = OPERATION_OUTCOME,
        .session = session,
        .sequence = sequence,
    };
    struct kvapp_reply asked;
    if (call(client, &command, &asked) != 0) {
        *ret_reply = asked;
        return asked.status;
    }
    struct reply write = {.status = KV_ERR_OUTCOME_UNKNOWN};
    if (asked.count == 0) {
        client_explain(client, "the write has not been applied yet");
    } else if (reply_decode(slice_of(asked.data, asked.size), &write) != 0) {
        write.status = KV_ERR_MALFORMED;
        client_explain(client, "the write's stored reply is malformed");
    } else if (write.status != 0 && write.status != KV_ERR_RESULT_GONE) {
        client_explain(client, "the write had no effect: %s", kvapp_err_sentence(write.status));
    }
    *ret_reply = client_reply_of(&write); /* The data are in client->reply, as the whole reply. */
    return ret_reply->status;
}

int kvapp_cancel(struct kvapp_client *client, uint64_t session, uint64_t sequence,
                 struct kvapp_reply *ret_reply)
{
    /* Takes the sequence number of the write with a delete that has no effect, because no key has
     * that revision. If the write was applied before, the server returns its reply. */
    struct command command = {
        .operation = OPERATION_DELETE,
        .session = session,
        .sequence = sequence,
        .has_expected = true,
        .expected_revision = UINT64_MAX,
        .key = slice_of("cancelled", 9),
    };
    if (session == 0) {
        client_explain(client, "a write without a session cannot be cancelled");
        *ret_reply = (struct kvapp_reply){.status = KV_ERR_INVALID};
        return KV_ERR_INVALID;
    }
    return call(client, &command, ret_reply);
}

/* ---- ranges ---- */

static struct command command_of_range(enum operation operation, const struct kvapp_range *range)
{
    return (struct command){
        .operation = operation,
        .key = slice_of(range->start, range->start_size),
        .end = slice_of(range->end, range->end_size),
        .prefix = slice_of(range->prefix, range->prefix_size),
    };
}

/* Gets the first string of the range, and returns it as a page of a scan. */
static void scan_one_string(struct kvapp_client *client, const struct kvapp_range *range,
                            struct kvapp_reply *ret_reply)
{
    struct command list = command_of_range(OPERATION_LIST, range);
    struct buf start = {0};
    struct kvapp_item item;
    list.limit = 1;
    for (size_t cursor = 0;
         call(client, &list, ret_reply) == 0 && kvapp_reply_next(ret_reply, false, &cursor, &item);
         cursor = 0) {
        const struct kvapp_reply listed = *ret_reply;
        buf_set(&start, slice_of(item.key, item.key_size));
        if (kvapp_get(client, start.data, start.size, ret_reply) == 0) {
            struct buf page = {0};
            buf_put_sized(&page, buf_slice(&start));
            buf_put_sized(&page, slice_of(ret_reply->data, ret_reply->size));
            buf_put_u64(&page, ret_reply->revision);
            buf_done(&client->reply);
            client->reply = page;
            *ret_reply = listed;
            ret_reply->data = page.data;
            ret_reply->size = page.size;
        }
        if (ret_reply->status != KV_ERR_WRONG_TYPE && ret_reply->status != KV_ERR_NOT_FOUND) {
            break;
        }
        buf_put_u8(&start, 0);
        list.key = buf_slice(&start);
    }
    buf_done(&start);
}

int kvapp_list(struct kvapp_client *client, const struct kvapp_range *range,
               struct kvapp_reply *ret_reply)
{
    struct command command =
        command_of_range(range->values ? OPERATION_SCAN : OPERATION_LIST, range);
    struct buf last = client_take_last_reply(client);
    command.limit = range->limit;
    if (call(client, &command, ret_reply) == KV_ERR_REPLY_TOO_LARGE && range->values) {
        scan_one_string(client, range, ret_reply);
    }
    buf_done(&last);
    return ret_reply->status;
}

int kvapp_delete_range(struct kvapp_client *client, const struct kvapp_range *range,
                       struct kvapp_reply *ret_reply)
{
    struct command command = command_of_range(OPERATION_DELETE_RANGE, range);
    struct buf last = client_take_last_reply(client);
    struct kvapp_reply reply;
    uint64_t count = 0;
    do {
        (void)call(client, &command, &reply);
        count += reply.count;
    } while (reply.status == 0 && reply.more);
    buf_done(&last);
    reply.count = count;
    *ret_reply = reply;
    return reply.status;
}

bool kvapp_reply_next(const struct kvapp_reply *reply, bool is_scan, size_t *cursor,
                      struct kvapp_item *ret_item)
{
    if (*cursor >= reply->size) {
        return false;
    }
    struct reader reader =
        reader_of(slice_of((const uint8_t *)reply->data + *cursor, reply->size - *cursor));
    struct slice key = reader_sized(&reader);
    struct slice value = slice_of(NULL, 0);
    uint64_t revision = 0;
    if (is_scan) {
        value = reader_sized(&reader);
        revision = reader_u64(&reader);
    }
    if (reader.failed) {
        return false;
    }
    *cursor = reply->size - reader.left;
    *ret_item = (struct kvapp_item){
        .key = key.data,
        .key_size = key.size,
        .value = value.data,
        .value_size = value.size,
        .revision = revision,
    };
    return true;
}

/* ---- batches ---- */

static bool is_guard(const struct kvapp_command *command)
{
    return command->kind == KVAPP_COMMAND_GUARD;
}

/* Appends a guard for the `count` commands after it. Returns KV_ERR_INVALID if there are none or if
 * the guard has fields that belong to other commands. Its key is checked with the batch. */
static int append_guard(const struct kvapp_command *from, size_t count, struct buf *commands)
{
    struct command guard = command_of(from);
    bool foreign = guard.value.size != 0 || guard.number != 0 ||
                   guard.expiry.kind != EXPIRY_NEVER || guard.expiry.ms != 0;
    if (count == 0 || foreign || from->how.only_if == KVAPP_ALWAYS) {
        return KV_ERR_INVALID;
    }
    guard.number = (int64_t)count;
    command_encode_into_batch(&guard, commands);
    return 0;
}

/* Appends a command. Returns 0 or the error of command_check. */
static int append_command(const struct kvapp_command *from, struct buf *commands)
{
    const struct command command = command_of(from);
    int err = command_check(&command);
    if (err == 0) {
        command_encode_into_batch(&command, commands);
    }
    return err;
}

/* Encodes the guards, then the other commands. */
static int encode_batch(struct kvapp_client *client, const struct kvapp_batch *batch,
                        struct buf *commands)
{
    if (batch->count == 0 || batch->count > BATCH_COUNT_MAX) {
        return CLIENT_EXPLAINED(KV_ERR_INVALID, client, "a batch must have 1 to %d commands",
                                BATCH_COUNT_MAX);
    }
    size_t left = batch->count;
    for (unsigned pass = 0; pass < 2; pass++) {
        bool wants_guards = pass == 0;
        for (size_t i = 0; i < batch->count; i++) {
            const struct kvapp_command *command = &batch->commands[i];
            if (is_guard(command) != wants_guards) {
                continue;
            }
            left--;
            int err = wants_guards ? append_guard(command, left, commands)
                                   : append_command(command, commands);
            if (err != 0) {
                return CLIENT_EXPLAINED(err, client, "the batch was not sent: command %zu: %s",
                                        i + 1, kvapp_err_sentence(err));
            }
            if (commands->size > COMMAND_SIZE_MAX - BATCH_OVERHEAD) {
                return CLIENT_EXPLAINED(KV_ERR_INVALID, client,
                                        "the batch was not sent: it has more than %d bytes",
                                        COMMAND_SIZE_MAX - BATCH_OVERHEAD);
            }
        }
    }
    return 0;
}

/* Without a session, the reply contains the replies of all commands. Summarizes these as a server
 * does for a batch in a session. */
static void sum_up(const struct kvapp_batch *batch, struct kvapp_reply *reply)
{
    size_t guards = 0;
    for (size_t i = 0; i < batch->count; i++) {
        guards += is_guard(&batch->commands[i]);
    }
    struct reader replies = reader_of(slice_of(reply->data, reply->size));
    struct kvapp_reply sum = {.revision = reply->revision};
    for (size_t i = 0; i < batch->count && sum.status == 0; i++) {
        struct reply one;
        int err = reply_decode(reader_sized(&replies), &one);
        if (err != 0) {
            sum = (struct kvapp_reply){.status = err};
        } else if (i < guards && one.status != 0) {
            sum = (struct kvapp_reply){.status = one.status, .revision = one.revision};
        } else {
            sum.count += one.status == 0;
        }
    }
    *reply = sum;
}

int kvapp_batch(struct kvapp_client *client, const struct kvapp_batch *batch,
                struct kvapp_reply *ret_reply)
{
    struct buf commands = {0};
    struct kvapp_reply reply = {.status = encode_batch(client, batch, &commands)};
    if (reply.status == 0) {
        const struct command command = command_batch(buf_slice(&commands), true);
        (void)client_call(client, &command, NULL, &reply);
        if (reply.status == 0 && client->no_session) {
            sum_up(batch, &reply);
            if (reply.status != 0) {
                client_explain(client, "the batch was not applied: %s",
                               kvapp_err_sentence(reply.status));
            }
        }
    }
    buf_done(&commands);
    *ret_reply = reply;
    return reply.status;
}
