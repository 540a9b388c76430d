/*
 * Suggests the undo and rewind commands for the writes that a search has listed. The undo command
 * repeats the search, with revisions in place of times, so it selects no write that was not listed.
 */
#ifndef TOOLS_INSPECT_SUGGESTION_H
#define TOOLS_INSPECT_SUGGESTION_H

#include "config/options.h"
#include "tools/data_reader/logged_writes.h"
#include "tools/history/history.h"

struct suspect_writes {
    uint64_t first; /* 0: there are none */
    uint64_t last;
    unsigned targets; /* a bit for each enum write_target */
};

/* The caller zeroes it, and sets `options`. */
struct suggestion {
    const struct options *options; /* of the search */
    bool is_cut;                   /* More writes match than --limit allows. */
    uint64_t chain; /* the last chain with a match, which the fields below describe */
    struct suspect_writes all;
    bool has_deletions;
    bool has_others;
    /* The latest run of deletions with the same command name; of any writes if there is no
     * deletion. */
    struct suspect_writes latest;
    const char *latest_name;
};

void suggestion_add(struct suggestion *suggestion, const struct history_range *range,
                    const struct logged_write *write);

void suggestion_print(const struct suggestion *suggestion, const struct history *history);

#endif
