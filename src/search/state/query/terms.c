/* Parses words, phrases and tags, and normalizes them as the index does. */
#include "base/pause.h"
#include "search/state/query/parser.h"
#include "search/state/query/synonym_table.h"

static struct slice to_lowercase(struct query_parser *parser, struct slice text)
{
    buf_clear(&parser->lowercase);
    words_lowercase(text, &parser->lowercase);
    return buf_slice(&parser->lowercase);
}

static void set_term(struct query_parser *parser, struct clause *clause, enum term_form form,
                     struct slice text)
{
    if ((form == TERM_WILDCARD || form == TERM_FUZZY) && text.size > TERM_PATTERN_SIZE_MAX) {
        parser_fail(parser,
                    "A wildcard or fuzzy term exceeds %d bytes; shorten it, or search for a prefix",
                    TERM_PATTERN_SIZE_MAX);
    }
    parser->query->has_patterns |= form != TERM_EXACT;
    clause->term.form = form;
    clause->term.text = arena_copy(&parser->query->arena, text);
}

static struct clause *new_word(struct query_parser *parser, enum term_form form, struct slice text)
{
    struct clause *clause = clause_new(parser, CLAUSE_WORD);
    clause->fields = parser->fields;
    set_term(parser, clause, form, text);
    return clause;
}

/* Whether words are searched in a field that has the flag, or that lacks it. */
static bool searches_field(const struct query_parser *parser, enum field_flag flag, bool has_flag)
{
    pause_point(parser->schema->field_count);
    for (uint32_t i = 0; i < parser->schema->field_count; i++) {
        const struct schema_field *field = &parser->schema->fields[i];
        if (field->type == FIELD_TEXT && field_set_has(parser->fields, i) &&
            ((field->flags & flag) != 0) == has_flag) {
            return true;
        }
    }
    return false;
}

static void fail_empty(struct query_parser *parser)
{
    parser_fail(parser,
                "Use `INDEXEMPTY` in field creation in order to index and query for empty strings");
}

static bool is_dropped(const struct query_parser *parser, struct slice word)
{
    return !parser->options->keeps_stop_words && analyzer_is_stop_word(parser->analyzer, word);
}

/* A text may continue after the last character of a phrase. That character is then part of the pair
 * before it, or else the start of any pair. */
static void open_end(struct query_parser *parser, struct clause_list *words, struct clause *before)
{
    if (words->last == NULL || words_count_ideographs(words->last->term.text) != 1) {
        return;
    }
    if (before != NULL && words_count_ideographs(before->term.text) == 2) {
        before->next = NULL;
        words->last = before;
    } else {
        words->last->term.form = TERM_PREFIX;
        parser->query->has_patterns = true;
    }
}

static struct clause *new_phrase(struct query_parser *parser, struct slice text)
{
    struct clause_list words = {.kind = CLAUSE_AND};
    struct clause *before_last = NULL;
    struct slice original;
    while (!search_has_failed(parser->error) && words_next(&text, &parser->lowercase, &original)) {
        const struct slice word = buf_slice(&parser->lowercase);
        if (!is_dropped(parser, word)) {
            before_last = words.last;
            clause_list_add(&words, new_word(parser, TERM_EXACT, word));
        }
    }
    open_end(parser, &words, before_last);
    struct clause *phrase = clause_list_finish(parser, &words);
    if (phrase == NULL) {
        /* Applications filter by quoted values, so dropping this one would match too much. */
        return clause_new(parser, CLAUSE_NOTHING);
    }
    if (phrase->kind == CLAUSE_AND) {
        phrase->proximity.is_set = true;
        phrase->proximity.in_order = true;
        phrase->proximity.is_phrase = true;
        phrase->proximity.slop = 0;
    }
    return phrase;
}

