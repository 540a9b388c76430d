/* A term exists while a document contains it, or it has references. */
#include "search/state/index/terms.h"

#include "base/amounts.h"
#include "base/hash.h"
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

static uint64_t hash_of(const struct search_index *index, uint32_t space, struct slice text)
{
    return hash_bytes_seeded(text.data, text.size, index->seed + space);
}

struct term *term_find(const struct search_index *index, uint32_t space, struct slice text)
{
    struct hash_node *node = hash_table_find(&index->terms.by_hash, hash_of(index, space, text));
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
    if (text.size > 0) {
        memcpy(term->text, text.data, text.size);
    }
    term->id =
        id_table_add(&index->terms, &term->node, hash_of(index, space, text), &index->memory);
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
