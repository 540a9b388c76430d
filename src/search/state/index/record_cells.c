/* Splits values into terms. See record.h. */
#include "search/state/index/record.h"

#include "search/state/index/terms.h"
#include "search/state/words.h"
#include "types/sorted_set/geo/points.h"

enum { CELL_WORK = 200 };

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

static bool is_line_break(const uint8_t *at, const uint8_t *end)
{
    const bool has_gap = at < end;
    while (at < end && (*at == '\n' || *at == '\r')) {
        at++;
    }
    return has_gap && at == end;
}

static bool put_words(struct search_index *index, struct record_scratch *scratch,
                      const struct schema_field *field, struct slice text)
{
    const uint32_t weight = field_weight(field);
    if (text.size == 0 && (field->flags & FIELD_INDEXEMPTY) != 0) {
        scratch->length += weight;
        return put_term(index, &scratch->cells, term_obtain(index, SPACE_WORDS, text), 0);
    }
    const uint8_t *previous_end = NULL;
    for (struct slice original; words_next(&text, &scratch->word, &original);) {
        if (analyzer_is_stop_word(index->analyzer, buf_slice(&scratch->word))) {
            index_note_work(index, CELL_WORK / 3);
            continue;
        }
        const bool is_joined = previous_end != NULL && is_line_break(previous_end, original.data);
        scratch->length += is_joined ? 0 : weight;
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

static struct exact_number number_of(const struct schema_field *field,
                                     const struct field_value *value)
{
    if (field->type == FIELD_NUMERIC) {
        return value->number;
    }
    const struct geo_point point = {value->position.longitude, value->position.latitude};
    return exact_of_double(geo_score_of(&point));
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
        const struct exact_number number = number_of(field, value);
        kind = double_is_large(number.nearest) ? RUN_NUMBER_WITH_REST : RUN_NUMBER;
        buf_append(cells, &number.nearest, sizeof number.nearest);
        if (kind == RUN_NUMBER_WITH_REST) {
            buf_append(cells, &number.rest, sizeof number.rest);
        }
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

static void copy_run(struct reader *kept, struct buf *cells)
{
    uint32_t header[2];
    memcpy(header, kept->at, sizeof header);
    buf_append_slice(cells, reader_bytes(kept, sizeof header + header[1] * sizeof(uint32_t)));
}

bool record_make_cells(struct search_index *index, struct record_scratch *scratch)
{
    struct reader kept = reader_of(buf_slice(&scratch->kept_words));
    scratch->length = 0;
    for (size_t i = 0; i < scratch->extraction.count; i++) {
        const struct field_value *value = &scratch->extraction.values[i];
        const struct schema_field *field = &index->schema->fields[value->field];
        /* SORTBY needs the numbers even of a NOINDEX field. */
        const bool has_cells = value->is_missing || field->type == FIELD_NUMERIC ||
                               (field->type != FIELD_VECTOR && (field->flags & FIELD_NOINDEX) == 0);
        if (has_cells && scratch->keeps_words && field->type == FIELD_TEXT && !value->is_missing) {
            copy_run(&kept, &scratch->cells);
        } else if (has_cells && !put_run(index, scratch, field, value)) {
            return false;
        }
    }
    return true;
}