static struct clause *new_stemmed(struct query_parser *parser, struct slice text)
{
    struct clause *word = new_word(parser, TERM_EXACT, text);
    const struct query_options *options = parser->options;
    if (!options->is_verbatim && searches_field(parser, FIELD_NOSTEM, false)) {
        const unsigned language = query_language(options, parser->schema);
        uint8_t room[STEM_SIZE_MAX];
        word->term.stem = arena_copy(&parser->query->arena,
                                     analyzer_stem(parser->analyzer, language, text, room));
    }
    return word;
}

/* ---- synonyms ---- */

static struct clause *new_synonym(struct query_parser *parser, const struct synonym *synonym)
{
    struct slice rest = synonym->term;
    struct slice word = {0};
    const bool is_one_word = words_next(&rest, &parser->lowercase, &word) && rest.size == 0 &&
                             words_count_ideographs(word) == 0;
    struct clause_list both = {.kind = CLAUSE_AND};
    clause_list_add(&both, is_one_word ? new_stemmed(parser, buf_slice(&parser->lowercase))
                                       : new_phrase(parser, synonym->term));
    if (synonym->revision_min != 0) {
        clause_list_add(&both, clause_new(parser, CLAUSE_SINCE));
        both.last->revision_min = synonym->revision_min;
    }
    return clause_list_finish(parser, &both);
}

/* Returns a clause that also matches the synonyms of a term, which must stay valid. */
static struct clause *with_synonyms(struct query_parser *parser, struct clause *clause,
                                    struct slice term)
{
    const struct synonym_table *table = parser->options->synonyms;
    if (table == NULL || parser->options->is_verbatim) {
        return clause;
    }
    struct clause_list any = {.kind = CLAUSE_OR};
    clause_list_add(&any, clause);
    for (const struct synonym_node *own = NULL;
         (own = synonym_table_next(table, term, own)) != NULL;) {
        for (const struct synonym_node *other = own->next;
             other != own && !search_has_failed(parser->error); other = other->next) {
            clause_list_add(&any, new_synonym(parser, &other->synonym));
        }
    }
    return clause_list_finish(parser, &any);
}

/* ---- terms ---- */

/* Returns NULL for a stop word, unless it is the value of a parameter. */
static struct clause *new_term(struct query_parser *parser, const struct lexeme *token,
                               enum term_form form, struct slice text)
{
    if (form != TERM_EXACT) {
        return new_word(parser, form, text);
    }
    if (token->kind == LEXEME_WORD && is_dropped(parser, text)) {
        return NULL;
    }
    struct clause *word = new_stemmed(parser, text);
    return with_synonyms(parser, word, word->term.text);
}

/* A star applies only to the word next to it. */
static enum term_form form_of_part(enum term_form form, bool is_first, bool is_last)
{
    const bool is_suffix = is_first && (form == TERM_SUFFIX || form == TERM_INFIX);
    const bool is_prefix = is_last && (form == TERM_PREFIX || form == TERM_INFIX);
    return is_suffix && is_prefix ? TERM_INFIX
           : is_suffix            ? TERM_SUFFIX
           : is_prefix            ? TERM_PREFIX
                                  : TERM_EXACT;
}

/* The lexer divides only at ASCII characters. This finds the words within one of its terms. */
static struct clause *split_term(struct query_parser *parser, const struct lexeme *token,
                                 struct slice term)
{
    struct clause_list all = {.kind = CLAUSE_AND};
    struct slice rest = term;
    const uint8_t *run = NULL; /* the start of Chinese or Japanese characters */
    for (struct slice part; !search_has_failed(parser->error) &&
                            words_next_of_term(&rest, &parser->lowercase, &part);) {
        const unsigned ideographs = words_count_ideographs(part);
        run = ideographs > 0 && run == NULL ? part.data : run;
        if (ideographs == 1) {
            const struct slice text = slice_of(run, (size_t)(slice_end(part) - run));
            if (token->kind != LEXEME_WORD || !is_dropped(parser, text)) {
                clause_list_add(&all, with_synonyms(parser, new_phrase(parser, text), text));
            }
            run = NULL;
        } else if (ideographs == 0) {
            const enum term_form form =
                form_of_part(token->form, part.data == term.data, rest.size == 0);
            clause_list_add(&all, new_term(parser, token, form, buf_slice(&parser->lowercase)));
        }
    }
    struct clause *clause = clause_list_finish(parser, &all);
    return clause != NULL || token->kind == LEXEME_WORD ? clause
                                                        : clause_new(parser, CLAUSE_NOTHING);
}

