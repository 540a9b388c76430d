/*
 * A complete production server on its own simulated host. Every kind of run starts, kills and stops
 * its servers with these functions, and has its own options, supervisor and checks.
 */
#ifndef SIM_SERVER_H
#define SIM_SERVER_H

#include "cluster/node.h"
#include "sim/checks/server_checks.h"
#include "sim/run.h"

enum { SERVER_RAFT_PORT = 7000 };

struct server {
    struct simulation *simulation;
    char name[32];
    char address[48];
    struct sim_host *host;
    struct io *io;
    struct kvapp_node *node;     /* NULL while the server is down */
    struct sim_event supervisor; /* starts the server */
    bool stopping;               /* the server was asked to stop */
    bool muted;      /* ignore the server's log lines: its process is dead and is being freed */
    bool is_witness; /* the role of its latest process */

    /* The rest belongs to cluster.h. Runs with shards or accidents do not use it. */
    struct cluster *cluster;
    size_t number;        /* 0, 1, ... */
    char join[48];        /* the address for --join */
    uint64_t starts;      /* how often a process was started */
    uint64_t disk_errors; /* the number of injected disk errors when the server started */
    bool supervised;      /* the supervisor restarts the server when it is down */
    bool joins;           /* the server starts with --join instead of --cluster */
    bool founder;         /* the server's directory contains the list of the initial members */
    bool refused;         /* the server refuses to start, because its log is damaged */
    bool retired;         /* the server was removed from the cluster and never starts again */
    /* the disk was wiped after the cluster knew the incarnation of its data directory */
    bool wiped;
    bool runs_on_copy; /* its directory is a copy, and it has not caught up yet: faults/copies.c */
    bool may_be_damaged; /* the disk may fail or rot, which counts against the fault budget */
    bool paused_leading; /* the server was leader when it was paused, and has not run since */
    bool spares_sectors; /* the log survives a power loss that corrupts whole physical sectors */
    bool heard_leader;   /* the server has known a leader since it started */
    bool old;     /* the server starts as the last release, as long as the cluster's feature level
                     allows that */
    bool was_new; /* the server has run the current version */
    bool starts_as_witness;  /* the role of its next process */
    uint64_t damage;         /* sim_disk_damage after its last turn */
    uint64_t last_at_damage; /* its last entry when that number changed */
    struct view view;
    struct view before_wipe; /* what the server had acknowledged before its disk was wiped */
    struct sim_image *disk;  /* the server's unmounted disk; NULL: the disk is mounted */
};

/* Creates the host, with an empty data directory. The caller sets the name and the supervisor. */
void sim_server_init(struct server *server, struct simulation *simulation, const char *ip_address);
/* Kills the process at the end of the run. */
void sim_server_done(struct server *server);

/* A start has two steps. sim_server_boot boots the host and returns the options that all runs
 * share. sim_server_launch creates the process; if that fails, it fails the run and returns false.
 */
void sim_server_boot(struct server *server, struct kvapp_node_options *ret_options);
bool sim_server_launch(struct server *server, const struct kvapp_node_options *options);

/* Kills the process or cuts the machine's power, unless the server is down. */
void sim_server_crash(struct server *server, enum sim_crash crash);
/* Asks the server to stop cleanly, as SIGTERM does. */
void sim_server_stop(struct server *server);
/* Frees the objects of a process that has ended. */
void sim_server_free_process(struct server *server);
/* Leaves only an empty data directory on the disk. The server must be down. */
void sim_server_wipe_disk(struct server *server);

#endif
