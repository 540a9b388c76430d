/*
 * Searches that cannot be answered in their turn. A search first runs like any other read, which
 * blocks the state. It has no effect, so it can stop and run again:
 *
 *     its index is being built, or the engine is busy ──► parked ──► runs again
 *     it takes more than a few milliseconds ──► queued ──► runs on a fork, on its own fiber
 *
 * While a slow search runs, the server applies entries and serves other reads. The indexes stay at
 * the fork's state, so other searches wait.
 */
#ifndef NODE_SEARCH_WAITING_SEARCHES_H
#define NODE_SEARCH_WAITING_SEARCHES_H

#include "base/pause.h"
#include "node/writes/request_queue.h"

struct fiber;
struct kv;

struct waiting_searches {
    struct buf parked; /* records: request.h */
    uint64_t retry_ms;
    struct request_queue slow;

    /* The slow search that runs: */
    struct kv *fork; /* NULL: there is none, and the last one's fork has been freed */
    bool is_running;
    bool is_cancelled;
    struct fiber *fiber;
    struct pauser pauser;
    struct request request;
    struct buf command;
    size_t room;       /* for its reply */
    uint64_t fresh_ms; /* of the fork, as in struct reads */
    struct reply reply;
};

void waiting_searches_init(struct waiting_searches *searches);
void waiting_searches_done(struct waiting_searches *searches);

/* Takes a read that has set store->awaits_index. Returns false if it has waited too long, so that
 * its error is the reply. */
bool waiting_searches_add(struct kvapp_node *node, const struct request *request,
                          struct slice command);

void waiting_searches_step(struct kvapp_node *node);
bool waiting_searches_none(const struct kvapp_node *node);
void waiting_searches_stop(struct kvapp_node *node);

#endif
