/*
 * Holders of etcd leases, which replace the other etcd clients in some runs. Each holder acquires a
 * lease, renews it for a while, and dies. It starts over when the lease has expired.
 *
 *   - A lease does not end before the TTL of an acknowledged keepalive has passed, counted in true
 *     time from the request.
 *   - A dead holder's lease expires within its TTL plus a fixed margin, however often the leader
 *     changes. This deadline is reset after a disruption that may restart all TTLs: see is_calm.
 */
#include "sim/clients/client_kinds.h"

#include "base/amounts.h"
#include "base/protobuf.h"
#include "cluster/cluster_clock.h"
#include "cluster/disk/disk_full.h"
#include "etcd/etcd_front.h"
#include "etcd/state/calls.h"
#include "etcd/state/keyspace.h"
#include "sim/checks/liveness.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/etcd/api.h"
#include "sim/etcd/grpc_link.h"
#include "sim/faults/faults.h"

#include <inttypes.h>

/* ---- faults ---- */

/*
 * Faults that target leases, because random faults rarely combine in these ways:
 *
 *   - The disks of all followers stall, often while an expiry is being logged. A script then
 *     keeps the leader from logging anything, and the leader may hang when the disks recover.
 *   - Leadership moves every few seconds.
 */

struct lease_faults {
    struct tcp_link scripts; /* Its ticks begin and end the stalls. */
    uint64_t stall_end_us;   /* 0: the disks are not stalled */
    uint64_t script_us;      /* when to send the script; UINT64_MAX: never */
    uint64_t rest_us;        /* No stall begins before this time. */

    struct grpc_link transfers;
    struct grpc_call transfer;
    bool has_transfers; /* The run has transfers instead of stalls. */
};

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

static void lease_faults_init(struct lease_faults *faults, struct client_group *group)
{
    faults->has_transfers = simulation_chance(group->simulation, 40);
    faults->transfer =
        (struct grpc_call){.on_message = on_transfer_response, .on_end = on_transfer_end};
    tcp_link_init(&faults->scripts, group, next_stall_tick, on_script_reply, on_script_lost);
    grpc_link_init(&faults->transfers, group, next_transfer);
}

/* ---- the holders ---- */

enum {
    HOLDERS = 4,
    TICK_US = 100 * 1000,
    ROUNDING_US = 2000,
    SHORT_TTL_MAX = 3,
    LONG_TTL_MAX = 15,
    /* The margin: election timeouts for the grace after a failover, and time for a few writes. */
    MARGIN_ELECTIONS = 4,
    MARGIN_US = 2000 * 1000,
};

enum phase { GRANTING, RENEWING, DEAD };

struct holder {
    struct lease_holders *holders;
    struct grpc_link link;
    struct grpc_call call;
    enum phase phase;
    int64_t lease; /* Each grant has a new id. */
    uint64_t ttl_us;
    uint64_t next_us;  /* of its next request */
    uint64_t death_us; /* It sends no keepalive after this time. */

    struct stamp sent;     /* of the last request */
    struct stamp promised; /* of the last request that was acknowledged; true_us 0: there is none */
    bool is_logged;        /* A client's keepalive was committed since the last request. */

    bool exists;                  /* in the reference state machine */
    uint64_t end_ms;              /* there */
    const struct record *renewed; /* the last entry at which it had its full TTL */
    const struct record *ended;   /* the entry that has ended the lease, or NULL */
    uint64_t calm_us;             /* for how long it has been dead in a calm cluster */

    /* For is_calm: what the holder saw at its last tick. */
    uint64_t tick_us;
    uint64_t tick_time_ms; /* the leader's cluster time */
    uint64_t tick_index;   /* its last entry */
    uint64_t disruptions;
    uint64_t troubled_us; /* for how long the cluster has not been calm */
};

struct lease_holders {
    struct simulation *simulation;
    struct holder all[HOLDERS];
    struct lease_faults faults;
    int64_t lease_count;
};

static uint64_t now_us(const struct holder *holder)
{
    return sim_world_now(holder->holders->simulation->world);
}

/* ---- not too early ---- */

static int64_t lag_us(const struct stamp *stamp)
{
    return (int64_t)stamp->true_us - (int64_t)(1000 * stamp->time_ms);
}

/* Call it when either the promise or the end is new, because they come in any order. */
static void check_promise(const struct holder *holder)
{
    if (holder->ended == NULL || holder->promised.true_us == 0) {
        return;
    }
    const struct stamp *end = &holder->ended->stamp;
    /* Cluster time may have caught up with the true time meanwhile, which clocks.c checks. */
    const int64_t gain_us = lag_us(&holder->renewed->stamp) - lag_us(end);
    if (end->true_us + (uint64_t)(gain_us > 0 ? gain_us : 0) + ROUNDING_US <
        holder->promised.true_us + holder->ttl_us) {
        simulation_fail(holder->holders->simulation, "expiry",
                        "entry %" PRIu64 " ends lease %" PRId64 " %" PRId64
                        " ms after a keepalive that got a TTL of %" PRIu64 " ms",
                        holder->ended->index, holder->lease,
                        (int64_t)(end->true_us - holder->promised.true_us) / 1000,
                        holder->ttl_us / 1000);
    }
}

