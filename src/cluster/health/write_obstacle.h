/*
 * Why the leader cannot commit a client's write. Only the leader can see that, so it tells the
 * followers, whose health checks would otherwise pass while every forwarded write fails.
 */
#ifndef CLUSTER_HEALTH_WRITE_OBSTACLE_H
#define CLUSTER_HEALTH_WRITE_OBSTACLE_H

#include "cluster/interface/health.h"

struct write_obstacle {
    uint64_t look_ms; /* leader: when to look for an obstacle next */
    uint64_t leader;  /* the server that has reported `sentence`, which may be this one */
    uint64_t valid_until_ms;
    char sentence[HEALTH_SENTENCE_SIZE]; /* "": there is no obstacle */
};

/* Leader: sends the obstacle to the followers while there is one, and once more when it is gone. */
void write_obstacle_step(struct kvapp_node *node);

/* Handles the leader's message. Returns 0 or KV_ERR_MALFORMED. */
int write_obstacle_received(struct kvapp_node *node, uint64_t from, struct slice payload);

/* Adds HEALTH_WRITES_BLOCKED, unless another finding of this server names the obstacle. */
void write_obstacle_find(const struct kvapp_node *node, struct health *health);

#endif
