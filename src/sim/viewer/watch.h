/*
 * A simulated cluster that a user watches and controls.
 *
 * A recipe fully describes a run: its scene or seed, and the user's actions (orders) with their
 * times. The same recipe always produces the same run. A run cannot go backwards; to rewind, start
 * a new run with the orders up to the target time.
 *
 * A run reports each event to its consumer (struct watch_audience) as a JSON object:
 *
 *     {"at":US,"kind":"step","server":N,"text":TEXT,"lesson":N or null}    a line of a server's log
 *     {"at":US,"kind":"message","from":N,"to":N,"name":TEXT,"term":N,"arrives":US or null}
 *                                                       from or to 0: a client
 *     {"at":US,"kind":"server","server":N,"state":TEXT,"role":TEXT,...}    sim/viewer/report.c
 *     {"at":US,"kind":"link","from":N,"to":N,"state":"good", "slow" or "cut"}
 *     {"at":US,"kind":"scene" or "own","text":TEXT}     narration for the user; "own": the user has
 *                                                       changed the scene
 *     {"at":US,"kind":"order" or "client" or "end","text":TEXT}
 */
#ifndef SIM_VIEWER_WATCH_H
#define SIM_VIEWER_WATCH_H

#include "sim/sim.h"

/* ---- orders: X(NAME, "word in the URL") ---- */

#define WATCH_VERBS(X)                                                                             \
    X(WRITE, "write")     /* a client writes a key */                                              \
    X(KILL, "kill")       /* the process is killed, as by kill -9 */                               \
    X(POWER, "power")     /* the machine loses power */                                            \
    X(START, "start")     /* the server starts again */                                            \
    X(PAUSE, "pause")     /* the process is suspended */                                           \
    X(RESUME, "resume")   /* the process continues */                                              \
    X(CUT, "cut")         /* `server` and `other` cannot reach each other */                       \
    X(SLOW, "slow")       /* messages between them take ten times as long */                       \
    X(ISOLATE, "isolate") /* the server reaches no other server */                                 \
    X(MEND, "mend")       /* the links of `server` are restored; 0: all links */                   \
    X(DAMAGE, "damage")   /* a bit of the log flips on the disk of a server that is down */        \
    X(ADD, "add")         /* another server joins the cluster */                                   \
    X(REMOVE, "remove")   /* the server leaves the cluster */                                      \
    X(LEAD, "lead")       /* the leader hands over to the server */

enum watch_verb {
#define WATCH_VERB_ENUM(name, word) WATCH_##name,
    WATCH_VERBS(WATCH_VERB_ENUM)
#undef WATCH_VERB_ENUM
        WATCH_VERB_COUNT
};

/* Returns false if no verb has this name. */
bool watch_verb_find(struct slice word, enum watch_verb *ret_verb);

struct watch_order {
    uint64_t at_us; /* simulated time */
    enum watch_verb verb;
    uint32_t server; /* counts from 1; 0: none */
    uint32_t other;
};

/* ---- a run ---- */

enum { WATCH_ORDERS_MAX = 1000 };

#define WATCH_STOP UINT64_MAX

struct scene;

struct watch_recipe {
    struct simulation_options options; /* without watcher and trace, which watch_run sets */
    const struct scene
        *scene; /* sim/viewer/scenes.h; NULL: a seeded run with random clients and faults */
    struct watch_order orders[WATCH_ORDERS_MAX]; /* sorted by time */
    size_t order_count;
    uint64_t from_us; /* the time at which reporting starts */
    uint64_t told_us; /* the audience already has the events up to this time; 0: none */
};

struct watch_audience {
    /* `event` is one line, without the newline. */
    void (*tell)(struct watch_audience *audience, struct slice event);
    /* Called at the start of the run, and whenever the run reaches the time that the previous call
     * returned. Returns the time up to which the run may advance, or WATCH_STOP. May block. */
    uint64_t (*wait)(struct watch_audience *audience, uint64_t now_us);
};

/* Returns when the run has ended: a check has failed, or the seed's run is over. A scene has no
 * end. */
void watch_run(const struct watch_recipe *recipe, struct watch_audience *audience);

#endif