struct clause *query_parse_text(struct query_parser *parser)
{
    const struct lexeme token = parser->lexer.token;
    const struct slice text = parser_take_term(parser);
    if (token.form == TERM_WILDCARD) {
        return new_word(parser, TERM_WILDCARD, to_lowercase(parser, text));
    }
    if (text.size > 0) {
        return token.kind == LEXEME_QUOTED && token.form == TERM_EXACT
                   ? new_phrase(parser, text)
                   : split_term(parser, &token, parser_unescape(parser, text));
    }
    if (token.form == TERM_EXACT && parser->fields != NULL &&
        !searches_field(parser, FIELD_INDEXEMPTY, true)) {
        fail_empty(parser);
    }
    return new_term(parser, &token, token.form, text);
}

struct clause *query_parse_fuzzy(struct query_parser *parser)
{
    unsigned edits = 0;
    while (edits < FUZZY_EDITS_MAX && parser_accept(parser, '%')) {
        edits++;
    }
    const struct slice text = parser_unescape(parser, parser_take_value(parser));
    struct clause *word = new_word(parser, TERM_FUZZY, to_lowercase(parser, text));
    word->term.edits = edits;
    for (unsigned i = 0; i < edits; i++) {
        parser_expect(parser, '%');
    }
    return word;
}

/* ---- tags ---- */

/* Takes a pattern, or several words. Any unescaped whitespace between them becomes one space. */
static struct slice take_tag(struct query_parser *parser)
{
    const enum term_form form = parser->lexer.token.form;
    size_t end = parser->lexer.at;
    const struct slice first = parser_take_term(parser);
    if (form != TERM_EXACT || !parser_sees_value(parser)) {
        return form == TERM_WILDCARD ? first : parser_unescape(parser, first);
    }
    buf_clear(&parser->unescaped);
    query_unescape(first, &parser->unescaped);
    while (parser_sees_value(parser)) {
        if (parser->lexer.token.offset > end) {
            buf_put_u8(&parser->unescaped, ' ');
        }
        end = parser->lexer.at;
        query_unescape(parser_take_term(parser), &parser->unescaped);
    }
    return buf_slice(&parser->unescaped);
}

struct clause *query_parse_tags(struct query_parser *parser, const struct lexeme *name)
{
    const struct schema_field *field = parser_find_indexed(parser, name, FIELD_TAG);
    const unsigned flags = field == NULL ? FIELD_INDEXEMPTY : field->flags;
    struct clause_list tags = {.kind = CLAUSE_OR};
    do {
        if (!parser_sees_term(parser)) {
            parser_fail_syntax(parser);
        }
        const enum term_form form = parser->lexer.token.form;
        const struct slice text = take_tag(parser);
        if (text.size == 0 && (flags & FIELD_INDEXEMPTY) == 0) {
            fail_empty(parser);
        }
        struct clause *tag = clause_on_field(parser, CLAUSE_TAG, field);
        set_term(parser, tag, form,
                 (flags & FIELD_CASESENSITIVE) != 0 ? text : to_lowercase(parser, text));
        clause_list_add(&tags, tag);
    } while (parser_accept(parser, '|'));
    if (!parser_accept(parser, '}')) {
        const struct lexeme *token = &parser->lexer.token;
        parser_fail(parser,
                    "Syntax error at offset %zu near %.*s: expected | or }; quote a tag that has "
                    "punctuation",
                    token->offset, SLICE_ARGS(token->text));
    }
    return clause_list_finish(parser, &tags);
}
