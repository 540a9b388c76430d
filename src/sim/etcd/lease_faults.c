#include "sim/etcd/lease_faults.h"

#include "base/protobuf.h"
#include "cluster/cluster_clock.h"
#include "etcd/etcd_front.h"
#include "etcd/state/keyspace.h"
#include "sim/checks/service.h"
#include "sim/clients/client_kinds.h"
#include "sim/cluster.h"
#include "sim/faults/faults.h"

enum { TICK_MS = 100, WATCH_US = 500, MOVE_TARGET = 1 };

/* ---- stalls ---- */

/* Whether the first lease ends within a tick from now. */
static bool expires_soon(const struct server *leader)
{
    const struct map *map = view_map(leader->node);
    const uint64_t time_ms =
        cluster_clock_time_us(leader->node->clock, io_now_us(leader->io)) / 1000;
    const uint64_t end_ms = map == NULL ? UINT64_MAX : etcd_leases_first_end_ms(map);
    return end_ms <= time_ms + TICK_MS && end_ms + TICK_MS >= time_ms;
}

static void begin_stall(struct lease_faults *faults, const struct server *leader)
{
    struct simulation *simulation = faults->scripts.simulation;
    const uint64_t now_us = sim_world_now(simulation->world);
    faults->stall_end_us = now_us + simulation_draw(simulation, SECOND_US / 2, 4 * SECOND_US);
    faults->script_us = simulation_chance(simulation, 70) ? now_us + 1000 * TICK_MS : UINT64_MAX;
    faults->rest_us = faults->stall_end_us + simulation_draw(simulation, 0, 8 * SECOND_US);
    SIMULATION_TRACE(simulation, "faults", "the disks of all followers stall");
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        const struct server *server = &simulation->cluster->servers[i];
        if (server != leader && server->node != NULL) {
            sim_disk_stall(server->host, faults->stall_end_us);
        }
    }
}

static void end_stall(struct lease_faults *faults, struct server *leader)
{
    struct simulation *simulation = faults->scripts.simulation;
    faults->stall_end_us = 0;
    if (leader != NULL && faults_may_inject(simulation, FAULT_PAUSE) &&
        simulation_chance(simulation, 60)) {
        leader->paused_leading = true;
        sim_host_pause(leader->host, sim_world_now(simulation->world) +
                                         simulation_draw(simulation, 2, 8) *
                                             cluster_election_us(simulation->cluster));
    }
}

static void next_stall_tick(struct tcp_link *link)
{
    struct lease_faults *faults = CONTAINER_OF(link, struct lease_faults, scripts);
    struct simulation *simulation = link->simulation;
    struct server *leader = cluster_leader(simulation->cluster);
    const uint64_t now_us = sim_world_now(simulation->world);
    if (faults->has_transfers || simulation->healed) {
        tcp_link_close(link);
        return;
    }
    sim_world_schedule_in(simulation->world, &link->next, 1000 * TICK_MS);
    if (faults->stall_end_us == 0) {
        if (leader == NULL || now_us < faults->rest_us ||
            !faults_may_inject(simulation, FAULT_STALL)) {
            return;
        }
        if (leader->node->front->etcd->duties.duties[DUTY_END_LEASES].open > 0) {
            begin_stall(faults, leader);
        } else if (expires_soon(leader)) {
            sim_world_schedule_in(simulation->world, &link->next, WATCH_US);
        } else if (simulation_chance(simulation, 4)) {
            begin_stall(faults, leader);
        }
    } else if (now_us + 1000 * TICK_MS >= faults->stall_end_us) {
        tcp_link_close(link);
        end_stall(faults, leader);
    } else if (now_us >= faults->script_us && !link->must_close) {
        /* It waits until the log is applied, and all later writes wait for it. */
        faults->script_us = UINT64_MAX;
        tcp_link_send(link, slice_of_string("EVAL_RO \"return 1\" 0\r\n"));
    }
}

static size_t on_script_reply(struct tcp_link *, struct slice bytes)
{
    return bytes.size;
}

static void on_script_lost(struct tcp_link *)
{
}

/* ---- transfers ---- */

static void on_transfer_response(struct grpc_call *, struct slice)
{
}

static void on_transfer_end(struct grpc_call *call)
{
    const struct lease_faults *faults = CONTAINER_OF(call, struct lease_faults, transfer);
    service_note_transfer(faults->transfers.link.simulation->service);
}

static void next_transfer(struct tcp_link *link)
{
    struct lease_faults *faults = CONTAINER_OF(link, struct lease_faults, transfers.link);
    struct simulation *simulation = link->simulation;
    if (!faults->has_transfers || simulation->healed) {
        tcp_link_close(link);
        return;
    }
    sim_world_schedule_in(simulation->world, &link->next,
                          simulation_draw(simulation, SECOND_US / 10, 3 * SECOND_US));
    const struct server *target = cluster_draw_server(simulation->cluster);
    if (faults->transfer.is_open) {
        tcp_link_close(link);
    } else if (!link->must_close && target->node != NULL &&
               faults_may_inject(simulation, FAULT_TRANSFER)) {
        struct buf request = {0};
        protobuf_put_number(&request, MOVE_TARGET, target->node->config.id);
        grpc_call_start(&faults->transfers, &faults->transfer,
                        "/etcdserverpb.Maintenance/MoveLeader");
        grpc_call_send(&faults->transfers, &faults->transfer, buf_slice(&request), true);
        buf_done(&request);
        service_note_transfer(simulation->service);
    }
}

void lease_faults_init(struct lease_faults *faults, struct client_group *group)
{
    faults->has_transfers = simulation_chance(group->simulation, 40);
    faults->transfer =
        (struct grpc_call){.on_message = on_transfer_response, .on_end = on_transfer_end};
    tcp_link_init(&faults->scripts, group, next_stall_tick, on_script_reply, on_script_lost);
    grpc_link_init(&faults->transfers, group, next_transfer);
}
