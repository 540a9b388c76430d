#include "sim/server.h"

#include "base/assert.h"
#include "server/server.h"

#include <stdio.h>

static const char data_directory[] = "/data";

/* ---- log lines ---- */

/* Counts the rare branches that can be seen only in a server's log lines. */
static void count_branch(struct simulation *simulation, const char *line)
{
    static const struct {
        const char *words;
        enum reached_branch branch;
    } branches[] = {
        {"pre-candidate -> follower", REACHED_PRE_VOTE_YIELDED},
        {"no server won the election", REACHED_SPLIT_VOTE},
        {"leader -> follower: server", REACHED_DEPOSED},
        {"leader -> follower: no quorum", REACHED_QUORUM_LOST},
        {"leader -> follower: the disk has not", REACHED_DISK_LOST},
        {"so that it reconnects", REACHED_SILENT},
        {"keys loaded from the snapshot", REACHED_RESTORED},
        {"a crash left an incomplete write", REACHED_TORN_TAIL},
        {"is no longer retained for node", REACHED_LOG_GIVEN_UP},
        {"the disk is full", REACHED_DISK_FULL},
        {"discarding the old snapshots", REACHED_LOG_DISCARDED},
        {"memory is available again after", REACHED_NO_MEMORY},
        {"log and snapshots were moved to", REACHED_SET_ASIDE},
        {"this server started from a copy", REACHED_COPY_STARTED},
        {"a majority has confirmed node", REACHED_COPY_CONFIRMED},
        {"has recovered its lost entries", REACHED_REPAIRED},
        {"has a different data directory than before", REACHED_WIPED_REFUSED},
        {"still leader: the transfer", REACHED_TRANSFER_FAILED},
        {"a snapshot replaces the held entry", REACHED_HELD_SNAPSHOT},
        {"will not create a new cluster", REACHED_BEGINS_NOTHING},
    };
    for (size_t i = 0; i < sizeof branches / sizeof branches[0]; i++) {
        if (strstr(line, branches[i].words) != NULL) {
            simulation_reached(simulation, branches[i].branch);
            return;
        }
    }
}

static void log_line(void *context, enum kvapp_log_level level, const char *line)
{
    struct server *server = context;
    struct simulation *simulation = server->simulation;
    if (server->muted) {
        return;
    }
    if (level <= KVAPP_LOG_INFO) {
        count_branch(simulation, line);
    }
    SIMULATION_TRACE(simulation, server->name, "%s", line);
}

/* ---- the process ---- */

void sim_server_boot(struct server *server, struct kvapp_node_options *ret_options)
{
    const struct simulation *simulation = server->simulation;
    sim_world_cancel(simulation->world, &server->supervisor);
    sim_host_boot(server->host, &server->io);
    kvapp_node_options_init(ret_options);
    /* Simulated clients have their own hosts, and no password. */
    ret_options->protected_mode = false;
    ret_options->bind = server->address;
    ret_options->witness = server->is_witness;
    ret_options->data_dir = data_directory;
    ret_options->log = log_line;
    ret_options->log_context = server;
    ret_options->log_level =
        trace_wanted(simulation->options->trace, TRACE_DEBUG) ? KVAPP_LOG_DEBUG : KVAPP_LOG_ERROR;
}

bool sim_server_launch(struct server *server, const struct kvapp_node_options *options)
{
    char error[512];
    if (node_new_on(server->io, options, error, sizeof error, &server->node) == 0) {
        return true;
    }
    simulation_fail(server->simulation, "start", "%s cannot be created: %s", server->name, error);
    io_free(server->io);
    server->io = NULL;
    return false;
}

void sim_server_free_process(struct server *server)
{
    server->muted = true;
    kvapp_node_free(server->node);
    server->muted = false;
    io_free(server->io);
    server->node = NULL;
    server->io = NULL;
    server->stopping = false;
    server->paused_leading = false;
}

void sim_server_crash(struct server *server, enum sim_crash crash)
{
    if (server->node != NULL) {
        server->simulation->result->crashes++;
        sim_host_crash(server->host, crash);
        sim_server_free_process(server);
    }
}

void sim_server_stop(struct server *server)
{
    if (server->node != NULL && !server->stopping) {
        server->stopping = true;
        kvapp_node_stop(server->node);
        sim_host_wake(server->host);
    }
}

/* ---- the machine ---- */

void sim_server_wipe_disk(struct server *server)
{
    sim_disk_wipe(server->host);
    CHECK(sim_disk_make_path(server->host, data_directory) == 0);
}

void sim_server_init(struct server *server, struct simulation *simulation, const char *ip_address)
{
    server->simulation = simulation;
    server->host = sim_host_new(simulation->world, ip_address);
    (void)snprintf(server->address, sizeof server->address, "%s:%d", ip_address, SERVER_RAFT_PORT);
    CHECK(sim_disk_make_path(server->host, data_directory) == 0);
}

void sim_server_done(struct server *server)
{
    if (server->node != NULL) {
        sim_host_crash(server->host, SIM_CRASH_KILL);
        sim_server_free_process(server);
    }
}
