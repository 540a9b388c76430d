/*
 * Checks that the cluster serves its clients whenever the faults allow it (troubles.c), and that
 * its health checks tell the truth. The checks only observe, so they do not change a run.
 *
 *   - latency: a calm server replies to a Redis pipeline promptly, and does not refuse it.
 *   - minority: the same holds while other members are troubled.
 *   - health: a calm server is ready, and no server stays ready while it cannot commit a write.
 *   - recovery: after the faults, every member becomes healthy and has complete indexes.
 */
#include "sim/checks/liveness.h"

#include "cluster/cluster_clock.h"
#include "cluster/disk/disk_full.h"
#include "cluster/interface/health.h"
#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/clients/client_kinds.h"
#include "sim/faults/faults.h"

#include <inttypes.h>

enum {
    UPDATE_US = 20 * 1000,
    PROBE_US = 250 * 1000,
    LATENCY_US_MAX = 60 * 1000,
    FALSE_READINESS_US_MAX = 5 * 1000 * 1000,
    RECOVERY_PROBES = 80,
};

/* A server that is ready despite an obstacle. */
struct false_readiness {
    const char *obstacle; /* why no write can be committed; NULL: there is none */
    uint64_t since_us;    /* on the server's clock, which may stand still */
    uint64_t starts;
    uint64_t term; /* A server is not ready during an election, which a probe may miss. */
};

struct service {
    struct simulation *simulation;
    struct troubles troubles;
    uint64_t update_us;
    uint64_t probe_us;
    uint64_t committed; /* at the last probe */
    uint64_t refusals;  /* that clients had got when the leader last accepted writes */
    struct false_readiness false_readiness[SERVERS_MAX];
};

/* view_health may correct the cluster clock, which would change the run. */
static void read_health(const struct server *server, struct health *ret_health)
{
    const struct cluster_clock clock = *server->node->clock;
    view_health(server->node, HEALTH_PUBLIC, ret_health);
    *server->node->clock = clock;
}

/* The memory check covers refusals in runs whose data may outgrow the memory, but not refusals for
 * lack of disk space. Only in these runs do members report their disks, along with their memory. */
static bool may_be_full(const struct simulation *simulation)
{
    const struct server *leader = cluster_raft_leader(simulation->cluster);
    return memory_faults_are_drawn(simulation->memory) &&
           (leader == NULL || !disk_full_is_short(leader->node->disk_full));
}

static bool is_ready(const struct simulation *simulation, const struct health *health)
{
    return health->serves_writes ||
           (may_be_full(simulation) && health->takes_clients &&
            (health->has[HEALTH_MEMORY_FULL] || health->has[HEALTH_WRITES_BLOCKED]));
}

/* Whether the server is calm, including what has happened since the last update. */
static bool is_still_calm(struct service *service, const struct server *server, uint64_t since_us)
{
    troubles_update(&service->troubles, service->simulation);
    return troubles_is_calm(&service->troubles, server, since_us);
}

/* ---- requests ---- */

static bool is_refusal(const struct simulation *simulation, int error)
{
    return error == KV_ERR_OUTCOME_UNKNOWN || error == KV_ERR_NO_LEADER || error == KV_ERR_BUSY ||
           error == KV_ERR_STOPPED || (error == KV_ERR_FULL && !may_be_full(simulation)) ||
           (error == KV_ERR_NOT_LEADER && simulation->cluster->redis_writes == KVAPP_REDIS_FORWARD);
}

void service_check_requests(struct service *service, const struct server *server, uint64_t sent_us,
                            int error)
{
    if (service == NULL || !troubles_is_calm(&service->troubles, server, sent_us)) {
        return;
    }
    struct simulation *simulation = service->simulation;
    const uint64_t waited_us = sim_world_now(simulation->world) - sent_us;
    const struct server *troubled =
        troubles_find_member(&service->troubles, simulation->cluster, sent_us);
    if (waited_us <= LATENCY_US_MAX && !is_refusal(simulation, error)) {
        simulation_reached(simulation, troubled == NULL ? REACHED_PROMPT : REACHED_PROMPT_MINORITY);
    } else if (is_still_calm(service, server, sent_us)) {
        simulation_fail(simulation, troubled == NULL ? "latency" : "minority",
                        "a pipeline at %s ends after %" PRIu64 " ms with %s, although %s%s",
                        server->name, waited_us / 1000,
                        error == 0 ? "no error" : kvapp_err_name(error),
                        troubled == NULL ? "no member has a fault" : "a quorum does not need ",
                        troubled == NULL ? "" : troubled->name);
    }
}

