/*
 * What a decision of Raft means: for each trace event of src/raft a sentence for people who learn,
 * where the paper or the thesis explains it, and the function that decides it here.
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
    /* Another event of the same moment tells more, if there is one. */
    bool is_minor;
};

/* Returns the lesson of a trace event, or NULL. Its number is its place in the table. */
const struct lesson *lesson_find(struct slice text, size_t *ret_number);

/* Appends the whole table as a JSON array of objects. */
void lessons_write(struct buf *out);

#endif
