/*
 * An operator copies data directories file by file, and later starts servers from the copies:
 *
 *     copy       any subset of the running servers; each keeps its newest copy
 *     put back   any subset of those copies, as far as the fault budget allows
 *     try out    so many that the rest is no majority. No leader may be confirmed, and after
 *                a while the operator returns the original disks.
 *     move       a server stops cleanly, and restarts from a copy. That must cost nothing.
 *
 * No server can detect an old copy of a stopped server, a block-level copy, or an old copy of a
 * cluster's only member. So the operator never puts those back.
 */
#include "sim/faults/faults.h"

#include "base/memory.h"
#include "raft/repair.h"
#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/faults/operator.h"
#include "sim/internals.h"

enum {
    DOWN_US_MAX = 2 * SECOND_US,
    TRIAL_US = 5 * SECOND_US,
    STOPPED_US = 700 * 1000, /* before the supervisor restarts a stopped server */
};

/* What a server had before it tried out its copy. */
struct original {
    struct sim_image *disk; /* NULL: the server is not trying out a copy */
    struct view view;
    bool runs_on_copy;
    bool spares_sectors;
};

struct copies {
    struct simulation *simulation;
    struct sim_image *images[SERVERS_MAX];
    struct original originals[SERVERS_MAX];
    struct sim_event trial_end;
    struct sim_event move;
    struct server *moving;
    uint64_t moving_starts; /* of that server, when it was asked to stop */
    uint64_t crashes;       /* in the whole run, at that time */
};

static uint64_t draw_down_us(struct simulation *simulation)
{
    return simulation_draw_wide(simulation, 1000, DOWN_US_MAX);
}

static bool is_running(const struct server *server)
{
    return server_is_sound(server) && server->node != NULL && !server->stopping &&
           server->node->shared.state == NODE_SERVING;
}

/* ---- copying and putting back ---- */

static void copy(struct copies *copies, const struct server *server)
{
    if (is_running(server) && internals_is_marked_in_use(server->node->core.storage) &&
        logged_members(server->node)->count != 1) {
        SIMULATION_TRACE(copies->simulation, server->name, "has its directory copied");
        sim_image_free(copies->images[server->number]);
        copies->images[server->number] = sim_disk_snapshot(server->host);
    }
}

/* The server must be down. */
static void put_back(struct copies *copies, struct server *server)
{
    SIMULATION_TRACE(copies->simulation, server->name, "gets an old copy of its directory");
    sim_disk_restore_files(server->host, copies->images[server->number]);
    server->runs_on_copy = true;
    server->spares_sectors = false;
}

static bool has_copy(const struct copies *copies, const struct server *server)
{
    return copies->images[server->number] != NULL && server_is_sound(server);
}

static void lose_disk(struct copies *copies, struct server *server)
{
    if (has_copy(copies, server) && quorums_may_damage(server->cluster, server)) {
        server->may_be_damaged = true;
        cluster_crash(server, SIM_CRASH_KILL, draw_down_us(copies->simulation));
        put_back(copies, server);
    }
}

/* ---- trying out too many copies ---- */

static const struct record **copy_records(const struct record **records, size_t count)
{
    const struct record **copy = memory_new(count + 1, sizeof *copy);
    for (size_t i = 0; i < count; i++) {
        copy[i] = records[i];
    }
    return copy;
}

static struct view view_copy(const struct view *view)
{
    struct view copy = *view;
    copy.log = copy_records(view->log, view->log_count);
    copy.log_capacity = view->log_count;
    copy.memberships = copy_records(view->memberships, view->membership_count);
    copy.membership_capacity = view->membership_count;
    copy.lost = copy_records(view->lost, view->lost_count);
    return copy;
}

/* Whether the other servers are no majority, and cannot become one by a membership change. */
static bool leaves_no_majority(const struct copies *copies, uint32_t chosen)
{
    const struct simulation *simulation = copies->simulation;
    const struct reference_log *log = simulation->reference_log;
    bool leaves_none = operator_is_idle(simulation->operators) &&
                       !operator_has_unknown_outcome(simulation->operators) &&
                       !log->membership->membership->joint &&
                       !quorums_has_majority(log->membership->membership, ~chosen);
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        const struct server *server = &simulation->cluster->servers[i];
        leaves_none = leaves_none && (server->retired ||
                                      quorums_newest_membership(log, server) == log->membership);
    }
    return leaves_none;
}

