#include "shards/shards.h"

#include "base/memory.h"
#include "cluster/node.h"
#include "redis/pubsub/pubsub_shards.h"
#include "server/connections/front.h"
#include "server/http_port/http_status.h"
#include "shards/internal.h"
#include "shards/slot_check.h"
#include "store/slots/scope.h"

#include <stdio.h>
#include <stdlib.h>

static void put_console_url(const struct kvapp_node *node, char ret_url[SHARD_URL_SIZE])
{
    if (node->config.proxy_host[0] != '\0' && node->front->http_address[0] != '\0') {
        (void)snprintf(ret_url, SHARD_URL_SIZE, "%s", node->options.http_url);
    } else {
        (void)http_status_url(node->front, ret_url, SHARD_URL_SIZE);
    }
}

void shards_front_init(struct kvapp_node *node)
{
    node->front->slot_check = memory_new(1, sizeof *node->front->slot_check);
    node->front->shards = shards_new(&(struct shards_host){.node = node,
                                                           .io = node->io,
                                                           .config = &node->config,
                                                           .options = &node->options,
                                                           .trace = &node->trace,
                                                           .tls = node->tls,
                                                           .put_console_url = put_console_url,
                                                           .on_publication = pubsub_shards_receive,
                                                           .on_link_closed = pubsub_shards_forget});
}

void shards_front_done(struct kvapp_node *node)
{
    struct front *front = node->front;
    shards_free(front->shards);
    front->shards = &front->no_shards;
    slot_check_done(front->slot_check);
    free(front->slot_check);
}

void shards_front_close(struct kvapp_node *node)
{
    shards_close(node->front->shards);
}

bool shards_front_is_closed(const struct kvapp_node *node)
{
    return shards_are_closed(node->front->shards);
}

void shards_front_step(struct kvapp_node *node)
{
    struct shards *shards = node->front->shards;
    shards_step(shards);
    slot_check_step(node->front);
    if (shards->is_sharded) {
        cpu_contention_step(&server_of(shards)->cpu_contention, node);
    }
}

uint64_t shards_front_next_us(struct kvapp_node *node)
{
    return shards_next_us(node->front->shards);
}

bool shards_front_is_drained(const struct kvapp_node *node)
{
    return shards_are_drained(node->front->shards);
}

void shards_front_stop(struct kvapp_node *node)
{
    shards_stop(node->front->shards);
}

void shards_front_flush(struct kvapp_node *node)
{
    shards_flush(node->front->shards);
}

bool shards_front_submit(struct client_connection *connection, const struct request *request,
                         const struct command *command, struct slice bytes)
{
    struct front *front = connection->front;
    if (front->shards->checks_slots) {
        slot_check_native(connection, command);
    }
    if (!front->shards->is_sharded || !command_changes_shared_items(command)) {
        return false;
    }
    if (request->is_traced || view_is_leader(front->node)) {
        shards_submit_change(front->shards, request, bytes, connection->user);
    } else { /* If it were queued, an election could let it skip the other shards. */
        request_fail(request, KV_ERR_NOT_LEADER, NULL);
    }
    return true;
}
