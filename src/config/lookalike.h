/*
 * Characters that are invisible or look like other characters. Web pages, chats and word processors
 * put them into lines that people copy: no-break spaces, zero-width characters, typographic quotes
 * and dashes. No option needs them, so the option parsers skip them or name them in a message.
 */
#ifndef CONFIG_LOOKALIKE_H
#define CONFIG_LOOKALIKE_H

#include "base/bytes.h"

struct lookalike {
    const char *name; /* with its article; NULL: an ordinary character */
    char plain;       /* the space, quote, dash or sign that it resembles; 0: it is invisible */
};

/* Classifies the first character, and returns its size. The text must not be empty. */
size_t lookalike_next(struct slice text, struct lookalike *ret_lookalike);

/* Whether the character looks like a space, or is invisible. */
static inline bool lookalike_is_blank(const struct lookalike *lookalike)
{
    return lookalike->name != NULL && (lookalike->plain == ' ' || lookalike->plain == '\0');
}

/* Trims all kinds of spaces and zero-width characters from both ends. */
struct slice lookalike_trim(struct slice text);

/* Appends the text with lookalike spaces, dashes and letters replaced by ordinary ones, and without
 * zero-width characters. Keeps typographic quotes, which may be intended. */
void lookalike_simplify(struct slice text, struct buf *out);

enum { LOOKALIKE_SENTENCE_SIZE = 160 };

/* Writes a clause about the first lookalike in the text, such as "there is a no-break space behind
 * \"data\"; type the text again". Returns false if there is none. */
bool lookalike_explain(struct slice text, char ret_clause[LOOKALIKE_SENTENCE_SIZE]);

#endif
