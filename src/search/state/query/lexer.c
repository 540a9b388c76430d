/* The longest token wins, so "-7" and "3.5" are single words, but "-a" and "a.b" are not. */
#include "search/state/query/lexer.h"

#include "base/amounts.h"
#include "base/pause.h"
#include "base/utf8.h"
#include "search/state/words.h"

static const bool is_operator[256] = {
    ['"'] = true, ['|'] = true, ['('] = true, [')'] = true, ['{'] = true,
    ['}'] = true, ['['] = true, [']'] = true, [':'] = true, [';'] = true,
    ['-'] = true, ['~'] = true, ['*'] = true, ['%'] = true,
};

static uint8_t byte_at(struct slice text, size_t at)
{
    return at < text.size ? text.data[at] : 0;
}

static bool is_escape(struct slice text, size_t at)
{
    if (byte_at(text, at) != '\\' || at + 1 == text.size) {
        return false;
    }
    return text.data[at + 1] == '_' || !is_word_byte(text.data[at + 1]);
}

void query_unescape(struct slice text, struct buf *out)
{
    pause_point(text.size);
    uint8_t *to = buf_reserve(out, text.size + 1);
    for (size_t at = 0; at < text.size; at++) {
        at += is_escape(text, at);
        *to++ = text.data[at];
    }
    out->size = (size_t)(to - out->data);
}

static bool begins_name(struct slice text, size_t at)
{
    const uint8_t byte = byte_at(text, at);
    return (byte == '@' || byte == '$') &&
           (is_word_byte(byte_at(text, at + 1)) || is_escape(text, at + 1));
}

/* The functions named end_of_* return `at` if no such text begins there. */
static size_t end_of_word(struct slice text, size_t at, bool is_tag)
{
    for (; at < text.size; at++) {
        const uint8_t byte = text.data[at];
        /* An escape before a non-ASCII character stays in the word: words_next_of_term. */
        if (is_word_byte(byte) || (byte == '\\' && byte_at(text, at + 1) >= 0x80)) {
            continue;
        }
        if (is_escape(text, at)) {
            at++;
        } else if (!is_tag || is_operator[byte] || ascii_is_space(byte) || begins_name(text, at)) {
            break;
        }
    }
    return at;
}

static size_t end_of_digits(struct slice text, size_t at)
{
    while (byte_at(text, at) >= '0' && byte_at(text, at) <= '9') {
        at++;
    }
    return at;
}

static size_t end_of_sign(struct slice text, size_t at)
{
    return at + (byte_at(text, at) == '-' || byte_at(text, at) == '+');
}

static size_t end_of_number(struct slice text, size_t at)
{
    const size_t digits = end_of_sign(text, at);
    size_t end = end_of_digits(text, digits);
    if (byte_at(text, end) == '.' && end_of_digits(text, end + 1) > end + 1) {
        end = end_of_digits(text, end + 1);
    }
    if (end == digits) {
        return at;
    }
    if ((byte_at(text, end) | 0x20) != 'e') {
        return end;
    }
    const size_t exponent = end_of_sign(text, end + 1);
    const size_t after = end_of_digits(text, exponent);
    return after > exponent ? after : end;
}

static size_t end_of_quoted(const struct query_lexer *lexer, size_t at)
{
    const uint8_t quote = byte_at(lexer->text, at);
    if (quote != '"' && (quote != '\'' || !lexer->has_single_quotes)) {
        return at;
    }
    for (size_t end = at + 1; end < lexer->text.size; end++) {
        if (lexer->text.data[end] == quote) {
            return end + 1;
        }
        end += lexer->text.data[end] == '\\';
    }
    return at;
}

/* Reads a word, a quoted string or a parameter, with the stars around it. */
static bool read_term(struct query_lexer *lexer)
{
    const struct slice text = lexer->text;
    struct lexeme *token = &lexer->token;
    const uint8_t first = text.data[lexer->at];
    const bool is_suffix = first == '*';
    const bool is_wildcard = first == 'w' && end_of_quoted(lexer, lexer->at + 1) > lexer->at + 1;
    const size_t begin = lexer->at + (is_suffix || is_wildcard);
    size_t end = end_of_quoted(lexer, begin);
    if (end > begin) {
        const struct slice inside = slice_of(text.data + begin + 1, end - begin - 2);
        const bool is_parameter = is_wildcard && inside.size > 1 && inside.data[0] == '$';
        token->kind = is_parameter ? LEXEME_PARAMETER : LEXEME_QUOTED;
        token->text = slice_after(inside, is_parameter);
    } else if (byte_at(text, begin) == '$' && begins_name(text, begin)) {
        end = end_of_word(text, begin + 1, false);
        token->kind = LEXEME_PARAMETER;
        token->text = slice_of(text.data + begin + 1, end - begin - 1);
    } else {
        end = larger(end_of_word(text, begin, lexer->is_in_tags), end_of_number(text, begin));
        if (end == begin) {
            return false;
        }
        token->kind = LEXEME_WORD;
        token->text = slice_of(text.data + begin, end - begin);
    }
    if (is_wildcard) {
        token->form = TERM_WILDCARD;
    } else if (byte_at(text, end) == '*') {
        token->form = is_suffix ? TERM_INFIX : TERM_PREFIX;
        end++;
    } else if (is_suffix) {
        token->form = TERM_SUFFIX;
    }
    lexer->at = end;
    return true;
}

static bool read_operator(struct query_lexer *lexer, bool follows_field)
{
    const struct slice text = lexer->text;
    const uint8_t first = text.data[lexer->at];
    size_t begin = lexer->at;
    size_t end = begin + 1;
    const uint8_t second = byte_at(text, end);
    int kind = first;
    if (is_operator[first]) {
        lexer->is_in_tags = first == '{' || (lexer->is_in_tags && first != '}');
    } else if (begins_name(text, begin)) {
        kind = LEXEME_FIELD;
        end = end_of_word(text, ++begin, false);
    } else if (first == '=' && second == '>') {
        do {
            end++;
        } while (ascii_is_space(byte_at(text, end)));
        if (byte_at(text, end) == '{' || byte_at(text, end) == '[') {
            kind = text.data[end++] == '{' ? LEXEME_ATTRIBUTES : LEXEME_NEAREST;
        }
    } else if (follows_field && (first == '<' || first == '>' ||
                                 ((first == '=' || first == '!') && second == '='))) {
        kind = LEXEME_COMPARISON;
        end += second == '=';
    } else {
        return false;
    }
    lexer->token.kind = kind;
    lexer->token.text = slice_of(text.data + begin, end - begin);
    lexer->at = end;
    return true;
}

void query_lexer_next(struct query_lexer *lexer)
{
    struct lexeme *token = &lexer->token;
    const bool follows_field = token->kind == LEXEME_FIELD;
    token->form = TERM_EXACT;
    for (; lexer->at < lexer->text.size; lexer->at++) {
        pause_point(20);
        token->offset = lexer->at;
        const uint8_t byte = lexer->text.data[lexer->at];
        const bool may_be_term = !is_operator[byte] || byte == '"' || byte == '*' || byte == '-';
        if (byte != ' ' &&
            ((may_be_term && read_term(lexer)) || read_operator(lexer, follows_field))) {
            pause_point(2 * token->text.size);
            return;
        }
    }
    token->kind = LEXEME_END; /* Errors quote the text of the last token. */
}
