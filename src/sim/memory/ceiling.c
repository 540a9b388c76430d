#include "sim/memory/ceiling.h"

#include "base/amounts.h"
#include "sim/cluster.h"
#include "sim/memory/heap.h"

#include <inttypes.h>

enum {
    USUAL_ROOM = 64 * 1024 * 1024,
    WITNESS_ROOM = 64 * 1024 * 1024,
    /* 128 MiB is the smallest container that the manual supports. Tiny requests need less. */
    PRESSED_ROOM_MIN = LIMIT(128, 56) * 1024 * 1024,
    PRESSED_ROOM_MAX = LIMIT(224, 72) * 1024 * 1024,
    NEAR_PARTS = 10,
};

struct process {
    struct heap_count count;
    uint64_t startup;
};

struct ceiling {
    struct simulation *simulation;
    struct heap_ledger *ledger;
    uint64_t room;
    enum io_memory_kind kind;
    struct process processes[SERVERS_MAX];
};

struct ceiling *ceiling_new(struct simulation *simulation)
{
    struct ceiling *ceiling = arena_new(&simulation->arena, 1, sizeof *ceiling);
    ceiling->simulation = simulation;
    ceiling->ledger = heap_ledger_new();
    ceiling->room = USUAL_ROOM;
    if (simulation->options->has_pressure) {
        ceiling->room = simulation_draw(simulation, PRESSED_ROOM_MIN, PRESSED_ROOM_MAX);
        ceiling->kind = simulation_chance(simulation, 50) ? IO_MEMORY_GROUP : IO_MEMORY_PROCESS;
    }
    return ceiling;
}

void ceiling_free(struct ceiling *ceiling)
{
    heap_ledger_free(ceiling->ledger);
}

static uint64_t limit_of(const struct ceiling *ceiling, const struct process *process)
{
    return ceiling->room + (ceiling->kind == IO_MEMORY_PROCESS ? process->startup : 0);
}

void ceiling_begin_start(struct ceiling *ceiling, const struct server *server)
{
    heap_count_reset(&ceiling->processes[server->number].count);
    ceiling_enter(ceiling, server);
}

void ceiling_end_start(struct ceiling *ceiling, const struct server *server)
{
    struct process *process = &ceiling->processes[server->number];
    heap_ledger_charge(ceiling->ledger, NULL);
    process->startup = process->count.bytes;
    process->count.ceiling =
        process->startup +
        (server->is_witness ? least(ceiling->room, WITNESS_ROOM) : ceiling->room);
    if (ceiling->simulation->options->has_pressure) {
        const struct io_memory memory = {
            .limit_count = 1,
            .limits = {{ceiling->kind, limit_of(ceiling, process), ceiling->room}},
        };
        sim_memory_set(server->host, &memory);
        sim_memory_follow(server->host, &process->count.bytes);
    }
}

void ceiling_enter(struct ceiling *ceiling, const struct server *server)
{
    heap_ledger_charge(ceiling->ledger, &ceiling->processes[server->number].count);
}

static void fail(const struct ceiling *ceiling, const struct server *server)
{
    const struct heap_count *count = &ceiling->processes[server->number].count;
    struct buf sizes = {0};
    for (size_t i = 0; i < HEAP_LARGEST_BLOCKS; i++) {
        buf_print(&sizes, " %" PRIu32, count->largest[i] / 1024);
    }
    simulation_fail(ceiling->simulation, "ceiling",
                    "%s has allocated %" PRIu64 " KiB, above its ceiling of %" PRIu64
                    " KiB; data: %" PRIu64 " KiB; largest blocks in KiB:%.*s",
                    server->name, count->peak / 1024, count->ceiling / 1024,
                    server->node->memory.trees / 1024, SLICE_ARGS(buf_slice(&sizes)));
    buf_done(&sizes);
}

void ceiling_leave(struct ceiling *ceiling, const struct server *server)
{
    const struct process *process = &ceiling->processes[server->number];
    const struct heap_count *count = &process->count;
    heap_ledger_charge(ceiling->ledger, NULL);
    if (count->peak > count->ceiling) {
        fail(ceiling, server);
    } else if (count->ceiling - count->peak <= limit_of(ceiling, process) / NEAR_PARTS) {
        ceiling->simulation->result->is_near_ceiling = true;
    }
}

uint64_t ceiling_room(const struct ceiling *ceiling)
{
    return ceiling->room;
}

uint64_t ceiling_least_free(const struct ceiling *ceiling)
{
    const struct cluster *cluster = ceiling->simulation->cluster;
    uint64_t left = ceiling->room;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct process *process = &ceiling->processes[i];
        if (cluster->servers[i].node != NULL && !cluster->servers[i].is_witness) {
            left = least(left, minus(process->count.ceiling, process->count.bytes));
        }
    }
    return left;
}

uint64_t ceiling_limit(const struct ceiling *ceiling)
{
    return limit_of(ceiling, &ceiling->processes[0]);
}
