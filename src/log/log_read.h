/* Coordinates log truncation and segment recycling with reads in flight. storage_read_start
 * (storage.h) starts a read. */
#ifndef LOG_LOG_READ_H
#define LOG_LOG_READ_H

#include "log/storage.h"

/* Makes reads in flight leave out the entries from `from` on, because they were truncated. */
void log_read_truncate(struct storage *storage, uint64_t from);

/* Whether a read in flight uses a segment with a number below `number`, so that its file must stay.
 */
bool log_read_uses_below(const struct storage *storage, uint64_t number);

#endif
