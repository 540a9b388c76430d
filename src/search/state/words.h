/*
 * Splits text into words, lowercases them and finds their stems, for documents and queries alike.
 * The results depend on the versions of two libraries, so a log entry must never use them.
 *
 * Chinese and Japanese have one word for each character: the pair that it begins, or the character
 * alone at the end of a run. So any part of such a text is a phrase of pairs.
 */
#ifndef SEARCH_STATE_WORDS_H
#define SEARCH_STATE_WORDS_H

#include "base/bytes.h"

struct analyzer;
struct schema;

enum {
    LANGUAGE_DEFAULT = 0, /* English */
    STEMMED_SIZE_MIN = 4, /* Shorter words of a document are not stemmed. */
    STEM_SIZE_MAX = 1024,
};

/* Looks a language up in a fixed table, ignoring case. A log entry may use these two. */
bool language_parse(struct slice name, unsigned *ret_language);
const char *language_name(unsigned language);

/* Names the version of everything that decides about words, except for stems. */
const char *words_version(void);

/* Whether a byte is anything but an ASCII separator. */
static inline bool is_word_byte(uint8_t byte)
{
    return (uint8_t)((byte | 0x20) - 'a') < 26 || (uint8_t)(byte - '0') < 10 || byte == '_' ||
           byte >= 0x80;
}

/* Appends the text in lower case. Bytes that are not UTF-8 stay as they are. May pause. */
void words_lowercase(struct slice text, struct buf *out);

/* Takes the next word from `text`, and replaces the content of `word` with it, in lower case and
 * without escapes. `ret_original` is its place in the text, which may overlap that of the next
 * word. Returns false at the end. May pause. */
bool words_next(struct slice *text, struct buf *word, struct slice *ret_original);

/* The same for an unescaped term of a query, which only characters beyond ASCII divide. */
bool words_next_of_term(struct slice *term, struct buf *word, struct slice *ret_original);

/* Returns 2 for a pair of Chinese or Japanese characters, 1 for a single one, and otherwise 0. */
unsigned words_count_ideographs(struct slice word);

/* Takes the next tag from `text`, without the white space around it. A `separator` of 0 takes the
 * whole text unchanged. Returns whether another tag follows, which may be empty. */
bool tags_take(struct slice *text, uint8_t separator, struct slice *ret_tag);

/* An analyzer has the stop words of an index, and its stemmers. */
struct analyzer *analyzer_new(const struct schema *schema);
void analyzer_free(struct analyzer *analyzer);

bool analyzer_is_stop_word(const struct analyzer *analyzer, struct slice word);

/* Returns the stem of a lowercase word, which is in `room` or is the word itself. Tasks share an
 * analyzer, so its own buffer would not survive a pause. */
struct slice analyzer_stem(struct analyzer *analyzer, unsigned language, struct slice word,
                           uint8_t room[STEM_SIZE_MAX]);

#endif
