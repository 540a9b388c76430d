/* The index does not record which terms a hit has matched, so they are found in its document. */
#include "search/state/aggregate/step.h"

#include "search/state/words.h"

enum { TERMS_MAX = 100, WORK_WORD = 400 };

struct finder {
    struct aggregation *aggregation;
    struct extraction extraction;
    struct buf word;
    struct buf *terms;
    size_t count;
};

/* Replaces `word` with the next tag of a value. */
static bool next_tag(const struct schema_field *field, struct slice *text, struct buf *word)
{
    if (text->size == 0) {
        return false;
    }
    struct slice tag;
    (void)tags_take(text, field->separator, &tag);
    buf_clear(word);
    if ((field->flags & FIELD_CASESENSITIVE) != 0) {
        buf_append_slice(word, tag);
    } else {
        words_lowercase(tag, word);
    }
    return true;
}

static bool add_word(struct finder *finder)
{
    const struct datum term = datum_string(buf_slice(&finder->word));
    for (struct reader known = reader_of(buf_slice(finder->terms)); known.left > 0;) {
        if (slice_equal(datum_decode(&known).bytes, term.bytes)) {
            return true;
        }
    }
    return finder->count++ >= TERMS_MAX ||
           aggregation_append(finder->aggregation, finder->terms, &term);
}

static bool scan_value(struct finder *finder, const struct term_pattern *pattern,
                       const struct schema_field *field, struct slice text)
{
    struct search *search = finder->aggregation->search;
    const bool is_stemmed = pattern->stem.size > 0 && (field->flags & FIELD_NOSTEM) == 0;
    struct slice original;
    uint8_t room[STEM_SIZE_MAX];
    while (field->type == FIELD_TAG ? next_tag(field, &text, &finder->word)
                                    : words_next(&text, &finder->word, &original)) {
        const struct slice word = buf_slice(&finder->word);
        uint64_t work = WORK_WORD + word.size;
        const bool matches =
            term_pattern_matches(pattern, word, &work) ||
            (is_stemmed &&
             slice_equal(pattern->stem,
                         analyzer_stem(search->analyzer, finder->extraction.language, word, room)));
        if (!search_spend(search, work) || (matches && !add_word(finder))) {
            return false;
        }
    }
    return true;
}

/* QUERY_DEPTH_MAX bounds the recursion. */
static bool scan_clause(struct finder *finder, const struct clause *clause)
{
    struct search *search = finder->aggregation->search;
    for (size_t i = 0; i < finder->extraction.count; i++) {
        const struct field_value *value = &finder->extraction.values[i];
        const struct schema_field *field = &search->schema->fields[value->field];
        const bool is_searched =
            clause->kind == CLAUSE_WORD
                ? field->type == FIELD_TEXT && field_set_has(clause->fields, value->field)
                : clause->kind == CLAUSE_TAG && clause->field == field;
        if (is_searched && !value->is_missing &&
            !scan_value(finder, &clause->term, field, value->bytes)) {
            return false;
        }
    }
    for (const struct clause *child = clause->child; child != NULL; child = child->next) {
        if (clause->kind != CLAUSE_NOT && !scan_clause(finder, child)) {
            return false;
        }
    }
    return search_spend(search, WORK_KEY * (1 + finder->extraction.count));
}

bool matched_terms_find(struct aggregation *aggregation, struct buf *terms)
{
    struct search *search = aggregation->search;
    struct finder finder = {.aggregation = aggregation, .terms = terms};
    const struct slice key = search_hit_key(search, aggregation->hit);
    if (extract_document(&finder.extraction, &search->source, search->schema, key) ==
        EXTRACT_DOCUMENT) {
        (void)scan_clause(&finder, aggregation->query->root);
    }
    extraction_done(&finder.extraction);
    buf_done(&finder.word);
    return !aggregation_has_failed(aggregation);
}
