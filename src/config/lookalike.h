/*
 * Characters that look like others, or like nothing. Web pages, chats and word processors put them
 * into lines that people copy: no-break spaces, characters of no width, typographic quotes and
 * dashes. No option needs them, so the readers of options skip them or name them in a message.
 */
#ifndef CONFIG_LOOKALIKE_H
#define CONFIG_LOOKALIKE_H

#include "base/bytes.h"

struct lookalike {
    const char *name; /* with its article; NULL: an ordinary character */
    char plain;       /* what it looks like: a blank, quote, dash or sign; 0: nothing */
};

/* Returns the size of the first character, and what it is. The text may not be empty. */
size_t lookalike_next(struct slice text, struct lookalike *ret_lookalike);

/* Whether the character looks like a blank, or like nothing. */
static inline bool lookalike_is_blank(const struct lookalike *lookalike)
{
    return lookalike->name != NULL && (lookalike->plain == ' ' || lookalike->plain == '\0');
}

/* Removes blanks of every kind, and characters of no width, from both ends. */
struct slice lookalike_trim(struct slice text);

/* Appends the text with ordinary blanks, dashes and letters, and without characters of no width.
 * Typographic quotes stay, since they may be a part of the text. */
void lookalike_simplify(struct slice text, struct buf *out);

enum { LOOKALIKE_SENTENCE_SIZE = 160 };

/* Writes a clause about the first lookalike in the text, such as "there is a no-break space behind
 * \"data\"; type the text again". Returns false if there is none. */
bool lookalike_explain(struct slice text, char ret_clause[LOOKALIKE_SENTENCE_SIZE]);

#endif
