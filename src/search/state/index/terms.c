/* A term exists while a document contains it, or it has references. */
#include "search/state/index/terms.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/prefetch.h"
#include "search/state/index/saved_index.h"
#include "search/state/words.h"

enum { NEW_TERM_WORK = 2000, STEMMING_WORK = 2000 };

struct sorted_list *terms_in_order(struct search_index *index, uint32_t space)
{
    CHECK(space <= SPACE_WORDS);
    return space == SPACE_WORDS ? &index->words : &index->fields[space].sorted;
}

static size_t size_of(size_t text_size)
{
    return larger(offsetof(struct term, text) + text_size, sizeof(struct term));
}

uint64_t term_hash(const struct search_index *index, uint32_t space, struct slice text)
{
    return hash_bytes_seeded(text.data, text.size, index->seed + space);
}

struct term *term_find(const struct search_index *index, uint32_t space, struct slice text)
{
    struct hash_node *node = hash_table_find(&index->terms.by_hash, term_hash(index, space, text));
    for (; node != NULL; node = hash_node_next(node)) {
        struct term *term = (struct term *)node;
        if (term->space == space && slice_equal(term_text(term), text)) {
            return term;
        }
    }
    return NULL;
}

struct term *term_obtain(struct search_index *index, uint32_t space, struct slice text)
{
    struct term *term = term_find(index, space, text);
    if (term != NULL) { /* Otherwise a common word would stay behind rare ones in its bucket. */
        hash_table_promote(&index->terms.by_hash, &term->node);
        return term;
    }
    if (!index_has_room(index, text.size + id_table_next_growth(&index->terms))) {
        return NULL;
    }
    term = counted_resize(NULL, 0, size_of(text.size), &index->memory);
    *term = (struct term){.size = (uint32_t)text.size, .space = (uint16_t)space};
    slice_copy(term->text, text);
    term->id =
        id_table_add(&index->terms, &term->node, term_hash(index, space, text), &index->memory);
    if (space <= SPACE_WORDS) {
        const uint64_t entry[] = {ordered_of_text(text, 0), term->id};
        sorted_list_add(terms_in_order(index, space), 2, entry, &index->memory);
    }
    index->word_count += space == SPACE_WORDS || space == SPACE_STEMS;
    index_note_work(index, NEW_TERM_WORK);
    return term;
}

struct term *term_obtain_stem(struct search_index *index, struct term *word, unsigned language)
{
    const bool is_default = language == index->schema->language;
    if (is_default && word->stem != NULL) {
        return word->stem;
    }
    index_note_work(index, STEMMING_WORK);
    uint8_t room[STEM_SIZE_MAX];
    const struct slice text = analyzer_stem(index->analyzer, language, term_text(word), room);
    struct term *stem =
        slice_equal(text, term_text(word)) ? word : term_obtain(index, SPACE_STEMS, text);
    if (is_default && stem != NULL) {
        word->stem = stem;
        stem->references += stem != word;
    }
    return stem;
}

static bool is_unused(struct search_index *index, const struct term *term)
{
    posting_queues_flush(index, term->id);
    return term->documents == 0 && term->references == 0;
}

static void remove_if_unused(struct search_index *index, struct term *term)
{
    while (term != NULL && is_unused(index, term)) {
        struct term *stem = term->stem == term ? NULL : term->stem;
        if (term->space <= SPACE_WORDS) {
            const uint64_t entry[] = {ordered_of_text(term_text(term), 0), term->id};
            sorted_list_remove(terms_in_order(index, term->space), 2, entry, &index->memory);
        }
        index->word_count -= term->space == SPACE_WORDS || term->space == SPACE_STEMS;
        id_table_remove(&index->terms, term->id);
        index_save_forget_term(index->save, term->id);
        (void)counted_resize(term, size_of(term->size), 0, &index->memory);
        index_note_work(index, NEW_TERM_WORK);
        if (stem != NULL) {
            stem->references--;
        }
        term = stem;
    }
}

void term_unpost(struct search_index *index, struct term *term, uint32_t document)
{
    posting_queues_flush(index, term->id);
    if (postings_remove(&term->postings, document, &index->memory)) {
        term->documents--;
        index->posting_count--;
        remove_if_unused(index, term);
    }
}

void term_unref(struct search_index *index, struct term *term)
{
    term->references--;
    remove_if_unused(index, term);
}

bool terms_free_step(struct search_index *index, size_t *blocks)
{
    posting_queues_drop(index);
    for (; index->terms.end > 0; index->terms.end--) {
        struct term *term = term_at(index, index->terms.end - 1);
        if (*blocks == 0 ||
            (term != NULL && !postings_free_step(&term->postings, blocks, &index->memory))) {
            return false;
        }
        if (term != NULL) {
            (void)counted_resize(term, size_of(term->size), 0, &index->memory);
        }
        *blocks = minus(*blocks, 1);
    }
    id_table_done(&index->terms, &index->memory);
    return true;
}

/* ---- queues of postings ---- */

/* The queues grow with the index. */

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
    PREFETCH(&term_at(index, next[3 * AHEAD].term)->postings);
    const struct postings *later = &term_at(index, next[2 * AHEAD].term)->postings;
    PREFETCH(postings_blocks(later) + minus(later->block_count, 1));
    const struct postings *soon = &term_at(index, next[AHEAD].term)->postings;
    if (soon->block_count > 0) {
        const struct posting_block *last = postings_blocks(soon) + soon->block_count - 1;
        PREFETCH(last->ids + last->count, 1);
        PREFETCH(posting_details(last) + last->count, 1);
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
