/*
 * The inverted index: words, stems and tags, each with the documents that contain it. A posting is
 * one integer, and a document has one for each field in which the term occurs:
 *
 *     document id: 32 bits │ field: 10 bits │ occurrences times the field's weight: 22 bits
 */
#ifndef STATE_SEARCH_INDEX_TERMS_H
#define STATE_SEARCH_INDEX_TERMS_H

#include "state/search/index/index.h"

/* Equal texts in different spaces are different terms. A TAG field's space is its number. */
enum {
    SPACE_WORDS = SCHEMA_FIELDS_MAX,
    SPACE_STEMS,   /* only those that differ from their word */
    SPACE_MISSING, /* plus a field's number: one empty term, for the documents that lack it */
};

enum { FREQUENCY_BITS = 22, FREQUENCY_MAX = (1 << FREQUENCY_BITS) - 1 };

STATIC_CHECK(SCHEMA_FIELDS_MAX <= 1 << (32 - FREQUENCY_BITS), "a posting has room for its field");

struct term {
    struct hash_node node;
    struct sorted_list postings;
    struct term *stem; /* of a word, in the index's language; NULL: not known yet */
    uint32_t id;
    uint32_t documents;
    uint32_t words;     /* other terms whose `stem` is this one */
    uint32_t frequency; /* in the field that is being indexed */
    uint32_t size;
    uint16_t space;
    bool is_counted; /* `documents` includes the document that is being indexed. */
    uint8_t text[];
};

static inline uint32_t posting_document(uint64_t posting)
{
    return (uint32_t)(posting >> 32);
}

static inline uint32_t posting_field(uint64_t posting)
{
    return (uint32_t)posting >> FREQUENCY_BITS;
}

static inline struct slice term_text(const struct term *term)
{
    return slice_of(term->text, term->size);
}

/* Returns NULL if the id is free. */
static inline struct term *term_at(const struct search_index *index, uint32_t id)
{
    return (struct term *)id_table_at(&index->terms, id);
}

/* Returns NULL if there is no such term. */
struct term *term_find(const struct search_index *index, uint32_t space, struct slice text);

/* Finds or creates a term. Returns NULL if the index may not grow. */
struct term *term_obtain(struct search_index *index, uint32_t space, struct slice text);

/* The same for the stem of a word. Returns the word if that is its own stem. */
struct term *term_obtain_stem(struct search_index *index, struct term *word, unsigned language);

/* Turns the term's `frequency` into a posting. */
void term_post(struct search_index *index, struct term *term, uint32_t document, uint32_t field);

/* Removes all postings of a document, and the term if nothing else uses it. */
void term_unpost(struct search_index *index, struct term *term, uint32_t document);

/* Returns the words, or the tags of a field, as pairs of ordered_of_text and the term's id. */
struct sorted_list *terms_in_order(struct search_index *index, uint32_t space);

/* As sorted_list_free_step, for all terms of a dropped index. */
bool terms_free_step(struct search_index *index, size_t *blocks);

#endif
