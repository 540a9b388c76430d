/* Records the keys that clients and their scripts access, while the cluster acts as a cache. */
#include "front/front.h"
#include "front/redis/execute.h"

static void touch_keys(struct front *front, struct caller *caller, uint8_t database,
                       const struct command_row *row, const struct resp_request *request)
{
    if (row == NULL || !command_row_uses_keys(row)) {
        return;
    }
    const struct key_places places = redis_key_places(row, request);
    for (size_t i = 0; i < key_places_count(&places); i++) {
        key_uses_note(front->node, caller, database, request->arguments[key_places_at(&places, i)],
                      (row->flags & ROW_WRITES) != 0);
    }
}

static bool watches(const struct redis_connection *redis)
{
    return key_uses_are_noted(redis->connection->front->node);
}

static void taken(const struct handler_call *call)
{
    if (watches(call->redis) && !call->redis->request.is_rejected && call->row != NULL &&
        (!call->redis->is_no_touch || strcmp(call->row->name, "touch") == 0)) {
        touch_keys(call->front, &call->redis->connection->caller, call->redis->request.database,
                   call->row, call->request);
    }
}

static void script_called(struct front *front, uint8_t database, const struct resp_request *request)
{
    if (key_uses_are_noted(front->node)) {
        touch_keys(front, NULL, database, redis_find(redis_index_of(front), request), request);
    }
}

const struct redis_feature key_touches_feature = {
    .watches = watches,
    .taken = taken,
    .script_called = script_called,
};