/* ---- health ---- */

static bool is_cut_off(const struct server *server, const struct server *leader)
{
    return server != leader && (sim_link_get(server->host, leader->host)->blocked ||
                                sim_link_get(leader->host, server->host)->blocked);
}

static uint64_t refusals(const struct service *service)
{
    return service->simulation->result->reached[REACHED_PUT_REFUSED];
}

/* Returns why a write at this server cannot be committed now, or NULL. */
static const char *find_obstacle(const struct service *service, const struct server *server)
{
    const struct server *leader = service->troubles.leader;
    const uint64_t committed = service->simulation->reference_log->committed_count;
    if (leader == NULL || leader->is_witness) {
        return "no data member leads";
    }
    if (is_cut_off(server, leader)) {
        return "it is cut off from the leader";
    }
    if (server != leader && network_faults_affect(server->host, leader->host)) {
        return NULL; /* The notice of the leader's obstacle may be late. */
    }
    if (disk_full_is_reached(leader->node) && refusals(service) > service->refusals) {
        return "the leader refuses writes";
    }
    return committed > service->committed || leader->view.log_count <= committed
               ? NULL
               : "the leader's entries are not committed";
}

/* `obstacle` is NULL if the server is not ready, or is rightly so. */
static void check_readiness(struct service *service, const struct server *server,
                            const char *obstacle)
{
    struct false_readiness *seen = &service->false_readiness[server->number];
    const uint64_t own_us = obstacle == NULL ? 0 : io_clock_us(server->io);
    if (obstacle != seen->obstacle || server->starts != seen->starts ||
        server->view.term != seen->term) {
        *seen = (struct false_readiness){obstacle, own_us, server->starts, server->view.term};
    }
    if (obstacle != NULL && own_us - seen->since_us > FALSE_READINESS_US_MAX) {
        simulation_fail(service->simulation, "health",
                        "%s has been ready for %" PRIu64 " ms, although %s", server->name,
                        (own_us - seen->since_us) / 1000, obstacle);
    }
}

static void probe(struct service *service, const struct server *server)
{
    struct simulation *simulation = service->simulation;
    if (server->node == NULL || sim_host_is_paused(server->host)) {
        check_readiness(service, server, NULL);
        return;
    }
    struct health health;
    read_health(server, &health);
    if (!is_ready(simulation, &health) &&
        troubles_is_calm(&service->troubles, server, sim_world_now(simulation->world))) {
        simulation_fail(simulation, "health", "%s is not ready, although it has a sound quorum: %s",
                        server->name,
                        health.count > 0 ? health.findings[0].sentence : "no finding");
    }
    check_readiness(service, server, health.serves_writes ? find_obstacle(service, server) : NULL);
}

void service_after_turn(struct service *service)
{
    if (service == NULL || sim_world_now(service->simulation->world) < service->update_us) {
        return;
    }
    struct simulation *simulation = service->simulation;
    const uint64_t now_us = sim_world_now(simulation->world);
    service->update_us = now_us + UPDATE_US;
    troubles_update(&service->troubles, simulation);
    if (now_us >= service->probe_us) {
        service->probe_us = now_us + PROBE_US;
        for (size_t i = 0; i < simulation->cluster->count; i++) {
            probe(service, &simulation->cluster->servers[i]);
        }
        const struct server *leader = service->troubles.leader;
        if (leader == NULL || !disk_full_is_reached(leader->node)) {
            service->refusals = refusals(service);
        }
        service->committed = simulation->reference_log->committed_count;
    }
}

