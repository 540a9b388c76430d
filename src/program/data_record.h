/*
 * Remembers where a server of `kvapp init` keeps its data on this machine. A start from another
 * working directory, or with a moved file, would otherwise create an empty data directory. If most
 * servers did that, they would form an empty cluster that accepts the first password again.
 *
 * A record is a file in $XDG_STATE_HOME/kvapp, by default ~/.local/state/kvapp, that contains an
 * absolute path. Its name is derived from `initial-admin`, which is unique to a run of init, and
 * from the node id and the shard. A server whose file names an absolute path, or belongs to a
 * service of the package, needs no record.
 */
#ifndef PROGRAM_DATA_RECORD_H
#define PROGRAM_DATA_RECORD_H

#include "config/options.h"

enum data_record_verdict {
    DATA_RECORD_AGREES,  /* or the server needs none */
    DATA_RECORD_IS_DUE,  /* Call data_record_write once the server has started. */
    DATA_RECORD_DIFFERS, /* Both directories have data, and the server uses that of its options. */
    DATA_RECORD_REFUSES, /* The server must not start. */
};

/* Compares the server's data directory with its record. The last two verdicts append a
 * NUL-terminated message. */
enum data_record_verdict data_record_check(const struct options *options, struct buf *message);

/* Records the data directory. Returns false, and appends a NUL-terminated warning, if that fails
 * and the directory depends on the working directory. */
bool data_record_write(const struct options *options, struct buf *message);

#endif
