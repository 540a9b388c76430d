/*
 * Measures how long writes take on the leader, and where that time goes, for the pages /metrics and
 * /cluster.
 *
 *     first request submitted ──queue──► proposed ──disk──► durable on this server
 *                                           │
 *                                           └──replication──► committed ──apply──► applied
 *
 * Batches pass through each phase in order, so one queue holds all batches in flight, with a cursor
 * for each phase. Nothing else depends on these measurements. When the term ends, the batches in
 * flight are dropped, because another leader may replace their entries.
 */
#ifndef CLUSTER_WRITES_WRITE_PHASES_H
#define CLUSTER_WRITES_WRITE_PHASES_H

#include "base/bytes.h"
#include "base/histogram.h"
#include "cluster/interface/view.h"

struct kvapp_node;
struct timeline;

/* An acknowledgement from a server that has stored the log up to `index`. */
struct acknowledgement {
    uint64_t server;
    uint64_t index;
    uint64_t at_us;
};

enum { ACKNOWLEDGEMENTS = 64 /* a power of two; older ones are forgotten */ };

struct write_phases {
    struct histogram *durations[WRITE_PHASES]; /* in microseconds; NULL until there is one */
    struct histogram *entries;                 /* of each batch */
    struct histogram *writes; /* of each entry: the time of all phases of its batch */

    uint64_t term;      /* in which the batches were proposed */
    struct buf batches; /* struct write_batch, those under way */
    size_t
        passed[WRITE_PHASES]; /* offsets in `batches` of the first batch in each phase but QUEUE */
    struct acknowledgement acknowledged[ACKNOWLEDGEMENTS]; /* a ring */
    uint64_t acknowledged_count;
};

void write_phases_done(struct write_phases *phases);

/* A batch was proposed. Its entries are the last ones of the log. `submitted_us` is when its first
 * request was submitted. */
void write_phases_proposed(struct kvapp_node *node, uint64_t submitted_us, uint64_t entry_count);

/* Call it once a turn, when committed entries have been applied. */
void write_phases_step(struct kvapp_node *node);

/* Records an acknowledgement. Inline because it runs for every write. */
static inline void write_phases_acknowledged(struct write_phases *phases,
                                             struct acknowledgement answer)
{
    phases->acknowledged[phases->acknowledged_count++ % ACKNOWLEDGEMENTS] = answer;
}

struct view_stats;
void write_phases_put_stats(const struct write_phases *phases, struct view_stats *stats);

#endif
