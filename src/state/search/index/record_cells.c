/* Splits values into terms, and keeps the postings and the sorted numbers equal to the records. */
#include "state/search/index/record.h"

#include "base/amounts.h"
#include "state/search/index/terms.h"
#include "state/search/words.h"
#include "state/types/sorted_set/geo/points.h"

#include <math.h>

enum { CELL_WORK = 300, POSTING_WORK = 400, UNPOSTING_WORK = 1200, NUMBER_WORK = 1500 };

/* ---- making cells ---- */

static bool put_term(struct search_index *index, struct buf *cells, const struct term *term,
                     uint32_t flags)
{
    index_note_work(index, CELL_WORK);
    if (term == NULL || !index_has_room(index, 3 * cells->size)) {
        return false;
    }
    const uint32_t cell = term->id | flags;
    buf_append(cells, &cell, sizeof cell);
    return true;
}

static bool put_tag(struct search_index *index, struct record_scratch *scratch,
                    const struct schema_field *field, struct slice tag)
{
    index_note_work(index, CELL_WORK / 10);
    if (tag.size == 0 && (field->flags & FIELD_INDEXEMPTY) == 0) {
        return true;
    }
    if ((field->flags & FIELD_CASESENSITIVE) == 0) {
        buf_clear(&scratch->word);
        words_lowercase(tag, &scratch->word);
        tag = buf_slice(&scratch->word);
    }
    return put_term(index, &scratch->cells, term_obtain(index, field->number, tag), 0);
}

static bool put_tags(struct search_index *index, struct record_scratch *scratch,
                     const struct schema_field *field, struct slice text)
{
    for (bool has_more = true; has_more;) {
        struct slice tag;
        has_more = tags_take(&text, field->separator, &tag);
        if (!put_tag(index, scratch, field, tag)) {
            return false;
        }
    }
    return true;
}

/* Returns how much one occurrence of a word counts. */
static uint32_t weight_of(const struct schema_field *field)
{
    return (uint32_t)fmin(fmax(field->weight, 1), FREQUENCY_MAX);
}

static bool is_line_break(const uint8_t *at, const uint8_t *end)
{
    while (at < end && (*at == '\n' || *at == '\r')) {
        at++;
    }
    return at == end;
}

static bool put_words(struct search_index *index, struct record_scratch *scratch,
                      const struct schema_field *field, struct slice text)
{
    if (text.size == 0 && (field->flags & FIELD_INDEXEMPTY) != 0) {
        return put_term(index, &scratch->cells, term_obtain(index, SPACE_WORDS, text), 0);
    }
    const uint8_t *previous_end = NULL;
    for (struct slice original; words_next(&text, &scratch->word, &original);) {
        if (analyzer_is_stop_word(index->analyzer, buf_slice(&scratch->word))) {
            index_note_work(index, CELL_WORK / 3);
            continue;
        }
        if (previous_end != NULL && is_line_break(previous_end, original.data)) {
            scratch->joined_length += weight_of(field);
        }
        previous_end = slice_end(original);
        struct term *word = term_obtain(index, SPACE_WORDS, buf_slice(&scratch->word));
        if (!put_term(index, &scratch->cells, word, 0)) {
            return false;
        }
        if (word->size >= STEMMED_SIZE_MIN && (field->flags & FIELD_NOSTEM) == 0) {
            const struct term *stem = term_obtain_stem(index, word, scratch->extraction.language);
            if (stem != word && !put_term(index, &scratch->cells, stem, CELL_IS_STEM)) {
                return false;
            }
        }
    }
    return true;
}

static double number_of(const struct schema_field *field, const struct field_value *value)
{
    if (field->type == FIELD_NUMERIC) {
        return value->number;
    }
    return geo_score_of(&(struct geo_point){value->position.longitude, value->position.latitude});
}

static bool put_run(struct search_index *index, struct record_scratch *scratch,
                    const struct schema_field *field, const struct field_value *value)
{
    struct buf *cells = &scratch->cells;
    uint32_t header[2];
    (void)buf_extend(cells, sizeof header);
    const size_t start = cells->size;
    enum run_kind kind = RUN_TAGS;
    bool fits;
    if (value->is_missing) {
        const uint32_t space = SPACE_MISSING + field->number;
        fits = put_term(index, cells, term_obtain(index, space, slice_of("", 0)), 0);
    } else if (field->type == FIELD_NUMERIC || field->type == FIELD_GEO) {
        const double number = number_of(field, value);
        kind = RUN_NUMBER;
        buf_append(cells, &number, sizeof number);
        fits = index_has_room(index, 3 * cells->size);
    } else if (!index_has_room(index, 2 * value->bytes.size)) { /* It may be one long word. */
        fits = false;
    } else if (field->type == FIELD_TEXT) {
        kind = RUN_WORDS;
        fits = put_words(index, scratch, field, value->bytes);
    } else {
        fits = put_tags(index, scratch, field, value->bytes);
    }
    header[0] = field->number << 16 | kind;
    header[1] = (uint32_t)((cells->size - start) / sizeof(uint32_t));
    memcpy(cells->data + start - sizeof header, header, sizeof header);
    return fits;
}

