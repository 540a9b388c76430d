/*
 * Finds the most frequent names in a long sequence while storing only a few hundred of them, using
 * the Space-Saving algorithm (Metwally, Agrawal and El Abbadi, 2005).
 *
 * A new name gets a free counter, or else the counter of the name that seems to be the rarest. If N
 * is the sum of all weights and C is HEAVY_HITTERS_MAX:
 *
 * - Every name whose total weight exceeds N / C has a counter.
 * - Its counts are never too high, and at most N / C too low, because they omit the occurrences
 *   before the name got its counter.
 */
#ifndef BASE_HEAVY_HITTERS_H
#define BASE_HEAVY_HITTERS_H

#include "base/bytes.h"
#include "base/hash_table.h"
#include "base/heap.h"

enum {
    HEAVY_HITTERS_MAX = 256,
    HEAVY_HITTER_KINDS = 2, /* Each name has two separate counts, such as reads and writes. */
};

struct heavy_hitter {
    struct hash_node hashed;
    struct heap_node ranked; /* its key is `rank`, or less if the name has occurred since */
    uint64_t rank;           /* upper bound on the name's total weight */
    uint64_t counts[HEAVY_HITTER_KINDS]; /* since the name got this counter */
    struct buf name;
};

/* A zeroed struct is empty. */
struct heavy_hitters {
    struct hash_table by_name;
    struct heap by_rank;
    size_t count;
    struct heavy_hitter at[HEAVY_HITTERS_MAX];
};

void heavy_hitters_done(struct heavy_hitters *hitters);

/* Forgets all names. */
void heavy_hitters_clear(struct heavy_hitters *hitters);

/* Adds `weight` to the name's count of this kind. */
void heavy_hitters_add(struct heavy_hitters *hitters, struct slice name, unsigned kind,
                       uint64_t weight);

/* Returns the names with the highest counts, at most `max` and at most HEAVY_HITTERS_MAX. They are
 * sorted by the sum of both counts, highest first, and are valid until the next change. */
size_t heavy_hitters_top(const struct heavy_hitters *hitters, size_t max,
                         const struct heavy_hitter *ret_top[]);

#endif
