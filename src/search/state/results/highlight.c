/* A fragment is a run of matching words that are near each other. A summary has the fragments with
 * the most distinct words of the query, in the order of the text, with some context. */
#include "search/state/results/highlight.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/pause.h"
#include "base/sorter.h"
#include "base/utf8.h"
#include "search/state/query/request.h"
#include "store/encoding/reply_value.h"

#include <stdlib.h>

enum {
    FRAGMENTS_MAX = 65535,
    FRAGMENT_GAP_MAX = 7,  /* other words between two matches */
    TYPICAL_WORD_SIZE = 6, /* converts LEN to bytes */
    WORD_WORK = 300,
};

struct highlighter {
    struct search *search;
    const struct highlight_options *options;
    unsigned language;
    struct term_pattern *terms;
    size_t term_count;
    size_t term_capacity;
    struct field_set tagged;
    struct field_set summarized;
    const struct schema_field *field; /* the one that is being put */
    struct buf word;
};

struct word_match {
    struct slice word;
    size_t term;
    size_t gap; /* words since the previous match, without stop words */
};

struct fragment {
    size_t begin;
    size_t end;
    size_t other_words;
    uint64_t terms; /* one bit for each, modulo 64 */
};

static struct reader take_fields(struct reader *arguments, struct search_error *error)
{
    return reader_take_word(arguments, "fields") ? option_take_list("FIELDS", arguments, error)
                                                 : (struct reader){0};
}

bool highlight_options_take(struct highlight_options *options, struct slice word,
                            struct reader *arguments, struct search_error *error)
{
    if (slice_is_word(word, "highlight")) {
        if (options->has_tags) {
            search_error_set(error, "HIGHLIGHT may be given only once");
        }
        options->has_tags = true;
        options->tagged_fields = take_fields(arguments, error);
        const bool is_custom = reader_take_word(arguments, "tags");
        options->open =
            is_custom ? option_take_value("TAGS", arguments, error) : slice_of_string("<b>");
        options->close =
            is_custom ? option_take_value("TAGS", arguments, error) : slice_of_string("</b>");
        return true;
    }
    if (!slice_is_word(word, "summarize")) {
        return false;
    }
    if (options->has_summary) {
        search_error_set(error, "SUMMARIZE may be given only once");
    }
    options->has_summary = true;
    options->summarized_fields = take_fields(arguments, error);
    options->fragment_count = 3;
    options->context_words = 20;
    options->separator = slice_of_string("... ");
    for (;;) {
        if (reader_take_word(arguments, "frags")) {
            options->fragment_count =
                (size_t)option_take_integer("FRAGS", 1, FRAGMENTS_MAX, arguments, error);
        } else if (reader_take_word(arguments, "len")) {
            options->context_words =
                (size_t)option_take_integer("LEN", 0, INT32_MAX, arguments, error);
        } else if (reader_take_word(arguments, "separator")) {
            options->separator = option_take_value("SEPARATOR", arguments, error);
        } else {
            return true;
        }
    }
}

/* The parser has limited the depth. */
static void collect_terms(struct highlighter *highlighter, const struct clause *clause)
{
    for (; clause != NULL; clause = clause->next) {
        if (clause->kind == CLAUSE_WORD) {
            highlighter->terms = memory_make_room(highlighter->terms, highlighter->term_count,
                                                  &highlighter->term_capacity, sizeof clause->term);
            highlighter->terms[highlighter->term_count++] = clause->term;
        } else if (clause->kind != CLAUSE_NOT) {
            collect_terms(highlighter, clause->child);
        }
    }
}

static void select_fields(struct search *search, struct reader names, struct field_set *set)
{
    memset(set, names.left == 0 ? 0xff : 0, sizeof *set);
    while (names.left > 0 && search_spend(search, search->schema->field_count)) {
        const struct slice name = reader_sized(&names);
        const struct schema_field *field = schema_field_named(search->schema, name);
        if (field == NULL) {
            search_error_set(&search->error, "Property `%.*s` is not in schema", SLICE_ARGS(name));
        } else {
            field_set_add(set, field->number);
        }
    }
}