bool record_make_cells(struct search_index *index, struct record_scratch *scratch)
{
    scratch->joined_length = 0;
    for (size_t i = 0; i < scratch->extraction.count; i++) {
        const struct field_value *value = &scratch->extraction.values[i];
        const struct schema_field *field = &index->schema->fields[value->field];
        /* SORTBY needs the numbers even of a NOINDEX field. */
        const bool has_cells = value->is_missing || field->type == FIELD_NUMERIC ||
                               (field->type != FIELD_VECTOR && (field->flags & FIELD_NOINDEX) == 0);
        if (has_cells && !put_run(index, scratch, field, value)) {
            return false;
        }
    }
    return true;
}

/* ---- posting ---- */

static struct term *term_of(const struct search_index *index, const struct value_run *run, size_t i)
{
    return term_at(index, run->cells[i] & ~CELL_IS_STEM);
}

/* Adds a run to the frequencies of its terms, and returns what it adds to the document's length. */
static uint64_t count_terms(struct search_index *index, const struct value_run *run)
{
    const uint32_t each =
        run->kind == RUN_WORDS ? weight_of(&index->schema->fields[run->field]) : 1;
    uint64_t length = 0;
    for (size_t i = 0; i < run->count; i++) {
        struct term *term = term_of(index, run, i);
        term->frequency = (uint32_t)least(term->frequency + each, FREQUENCY_MAX);
        length += term->space == SPACE_WORDS ? each : 0;
        index_note_work(index, CELL_WORK / 10);
    }
    return length;
}

static bool post_terms(struct search_index *index, struct key_record *record,
                       const struct value_run *run)
{
    for (size_t i = 0; i < run->count && index_has_room(index, 0); i++) {
        struct term *term = term_of(index, run, i);
        if (run->kind == RUN_WORDS && term->frequency > record->frequency_max) {
            record->frequency_max = term->frequency & FREQUENCY_MAX;
        }
        if (term->frequency > 0) {
            term_post(index, term, record->id, run->field);
        }
        index_note_work(index, POSTING_WORK);
    }
    return index_has_room(index, 0);
}

static bool post_number(struct search_index *index, uint32_t id, const struct value_run *run)
{
    struct field_index *field = &index->fields[run->field];
    const uint64_t entry[] = {ordered_of_double(run_number(run)), id};
    sorted_list_add(&field->sorted, 2, entry, &index->memory);
    if (isnan(field->column[id])) {
        field->column[id] = run_number(run);
    } else {
        field->further_values++;
    }
    index->posting_count++;
    index_note_work(index, NUMBER_WORK);
    return index_has_room(index, 0);
}

bool record_post(struct search_index *index, struct key_record *record, uint64_t joined_length)
{
    uint64_t length = 0;
    /* A posting covers all values of its field, so `ahead` counts those first. */
    struct value_run ahead = {0};
    bool has_more = record_next_run(record, &ahead);
    for (struct value_run run = {0}; record_next_run(record, &run);) {
        for (; has_more && ahead.field == run.field; has_more = record_next_run(record, &ahead)) {
            length += ahead.kind == RUN_NUMBER ? 0 : count_terms(index, &ahead);
        }
        if (!(run.kind == RUN_NUMBER ? post_number(index, record->id, &run)
                                     : post_terms(index, record, &run))) {
            return false;
        }
    }
    for (struct value_run run = {0}; record_next_run(record, &run);) {
        for (size_t i = 0; run.kind != RUN_NUMBER && i < run.count; i++) {
            term_of(index, &run, i)->is_counted = false;
            index_note_work(index, CELL_WORK / 10);
        }
    }
    index->lengths[record->id] = (uint32_t)least(length - joined_length, UINT32_MAX);
    index->total_length += index->lengths[record->id];
    return true;
}

static void unpost_number(struct search_index *index, uint32_t id, const struct value_run *run)
{
    struct field_index *field = &index->fields[run->field];
    const uint64_t entry[] = {ordered_of_double(run_number(run)), id};
    sorted_list_remove(&field->sorted, 2, entry, &index->memory);
    field->further_values -= isnan(field->column[id]) ? 1 : 0;
    field->column[id] = NAN;
    index->posting_count--;
    index_note_work(index, NUMBER_WORK);
}

void record_unpost(struct search_index *index, const struct key_record *record)
{
    for (struct value_run run = {0}; record_next_run(record, &run);) {
        if (run.kind == RUN_NUMBER) {
            unpost_number(index, record->id, &run);
            continue;
        }
        for (size_t i = 0; i < run.count; i++) {
            struct term *term = term_of(index, &run, i); /* An earlier cell may have freed it. */
            if (term != NULL) {
                term_unpost(index, term, record->id);
            }
            index_note_work(index, UNPOSTING_WORK);
        }
    }
    index->total_length -= index->lengths[record->id];
}
