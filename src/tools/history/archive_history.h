/* Reads the history of a cluster from an archive, in a directory or a bucket. */
#ifndef TOOLS_HISTORY_ARCHIVE_HISTORY_H
#define TOOLS_HISTORY_ARCHIVE_HISTORY_H

#include "tools/history/history.h"

struct catalog;

/* How much of an archive is verified before its ranges are used. Damage found during that check or
 * later shortens the ranges and prints a warning on standard error. */
enum archive_check {
    ARCHIVE_CHECK_LAZILY,   /* a few headers */
    ARCHIVE_CHECK_IF_SMALL, /* like ARCHIVE_CHECK_RANGES, if that takes only seconds */
    ARCHIVE_CHECK_RANGES,   /* the whole log, and all its bases */
    /* Every file. There are no warnings, and the history may have no ranges. */
    ARCHIVE_CHECK_ALL,
};

/* Whether the word names a bucket, or a directory with backups or an archived log. */
bool archive_history_is_at(const char *word);

enum archive_log { ARCHIVE_LOG_NONE, ARCHIVE_LOG_FOUND, ARCHIVE_LOG_UNKNOWN };

/* Checks whether the place has an archived log or only backups. With ARCHIVE_LOG_UNKNOWN, `error`
 * has the reason. */
enum archive_log archive_history_find_log(const char *word, char *error, size_t error_size);

/* `word` is borrowed. Returns NULL with a message in `error` if the archive has nothing to
 * restore. */
struct history *archive_history_open(const char *word, enum archive_check check, char *error,
                                     size_t error_size);

/* The same, but also returns an archive without ranges, whose `error` says why it has none. */
struct history *archive_history_open_any(const char *word, enum archive_check check, char *error,
                                         size_t error_size);

/* Verifies more of an open history, which invalidates pointers to its ranges. Does nothing unless
 * the history is an archive. Returns false with history->error if the place cannot be accessed. */
bool archive_history_check(struct history *history, enum archive_check check);

/* Whether the archive has log entries, usable or not, after this point of a cluster. Entries of
 * other clusters are compared by time. Returns false unless the history is an archive. */
bool archive_history_goes_beyond(struct history *history, uint64_t cluster_id,
                                 struct history_point point);

const struct catalog *archive_history_catalog(struct history *history);

/* ---- joined_history.c ---- */

/* As archive_history_open. If the word names the place of a shard, the result also has what the
 * set's other places know of the time before that shard's split. */
struct history *joined_history_open(const char *word, enum archive_check check, char *error,
                                    size_t error_size);

#endif
