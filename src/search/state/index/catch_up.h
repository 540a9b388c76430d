/* One run in which indexes read keys. It is for this directory; engine.h has the overview. */
#ifndef SEARCH_STATE_INDEX_CATCH_UP_H
#define SEARCH_STATE_INDEX_CATCH_UP_H

#include "search/state/index/engine.h"
#include "search/state/index/saved_index.h"

/* An index may always take this much, because dropping it would gain nothing. */
enum { INDEX_FREE_MEMORY = 64 * 1024 };

struct catch_up {
    struct search_engine *engine;
    struct store *store;
    uint64_t work_end; /* the value of store->work.spent at which it stops */
    struct reply reply;
    struct source source;
    struct record_scratch scratch;
    /* the limits of the command, which do not apply to indexing */
    struct work_budget work;
    size_t room;
    size_t scratch_max;
};

static inline bool store_is_fork(const struct store *store)
{
    return store->notes != NULL;
}

void catch_up_begin(struct catch_up *run, struct search_engine *engine, struct store *store);
void catch_up_end(struct catch_up *run);

/* The functions below stop between two keys when this much more work is done. */
static inline void catch_up_allow(struct catch_up *run, uint64_t work)
{
    run->work_end = run->store->work.spent + work;
}

static inline bool catch_up_may_continue(const struct catch_up *run)
{
    return run->store->work.spent < run->work_end && !pausing.is_cancelled;
}

/* Puts all keys into the backlog in which the indexes may differ from the store. */
void catch_up_collect(struct search_engine *engine, struct store *store);
void catch_up_backlog(struct catch_up *run);

/* Call it for a key that may differ between a fork and its origin. */
void catch_up_borrow(struct catch_up *run, struct slice key);

/* Reads one key. With `scanned`, which is its item, a saved index may provide the record, or be
 * starved. This and the next functions return the index, or its replacement if it has failed. */
struct search_index *catch_up_key(struct catch_up *run, struct search_index *index,
                                  struct slice key, const struct item *scanned);
struct search_index *catch_up_expired(struct catch_up *run, struct search_index *index);

/* ---- scans ---- */

bool scan_may_proceed(const struct search_engine *engine, const struct search_index *index);
struct search_index *scan_keys(struct catch_up *run, struct search_index *index);

#endif
