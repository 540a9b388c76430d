#include "sim/redis/unmodelled.h"

#include "sim/clients/client_kinds.h"
#include "sim/faults/memory_faults.h"
#include "store/commands/operations.h"

bool unmodelled_client_exists(const struct simulation *simulation)
{
    return clients_find(simulation, &job_kind) != NULL ||
           clients_find(simulation, &generated_kind) != NULL;
}

bool unmodelled_client_may_run(const struct simulation *simulation)
{
    return !memory_faults_are_drawn(simulation->memory) && !unmodelled_client_exists(simulation) &&
           clients_find(simulation, &upload_kind) == NULL &&
           clients_find(simulation, &change_kind) == NULL;
}

bool unmodelled_command(const struct command *command, uint8_t database)
{
    const struct command first = command_first(command);
    return first.database == database ||
           operation_has(first.operation, CHANGES_UPLOAD | RUNS_UPLOAD);
}
