/*
 * How a suggestion dictionary is stored. Each suggestion is one element of the collection:
 *
 *     key      folded text │ 0 │ text
 *     value    score f32 │ number of characters u8 │ payload
 *
 * So the suggestions with a prefix are adjacent, whatever their case, and texts that differ only in
 * case remain separate suggestions. A large dictionary also has an index in `members`: summaries.h.
 */
#ifndef SEARCH_STATE_SUGGESTIONS_SUGGESTIONS_H
#define SEARCH_STATE_SUGGESTIONS_SUGGESTIONS_H

#include "base/double_bits.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "store/values/collection.h"

/* ---- case folding ---- */

/*
 * The case folding of suggestions. Folded texts are stored, so the table must never change, and
 * cannot come from a library whose version differs between servers.
 */

/*
 * Writes the folded text, which needs up to UTF8_SIZE_MAX bytes per character, and returns its
 * size. A NUL or a byte that is not valid UTF-8 counts as one character and becomes a surrogate.
 * So the result has neither the byte 0 nor 255, and the first byte of a character gives its size.
 */
size_t case_fold_text(struct slice text, uint8_t *out);

/* Returns the number of characters, as case_fold_text counts them. */
size_t case_fold_length(struct slice text);

/* Returns the size of the character of a folded text that begins with this byte. */
static inline size_t folded_character_size(uint8_t first)
{
    return first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
}

/* ---- suggestions ---- */

enum {
    /* Redis ignores longer texts, so a rollback would lose them. */
    SUGGESTION_LENGTH_MAX = LIMIT(255, 63), /* characters */
    SUGGESTION_SIZE_MAX = LIMIT(512, 96),   /* bytes */
    SUGGESTION_KEY_SIZE_MAX = UTF8_SIZE_MAX * SUGGESTION_LENGTH_MAX + 1 + SUGGESTION_SIZE_MAX,
    SUGGESTION_SCORE_SIZE = 4,
    SUGGESTION_HEADER_SIZE = SUGGESTION_SCORE_SIZE + 1, /* of a value, before the payload */
};

/* The slices are borrowed. */
struct suggestion {
    struct slice text;
    float score;
    struct slice payload; /* empty: none */
};

/* Whether a text or prefix is within both limits. */
bool suggestion_text_fits(struct slice text);

/* Rounds a score to single precision, as in Redis. NaN and -0 become 0. */
float suggestion_score(double score);

static inline float suggestion_get_score(const uint8_t bytes[SUGGESTION_SCORE_SIZE])
{
    const uint32_t bits = get_u32(bytes);
    return float_from_bits(bits);
}

static inline void suggestion_put_score(uint8_t bytes[SUGGESTION_SCORE_SIZE], float score)
{
    put_u32(bytes, float_to_bits(score));
}

/* Whether the bytes encode a result of suggestion_score. */
bool suggestion_score_is_valid(struct slice bytes);

struct suggestion suggestion_decode(const struct element *element);

/* The next three take a text that fits. */

/* Returns false if the dictionary lacks the text. The result is valid until the next write. */
bool suggestions_get(const struct collection *dictionary, struct slice text,
                     struct suggestion *ret_suggestion);

/* Adds or replaces a suggestion, whose text is not empty. Its slices may belong to the dictionary.
 * Adds the number of peaks that it has read to `*reads`. */
void suggestions_put(struct collection *dictionary, const struct suggestion *suggestion,
                     uint64_t *reads);

/* Removes a suggestion that exists. Counts as suggestions_put does. */
void suggestions_remove(struct collection *dictionary, struct slice text, uint64_t *reads);

/* Appends a loaded element. Returns false if it is damaged. */
bool suggestions_append(struct collection *dictionary, const struct element *element);

#endif
