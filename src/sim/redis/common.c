#include "sim/redis/common.h"

#include "redis/connection.h"
#include "sim/clients/client_kinds.h"
#include "sim/cluster.h"
#include "sim/faults/memory_faults.h"
#include "store/commands/operations.h"

bool unmodelled_client_may_run(const struct simulation *simulation)
{
    return !memory_faults_are_drawn(simulation->memory) &&
           clients_with(simulation, CLIENTS_UNMODELLED | CLIENTS_NEED_MODEL) == NULL;
}

bool unmodelled_command(const struct command *command, uint8_t database)
{
    const struct command first = command_first(command);
    return first.database == database ||
           operation_has(first.operation, CHANGES_UPLOAD | RUNS_UPLOAD);
}

bool redis_use_parts(struct tcp_link *link, const struct redis_reply *id, size_t part_size)
{
    const struct server *server = link->server;
    if (id->kind != ':' || server == NULL || server->starts != link->server_start ||
        server->node == NULL) {
        return false;
    }
    struct redis_connection *redis = redis_find_client(server->node->front, (uint64_t)id->number);
    if (redis != NULL) {
        redis->part_size = part_size;
    }
    return redis != NULL;
}
