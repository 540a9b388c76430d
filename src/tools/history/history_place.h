/* Opens the history in a place that the user names, and describes it. */
#ifndef TOOLS_HISTORY_HISTORY_PLACE_H
#define TOOLS_HISTORY_HISTORY_PLACE_H

#include "config/options.h"
#include "tools/history/archive_history.h"
#include "tools/history/moment.h"

/* Opens a data directory, or an archive in a directory or a bucket. `word` is borrowed. Returns
 * NULL with a message in `error` if there is nothing to restore. history_free frees the result. */
struct history *history_open(const char *word, char *error, size_t error_size);

/* The same for a command that lists the ranges. history_open checks an archive lazily. */
struct history *history_open_checked(const char *word, enum archive_check check, char *error,
                                     size_t error_size);

/* Appends which entries a history with an omitted_count leaves out, and the remedy. */
void history_describe_omitted(const struct history *history, struct buf *out);

/* Appends one indented line for each restorable range, and one for omitted entries. */
void history_describe_ranges(const struct history *history, struct buf *out);

/* Prints history->error and the restorable ranges to standard error. Returns EXIT_FAILED. Pointers
 * to the ranges and bases become invalid. */
int history_report(struct history *history, const char *subcommand);

/* For history_source.load: loads the backup or snapshot file at `path`. */
bool history_load_file(struct history *history, const char *path, struct history_state *ret_state);

/* ---- options: if one is invalid, these print an error and return false ---- */

/* Parses a time option, and prints the interpreted time to `out`. */
bool history_option_time(const struct options *options, enum option_id id, const char *subcommand,
                         FILE *out, uint64_t *ret_ms);

/* Reads --to-time, as above, or --to-revision, --to-etcd-revision or --to-end. */
bool history_option_target(const struct options *options, const char *subcommand, FILE *out,
                           struct moment_target *ret_target);

/* Reads --chain; 0 if it is not given. */
bool history_option_chain(const struct options *options, const char *subcommand,
                          uint64_t *ret_chain);

#endif
