/* Splits a query into tokens. Punctuation that has no meaning separates words in text, but is part
 * of the word in a tag list, where dropping it would silently match another tag. */
#ifndef SEARCH_STATE_QUERY_LEXER_H
#define SEARCH_STATE_QUERY_LEXER_H

#include "search/state/query/query.h"

/* The kind of any other token is its only character. */
enum {
    LEXEME_END = 0,
    LEXEME_WORD = 256, /* or number */
    LEXEME_QUOTED,
    LEXEME_PARAMETER,  /* $name */
    LEXEME_FIELD,      /* @name */
    LEXEME_COMPARISON, /* only after a field */
    LEXEME_ATTRIBUTES, /* =>{ */
    LEXEME_NEAREST,    /* =>[ */
};

struct lexeme {
    int kind;
    enum term_form form; /* of a WORD, QUOTED or PARAMETER */
    struct slice text;   /* with escapes, but without quotes, stars, $ and @ */
    size_t offset;
};

struct query_lexer {
    struct slice text;
    size_t at; /* the end of `token` */
    bool has_single_quotes;
    bool is_in_tags;
    struct lexeme token;
};

/* Moves `token` to the next one. May pause. */
void query_lexer_next(struct query_lexer *lexer);

/* Appends the text without the backslashes that escape punctuation or spaces. */
void query_unescape(struct slice text, struct buf *out);

#endif
