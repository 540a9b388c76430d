/*
 * Builds the response to one Range at a fixed revision, in steps of limited work. Between the steps
 * it remembers keys and revisions only, so the map may change.
 *
 *     in the order of keys   WALKING ─────────────────────────────────────► DONE
 *                               └─ at the limit: count the rest ─► by walking on, or CORRECTING
 *     in another order       WALKING ─► SORTING ─► TAKING ─► another pass, or DONE
 *
 * The tree's ranks give the count at the newest revision. For an older revision, that count is
 * corrected by the changes since then, unless walking through the keys is less work.
 */
#ifndef ETCD_STATE_LISTING_H
#define ETCD_STATE_LISTING_H

#include "etcd/state/selection.h"

enum listing_phase {
    LISTING_WALKING,
    LISTING_CORRECTING,
    LISTING_SORTING,
    LISTING_TAKING,
    LISTING_DONE,
};

struct listing {
    const struct range_request *request;
    int64_t revision;
    enum listing_phase phase;
    bool sorts;
    bool only_counts;    /* The walk lists no more keys. */
    struct buf last_key; /* the last key visited; empty: none */
    int64_t count;       /* keys that exist */
    int64_t matches;     /* those of them that pass the filters, as far as the walk has looked */
    int64_t listed;
    uint64_t size; /* bytes of the response so far */
    uint64_t work; /* of all steps so far, in the units of a view */
    struct selection selection;
    /* CORRECTING: the next change, and the revision of the count that is corrected */
    int64_t change_revision;
    uint64_t change_sub;
    int64_t counted_revision;
};

/* `request` must stay valid. `needs_order` is false if only the size of the response is needed. */
void listing_init(struct listing *listing, const struct range_request *request, int64_t revision,
                  bool needs_order);
void listing_done(struct listing *listing);

/* As etcd_range_step, and returns whether the response is complete. The revision must not be
 * compacted. `out` may be NULL. */
bool listing_step(struct listing *listing, const struct keyspace *keyspace, size_t size_max,
                  struct buf *out);

bool range_request_sorts(const struct range_request *request);
bool range_request_filters(const struct range_request *request);

#endif
