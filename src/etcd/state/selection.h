/*
 * Sorts the keys of a Range with limited memory and in small steps. Each pass over the keys selects
 * as many as fit of those that sort directly after the previous pass's:
 *
 *     selection_begin_pass ──► selection_offer, each pair ──► selection_sort_step, until true
 *            ▲                                                         │
 *            └── if `is_cut` ◄── selection_next, until it returns false ┘
 *
 * Pairs with the same sort value come in ascending order of their keys.
 *
 * Sorting a million keys takes seconds this way, but applications sort small ranges, and no request
 * can take memory in proportion to the keyspace.
 */
#ifndef ETCD_STATE_SELECTION_H
#define ETCD_STATE_SELECTION_H

#include "etcd/state/layout.h"
#include "etcd/state/messages.h"

struct candidate;

/* A zeroed struct with the first three fields set is ready for a pass. */
struct selection {
    enum range_target target;
    bool descends;
    size_t size_max; /* memory of the candidates; one is kept even if it is larger */

    uint64_t wanted;
    bool is_cut; /* This pass had more pairs than it could keep. */
    size_t size;
    /* A heap with the last-sorting candidate on top, followed by the candidates already sorted. */
    struct candidate **candidates;
    size_t heap_count;
    size_t count;
    size_t capacity;
    size_t taken;               /* candidates that selection_next has returned */
    struct candidate *previous; /* the last one returned, in any pass; or NULL */
};

/* The pass keeps at most `wanted` pairs, at least 1. */
void selection_begin_pass(struct selection *selection, uint64_t wanted);
void selection_offer(struct selection *selection, const struct pair *pair);

/* Puts one candidate in its place. Returns true when all are sorted. */
bool selection_sort_step(struct selection *selection);

/* Returns the next key, which is valid until the next call. */
bool selection_next(struct selection *selection, struct slice *ret_key);

void selection_done(struct selection *selection);

#endif
