/*
 * The history in a data directory: its snapshots, or the empty state before entry 1, and its log. A
 * server may be running there. Nothing is locked or written, and data that the server removes or
 * recycles during the read fails its checksum and is reported as a gap.
 */
#ifndef TOOLS_HISTORY_DIRECTORY_HISTORY_H
#define TOOLS_HISTORY_DIRECTORY_HISTORY_H

#include "tools/history/history.h"

struct inspection;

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

#endif
