/*
 * Logs once that the server is ready, how to connect to it, and where its console is. If that takes
 * longer than an election, logs what the server is waiting for.
 */
#ifndef SERVER_READINESS_H
#define SERVER_READINESS_H

#include <stdint.h>

struct kvapp_node;

enum readiness_state {
    READINESS_STARTING,
    READINESS_NO_MEMBER,
    READINESS_BELOW_FLOOR, /* The feature level is too low: cluster/level.h. */
    READINESS_NO_LEADER,
    READINESS_FOUNDING, /* The cluster has not taken all steps of cluster/founding.h. */
    READINESS_CATCHING_UP,
    READINESS_NO_SHARD,  /* The server's shard serves no keys yet. */
    READINESS_PROTECTED, /* Protected mode denies the server's clients. */
    READINESS_UNHEALTHY,
    READINESS_READY,
};

struct readiness {
    enum readiness_state logged;
    enum readiness_state state;
    uint64_t since_ms; /* when `state` last changed */
    uint64_t check_ms; /* the earliest time of the next check */
};

/* Returns why a rolling restart must halt at this server, with the remedy: a static sentence, or
 * NULL. */
const char *readiness_obstacle(const struct kvapp_node *node);

void readiness_step(struct kvapp_node *node);

#endif
