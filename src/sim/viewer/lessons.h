/*
 * Lessons explain Raft's decisions. Each trace event of src/raft has a sentence for readers who are
 * learning Raft, the relevant section of the paper or thesis, and the function that makes the
 * decision.
 */
#ifndef SIM_VIEWER_LESSONS_H
#define SIM_VIEWER_LESSONS_H

#include "base/bytes.h"

struct lesson {
    const char *pattern; /* of the trace event's text; an asterisk stands for anything */
    const char *section; /* "§5.2" is in the paper (extended version), "thesis 3.10" in Ongaro's */
    const char *function;
    const char *file;
    const char *sentence;
    /* If another event occurs at the same time, that event is more informative. */
    bool is_minor;
};

/* Returns the lesson for a trace event, or NULL. *ret_number is its index in the table. */
const struct lesson *lesson_find(struct slice text, size_t *ret_number);

/* Appends the whole table as a JSON array of objects. */
void lessons_write(struct buf *out);

#endif