static void check_state(void *state, uint64_t index)
{
    struct lease_holders *holders = state;
    const struct reference_log *log = holders->simulation->reference_log;
    const struct record *record = log->committed[index].record;
    for (size_t i = 0; i < HOLDERS; i++) {
        struct holder *holder = &holders->all[i];
        struct etcd_lease lease;
        const bool exists = etcd_lease_find(kv_map(log->reference), holder->lease, &lease);
        if (holder->exists && !exists) {
            holder->ended = record;
            check_promise(holder);
        }
        /* While the leader's clock stands still, a keepalive does not change `end_ms`. */
        const bool has_full_ttl = holder->end_ms == record->stamp.time_ms + holder->ttl_us / 1000;
        if (exists && (!holder->exists || lease.end_ms != holder->end_ms || has_full_ttl)) {
            holder->end_ms = lease.end_ms;
            holder->renewed = record;
        }
        holder->exists = exists;
    }
}

/* ---- not too late ---- */

/* Counts the events after which a leader may not know which leases were renewed. */
static uint64_t count_disruptions(const struct simulation *simulation)
{
    return simulation->reference_log->membership->index + cluster_start_count(simulation->cluster);
}

/* Whether all members run, follow this leader, have space, and have applied this entry. */
static bool is_calm(const struct cluster *cluster, const struct server *leader, uint64_t index)
{
    if (leader == NULL || (memory_faults_are_tight(cluster->simulation->memory) &&
                           leader->node->front->etcd->duties.is_making_room)) {
        return false;
    }
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *server = &cluster->servers[i];
        const struct kvapp_node *node = server->node;
        if (server->retired) {
            continue;
        }
        if (node == NULL || !view_is_serving(node) || sim_host_is_paused(server->host) ||
            view_leader(node) != leader->node->config.id || node_progress(node) < index ||
            (troubles_disk_is_full(server) && disk_is_full(node->disk_full))) {
            return false;
        }
    }
    return true;
}

static void check_bound(struct holder *holder)
{
    struct simulation *simulation = holder->holders->simulation;
    const struct server *leader = cluster_leader(simulation->cluster);
    const uint64_t election_us = cluster_election_us(simulation->cluster);
    const uint64_t passed_us = now_us(holder) - holder->tick_us;
    const uint64_t time_ms =
        leader == NULL ? holder->tick_time_ms
                       : cluster_clock_time_us(leader->node->clock, io_now_us(leader->io)) / 1000;
    if (is_calm(simulation->cluster, leader, holder->tick_index)) {
        /* A slow clock prolongs every lease. */
        holder->calm_us += least(passed_us, 1000 * minus(time_ms, holder->tick_time_ms));
        holder->troubled_us = 0;
    } else {
        holder->troubled_us += passed_us;
    }
    if (holder->phase != DEAD || !holder->exists || holder->troubled_us > election_us ||
        holder->disruptions != count_disruptions(simulation)) {
        holder->calm_us = 0;
    }
    if (holder->calm_us > holder->ttl_us + MARGIN_ELECTIONS * election_us + MARGIN_US) {
        simulation_fail(simulation, "expiry",
                        "lease %" PRId64 " with a TTL of %" PRIu64 " ms exists %" PRIu64
                        " ms after its holder has died",
                        holder->lease, holder->ttl_us / 1000, holder->calm_us / 1000);
    }
    holder->tick_us = now_us(holder);
    holder->tick_time_ms = time_ms;
    holder->tick_index = leader == NULL ? holder->tick_index : view_of(leader->node).last_index;
    holder->disruptions = count_disruptions(simulation);
}

/* Claims etcd's entries. A request that was delayed in the network is a sign of life. */
static bool intercept(void *state, const struct client_entry *entry)
{
    struct lease_holders *holders = state;
    if (entry->command == NULL || !command_is_internal(entry->command)) {
        return false;
    }
    const struct internal_call call = internal_call_of(entry->command);
    for (size_t i = 0; i < HOLDERS; i++) {
        struct holder *holder = &holders->all[i];
        if (entry->command->number == ETCD_CALL_LEASE_KEEP_ALIVE && call.has_caller &&
            api_number(call.request, LEASE_ASKED) == holder->lease) {
            holder->calm_us = 0;
            holder->is_logged = true;
        }
    }
    return true;
}

/* ---- what a holder does ---- */

