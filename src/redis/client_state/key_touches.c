/* Records the keys that Redis clients access, while the cluster acts as a cache. */
#include "redis/execute.h"
#include "server/connections/front.h"

static bool watches(const struct redis_connection *redis)
{
    return key_uses_are_noted(redis->connection->front->node);
}

static void taken(const struct handler_call *call)
{
    if (watches(call->redis) && !call->redis->request.is_rejected && call->row != NULL &&
        (!call->redis->is_no_touch || strcmp(call->row->name, "touch") == 0)) {
        key_uses_note_request(call->front->node, &call->redis->connection->caller,
                              call->redis->request.database, call->row, call->request);
    }
}

const struct redis_hooks key_touches_hooks = {
    .watches = watches,
    .taken = taken,
};
