/*
 * The servers of a run (server.h), each with the state that the checkers saw last (struct view). A
 * simulated supervisor restarts a server that is down, with two exceptions: a removed server, and
 * the server of a single-node cluster that refuses to start because its log is damaged.
 *
 *     down ──cluster_start──► up ──crash, clean stop, failure─► down
 *                             up ──refuses its damaged log────► refused
 *                             up ──was removed────────────────► retired
 *
 * The initial members create the cluster. The operator (operator.c) adds further servers, which
 * start with --join. Ids are never used again, so a removed server never comes back.
 */
#ifndef SIM_CLUSTER_H
#define SIM_CLUSTER_H

#include "cluster/peers/peers.h"
#include "server/connections/front.h"
#include "server/server.h"
#include "sim/server.h"

enum { SERVERS_MAX = 9 };

/* Whether the server can take part in the cluster. */
static inline bool server_is_sound(const struct server *server)
{
    return !server->refused && !server->wiped && !server->retired && server->disk == NULL;
}

/* Whether the server is in the committed membership. */
bool server_is_member(const struct server *server);

struct cluster {
    struct simulation *simulation;
    size_t first_count; /* the number of initial members */
    size_t count;       /* the number of servers, including those that were added */
    struct server servers[SERVERS_MAX];
    char members[256];        /* --cluster for the initial members */
    char unmounted_list[256]; /* --cluster for servers that start without their disks */
    struct kvapp_timing timing;
    enum kvapp_reads reads; /* --reads of the servers */
    enum kvapp_redis_writes redis_writes;
    bool is_of_old_release; /* Its servers have created their directories without each other. */
    bool steady;            /* no clock ever freezes, as leader leases require */
    uint64_t segment_size;
    uint64_t cache_size;
    uint64_t snapshot_entries;
    uint64_t snapshot_rate;
    uint64_t archive_retention; /* 0: the default */
    struct sim_event look;      /* looks for a leader once a second */
    uint64_t leaderless;        /* consecutive times that `look` has found no leader */
};

struct cluster *cluster_new(struct simulation *simulation);
void cluster_free(struct cluster *cluster);

/* Schedules the first start of every server. */
void cluster_begin(struct cluster *cluster);

/* Adds a server without starting it. Returns NULL if all SERVERS_MAX are in use. */
struct server *cluster_enlist(struct cluster *cluster);

/* Returns the membership of the new cluster, which the caller frees. */
struct raft_membership *cluster_initial(const struct cluster *cluster);

void cluster_start(struct server *server);
/* Starts the server after a delay. */
void cluster_start_later(struct server *server, uint64_t after_us);
/* Kills the process or cuts the machine's power. The server restarts after `down_us`. */
void cluster_crash(struct server *server, enum sim_crash crash, uint64_t down_us);
/* Cuts the machine's power and wipes its disk. */
void cluster_wipe(struct server *server, uint64_t down_us);
/* cluster_unmount kills the process and restarts it with an empty disk and with unmounted_list for
 * --cluster. cluster_mount kills it and restarts it with its own disk. */
void cluster_unmount(struct server *server, uint64_t down_us);
void cluster_mount(struct server *server, uint64_t down_us);
/* Kills the process and restarts it at another address. */
void cluster_move(struct server *server, const char *address, uint64_t down_us);
/* Kills the process and never restarts it. */
void cluster_retire(struct server *server);

/* Runs one turn of the host's server and all checks after it. Returns false if the host is not a
 * server's. */
bool cluster_turn(struct cluster *cluster, const struct sim_host *host);

/* Returns the leader with the highest term that serves clients, or NULL. */
struct server *cluster_leader(struct cluster *cluster);
/* Like cluster_leader, but may also return a witness. */
struct server *cluster_raft_leader(struct cluster *cluster);
uint64_t cluster_election_us(const struct cluster *cluster);

struct server *cluster_draw_server(struct cluster *cluster);

/* Returns how often the servers have started, in total. */
uint64_t cluster_start_count(const struct cluster *cluster);

#endif
