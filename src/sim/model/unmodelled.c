#include "sim/model/unmodelled.h"

#include "sim/clients/change_clients.h"
#include "sim/clients/workload.h"
#include "sim/faults/memory_faults.h"
#include "state/commands/operations.h"

bool unmodelled_client_may_run(const struct simulation *simulation)
{
    const struct workload *workload = simulation->workload;
    return !simulation->options->calm && !memory_faults_are_drawn(simulation->memory) &&
           workload->upload_client == NULL && workload->job_client == NULL &&
           !change_clients_are_used(workload->change_clients);
}

bool unmodelled_command(const struct command *command, uint8_t database)
{
    const struct command first = command_first(command);
    return first.database == database ||
           operation_has(first.operation, CHANGES_UPLOAD | RUNS_UPLOAD);
}
