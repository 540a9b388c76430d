/* A term exists while a document contains it, or a word remembers it as its stem. */
#include "state/search/index/terms.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "state/search/words.h"

enum { NEW_TERM_WORK = 2000, STEMMING_WORK = 2000 };

struct sorted_list *terms_in_order(struct search_index *index, uint32_t space)
{
    CHECK(space <= SPACE_WORDS);
    return space == SPACE_WORDS ? &index->words : &index->fields[space].sorted;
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
    if (term != NULL || !index_has_room(index, text.size + id_table_next_growth(&index->terms))) {
        return term;
    }
    term = counted_resize(NULL, 0, sizeof *term + text.size, &index->memory);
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
        stem->words += stem != word;
    }
    return stem;
}

void term_post(struct search_index *index, struct term *term, uint32_t document, uint32_t field)
{
    const uint64_t posting = (uint64_t)document << 32 | field << FREQUENCY_BITS | term->frequency;
    sorted_list_add(&term->postings, 1, &posting, &index->memory);
    term->frequency = 0;
    term->documents += !term->is_counted;
    term->is_counted = true;
    index->posting_count++;
}

static void remove_if_unused(struct search_index *index, struct term *term)
{
    while (term != NULL && term->documents == 0 && term->words == 0) {
        struct term *stem = term->stem == term ? NULL : term->stem;
        if (term->space <= SPACE_WORDS) {
            const uint64_t entry[] = {ordered_of_text(term_text(term), 0), term->id};
            sorted_list_remove(terms_in_order(index, term->space), 2, entry, &index->memory);
        }
        index->word_count -= term->space == SPACE_WORDS || term->space == SPACE_STEMS;
        id_table_remove(&index->terms, term->id);
        (void)counted_resize(term, sizeof *term + term->size, 0, &index->memory);
        index_note_work(index, NEW_TERM_WORK);
        if (stem != NULL) {
            stem->words--;
        }
        term = stem;
    }
}

void term_unpost(struct search_index *index, struct term *term, uint32_t document)
{
    const uint64_t first = (uint64_t)document << 32;
    for (bool is_first = true;; is_first = false) {
        const struct sorted_place place = sorted_list_seek(&term->postings, 1, &first);
        const uint64_t *posting = sorted_list_at(&term->postings, place);
        if (posting == NULL || posting_document(*posting) != document) {
            break;
        }
        sorted_list_remove_at(&term->postings, 1, place, &index->memory);
        term->documents -= is_first;
        index->posting_count--;
    }
    remove_if_unused(index, term);
}

bool terms_free_step(struct search_index *index, size_t *blocks)
{
    for (; index->terms.end > 0; index->terms.end--) {
        struct term *term = term_at(index, index->terms.end - 1);
        if (*blocks == 0 ||
            (term != NULL && !sorted_list_free_step(&term->postings, blocks, &index->memory))) {
            return false;
        }
        if (term != NULL) {
            (void)counted_resize(term, sizeof *term + term->size, 0, &index->memory);
        }
        *blocks = minus(*blocks, 1);
    }
    id_table_done(&index->terms, &index->memory);
    return true;
}
