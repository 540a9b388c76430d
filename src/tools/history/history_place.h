/* Opens the history in a place that the user names, and describes it. */
#ifndef TOOLS_HISTORY_HISTORY_PLACE_H
#define TOOLS_HISTORY_HISTORY_PLACE_H

#include "config/options.h"
#include "tools/backup/set.h"
#include "tools/history/archive_history.h"
#include "tools/history/history.h"
#include "tools/history/moment.h"

struct inspection;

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

/* ---- directory_history.c ---- */

/* Where the history ends. A log does not say which of its entries are committed. */
enum directory_end {
    DIRECTORY_COMMITTED, /* at the last entry proven committed by a snapshot or the crash record */
    DIRECTORY_WHOLE_LOG, /* at the last entry, for a recovery */
};

/* Borrows an inspection on which inspection_read was called. The result may have no ranges. */
struct history *directory_history_new(const struct inspection *inspection, enum directory_end end);

/* Takes ownership of an open inspection, and reads it. With DIRECTORY_COMMITTED, waits briefly for
 * a running server to record that its newest entries are committed. */
struct history *directory_history_read(struct inspection *opened, enum directory_end end);

/* ---- shard_places.c ---- */

struct shard_places {
    size_t count; /* 0: the place has the history of one cluster or shard, if any */
    /* Unless `count` is 0, all are set: a new shard has a log before a manifest lists it. */
    char *at[SHARDS_MAX];
    bool has_set;
    struct backup_set set; /* zero without a manifest */
};

/* Returns false with a message in `error` if the place has a damaged manifest. Call
 * shard_places_done in any case. */
bool shard_places_find(struct shard_places *places, const char *word, char *error,
                       size_t error_size);
void shard_places_done(struct shard_places *places);

/* Returns the place of the shard that --shard chooses, or else `word`. Returns NULL with a message
 * in `error` if there is no such shard. */
const char *shard_places_choose(const struct shard_places *places, const char *word,
                                const struct options *options, char *error, size_t error_size);

/* As history_open. The message names the shard. */
struct history *shard_places_open(const struct shard_places *places, size_t shard, char *error,
                                  size_t error_size);

/* Checks that no option selects by revision or chain, which differ between shards. Returns false
 * with a message in `error`. */
bool shard_places_check_options(const struct options *options, char *error, size_t error_size);

#endif
