/*
 * Serves the reads that search an index. Each is a task on its own fork, so searches interleave
 * with each other, with other reads and with the log. Most end in their first slice.
 *
 *     a read ─► searches_take ─► its index is up to date ─► task ─► reply
 *                    ▲      └──► queued, while the index is built or catches up, or all tasks run
 *                    └───────────────┘
 *
 * A follower that is rebuilding its indexes forwards a search to the leader instead.
 *
 * A later state is as correct for a read as an earlier one, so a queued search keeps its read
 * index.
 */
#ifndef SEARCH_INDEXER_SEARCHES_H
#define SEARCH_INDEXER_SEARCHES_H

#include "cluster/requests/request.h"

enum { SEARCH_TASKS_MAX = 8 };

struct searches {
    /* The first task may use all the memory that a read gets, and the others a small part. */
    struct search_task *tasks[SEARCH_TASKS_MAX];
    size_t active_count;
    int64_t budget;     /* the work that new searches may still do in this turn */
    struct buf queued;  /* records: request.h */
    bool await_backlog; /* A queued search has DELAY_BACKLOG. */
    uint64_t retry_ms;
    struct request_queue large; /* searches that need the memory of the first task */
};

void searches_done(struct searches *searches);

/* Starts or queues a read for which hold_is_needed. Returns false, and does neither, if searches
 * have had their share of this turn. */
bool searches_take(struct kvapp_node *node, const struct request *request, struct slice bytes,
                   const struct command *command);

/* Gives each running search a slice, and passes those that may start now to reads.h. */
void searches_step(struct kvapp_node *node);

/* Returns how many searches wait for their start. */
uint64_t searches_queued(const struct searches *searches);

/* Whether searches_step has nothing to do. */
bool searches_are_idle(const struct kvapp_node *node);

bool searches_are_running(const struct kvapp_node *node);
bool searches_none(const struct kvapp_node *node);
void searches_stop(struct kvapp_node *node);

static inline bool searches_await_backlog(const struct searches *searches)
{
    return searches->await_backlog;
}

#endif
