/* Carries out the steps of a scene, each when its condition is met. */
#ifndef SIM_VIEWER_SCENE_PLAYER_H
#define SIM_VIEWER_SCENE_PLAYER_H

#include "sim/viewer/orders.h"
#include "sim/viewer/scenes.h"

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