struct highlighter *highlighter_new(struct search *search, const struct query *query,
                                    const struct highlight_options *options, unsigned language)
{
    if (!options->has_tags && !options->has_summary) {
        return NULL;
    }
    if ((search->schema->flags & (SCHEMA_NOHL | SCHEMA_NOOFFSETS)) != 0) {
        search_error_set(&search->error,
                         "Cannot use HIGHLIGHT/SUMMARIZE because the index has NOHL or NOOFFSETS");
        return NULL;
    }
    struct highlighter *highlighter = memory_new(1, sizeof *highlighter);
    *highlighter = (struct highlighter){.search = search, .options = options, .language = language};
    if (options->has_tags) {
        select_fields(search, options->tagged_fields, &highlighter->tagged);
    }
    if (options->has_summary) {
        select_fields(search, options->summarized_fields, &highlighter->summarized);
    }
    collect_terms(highlighter, query->root);
    return highlighter;
}

void highlighter_free(struct highlighter *highlighter)
{
    if (highlighter != NULL) {
        free(highlighter->terms);
        buf_done(&highlighter->word);
        free(highlighter);
    }
}

static bool find_term(struct highlighter *highlighter, struct slice word, size_t *ret_term)
{
    struct search *search = highlighter->search;
    const bool is_stemmed =
        word.size >= STEMMED_SIZE_MIN && (highlighter->field->flags & FIELD_NOSTEM) == 0;
    uint8_t room[STEM_SIZE_MAX];
    const struct slice stem =
        is_stemmed ? analyzer_stem(search->analyzer, highlighter->language, word, room) : word;
    for (size_t i = 0; i < highlighter->term_count; i++) {
        const struct term_pattern *term = &highlighter->terms[i];
        uint64_t work = 0;
        const bool matches =
            slice_equal(term->stem, stem) || term_pattern_matches(term, word, &work);
        if (!search_spend(search, work)) {
            return false;
        }
        if (matches) {
            *ret_term = i;
            return true;
        }
    }
    return false;
}

/* Takes the text up to the end of the next matching word. */
static bool take_match(struct highlighter *highlighter, struct slice *text,
                       struct word_match *match)
{
    struct search *search = highlighter->search;
    match->gap = 0;
    while (words_next(text, &highlighter->word, &match->word) &&
           search_spend(search, WORD_WORK + match->word.size)) {
        const struct slice word = buf_slice(&highlighter->word);
        if (!analyzer_is_stop_word(search->analyzer, word)) {
            if (find_term(highlighter, word, &match->term)) {
                return true;
            }
            match->gap++;
        }
    }
    return false;
}

/* Exceeds the room by at most one byte, which is enough for the caller to notice. */
static void append(struct highlighter *highlighter, struct slice text)
{
    struct store *store = highlighter->search->store;
    const size_t left = minus(store->room, store->page.size);
    if (store->page.size <= store->room) {
        pause_point(text.size / PAUSE_COPIED_BYTES);
        buf_append(&store->page, text.data, text.size <= left ? text.size : left + 1);
    }
}

/* Pairs of Chinese or Japanese characters overlap, and then share their tags. */
static void append_tagged(struct highlighter *highlighter, struct slice text)
{
    struct slice rest = text;
    struct word_match match;
    const uint8_t *done = text.data;
    bool has_match = field_set_has(&highlighter->tagged, highlighter->field->number) &&
                     take_match(highlighter, &rest, &match);
    while (has_match) {
        const uint8_t *begin = match.word.data;
        append(highlighter, slice_of(done, (size_t)(begin - done)));
        do {
            done = slice_end(match.word);
            has_match = take_match(highlighter, &rest, &match);
        } while (has_match && match.word.data < done);
        append(highlighter, highlighter->options->open);
        append(highlighter, slice_of(begin, (size_t)(done - begin)));
        append(highlighter, highlighter->options->close);
    }
    append(highlighter, slice_of(done, text.size - (size_t)(done - text.data)));
}

/* The same, but each run of whitespace becomes one space. */
static void append_excerpt(struct highlighter *highlighter, struct slice text)
{
    struct buf *page = &highlighter->search->store->page;
    size_t kept = page->size;
    append_tagged(highlighter, text);
    bool follows_space = false;
    for (size_t at = kept; at < page->size && page->size <= highlighter->search->store->room;
         at++) {
        const bool is_space = ascii_is_space(page->data[at]);
        if (!is_space || !follows_space) {
            page->data[kept++] = is_space ? ' ' : page->data[at];
        }
        follows_space = is_space;
        pause_point(2);
    }
    if (page->size <= highlighter->search->store->room) {
        page->size = kept;
    }
}

static int on_compare_places(const void *a, const void *b, void *)
{
    return ((const struct fragment *)a)->begin < ((const struct fragment *)b)->begin ? -1 : 1;
}

