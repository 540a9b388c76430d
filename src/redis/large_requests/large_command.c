/*
 * Uploads the command of a batch that is too large for a log entry. A request for the leader to
 * run, such as a script, is not logged itself. It is uploaded only to reach another server.
 */
#include "base/amounts.h"
#include "redis/large_requests/large.h"
#include "store/encoding/command_iterator.h"

#include "server/connections/front.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/executor/executor.h"
#include "store/strings/growth.h"
#include "wire/peer_frames/script_request.h"

bool large_command_needs_upload(const struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    const struct batch_command *command = &redis->sent.command;
    if (!redis_sent_write(redis) || command->is_shared) {
        return false;
    }
    if (redis->part_size != 0 && command->bytes.size > redis->part_size) {
        return true;
    }
    if (script_is_request(command->bytes)) {
        return command->bytes.size > COMMAND_SIZE_MAX && !view_is_leader(connection->front->node);
    }
    return command_needs_parts(command->bytes, command->count);
}

/* A sorted set has each member in two trees. Its growth is checked only after each member. */
static uint64_t growth_of_members(const struct command *command)
{
    const bool adds = command->operation == OPERATION_CALL && command_has(command, ROW_DENYOOM) &&
                      command->arguments.size > VALUE_SIZE_MAX;
    const char *group = adds ? call_row(command->number)->group : "";
    const bool is_sorted_set = strcmp(group, "sorted-set") == 0 || strcmp(group, "geo") == 0;
    return is_sorted_set ? 2 * command->arguments.size : 0;
}

/* Returns the growth that the leader must check before it logs the JOIN. */
static uint64_t growth_of(const struct kvapp_node *node, struct slice bytes)
{
    const struct map *map = view_map(node);
    struct command_iterator commands = command_iterator_of_encoded(bytes);
    uint64_t growth = 0;
    for (struct command command; command_next(&commands, &command);) {
        growth += growth_of_members(&command);
    }
    return growth + (map == NULL ? 0 : result_growth(map, bytes));
}

static void put_join(struct redis_uploads *uploads, const struct front *front, struct slice command)
{
    if (script_is_request(command)) {
        buf_put_u8(&uploads->join, SCRIPT_UPLOADED);
        upload_encode(&uploads->newest, &uploads->join);
    } else {
        /* The map cannot be read while an apply is paused. The estimate from the start of the
         * upload then stays. */
        if (view_map(front->node) != NULL) {
            uploads->newest.growth = growth_of(front->node, command);
        }
        upload_encode_join(&uploads->newest, 1, encoded_command_level(command), &uploads->join);
    }
}

static void on_part(struct client_connection *connection, const struct result *result);

static bool is_not_busy(struct client_connection *connection)
{
    return !node_is_busy(connection->front->node);
}

static void send_next(struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    const size_t at = redis->uploads->sent_size;
    const size_t size = least(redis->sent.command.bytes.size - at, upload_part_size(connection));
    upload_take_part(connection, slice_of(redis->sent.command.bytes.data + at, size));
    upload_send(connection, on_part);
}

static void wait_for_room(struct client_connection *connection)
{
    static const struct redis_wait wait = {
        .is_over = is_not_busy, .end = send_next, .is_uploading = true};
    redis_wait(connection, &wait, 0);
    node_wake(connection->front->node);
}

static void on_part(struct client_connection *connection, const struct result *result)
{
    struct redis_connection *redis = redis_of(connection);
    if (result->reply.status != 0) {
        redis_reply(connection, NULL, result);
    } else if (redis->uploads->sent_size < redis->uploads->newest.size) {
        wait_for_room(connection);
        return;
    } else {
        put_join(redis->uploads, connection->front, redis->sent.command.bytes);
    }
    redis_mark_ready(connection);
    node_wake(connection->front->node);
}

struct slice large_command_upload(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    if (redis->uploads != NULL && redis->uploads->join.size > 0) {
        return buf_slice(&redis->uploads->join);
    }
    redis->batch.is_complete = true;
    const struct slice command = redis->sent.command.bytes;
    /* A script learns of full memory when it writes. */
    const bool may_free = script_is_request(command) || !write_needs_space(command);
    struct redis_uploads *uploads = upload_begin(connection, command.size);
    uploads->newest.may_free = may_free;
    if (!script_is_request(command)) {
        uploads->newest.growth = growth_of(connection->front->node, command);
    }
    /* Two of the request's copies already exist, in the batch. */
    const size_t promised = (REQUEST_COPIES - 2) * command.size;
    connection->front->memory->promised += promised - uploads->promised;
    uploads->promised = promised;
    wait_for_room(connection);
    return slice_of(NULL, 0);
}
