/*
 * Writes are numbered in the order of the walk, so each branch is an interval of numbers. They are
 * then sorted by key, and each one is compared only with the following writes that it covers.
 */
#include "etcd/state/txn_writes.h"

#include "base/pause.h"

#include <stdlib.h>

/* Steps of comparing. Old entries depend on this number. */
enum { WORK_MAX = LIMIT(1 << 24, 1 << 8) };

struct write {
    struct span span;
    uint32_t number;
    uint32_t txn; /* index of the innermost Txn that contains the write */
    bool is_put;
};

struct txn {
    uint32_t parent;
    uint32_t failure; /* number of the first write in the branch `failure` */
    uint32_t end;     /* number of the first write after the Txn */
};

static uint32_t count_of(const struct txn_writes *writes)
{
    return (uint32_t)(writes->writes.size / sizeof(struct write));
}

static struct txn *txn_at(const struct txn_writes *writes, uint32_t index)
{
    return (struct txn *)writes->txns.data + index;
}

void txn_writes_done(struct txn_writes *writes)
{
    buf_done(&writes->writes);
    buf_done(&writes->txns);
}

void txn_writes_begin_txn(struct txn_writes *writes)
{
    const struct txn txn = {.parent = writes->current};
    writes->current = (uint32_t)(writes->txns.size / sizeof txn);
    buf_append(&writes->txns, &txn, sizeof txn);
}

void txn_writes_begin_failure(struct txn_writes *writes)
{
    txn_at(writes, writes->current)->failure = count_of(writes);
}

void txn_writes_end_txn(struct txn_writes *writes)
{
    struct txn *txn = txn_at(writes, writes->current);
    txn->end = count_of(writes);
    writes->current = txn->parent;
}

void txn_writes_add(struct txn_writes *writes, struct span span, bool is_put)
{
    const struct write write = {span, count_of(writes), writes->current, is_put};
    buf_append(&writes->writes, &write, sizeof write);
}

/* A delete comes before the puts of its first key. The order is total, so that every server counts
 * the same work. */
static int compare_writes(const void *left, const void *right)
{
    pause_point(PAUSE_COMPARE);
    const struct write *a = left;
    const struct write *b = right;
    const int order = slice_compare(a->span.key, b->span.key);
    if (order != 0) {
        return order;
    }
    return a->is_put != b->is_put ? a->is_put - b->is_put
                                  : (a->number > b->number) - (a->number < b->number);
}

/* Whether the innermost Txn that contains both writes has them in different branches. */
static bool are_exclusive(const struct txn_writes *writes, const struct write *a,
                          const struct write *b, uint64_t *work)
{
    const struct write *earlier = a->number < b->number ? a : b;
    const struct write *later = a->number < b->number ? b : a;
    const struct txn *txn = txn_at(writes, earlier->txn);
    for (; later->number >= txn->end; ++*work) {
        txn = txn_at(writes, txn->parent);
    }
    return earlier->number < txn->failure && later->number >= txn->failure;
}

enum etcd_error txn_writes_check(struct txn_writes *writes)
{
    struct write *all = (struct write *)writes->writes.data;
    const uint32_t count = count_of(writes);
    uint64_t work = 0;
    if (count > 1) {
        qsort(all, count, sizeof *all, compare_writes);
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct span span = all[i].span;
        const uint64_t work_before = work;
        for (uint32_t j = i + 1;
             j < count && etcd_range_has(span.key, span.range_end, all[j].span.key); j++) {
            work++;
            if (all[j].is_put && !are_exclusive(writes, &all[i], &all[j], &work)) {
                return ETCD_ERR_DUPLICATE_KEY;
            }
        }
        pause_point((work - work_before) * PAUSE_COMPARE);
        if (count > ETCD_TXN_WRITES_MAX && work > WORK_MAX) {
            return ETCD_ERR_TOO_MANY_OPERATIONS;
        }
    }
    return ETCD_OK;
}
