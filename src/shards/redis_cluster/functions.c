#include "shards/redis_cluster/functions.h"

#include "base/feature_level.h"
#include "shards/shards.h"
#include "store/slots/scope.h"
#include "store/values/shared_libraries.h"

bool functions_are_shared(const struct handler_call *call, const struct command_row *row)
{
    if (!row_changes_libraries(row) || view_level(call->front->node) < LEVEL_SHARED_FUNCTIONS ||
        call->front->shards->has_old_server) {
        return false;
    }
    const bool addresses_one_shard = call->front->shards->is_sharded
                                         ? !route_forwards(call->connection)
                                         : call->redis->may_span_slots;
    return call->redis->mode != REDIS_MODE_MULTI || !addresses_one_shard;
}

static bool deletes_own_library(const struct handler_call *call)
{
    const struct map *map = view_map(call->front->node);
    struct item room;
    return argument_is(call->request, 1, "delete") && map != NULL &&
           map_find_stored(map, LIBRARIES_DATABASE, call->request->arguments[2], &room) != NULL;
}

void functions_share(const struct handler_call *call)
{
    const struct shards *shards = call->front->shards;
    struct redis_request *record = &call->redis->request;
    if (shards->directory == NULL || record->form.count == 0 || record->form.row == NULL ||
        call->redis->mode == REDIS_MODE_MULTI || !functions_are_shared(call, record->form.row)) {
        return;
    }
    struct buf *commands = &call->redis->batch.commands;
    const size_t offset = commands->size - record->commands_size;
    struct reader reader = reader_of(slice_after(buf_slice(commands), offset));
    struct command command;
    command_decode_checked(reader_sized(&reader), &command);
    CHECK(reader_finished(&reader));
    /* A cluster client sends the change to every shard. */
    const bool may_repeat = shards->directory->count > 1 && !route_forwards(call->connection);
    /* Only shard 0 can publish a RESTORE that exceeds one log entry, since it is uploaded in parts.
     * Such a client sends it there, too. */
    const bool stays_here = may_repeat && shards->number != 0 &&
                            record->commands_size + BATCH_HEADER_MAX > COMMAND_SIZE_MAX;
    command.last = (stays_here ? 0 : LIBRARY_IS_SHARED) | (may_repeat ? LIBRARY_MAY_REPEAT : 0) |
                   (deletes_own_library(call) ? LIBRARY_WAS_FOUND : 0);
    struct buf encoded = {0};
    command_encode_into_batch(&command, &encoded);
    commands->size = offset;
    buf_append_slice(commands, buf_slice(&encoded));
    record->commands_size = (uint32_t)encoded.size;
    buf_done(&encoded);
    record->traits |= TRAIT_APPLIED_HERE;
    call->redis->batch.is_complete = true;
}
