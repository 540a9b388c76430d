/* The inverted index: words, stems and tags, each with the documents that contain it. */
#ifndef SEARCH_STATE_INDEX_TERMS_H
#define SEARCH_STATE_INDEX_TERMS_H

#include "base/prefetch.h"
#include "search/state/index/index.h"
#include "search/state/index/postings.h"

/* Equal texts in different spaces are different terms. A TAG field's space is its number. */
enum {
    SPACE_WORDS = SCHEMA_FIELDS_MAX,
    SPACE_STEMS,   /* only those that differ from their word */
    SPACE_MISSING, /* plus a field's number: one empty term, for the documents that lack it */
};

STATIC_CHECK(SCHEMA_FIELDS_MAX <= 1 << DETAIL_FIELD_BITS, "a posting has room for its field");

struct term {
    struct hash_node node;
    struct postings postings;
    uint32_t documents;
    uint32_t references; /* words whose `stem` is this term, and the load of a saved index */
    struct term *stem;   /* of a word, in the index's language; NULL: not known yet */
    uint32_t id;
    uint32_t size;
    uint16_t space;
    uint8_t text[];
};

static inline struct slice term_text(const struct term *term)
{
    return slice_of(term->text, term->size);
}

/* Returns NULL if the id is free. */
static inline struct term *term_at(const struct search_index *index, uint32_t id)
{
    return (struct term *)id_table_at(&index->terms, id);
}

uint64_t term_hash(const struct search_index *index, uint32_t space, struct slice text);

/* Returns NULL if there is no such term. */
struct term *term_find(const struct search_index *index, uint32_t space, struct slice text);

/* Finds or creates a term. Returns NULL if the index may not grow. */
struct term *term_obtain(struct search_index *index, uint32_t space, struct slice text);

/* The same for the stem of a word. Returns the word if that is its own stem. */
struct term *term_obtain_stem(struct search_index *index, struct term *word, unsigned language);

/* These two remove the term if nothing uses it any longer. A missing posting is no error. */
void term_unpost(struct search_index *index, struct term *term, uint32_t document);
void term_unref(struct search_index *index, struct term *term);

/* Returns the words, or the tags of a field, as pairs of ordered_of_text and the term's id. */
struct sorted_list *terms_in_order(struct search_index *index, uint32_t space);

/* As sorted_list_free_step, for all terms of a dropped index. */
bool terms_free_step(struct search_index *index, size_t *blocks);

/*
 * ---- queues of postings ----
 *
 * Most words of a document are rare, so their postings are not in the CPU cache. While nobody can
 * query an index, new postings therefore wait in queues, each for a small part of the terms.
 */

struct new_posting {
    uint32_t term;
    uint32_t document;
    uint32_t detail;
};

struct posting_queue {
    struct new_posting *at;
    uint32_t count;
    uint32_t capacity;
};

enum { POSTING_QUEUES = LIMIT(256, 4) };

/* Terms with neighboring ids are also near each other in memory. */
static inline struct posting_queue *posting_queue_of(const struct search_index *index,
                                                     uint32_t term)
{
    return &index->queues[term / LIMIT(64, 1) % POSTING_QUEUES];
}

/* Does nothing if the index has queues already, or is too small to need them. */
void posting_queues_begin(struct search_index *index);

/* Adds the queued postings of a term, and of the terms that share its queue. */
void posting_queues_flush(struct search_index *index, uint32_t term);

/* Flushes and frees one queue. Returns true when the index has none left. */
bool posting_queues_end_step(struct search_index *index);
void posting_queues_drop(struct search_index *index);

/* Only for term_post. */
void posting_queues_bypass(struct search_index *index, struct new_posting posting);

static inline void term_post(struct search_index *index, struct new_posting posting)
{
    struct posting_queue *queue =
        index->queues == NULL ? NULL : posting_queue_of(index, posting.term);
    if (queue != NULL && queue->count < queue->capacity) {
        PREFETCH(queue->at + queue->count + 8, 1);
        queue->at[queue->count++] = posting;
    } else {
        posting_queues_bypass(index, posting);
    }
}

#endif
