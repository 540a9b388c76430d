#include "tools/migrate/new_keys.h"

#include "base/amounts.h"
#include "tools/migrate/migrate.h"

enum { LOOKUP_COUNT_MAX = 1000, LOOKUP_SIZE_MAX = 64 * 1024 };

void new_keys_warn(struct new_keys *keys, const char *command, struct slice error)
{
    if (!keys->has_warned) {
        keys->has_warned = true;
        migrate_say("Warning: the keys cannot be compared, so data loss at the source may go "
                    "unnoticed. Let the cluster's user run %s: %.*s",
                    command, SHOWN(error));
    }
}

/* Closes the channel if it fails. */
static bool look_up_batch(struct new_keys *keys, struct applier *applier)
{
    struct channel *channel = &applier->target->channel;
    struct response reply;
    if (!channel_call(channel, WORDS("SELECT", decimal(keys->database).text), &reply)) {
        return false;
    }
    if (reply.type != '-') {
        request_begin(&channel->out, 1 + keys->batch_count);
        request_add(&channel->out, slice_of_string("EXISTS"));
        buf_append_slice(&channel->out, buf_slice(&keys->batch));
        if (!channel_read(channel, &reply)) {
            return false;
        }
    }
    if (error_is_transient(&reply)) {
        return applier_check_shard(applier, &reply) &&
               channel_fail(channel, "%.*s", SHOWN(reply.text));
    }
    if (reply.type == ':') {
        keys->count += minus(keys->batch_count, (uint64_t)reply.number);
    } else {
        new_keys_warn(keys, "EXISTS on all keys", reply.text);
    }
    return true;
}

bool new_keys_flush(struct new_keys *keys, struct applier *applier)
{
    while (keys->batch_count > 0 && applier_drain(applier) && !look_up_batch(keys, applier)) {
        (void)applier_poll(applier); /* Blocks until the cluster is back. */
    }
    buf_clear(&keys->batch);
    keys->batch_count = 0;
    return applier->end == LINK_RUNS;
}

bool new_keys_add(struct new_keys *keys, struct applier *applier, uint64_t database,
                  struct slice name)
{
    const bool is_full =
        keys->batch_count == LOOKUP_COUNT_MAX || keys->batch.size >= LOOKUP_SIZE_MAX;
    if ((is_full || database != keys->database) && !new_keys_flush(keys, applier)) {
        return false;
    }
    keys->database = database;
    keys->batch_count++;
    request_add(&keys->batch, name);
    return true;
}

void new_keys_done(struct new_keys *keys)
{
    buf_done(&keys->batch);
    *keys = (struct new_keys){0};
}