void service_after_fault(struct service *service, enum simulation_fault kind)
{
    if (service == NULL) {
        return;
    }
    troubles_update(&service->troubles, service->simulation);
    if (kind == FAULT_RESET) {
        service->troubles.all_us = sim_world_now(service->simulation->world);
    }
}

void service_note_transfer(struct service *service)
{
    if (service != NULL) {
        service->troubles.all_us = sim_world_now(service->simulation->world);
    }
}

/* ---- recovery ---- */

/* Skips servers that have lost their disks: the leader may remember an old role for them. */
static size_t count_data_voters(const struct simulation *simulation)
{
    const struct raft_membership *members = simulation->reference_log->membership->membership;
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        const struct raft_member *member = &members->members[i];
        const struct server *server = &simulation->cluster->servers[member->id - 1];
        count += member->voter && !server->is_witness && server_is_sound(server);
    }
    return count;
}

/* Whether only an operator can resolve the finding. */
static bool needs_operator(const struct simulation *simulation,
                           const struct health_finding *finding)
{
    switch (finding->problem) {
    case HEALTH_OPEN: /* The simulated servers have no passwords. */
        return true;
    case HEALTH_ONE_DATA_VOTER:
        return count_data_voters(simulation) < 2;
    case HEALTH_ARCHIVE: /* The archiver logs no more notes after the faults. */
    case HEALTH_ARCHIVE_GAP:
        return simulation->archiver != NULL;
    case HEALTH_CLOCK:
        return clocks_majority_jumped(simulation->clocks);
    case HEALTH_MEMORY_LOW:
    case HEALTH_MEMORY_FULL:
    case HEALTH_WRITES_BLOCKED:
    case HEALTH_EARLY_EVICTION:
    case HEALTH_TOO_SMALL:
        return may_be_full(simulation);
    case HEALTH_MEMBER_AWAY:
        return !server_is_sound(&simulation->cluster->servers[finding->member - 1]);
    case HEALTH_NO_REDUNDANCY:
        return quorums_broken_disks(simulation->cluster) != 0 || count_data_voters(simulation) < 2;
    default:
        return false;
    }
}

/* Returns what the member still lacks, or NULL. The text may be part of *health. */
static const char *find_defect(const struct server *server, struct health *health)
{
    const struct simulation *simulation = server->simulation;
    if (server->node == NULL) {
        return "it is down";
    }
    read_health(server, health);
    for (size_t i = 0; i < health->count; i++) {
        if (!needs_operator(simulation, &health->findings[i])) {
            return health->findings[i].sentence;
        }
    }
    if (server->is_witness) {
        return NULL;
    }
    if (!is_ready(simulation, health)) {
        return "it is not ready";
    }
    return clients_find_defect(server->node, may_be_full(simulation));
}

void service_check_recovery(struct service *service)
{
    if (service == NULL) {
        return;
    }
    struct simulation *simulation = service->simulation;
    unsigned probes = 0;
    for (size_t i = 0; i < simulation->cluster->count && !simulation_failed(simulation);) {
        const struct server *server = &simulation->cluster->servers[i];
        struct health health;
        const char *defect = server_is_member(server) && server_is_sound(server)
                                 ? find_defect(server, &health)
                                 : NULL;
        if (defect == NULL) {
            i++;
        } else if (probes++ < RECOVERY_PROBES) {
            simulation_advance_by(simulation, PROBE_US);
        } else {
            simulation_fail(simulation, "recovery", "%s is not healthy after the last fault: %s",
                            server->name, defect);
        }
    }
}

/* ---- creation and end ---- */

/* A watcher injects faults of its own, and pressure runs have no small requests. */
struct service *service_new(struct simulation *simulation)
{
    const struct simulation_options *options = simulation->options;
    if (options->watcher != NULL || options->has_pressure || options->beyond) {
        return NULL;
    }
    struct service *service = arena_new(&simulation->arena, 1, sizeof *service);
    service->simulation = simulation;
    return service;
}
