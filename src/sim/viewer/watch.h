/*
 * A simulated cluster that somebody watches, and whose course they decide.
 *
 * A recipe says everything about a run: its scene or its seed, and the orders that somebody gave at
 * certain times. The same recipe always gives the same run. So there is no way back within a run:
 * whoever wants to go back starts a new one, with the orders up to that time.
 *
 * A run tells its audience what happens, each event as a JSON object:
 *
 *     {"at":US,"kind":"step","server":N,"text":TEXT,"lesson":N or null}    a line of a server's log
 *     {"at":US,"kind":"message","from":N,"to":N,"name":TEXT,"term":N,"arrives":US or null}
 *                                                       from or to 0: a client
 *     {"at":US,"kind":"server","server":N,"state":TEXT,"role":TEXT,...}    sim/viewer/report.c
 *     {"at":US,"kind":"link","from":N,"to":N,"state":"good", "slow" or "cut"}
 *     {"at":US,"kind":"scene" or "own","text":TEXT}     what a person should know now; "own": since
 *                                                       that person has changed the scene
 *     {"at":US,"kind":"order" or "client" or "end","text":TEXT}
 */
#ifndef SIM_VIEWER_WATCH_H
#define SIM_VIEWER_WATCH_H

#include "sim/sim.h"

/* ---- orders: X(NAME, "word in the address") ---- */

#define WATCH_VERBS(X)                                                                             \
    X(WRITE, "write")     /* a client writes a key */                                              \
    X(KILL, "kill")       /* the process ends, as with kill -9 */                                  \
    X(POWER, "power")     /* the machine loses power */                                            \
    X(START, "start")     /* the server starts again */                                            \
    X(PAUSE, "pause")     /* the process stands still */                                           \
    X(RESUME, "resume")   /* and goes on */                                                        \
    X(CUT, "cut")         /* `server` and `other` cannot reach each other */                       \
    X(SLOW, "slow")       /* messages between them take ten times as long */                       \
    X(ISOLATE, "isolate") /* the server reaches no other server */                                 \
    X(MEND, "mend")       /* the links of `server` are good again; 0: all links */                 \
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
    const struct scene *scene; /* sim/viewer/scenes.h; NULL: the run of a seed, with clients and
                                  faults by chance */
    struct watch_order orders[WATCH_ORDERS_MAX]; /* in the order of time */
    size_t order_count;
    uint64_t from_us; /* the audience begins to watch here */
    uint64_t told_us; /* it knows the events up to here already; 0: none */
};

struct watch_audience {
    /* `event` is one line, without its end. */
    void (*tell)(struct watch_audience *audience, struct slice event);
    /* Called when the run has reached the time that the last call returned, and at its beginning.
     * Returns until when it may go on, or WATCH_STOP. May wait. */
    uint64_t (*wait)(struct watch_audience *audience, uint64_t now_us);
};

/* Returns when the run has ended: a check has failed, or the seed's run is over. A scene has no
 * end. */
void watch_run(const struct watch_recipe *recipe, struct watch_audience *audience);

#endif
