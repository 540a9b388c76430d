/* Reads the history of a cluster from an archive, in a directory or a bucket. */
#ifndef TOOLS_ARCHIVE_ARCHIVE_HISTORY_H
#define TOOLS_ARCHIVE_ARCHIVE_HISTORY_H

#include "history/history.h"

/* Whether the word names a bucket, or a directory with backups or an archived log. */
bool archive_history_is_at(const char *word);

/* `word` is borrowed. Returns NULL with a sentence if nothing can be restored from there. */
struct history *archive_history_open(const char *word, char *error, size_t error_size);

#endif
