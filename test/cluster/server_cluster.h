/* Three whole servers in the simulated world. */
#ifndef TEST_SERVER_CLUSTER_H
#define TEST_SERVER_CLUSTER_H

#include "cluster/node.h"
#include "server/server.h"
#include "sim/world/sim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SERVERS = 3, SECOND_US = 1000 * 1000 };

struct cluster {
    struct sim_world *world;
    struct sim_host *hosts[SERVERS];
    struct io *ios[SERVERS];
    struct kvapp_node *nodes[SERVERS]; /* with the ids 1, 2 and 3, at 10.0.0.1:7000 and so on */
    /* Optional: called before each turn with its server, and afterwards with NULL. */
    void (*on_switch)(struct cluster *cluster, const struct kvapp_node *node);
    /* For the conditions of a test. */
    struct kvapp_node *chosen;
    int status;
};

typedef bool (*condition)(struct cluster *cluster);

/* The servers do nothing before the first run_until. */
void cluster_init(struct cluster *cluster);
void cluster_done(struct cluster *cluster);

/* Runs until the condition is true. Fails if that takes more than a minute. */
void run_until(struct cluster *cluster, condition is_true);

/* Cuts a server off from the others, or connects it again. */
void set_isolated(struct cluster *cluster, size_t server, bool is_isolated);

/* Returns the place of the newest leader that has applied something; SERVERS: there is none. */
size_t leader_of(const struct cluster *cluster);
bool has_leader(struct cluster *cluster);

/* Whether there is a leader that uses the newest feature level. */
bool is_founded(struct cluster *cluster);

/* Whether every server has applied the leader's whole log. */
bool all_have_applied(struct cluster *cluster);

#endif
