/* Carries out the steps of a scene, each when its condition is met. */
#ifndef SIM_VIEWER_SCENE_PLAYER_H
#define SIM_VIEWER_SCENE_PLAYER_H

#include "sim/cluster.h"
#include "sim/viewer/scenes.h"
#include "sim/viewer/watch.h"

struct report;

/* ---- orders.c ---- */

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

/* ---- scene_player.c ---- */

struct scene_player {
    const struct scene *scene;
    size_t step;           /* the next one */
    uint64_t step_us;      /* when the last step was carried out */
    uint64_t condition_us; /* when the condition of the next step was met; 0: not yet */
    uint64_t leader_term;  /* of the last leader that a step has waited for */
    uint64_t uncommitted;  /* report_uncommitted at the last step */
    uint32_t parts[SCENE_PARTS_END - SCENE_FIRST]; /* the server in each role; 0: not known yet */
    uint32_t winners;
    uint64_t log_count; /* of the leader, at the last step */
    uint32_t noticed;   /* the server that has timed out or become candidate */
};

/* Call it after each turn. */
void scene_play(struct scene_player *player, struct orders *orders);

#endif
