/*
 * A scene is the script of a run: a cluster size, and steps that lead to a situation from the Raft
 * paper. Each step waits for a condition, then gives an order and explains it.
 */
#ifndef SIM_VIEWER_SCENES_H
#define SIM_VIEWER_SCENES_H

#include "sim/viewer/watch.h"

enum scene_condition {
    SCENE_AFTER,       /* `delay_ms` after the step before */
    SCENE_LEADS,       /* `delay_ms` after a leader has committed an entry of its term */
    SCENE_TIMED_OUT,   /* at the moment when a server asks for pre-votes */
    SCENE_CANDIDATE,   /* at the moment when a server asks for votes */
    SCENE_COMMITTED,   /* when an entry added since the previous step is committed */
    SCENE_ELECTED,     /* at the moment when a server becomes leader */
    SCENE_SPLIT,       /* `delay_ms` after two servers have become candidates in one term */
    SCENE_UNCOMMITTED, /* at the moment when a majority has an entry that is not committed yet */
};

/* The roles by which a step can refer to servers. Smaller values are plain server numbers. */
enum scene_part {
    SCENE_FIRST = 100, /* the first leader */
    SCENE_SECOND,      /* the other servers, in the order of their numbers */
    SCENE_THIRD,
    SCENE_FOURTH,
    SCENE_FIFTH,
    SCENE_WINNER = 110, /* the first server that a step with SCENE_ELECTED waited for */
    SCENE_WINNER_AGAIN, /* the second one, and so on */
    SCENE_WINNER_LAST,
    SCENE_PARTS_END,
};

struct scene_step {
    enum scene_condition condition;
    uint32_t delay_ms;
    /* The text shown to the user. {1} stands for the server in the role SCENE_FIRST, {a} for
     * SCENE_WINNER, and so on; {*} is the server that has timed out or become a candidate. NULL:
     * the order needs no explanation. */
    const char *text;
    bool only_text; /* there is no order */
    enum watch_verb verb;
    uint32_t server;
    uint32_t other;
};

struct scene {
    const char *name; /* used in URLs and for --scene */
    const char *title;
    const char *question; /* what the scene answers */
    uint64_t seed;
    uint32_t servers;
    const struct scene_step *steps;
    size_t step_count;
    bool has_witness; /* It takes the last of the numbered roles. */
};

const struct scene *scene_find(struct slice name);

/* Appends name, title, question and size of all scenes as a JSON array. */
void scenes_write(struct buf *out);

#endif
