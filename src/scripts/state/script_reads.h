/*
 * The keys that the running script or transaction has read. Only its effects are logged, so without
 * this `kvapp undo` would take GET and SET for a deliberate overwrite (store/encoding/origin.h).
 *
 * A command reads its keys if it is not a write, if it returns their content as INCR or LPOP does,
 * or if it is a write that is not logged, such as a SETNX that fails. The guard of WATCH is a read.
 * Keys are remembered by their hashes. Any doubt counts as a read.
 */
#ifndef SCRIPTS_STATE_SCRIPT_READS_H
#define SCRIPTS_STATE_SCRIPT_READS_H

#include "base/bytes.h"

/* A zeroed struct has no keys. */
struct script_reads {
    uint64_t *hashes; /* a table with open addressing; 0: a free slot */
    size_t capacity;  /* a power of two */
    size_t count;
    bool has_all; /* There were too many keys, or a command such as SCAN has seen unnamed ones. */
};

void script_reads_clear(struct script_reads *reads);
void script_reads_done(struct script_reads *reads);

/* Notes the executed commands of one request, which are encoded as in a batch. Returns whether one
 * of them writes a key that was read before. `is_logged`: the request has effects. */
bool script_reads_note(struct script_reads *reads, struct slice commands, bool is_logged);

#endif
