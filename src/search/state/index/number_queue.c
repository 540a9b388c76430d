/* A queue takes numbers until it is first read, and is freed when it is empty. */
#include "search/state/index/number_queue.h"

#include "base/sorter.h"

enum {
    BLOCKS_MIN = LIMIT(64, 1),          /* A shorter list stays in the CPU cache. */
    QUEUED_MAX = LIMIT(1024 * 1024, 8), /* They take memory twice while they are moved. */
    MOVED_MAX = LIMIT(256, 2),          /* in one step */
    MOVE_WORK = 300,
};

struct number_queue {
    struct sorter sorter;
    bool is_read;
    bool has_removed; /* Some of its numbers may be outdated. */
};

static int compare(const void *first, const void *second, void *)
{
    const uint64_t *a = ((const struct number_entry *)first)->at;
    const uint64_t *b = ((const struct number_entry *)second)->at;
    return a[0] != b[0] ? (a[0] > b[0]) - (a[0] < b[0]) : (a[1] > b[1]) - (a[1] < b[1]);
}

bool number_queue_add(struct search_index *index, uint32_t field, struct number_entry entry)
{
    if (field < index->complete_fields || index_has_all_keys(index) ||
        index->fields[field].sorted.block_count < BLOCKS_MIN) {
        return false;
    }
    struct number_queue *queue = index->fields[field].queue;
    if (queue == NULL) {
        queue = counted_resize(NULL, 0, sizeof *queue, &index->memory);
        *queue = (struct number_queue){0};
        sorter_init(&queue->sorter, sizeof entry, compare, NULL, SIZE_MAX);
        index->fields[field].queue = queue;
    }
    if (queue->is_read || queue->sorter.count == QUEUED_MAX) {
        return false;
    }
    sorter_add(&queue->sorter, &entry);
    index->memory += sizeof entry;
    return true;
}

void number_queue_note_removal(struct number_queue *queue)
{
    if (queue != NULL) {
        queue->has_removed = true;
    }
}

static bool is_current(const struct search_index *index, const struct field_index *field,
                       const struct number_entry *entry)
{
    const uint32_t id = (uint32_t)entry->at[1];
    if (id >= index->records.end) {
        return false;
    }
    const struct number_entry current = number_entry_of(field_number_at(field, id), id);
    return compare(entry, &current, NULL) == 0;
}

static void move_some(struct search_index *index, struct field_index *field)
{
    struct number_queue *queue = field->queue;
    if (!queue->is_read) {
        sorter_begin(&queue->sorter);
        queue->is_read = true;
    }
    size_t count = 0;
    for (const struct number_entry *entry;
         count < MOVED_MAX && (entry = sorter_next(&queue->sorter)) != NULL; count++) {
        if (!queue->has_removed || is_current(index, field, entry)) {
            sorted_list_add(&field->sorted, 2, entry->at, &index->memory);
        }
    }
    if (count < MOVED_MAX) {
        number_queue_drop(index, field);
    }
    index_note_work(index, MOVE_WORK * (count + 1));
}

bool number_queues_step(struct search_index *index)
{
    for (size_t i = index->complete_fields; i < index->schema->field_count; i++) {
        const struct number_queue *queue = index->fields[i].queue;
        if (queue != NULL &&
            (queue->is_read || queue->sorter.count == QUEUED_MAX || index_has_all_keys(index))) {
            move_some(index, &index->fields[i]);
            return true;
        }
    }
    return false;
}

void number_queue_drop(struct search_index *index, struct field_index *field)
{
    if (field->queue != NULL) {
        index->memory -= field->queue->sorter.count * sizeof(struct number_entry);
        sorter_done(&field->queue->sorter);
        field->queue = counted_resize(field->queue, sizeof *field->queue, 0, &index->memory);
    }
}
