#include "search/search_front.h"

#include "cluster/node.h"
#include "search/fan_out/fan_out.h"
#include "search/indexer/indexer.h"
#include "search/indexer/linker.h"
#include "search/state/merge/search_parts.h"
#include "server/connections/front.h"
#include "server/server.h"

void search_front_init(struct kvapp_node *node)
{
    fan_out_init(node->front->shards);
    indexer_init(node, node->server->owns_io ? io_random(node->io) : io_wall_ms(node->io));
}

void search_front_done(struct kvapp_node *node)
{
    linker_done(node);
    indexer_done(node);
    fan_out_done(node->front->shards);
}

void search_front_cancel(struct kvapp_node *node)
{
    linker_stop(node);
    indexer_stop(node);
}

bool search_front_is_closed(const struct kvapp_node *node)
{
    return linker_is_closed(node) && indexer_is_closed(node);
}

bool search_front_submit(struct client_connection *connection, const struct request *request,
                         const struct command *command, struct slice bytes)
{
    struct shards *shards = connection->front->shards;
    if (!shards->is_sharded ||
        !(command_searches_all_shards(command) || held_cursors_serve(shards, command))) {
        return false;
    }
    queries_submit(shards, request, bytes);
    return true;
}
