/*
 * The watches of one client, which share one stream. Like etcd's own client, the watcher trusts the
 * revision in each message header: after losing the stream, a watch resumes after that revision, on
 * any server.
 *
 * One rule therefore checks order, completeness and progress: a message with revision R must
 * contain exactly the model's events from the watch's previous position up to R.
 */
#ifndef SIM_ETCD_WATCHER_H
#define SIM_ETCD_WATCHER_H

#include "sim/etcd/grpc_link.h"
#include "sim/etcd/history.h"

enum { WATCHER_WATCHES = 2 };

struct sim_watch {
    enum { SIM_WATCH_NONE, SIM_WATCH_ASKED, SIM_WATCH_CREATED, SIM_WATCH_CANCELING } state;
    int64_t id;
    struct buf request; /* without id and start; empty: generate a new request */
    int64_t filter;     /* FILTER_PUTS, FILTER_DELETES, or -1 */
    int64_t next;       /* the first revision not yet seen; 0: start when the watch is created */
    int64_t known_revision;     /* the newest seen by any client when the watch was requested */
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

/* Whether every watch exists and has received all events that the model has for it. */
bool watcher_is_up_to_date(const struct watcher *watcher);

#endif
