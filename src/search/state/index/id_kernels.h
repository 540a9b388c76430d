/* The inner loops of text search, for each instruction set. All sets give the same results. */
#ifndef SEARCH_STATE_INDEX_ID_KERNELS_H
#define SEARCH_STATE_INDEX_ID_KERNELS_H

#include <stddef.h>
#include <stdint.h>

enum { ID_KERNEL_SETS_MAX = 2 };

/* Ids in ascending order, and room for the positions of those that another run also has. */
struct id_run {
    const uint32_t *ids;
    size_t count;
    uint32_t *positions;
};

struct id_kernels {
    const char *name;
    /* Sets the positions of the common ids in both runs, and returns their number. `few` must not
     * be the longer run, and both need room for few.count positions. */
    size_t (*intersect)(struct id_run few, struct id_run many);
    /* The same for `few` and the ids from `start` on in a bitmap, whose positions go into `ranks`.
     * The bitmap must cover `few`, which has no id below `start`. */
    size_t (*rank)(struct id_run few, const uint64_t *bitmap, uint32_t start, uint32_t *ranks);
};

/* Lists the sets that this CPU supports, from scalar to fastest, and returns their number. */
size_t id_kernels_supported(const struct id_kernels *ret_sets[ID_KERNEL_SETS_MAX]);

const struct id_kernels *id_kernels_fastest(void);

/* Returns the first position from `from` on whose id is not less than `id`. */
static inline size_t id_run_seek(const uint32_t *ids, size_t count, size_t from, uint32_t id)
{
    size_t step = 1;
    for (; from + step <= count && ids[from + step - 1] < id; step *= 2) {
        from += step;
    }
    for (step /= 2; step > 0; step /= 2) {
        from += from + step <= count && ids[from + step - 1] < id ? step : 0;
    }
    return from;
}

#endif