static void begin_trial(struct copies *copies)
{
    struct simulation *simulation = copies->simulation;
    struct cluster *cluster = simulation->cluster;
    uint32_t chosen = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *server = &cluster->servers[i];
        if (has_copy(copies, server) && is_running(server) && !server->may_be_damaged &&
            simulation_chance(simulation, 80)) {
            chosen |= 1u << i;
        }
    }
    if (!leaves_no_majority(copies, chosen)) {
        return;
    }
    for (size_t i = 0; i < cluster->count; i++) {
        struct server *server = &cluster->servers[i];
        if ((chosen >> i & 1) != 0) {
            cluster_crash(server, SIM_CRASH_KILL, draw_down_us(simulation));
            copies->originals[i] = (struct original){
                .disk = sim_disk_snapshot(server->host),
                .view = view_copy(&server->view),
                .runs_on_copy = server->runs_on_copy,
                .spares_sectors = server->spares_sectors,
            };
            put_back(copies, server);
        }
    }
    simulation->quiet = true;
    sim_world_schedule_in(simulation->world, &copies->trial_end, TRIAL_US);
}

static void return_original(struct copies *copies, struct server *server)
{
    struct original *original = &copies->originals[server->number];
    if (is_running(server) && !repair_awaits_term(server->node->core.raft)) {
        simulation_fail(copies->simulation, "copy",
                        "%s trusts its copy, although no majority can have confirmed a leader",
                        server->name);
    }
    cluster_crash(server, SIM_CRASH_KILL, draw_down_us(copies->simulation));
    SIMULATION_TRACE(copies->simulation, server->name, "has its original disk again");
    sim_disk_restore(server->host, original->disk);
    sim_image_free(original->disk);
    view_done(&server->view);
    server->view = original->view;
    server->runs_on_copy = original->runs_on_copy;
    server->spares_sectors = original->spares_sectors;
    *original = (struct original){0};
}

static void end_trial(struct sim_event *event)
{
    struct copies *copies = CONTAINER_OF(event, struct copies, trial_end);
    for (size_t i = 0; i < SERVERS_MAX; i++) {
        if (copies->originals[i].disk != NULL) {
            return_original(copies, &copies->simulation->cluster->servers[i]);
        }
    }
    copies->simulation->quiet = false;
}

/* ---- moving after a clean stop ---- */

static void begin_move(struct copies *copies, struct server *server)
{
    struct simulation *simulation = copies->simulation;
    if (is_running(server) && !heap_holds(&copies->move.node)) {
        copies->moving = server;
        copies->moving_starts = server->starts;
        copies->crashes = simulation->result->crashes;
        sim_server_stop(server);
        sim_world_schedule_in(simulation->world, &copies->move, STOPPED_US);
    }
}

/* A crash, or a disk that is damaged or full, may have prevented a clean stop. */
static void move(struct sim_event *event)
{
    struct copies *copies = CONTAINER_OF(event, struct copies, move);
    struct server *server = copies->moving;
    if (server->node != NULL || server->starts != copies->moving_starts ||
        copies->simulation->result->crashes != copies->crashes || server->may_be_damaged ||
        !server_is_sound(server) || sim_disk_get(server->host)->space != 0) {
        return;
    }
    SIMULATION_TRACE(copies->simulation, server->name, "has its directory moved");
    struct sim_image *image = sim_disk_snapshot(server->host);
    sim_disk_restore_files(server->host, image);
    sim_image_free(image);
    simulation_reached(copies->simulation, REACHED_COPY_MOVED);
}

/* ---- the operator ---- */

void copies_inject(struct copies *copies)
{
    struct simulation *simulation = copies->simulation;
    struct cluster *cluster = simulation->cluster;
    const uint64_t percent = simulation_draw(simulation, 0, 99);
    if (percent < 15) {
        begin_trial(copies);
    } else if (percent < 30) {
        begin_move(copies, cluster_draw_server(cluster));
    } else {
        for (size_t i = 0; i < cluster->count; i++) {
            const bool is_chosen = simulation_chance(simulation, 70);
            if (is_chosen && percent < 65) {
                copy(copies, &cluster->servers[i]);
            } else if (is_chosen) {
                lose_disk(copies, &cluster->servers[i]);
            }
        }
    }
}

void copies_heal(struct copies *copies)
{
    sim_world_cancel(copies->simulation->world, &copies->move);
    if (heap_holds(&copies->trial_end.node)) {
        sim_world_cancel(copies->simulation->world, &copies->trial_end);
        end_trial(&copies->trial_end);
    }
}

struct copies *copies_new(struct simulation *simulation)
{
    struct copies *copies = arena_new(&simulation->arena, 1, sizeof *copies);
    copies->simulation = simulation;
    copies->trial_end.run = end_trial;
    copies->move.run = move;
    return copies;
}

void copies_free(struct copies *copies)
{
    for (size_t i = 0; i < SERVERS_MAX; i++) {
        sim_image_free(copies->images[i]);
        sim_image_free(copies->originals[i].disk);
        view_done(&copies->originals[i].view);
    }
}
