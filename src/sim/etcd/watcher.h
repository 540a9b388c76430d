/*
 * The watches of one client, on one stream. Like etcd's own client, it believes the header of each
 * message: after a lost stream, a watch resumes behind that revision, at whatever server.
 *
 * So one rule checks order, completeness and progress: a message with the revision R has exactly
 * the model's events from where the watch stood up to R.
 */
#ifndef SIM_ETCD_WATCHER_H
#define SIM_ETCD_WATCHER_H

#include "sim/etcd/grpc_link.h"
#include "sim/etcd/history.h"

enum { WATCHER_WATCHES = 2 };

struct sim_watch {
    enum { SIM_WATCH_NONE, SIM_WATCH_ASKED, SIM_WATCH_CREATED, SIM_WATCH_CANCELING } state;
    int64_t id;
    struct buf request; /* without id and start; empty: the next one is drawn */
    int64_t filter;     /* FILTER_PUTS, FILTER_DELETES, or -1 */
    int64_t next; /* the first revision that it has not seen; 0: it begins when it is created */
    int64_t known_revision;     /* the newest that a client had seen when the watch was asked for */
    const struct server *where; /* the server that has last sent it events */
};

struct watcher {
    struct etcd_history *history;
    struct grpc_link *link;
    struct grpc_call call;
    struct sim_watch watches[WATCHER_WATCHES];
    int64_t last_id;
};

void watcher_init(struct watcher *watcher, struct etcd_history *history, struct grpc_link *link);
void watcher_done(struct watcher *watcher);

/* Creates or resumes the watches that the server does not have. With `may_change`, it sometimes
 * cancels one, or asks for progress. */
void watcher_step(struct watcher *watcher, bool may_change);

/* Whether each watch exists, and has got all events that the model has for it. */
bool watcher_is_up_to_date(const struct watcher *watcher);

#endif
