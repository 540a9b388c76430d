/* The queues grow with the index. The functions are declared in terms.h. */
#include "search/state/index/terms.h"

#include "base/amounts.h"

enum {
    POSTINGS_MIN = LIMIT(100 * 1000, 8), /* of an index with queues */
    QUEUED_MAX = LIMIT(32 * 1024, 3),    /* postings in one queue */
    MEMORY_PARTS = 8,                    /* All queues take at most this part of the index. */
    AHEAD = 8,
    POSTING_WORK = 300,
    QUEUED_WORK = 30,
};

void posting_queues_begin(struct search_index *index)
{
    const size_t size = POSTING_QUEUES * sizeof *index->queues;
    if (index->queues == NULL && index->posting_count >= POSTINGS_MIN) {
        index->queues = memset(counted_resize(NULL, 0, size, &index->memory), 0, size);
    }
}

static inline void add(struct search_index *index, struct new_posting posting)
{
    struct term *term = term_at(index, posting.term);
    if (!postings_append(&term->postings, posting.document, posting.detail)) {
        postings_add(&term->postings, posting.document, posting.detail, &index->memory);
    }
    term->documents++;
}

/* Each step of the way to a posting's place may be a cache miss. */
static inline void prefetch(const struct search_index *index, const struct new_posting *next)
{
    __builtin_prefetch(&term_at(index, next[3 * AHEAD].term)->postings);
    const struct postings *later = &term_at(index, next[2 * AHEAD].term)->postings;
    __builtin_prefetch(postings_blocks(later) + minus(later->block_count, 1));
    const struct postings *soon = &term_at(index, next[AHEAD].term)->postings;
    if (soon->block_count > 0) {
        const struct posting_block *last = postings_blocks(soon) + soon->block_count - 1;
        __builtin_prefetch(last->ids + last->count, 1);
        __builtin_prefetch(posting_details(last) + last->count, 1);
    }
}

static void resize(struct search_index *index, struct posting_queue *queue, uint32_t capacity)
{
    queue->at = counted_resize(queue->at, queue->capacity * sizeof *queue->at,
                               capacity * sizeof *queue->at, &index->memory);
    queue->capacity = capacity;
}

static void flush(struct search_index *index, struct posting_queue *queue)
{
    for (uint32_t i = 0; i < queue->count; i++) {
        if (i + 3 * AHEAD < queue->count) {
            prefetch(index, queue->at + i);
        }
        add(index, queue->at[i]);
    }
    index_note_work(index, (uint64_t)QUEUED_WORK * queue->count);
    queue->count = 0;
}

void posting_queues_flush(struct search_index *index, uint32_t term)
{
    if (index->queues != NULL) {
        flush(index, posting_queue_of(index, term));
    }
}

void posting_queues_bypass(struct search_index *index, struct new_posting posting)
{
    posting_queues_flush(index, posting.term);
    add(index, posting);
    index_note_work(index, POSTING_WORK);
    if (index->queues == NULL) {
        return;
    }
    struct posting_queue *queue = posting_queue_of(index, posting.term);
    const uint64_t capacity =
        least(index->memory / MEMORY_PARTS / POSTING_QUEUES / sizeof posting, QUEUED_MAX);
    if (capacity >= least(2 * (uint64_t)queue->capacity + 1, QUEUED_MAX) &&
        capacity > queue->capacity && index_has_room(index, capacity * sizeof posting)) {
        resize(index, queue, (uint32_t)capacity);
    }
}

bool posting_queues_end_step(struct search_index *index)
{
    for (uint32_t i = 0; index->queues != NULL && i < POSTING_QUEUES; i++) {
        if (index->queues[i].capacity > 0) {
            flush(index, &index->queues[i]);
            resize(index, &index->queues[i], 0);
            return false;
        }
    }
    posting_queues_drop(index);
    return true;
}

void posting_queues_drop(struct search_index *index)
{
    if (index->queues == NULL) {
        return;
    }
    for (size_t i = 0; i < POSTING_QUEUES; i++) {
        resize(index, &index->queues[i], 0);
    }
    index->queues =
        counted_resize(index->queues, POSTING_QUEUES * sizeof *index->queues, 0, &index->memory);
}
