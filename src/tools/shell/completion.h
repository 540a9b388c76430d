/* Tab completion of commands, their subcommands and options, and of keys. */
#ifndef TOOLS_SHELL_COMPLETION_H
#define TOOLS_SHELL_COMPLETION_H

#include "base/bytes.h"

enum { COMPLETIONS_MAX = 128, COMPLETION_SIZE = 256 /* longer keys are not offered */ };

struct completion {
    size_t word_size; /* size of the word before the cursor, without the dashes of an option */
    size_t count;
    char names[COMPLETIONS_MAX][COMPLETION_SIZE]; /* candidates that begin with that word */
    size_t common_size;                           /* size of the candidates' common prefix */
    bool whole;     /* the common part is a complete name, such as "delete" of "delete-if" */
    bool takes_key; /* The word is a key: the caller offers those that begin with it. */
};

/* Completes the last word of `line`, which is the input up to the cursor. */
void completion_find(struct slice line, struct completion *ret_completion);

/* Adds a candidate, if it begins with the word and there is room. */
void completion_offer(struct completion *completion, struct slice word, const char *name);

#endif
