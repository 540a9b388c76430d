#include "redis/client_state/cmd_watch.h"

#include "base/amounts.h"
#include "redis/large_requests/large.h"
#include "store/commands/check.h"

/* Checks whether the newest request may watch so many more keys. False: an error was appended. */
static bool check_watched(const struct redis_connection *redis, size_t count,
                          const struct resp_writer *writer)
{
    const struct watched_keys *watched = &redis->transaction.watched;
    const size_t size_max = least(redis->decoder.size_max, LARGE_COMMANDS_SIZE_MAX);
    if (watched->count + count > LARGE_BATCH_COUNT_MAX) {
        resp_error(writer, "ERR at most %d keys can be watched", LARGE_BATCH_COUNT_MAX);
    } else if (watched->size + redis->request_text.size + count * WATCHED_KEY_COST > size_max) {
        resp_error(writer,
                   "%s watched keys can use at most %zu bytes with this server's free memory: "
                   "watch fewer keys",
                   large_room_error_code(size_max), size_max);
    } else {
        return true;
    }
    return false;
}

void watch_note_revisions(struct redis_connection *redis, const struct resp_request *request,
                          struct store_replies *replies, const struct resp_writer *writer)
{
    struct watched_keys *watched = &redis->transaction.watched;
    for (size_t i = 1; i < request->count; i++) {
        const struct reply reply = store_replies_next(replies);
        redis->transaction.has_failed_watch |=
            reply.status != 0 && reply.status != KV_ERR_NOT_FOUND;
        /* If a key is watched twice, it must not have changed since the first time. */
        if (watched_keys_has(watched, redis->database, request->arguments[i])) {
            continue;
        }
        if (reply.status == 0) {
            watched_keys_add(watched, redis->database, request->arguments[i], reply.revision);
        } else {
            watched_keys_add_absent(watched, redis->connection->front, redis->database,
                                    request->arguments[i]);
        }
    }
    resp_status(writer, "OK");
}

enum redis_taken watch_take(struct client_connection *connection,
                            const struct resp_request *request, const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    struct pipeline_batch *batch = &redis->batch;
    if (redis->mode == REDIS_MODE_MULTI) {
        return WITH_ERROR(REDIS_TAKEN, writer, "ERR WATCH inside MULTI is not allowed");
    }
    if (!check_watched(redis, request->count - 1, writer)) {
        redis->transaction.has_failed_watch = true;
        return REDIS_TAKEN;
    }
    if (batch->command_count > 0) {
        return REDIS_NEXT_BATCH;
    }
    struct buf *commands = pipeline_batch_out(batch);
    const size_t before = commands->size;
    for (size_t i = 1; i < request->count; i++) {
        const struct command command =
            command_read_key(redis->database, request->arguments[i], false);
        if (command_check(&command) != 0) {
            commands->size = before;
            redis->transaction.has_failed_watch = true;
            return WITH_ERROR(REDIS_TAKEN, writer, "ERR a watched key can have at most %d bytes",
                              KEY_SIZE_MAX);
        }
        command_encode_into_batch(&command, commands);
    }
    batch->is_complete = true;
    redis->request.kind = REPLY_WATCH;
    redis->request.traits = redis->request.is_relayed ? TRAIT_RELAYED : 0;
    redis->request.form.count = (uint32_t)request->count - 1;
    redis->request.commands_size = (uint32_t)(commands->size - before);
    return REDIS_TAKEN;
}

bool watch_read_fence(const struct redis_connection *redis, const struct resp_request *request,
                      const struct resp_writer *writer, uint64_t *ret_revision)
{
    struct slice key = request->arguments[1];
    if (!redis_parse_number(request->arguments[2], ret_revision)) {
        resp_error(writer, "ERR value is not an integer or out of range");
    } else if (key.size > KEY_SIZE_MAX) {
        resp_error(writer, "ERR a watched key can have at most %d bytes", KEY_SIZE_MAX);
    } else {
        return check_watched(redis, 1, writer);
    }
    return false;
}
