/* The requests in the history, for all kinds of clients: their contents, start and end. */
#include "sim/clients/workload.h"

#include "base/memory.h"
#include "base/number.h"
#include "store/encoding/command_row.h"

#include <inttypes.h>
#include <stdio.h>

struct operation_note *workload_note(struct workload *workload, size_t actor)
{
    workload->notes = memory_make_room(workload->notes, workload->note_count,
                                       &workload->note_capacity, sizeof *workload->notes);
    struct operation_note *note = arena_new(&workload->simulation->arena, 1, sizeof *note);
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
    uint64_t *reached = simulation->result->reached;
    reached[REACHED_CONDITION] += note->status == KV_ERR_CONDITION;
    reached[REACHED_OUTCOME_UNKNOWN] += note->status == KV_ERR_OUTCOME_UNKNOWN;
    reached[REACHED_PUT_REFUSED] += note->status == KV_ERR_FULL;
    reached[REACHED_TIMEOUT] += note->status == KV_ERR_TIMEOUT;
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

/* ---- keys and values; each value says which request wrote it ---- */

struct slice workload_key(const struct workload *workload, size_t key)
{
    return slice_of_string(workload->keys[key]);
}

/* The bytes depend on the request and the position, so a mixture of two values is always
 * noticed. */
void workload_fill(struct buf *value, uint64_t number, size_t size)
{
    buf_clear(value);
    buf_put_u64(value, number);
    while (value->size < size) {
        buf_put_u8(value, (uint8_t)(number * 31 + value->size * 7));
    }
}

uint64_t workload_writer(const struct workload *workload, struct slice value)
{
    uint64_t number = value.size < VALUE_HEADER ? 0 : get_u64(value.data);
    if (number == 0 || number > workload->note_count) {
        return 0;
    }
    const struct operation_note *note = workload->notes[number - 1];
    if (note->operation != OPERATION_PUT || note->value_size != value.size) {
        return 0;
    }
    for (size_t i = VALUE_HEADER; i < value.size; i++) {
        if (value.data[i] != (uint8_t)(number * 31 + i * 7)) {
            return 0;
        }
    }
    return number;
}

uint64_t workload_number(struct slice value)
{
    uint64_t number;
    return value.size < 20 && number_parse_digits(value, &number) ? number : 0;
}

void workload_put_piece(struct buf *value, uint64_t number)
{
    char text[PIECE_SIZE + 1];
    (void)snprintf(text, sizeof text, "%07u;", (unsigned)(number % 10000000));
    buf_append(value, text, PIECE_SIZE);
}

uint64_t workload_piece(struct slice piece)
{
    bool is_piece = piece.size == PIECE_SIZE && piece.data[PIECE_SIZE - 1] == ';';
    return is_piece ? workload_number(slice_of(piece.data, PIECE_SIZE - 1)) : 0;
}

/* ---- what clients ask for by chance ---- */

enum operation workload_draw_operation(struct simulation *simulation)
{
    static const struct {
        uint32_t weight;
        enum operation operation;
    } table[] = {
        {40, OPERATION_GET},   {34, OPERATION_PUT}, {9, OPERATION_DELETE},
        {5, OPERATION_LIST},   {5, OPERATION_SCAN}, {4, OPERATION_DELETE_RANGE},
        {3, OPERATION_EXPIRE},
    };
    uint64_t drawn = simulation_draw(simulation, 0, 99);
    size_t i = 0;
    while (drawn >= table[i].weight) {
        drawn -= table[i].weight;
        i++;
    }
    return table[i].operation;
}

/* Chooses a random expiry. It is so short that most keys expire before they are written again, and
 * some even before the write is applied. */
struct expiry workload_draw_expiry(struct simulation *simulation, enum operation operation)
{
    struct expiry expiry = {.kind = EXPIRY_AFTER};
    uint64_t drawn = simulation_draw(simulation, 0, 9);
    if (drawn == 0) {
        expiry.kind = operation == OPERATION_PUT ? EXPIRY_KEEP : EXPIRY_NEVER;
        return expiry;
    }
    expiry.ms = (int64_t)simulation_draw_wide(simulation, 2, 8000);
    if (drawn == 1) {
        expiry.kind = EXPIRY_AT;
        expiry.ms += (int64_t)(sim_world_wall_us(simulation->world) / 1000);
    }
    return expiry;
}
