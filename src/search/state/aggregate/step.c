/* Memory is counted before it is allocated. */
#include "search/state/aggregate/step.h"

#include "base/amounts.h"
#include "base/memory.h"

enum { WORK_APPEND = 20, BLOCK_OVERHEAD = 24 };

bool aggregation_has_failed(const struct aggregation *aggregation)
{
    return search_has_failed(&aggregation->search->error) ||
           aggregation->search->reply->status != 0;
}

void aggregation_add_step(struct aggregation *aggregation, struct row_step *step)
{
    *aggregation->link = step;
    aggregation->link = &step->next;
}

bool aggregation_open_hit(struct aggregation *aggregation)
{
    aggregation->is_open =
        aggregation->is_open || search_open_hit(aggregation->search, aggregation->hit);
    return aggregation->is_open;
}

bool aggregation_reserve(struct aggregation *aggregation, uint64_t size)
{
    if (size > 0 && !search_reserve(aggregation->search, size)) {
        return false;
    }
    aggregation->reserved += size;
    return true;
}

void aggregation_release(struct aggregation *aggregation, uint64_t size)
{
    search_release(aggregation->search, size);
    aggregation->reserved -= size;
}

void *aggregation_allocate(struct aggregation *aggregation, size_t size)
{
    /* An arena aligns sizes, and abandons the rest of a block that is too small. */
    const size_t abandoned = size > aggregation->arena.left ? aggregation->arena.left : 0;
    const bool fits = aggregation_reserve(aggregation, size + sizeof(uint64_t) + abandoned) &&
                      search_spend(aggregation->search, WORK_NEW_BYTE * size);
    return fits ? arena_new(&aggregation->arena, 1, size) : NULL;
}

uint8_t *aggregation_extend(struct aggregation *aggregation, struct buf *buf, size_t size)
{
    if (buf->size + size > INT32_MAX) {
        search_error_set(&aggregation->search->error,
                         "A row of the aggregation is larger than 2 GiB; load fewer fields");
        return NULL;
    }
    if (size >= buf->capacity - buf->size) {
        const size_t capacity = larger(buf->size + size + 1, buf->capacity + buf->capacity / 2);
        if (!aggregation_reserve(aggregation, capacity - buf->capacity + BLOCK_OVERHEAD)) {
            return NULL;
        }
        buf->data = memory_grow(buf->data, capacity);
        buf->capacity = capacity;
    }
    return search_spend(aggregation->search, WORK_APPEND + size) ? buf_extend(buf, size) : NULL;
}

bool aggregation_append(struct aggregation *aggregation, struct buf *buf, const struct datum *datum)
{
    uint8_t *at = aggregation_extend(aggregation, buf, datum_encoded_size(datum));
    if (at != NULL) {
        datum_encode(datum, at);
    }
    return at != NULL;
}
