/* Records the start and the end of each request, for all kinds of clients. */
#include "sim/clients/workload.h"

#include "base/memory.h"
#include "store/encoding/command_row.h"

#include <inttypes.h>

struct operation_note *workload_note(struct workload *workload, size_t actor)
{
    workload->notes = memory_make_room(workload->notes, workload->note_count,
                                       &workload->note_capacity, sizeof *workload->notes);
    struct operation_note *note = memory_new(1, sizeof *note);
    workload->notes[workload->note_count++] = note;
    note->number = workload->note_count;
    note->actor = actor;
    note->began = ++workload->order;
    note->began_us = sim_world_now(workload->simulation->world);
    note->index_min = workload->known_committed;
    note->sent_at = clocks_now(workload->simulation->clocks);
    workload->simulation->result->operations++;
    return note;
}

static void count_outcome(struct simulation *simulation, const struct operation_note *note)
{
    if (note->outcome == OUTCOME_OK) {
        simulation->result->answered++;
    }
    switch (note->status) {
    case KV_ERR_CONDITION:
        simulation_reached(simulation, REACHED_CONDITION);
        break;
    case KV_ERR_OUTCOME_UNKNOWN:
        simulation_reached(simulation, REACHED_OUTCOME_UNKNOWN);
        break;
    case KV_ERR_FULL:
        simulation_reached(simulation, REACHED_PUT_REFUSED);
        break;
    case KV_ERR_TIMEOUT:
        simulation_reached(simulation, REACHED_TIMEOUT);
        break;
    default:
        break;
    }
}

void workload_end(struct workload *workload, struct operation_note *note, enum outcome outcome,
                  int status)
{
    note->ended = ++workload->order;
    note->status = status;
    note->outcome = outcome;
    count_outcome(workload->simulation, note);
    SIMULATION_TRACE(
        workload->simulation, note->redis ? "redis" : "native",
        "client %zu: operation %" PRIu64 ", %s %s: %s, revision %" PRIu64 ", count %" PRIu64,
        note->actor + 1, note->number, operation_name(note->operation), workload->keys[note->key],
        kvapp_err_name(note->status), note->revision, note->count);
}
