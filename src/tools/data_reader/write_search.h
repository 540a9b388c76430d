/* The search options that `kvapp inspect` and `kvapp undo` share, and the search by origin. */
#ifndef TOOLS_DATA_READER_WRITE_SEARCH_H
#define TOOLS_DATA_READER_WRITE_SEARCH_H

#include "config/options.h"
#include "tools/data_reader/logged_writes.h"

/* Whether the options select by field, path, script or user. */
bool write_search_is_specific(const struct options *options);

/* Returns false, after printing an error for the subcommand `name`, if the options are invalid. */
bool write_filter_init(struct write_filter *filter, const struct options *options,
                       const char *name);
void write_filter_done(struct write_filter *filter);

/* Prints the options that select keys and writes, except for --command, times and revisions. */
void write_search_print(const struct options *options, FILE *out);

enum write_match {
    WRITE_DIFFERS,
    WRITE_MATCHES,
    WRITE_UNKNOWN, /* It may match, but the log does not have its script or user. */
};

/* Applies the whole filter. */
enum write_match write_search_match(const struct write_filter *filter,
                                    const struct logged_write *write, struct write_origin origin);

/* A number of writes, and the revisions of the first and the last one. */
struct write_span {
    uint64_t count;
    uint64_t first;
    uint64_t last;
};

void write_span_add(struct write_span *span, uint64_t index);

/* Prints the error for writes with WRITE_UNKNOWN, and returns EXIT_FAILED. */
int write_search_fail_unknown(const struct write_filter *filter, struct write_span unknown,
                              const char *name);

/* Appends the script's SHA-1 in hexadecimal, or the function's name, escaped. */
void origin_put_script(struct write_origin origin, struct buf *out);

/* Whether the user is known, and is not the default user. */
bool origin_has_user(struct write_origin origin);

#endif
