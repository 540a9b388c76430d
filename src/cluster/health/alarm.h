/* Warnings about persistent problems that need an operator: alarm.c. */
#ifndef CLUSTER_HEALTH_ALARM_H
#define CLUSTER_HEALTH_ALARM_H

#include "base/limits.h"

#include <stdint.h>

struct kvapp_node;

struct alarm {
    uint64_t id;       /* the member that the alarm is about; 0: none */
    uint64_t since_ms; /* when the condition was first seen */
    uint64_t next_ms;  /* when to log the warning next */
    bool is_logged;    /* The warning was logged, so its end is logged, too. */
};

struct alarms {
    bool openness_checked; /* The startup security check has run. */
    uint64_t look_ms;      /* when to check all conditions next */
    struct alarm leaderless;
    struct alarm audit;     /* The audit log cannot be written. */
    uint64_t audit_missing; /* missing audit lines that the server log has reported */
    struct alarm clock;     /* leader: cluster time is ahead of the servers' clocks */
    struct alarm protections;
    uint64_t protections_hash; /* of the differences that this alarm is about; 0: there are none */
    /* leader: unreachable members, in the order of the membership */
    struct alarm silent[MEMBERS_MAX];
};

void alarm_step(struct kvapp_node *node);

#endif