static void on_response(struct grpc_call *call, struct slice response)
{
    struct holder *holder = CONTAINER_OF(call, struct holder, call);
    struct simulation *simulation = holder->holders->simulation;
    const int64_t ttl = api_number(response, LEASE_TTL);
    SIMULATION_TRACE(simulation, "etcd", "lease %" PRId64 " gets a TTL of %" PRId64, holder->lease,
                     ttl);
    if (api_number(response, LEASE_ID) != holder->lease ||
        (ttl == 0 ? holder->exists : (uint64_t)ttl * 1000 * 1000 != holder->ttl_us)) {
        simulation_fail(simulation, "etcd", "lease %" PRId64 " gets a wrong TTL of %" PRId64,
                        holder->lease, ttl);
    }
    if (ttl == 0) {
        holder->phase = DEAD;
        return;
    }
    if (holder->phase == RENEWING && !holder->is_logged) {
        simulation_reached(simulation, REACHED_ETCD_EARLY_RENEWAL);
        /* A further keepalive would hide the loss of this one. */
        holder->death_us = simulation_chance(simulation, 40) ? 0 : holder->death_us;
    }
    holder->promised = holder->sent;
    check_promise(holder);
    holder->phase = holder->phase == GRANTING ? RENEWING : holder->phase;
    /* Most keepalives come in time, and some just when the lease expires. */
    holder->next_us = now_us(holder) + (simulation_chance(simulation, 75)
                                            ? simulation_draw(simulation, 0, holder->ttl_us / 3)
                                            : holder->ttl_us);
}

static void on_end(struct grpc_call *call)
{
    (void)call; /* After an error, the next tick tries again. */
}

static void send_request(struct holder *holder, enum api_call call)
{
    struct buf request = {0};
    if (call == API_GRANT) {
        protobuf_put_number(&request, GRANT_TTL, holder->ttl_us / 1000 / 1000);
    }
    api_put_number(&request, call == API_GRANT ? GRANT_ID : LEASE_ASKED, holder->lease);
    holder->sent = clocks_now(holder->holders->simulation->clocks);
    holder->is_logged = false;
    holder->next_us = now_us(holder);
    grpc_call_start(&holder->link, &holder->call, api_path(call));
    grpc_call_send(&holder->link, &holder->call, buf_slice(&request), true);
    buf_done(&request);
}

/* The first holder's leases are long and die young, so that they see several failovers. */
static void grant(struct holder *holder)
{
    struct simulation *simulation = holder->holders->simulation;
    const bool is_long = holder == holder->holders->all;
    holder->phase = GRANTING;
    holder->lease = ++holder->holders->lease_count;
    holder->ttl_us = 1000 * 1000 *
                     (is_long ? simulation_draw(simulation, LONG_TTL_MAX / 2, LONG_TTL_MAX)
                              : simulation_draw(simulation, 2, SHORT_TTL_MAX));
    holder->death_us =
        now_us(holder) + simulation_draw(simulation, 0, is_long ? 1 : 12) * 1000 * 1000;
    holder->promised = (struct stamp){0};
    holder->ended = NULL;
    holder->exists = false;
    send_request(holder, API_GRANT);
}

static void next(struct tcp_link *link)
{
    struct holder *holder = CONTAINER_OF(link, struct holder, link.link);
    struct simulation *simulation = link->simulation;
    const bool is_quiet = simulation->workload->quiet;
    sim_world_schedule_in(simulation->world, &link->next, TICK_US);
    check_bound(holder);
    if (simulation->healed) {
        tcp_link_heal(link, true);
    }
    if (holder->call.is_open && now_us(holder) > holder->next_us + 2 * holder->ttl_us) {
        tcp_link_close(link);
    }
    if (link->must_close || holder->call.is_open) {
        return;
    }
    if (holder->phase == RENEWING && !is_quiet && now_us(holder) < holder->death_us) {
        if (now_us(holder) >= holder->next_us) {
            send_request(holder, API_KEEP_ALIVE);
        }
    } else if (holder->exists) {
        holder->phase = DEAD;
    } else if (!is_quiet) {
        grant(holder);
    }
}

/* A run ends when all leases have. */
static const char *find_missing(const void *state)
{
    const struct lease_holders *holders = state;
    const struct map *map = kv_map(holders->simulation->reference_log->reference);
    return etcd_leases_count(map) > 0 ? "an etcd lease does not expire" : NULL;
}

static void init(struct client_group *group)
{
    struct lease_holders *holders = group->state;
    holders->simulation = group->simulation;
    for (size_t i = 0; i < HOLDERS; i++) {
        struct holder *holder = &holders->all[i];
        holder->holders = holders;
        holder->call = (struct grpc_call){.on_message = on_response, .on_end = on_end};
        grpc_link_init(&holder->link, group, next);
    }
    lease_faults_init(&holders->faults, group);
}

const struct client_kind lease_kind = {
    .size = sizeof(struct lease_holders),
    .init = init,
    .intercept = intercept,
    .check_state = check_state,
    .missing = find_missing,
};
