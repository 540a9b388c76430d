/*
 * Splits a line of the shell into words.
 *
 *     line  := space* (word (space+ word)*)? space*
 *     word  := bare | "quoted" | 'raw'
 *     bare    any bytes but spaces; the first is not a quote, and later quotes have no meaning
 *     quoted  with the escapes \\ \" \n \r \t \xNN (two hexadecimal digits)
 *     raw     any bytes but '
 *
 * For example, `it's` is one word. A closing quote must be followed by a space or the end of the
 * line.
 *
 * redis-cli's rules differ: a quote may also open inside a word; in double quotes, \a and \b are
 * escapes, and a backslash before any other byte is dropped; in single quotes, \' is a quote.
 */
#ifndef TOOLS_SHELL_SHELL_WORDS_H
#define TOOLS_SHELL_SHELL_WORDS_H

#include "base/bytes.h"
#include "kvapp/err.h"

/* Initialize it with zeros. A zero byte follows each word. */
struct shell_words {
    struct buf bytes;
    struct buf quoted; /* a byte for each word: whether it has quotes */
    struct slice *at;
    size_t count;
    size_t capacity;
};

/* Replaces the words by those of the line. Returns 0, KV_ERR_INVALID, or KV_ERR_INCOMPLETE if a
 * quote is not closed. After an error, `error` has a message for the user, and `words` has the
 * words before the malformed one. */
int shell_words_split(struct shell_words *words, struct slice line, char *error, size_t error_size);

/* The same by redis-cli's rules. */
int shell_words_split_redis(struct shell_words *words, struct slice line, char *error,
                            size_t error_size);

static inline bool shell_words_is_quoted(const struct shell_words *words, size_t index)
{
    return words->quoted.data[index] != 0;
}

bool shell_words_equal(const struct shell_words *a, const struct shell_words *b);

void shell_words_done(struct shell_words *words);

/* Appends the words [first, count) to `out`, with a space between them. */
void shell_words_join(const struct slice *at, size_t first, size_t count, struct buf *out);

#endif
