#include "search/fan_out/fan_out.h"

#include "base/memory.h"

#include <stdlib.h>

static int take_frame(struct link *link, const struct frame *frame)
{
    return frame->type == FRAME_SHARD_QUERY ? query_parts_take_query(link, frame->payload)
                                            : queries_take_result(link, frame->payload);
}

static void after_changes(struct shard_server *server)
{
    query_parts_step(server);
    queries_step(server);
    held_cursors_step(server);
}

static bool is_drained(const struct shard_searches *searches)
{
    return list_empty(&searches->queries) && list_empty(&searches->parts) &&
           list_empty(&searches->drops);
}

static void stop(struct shard_server *server)
{
    queries_stop(server);
    query_parts_stop(server);
    drops_stop(server);
}

void fan_out_init(struct shards *shards)
{
    static const struct shard_search_hooks hooks = {
        .take_frame = take_frame,
        .take_change = drops_take,
        .before_changes = drops_step,
        .after_changes = after_changes,
        .is_drained = is_drained,
        .stop = stop,
    };
    struct shard_server *server = server_of(shards);
    server->search_hooks = &hooks;
    server->searches = memory_new(1, sizeof *server->searches);
    server->searches->server = server;
    queries_init(server);
    query_parts_init(server);
    drops_init(server);
}

void fan_out_done(struct shards *shards)
{
    struct shard_server *server = server_of(shards);
    CHECK(is_drained(server->searches));
    caller_done(&server->searches->merge_caller);
    caller_done(&server->searches->part_caller);
    caller_done(&server->searches->drop_caller);
    free(server->searches);
    server->searches = NULL;
    server->search_hooks = NULL;
}
