/* Executes and reports orders, which are the actions requested by the user or by a scene. */
#ifndef SIM_VIEWER_ORDERS_H
#define SIM_VIEWER_ORDERS_H

#include "sim/cluster.h"
#include "sim/viewer/watch.h"

struct report;

struct orders {
    struct simulation *simulation;
    struct report *report;
    const struct sim_link *calm_link;      /* a link without faults */
    bool is_isolated[SERVERS_MAX];         /* the server reaches no other */
    bool is_cut[SERVERS_MAX][SERVERS_MAX]; /* both directions have the same value */
    bool is_slow[SERVERS_MAX][SERVERS_MAX];
    uint64_t snapshots[SERVERS_MAX]; /* the newest snapshot of each server when it was stopped */
};

/* For a write, `other` is 1 to request a large value. If the order is not possible now, only
 * reports the reason. */
void orders_give(struct orders *orders, enum watch_verb verb, uint32_t server, uint32_t other);

#endif