static int on_compare_relevance(const void *a, const void *b, void *context)
{
    const int order = __builtin_popcountll(((const struct fragment *)b)->terms) -
                      __builtin_popcountll(((const struct fragment *)a)->terms);
    return order != 0 ? order : on_compare_places(a, b, context);
}

static void choose_fragments(struct highlighter *highlighter, struct slice text,
                             struct sorter *chosen)
{
    struct sorter best;
    struct fragment fragment = {0};
    sorter_init(&best, sizeof fragment, on_compare_relevance, NULL,
                highlighter->options->fragment_count);
    struct slice rest = text;
    struct word_match match;
    for (bool has_match = take_match(highlighter, &rest, &match); has_match;) {
        fragment = (struct fragment){.begin = (size_t)(match.word.data - text.data)};
        for (match.gap = 0; has_match && match.gap <= FRAGMENT_GAP_MAX;
             has_match = take_match(highlighter, &rest, &match)) {
            fragment.end = (size_t)(slice_end(match.word) - text.data);
            fragment.other_words += match.gap;
            fragment.terms |= UINT64_C(1) << (match.term % 64);
        }
        sorter_add(&best, &fragment);
    }
    sorter_begin(&best);
    for (const void *next = sorter_next(&best); next != NULL; next = sorter_next(&best)) {
        sorter_add(chosen, next);
    }
    sorter_done(&best);
}

/* Moves from `at` toward `limit`, past a word that may be incomplete and the separators after it.
 */
static size_t skip_partial_word(struct slice text, size_t at, size_t limit)
{
    bool has_left_word = false;
    while (at != limit && !(has_left_word && is_word_byte(text.data[at]))) {
        has_left_word = !is_word_byte(text.data[at]);
        at = at < limit ? at + 1 : at - 1;
        pause_point(2);
    }
    return at;
}

/* Returns the fragment with context from between the offsets `first` and `last`. As in Redis, the
 * outermost words of the context are dropped even if they are complete. */
static struct slice add_context(struct slice text, const struct fragment *fragment, size_t words,
                                size_t first, size_t last)
{
    const size_t reach = minus(words, fragment->other_words) / 2 * TYPICAL_WORD_SIZE;
    const size_t begin =
        skip_partial_word(text, larger(first, minus(fragment->begin, reach)), fragment->begin);
    size_t end = fragment->end;
    if (words > fragment->other_words && end <= last) {
        end = skip_partial_word(text, least(last, end + reach), end) + 1;
    }
    return slice_of(text.data + begin, end - begin);
}

/* Cuts after a word, or after a UTF-8 character if even the first word is too long. */
static struct slice truncate_text(struct slice text, size_t size_max)
{
    if (text.size <= size_max) {
        return text;
    }
    size_t size = 0;
    for (size_t at = size_max; at > 0; at--) {
        if (!is_word_byte(text.data[at])) {
            return slice_of(text.data, at);
        }
        if (size == 0 && (text.data[at] & 0xc0) != 0x80) {
            size = at;
        }
        pause_point(2);
    }
    return slice_of(text.data, size);
}

static void append_summary(struct highlighter *highlighter, struct slice text)
{
    const struct highlight_options *options = highlighter->options;
    struct sorter chosen;
    sorter_init(&chosen, sizeof(struct fragment), on_compare_places, NULL, SIZE_MAX);
    choose_fragments(highlighter, text, &chosen);
    sorter_begin(&chosen);
    const struct fragment *next = sorter_next(&chosen);
    if (next == NULL) {
        const size_t words = options->fragment_count * options->context_words + 1;
        append_excerpt(highlighter, truncate_text(text, words * TYPICAL_WORD_SIZE));
    }
    for (size_t first = 0; next != NULL;) {
        const struct fragment fragment = *next;
        next = sorter_next(&chosen);
        const size_t last = next == NULL ? text.size - 1 : next->begin;
        append_excerpt(highlighter,
                       add_context(text, &fragment, options->context_words, first, last));
        append(highlighter, options->separator);
        first = fragment.end;
    }
    sorter_done(&chosen);
}

void highlighter_put(struct highlighter *highlighter, const struct schema_field *field,
                     struct slice text)
{
    struct buf *page = &highlighter->search->store->page;
    reply_put_bytes(page, slice_of_string(""));
    const size_t begin = page->size;
    highlighter->field = field;
    if (field_set_has(&highlighter->summarized, field->number)) {
        append_summary(highlighter, text);
    } else {
        append_tagged(highlighter, text);
    }
    reply_set_count(page, begin - sizeof(uint32_t), page->size - begin);
}
