#include "state/types/json/comparison.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "state/types/json/document.h"
#include "state/types/json/parser.h"

#include <stdlib.h>

/* In units in the last place, so about 15 digits must agree. A hash of rounded numbers cannot do
 * this, because two neighbors may round differently. */
enum { DISTANCE_MAX = 8 };

struct located_double {
    uint64_t path; /* a hash */
    uint64_t bits;
};

/* If `doubles` is not NULL, the doubles are appended to it instead of being hashed. The recursion
 * ends at PACKED_DEPTH_MAX. */
static uint64_t hash_value(const uint8_t *value, uint64_t path, struct buf *doubles)
{
    if (*value == PACKED_DOUBLE && doubles != NULL) {
        const struct located_double number = {path, get_u64(value + 1)};
        buf_append(doubles, &number, sizeof number);
        return path;
    }
    if (!packed_is_container(value)) {
        return hash_bytes_seeded(value, packed_size(value), path);
    }
    struct document unused = {0};
    struct children children;
    uint64_t sum = *value;
    uint64_t index = 0;
    children_begin(&children, &unused, value, 0);
    for (struct child child; children_next(&children, &child); index++) {
        const struct slice step =
            child.name != NULL ? packed_bytes(child.name) : slice_of(&index, sizeof index);
        sum += hash_value(child.value, hash_bytes_seeded(step.data, step.size, path), doubles);
    }
    return hash_bytes_seeded(&sum, sizeof sum, path);
}

static int compare_paths(const void *first, const void *second)
{
    const struct located_double *a = first;
    const struct located_double *b = second;
    return (a->path > b->path) - (a->path < b->path);
}

static uint64_t hash_text(struct slice text, struct buf *doubles)
{
    struct buf packed = {0};
    const uint64_t hash = parse_json(text, &(struct parsing){0}, &packed)
                              ? hash_value(packed.data, 0, doubles)
                              : hash_bytes_seeded(text.data, text.size, 0);
    buf_done(&packed);
    return hash;
}

uint64_t document_fingerprint(struct slice text)
{
    return hash_text(text, NULL);
}

bool documents_are_close(struct slice first, struct slice second)
{
    struct buf doubles[2] = {0};
    bool are_close = hash_text(first, &doubles[0]) == hash_text(second, &doubles[1]) &&
                     doubles[0].size == doubles[1].size;
    struct located_double *a = (void *)doubles[0].data;
    struct located_double *b = (void *)doubles[1].data;
    const size_t count = doubles[0].size / sizeof *a;
    if (are_close && count > 0) {
        qsort(a, count, sizeof *a, compare_paths);
        qsort(b, count, sizeof *b, compare_paths);
    }
    for (size_t i = 0; are_close && i < count; i++) {
        are_close = larger(a[i].bits, b[i].bits) - least(a[i].bits, b[i].bits) <= DISTANCE_MAX;
    }
    buf_done(&doubles[0]);
    buf_done(&doubles[1]);
    return are_close;
}
