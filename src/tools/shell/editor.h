/*
 * Reads lines from a terminal with libedit: editing, history and completion.
 *
 * Ctrl-C discards the line. While a command runs, interrupt.h handles Ctrl-C, so SIGINT must be
 * blocked (interrupt_hold) as long as an editor exists.
 */
#ifndef TOOLS_SHELL_EDITOR_H
#define TOOLS_SHELL_EDITOR_H

#include "base/bytes.h"

struct completion;
struct editor;

/* Offers the keys that begin with `prefix`, by completion_offer. */
typedef void offer_keys_fn(void *context, struct slice prefix, struct completion *completion);

/* Keeps the history in the file `history_path`, unless that is NULL or empty, or the file cannot be
 * read or written. Several shells can share it: each line is saved when it is entered. Returns NULL
 * if libedit does not support the terminal. */
struct editor *editor_new(const char *history_path, offer_keys_fn *offer_keys, void *context);

/* `editor` may be NULL. */
void editor_free(struct editor *editor);

enum editor_event {
    EDITOR_LINE,
    EDITOR_CANCELLED, /* Ctrl-C */
    EDITOR_END,       /* Ctrl-D, or the terminal was closed */
};

/* Reads the next line, without its newline. The line is valid until the next call. */
enum editor_event editor_next(struct editor *editor, const char *prompt, struct slice *ret_line);

#endif
