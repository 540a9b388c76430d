/*
 * Extends a chain of log objects up to the cluster's current position, given by a newly fetched
 * mark.
 *
 * The end of a chain is always determined from the objects in the place, never from this process's
 * memory or the cluster's note. A restarted archiver therefore continues without a gap, and an
 * archiver that loses a race continues after the winner's object. A new chain starts only if the
 * log entries are gone, belong to another history, or were changed by a VOID; never because a
 * server or the place has failed.
 *
 * After a split, the chain continues under the same id in the place of each shard that has no
 * object of it yet. The shard's note says where (tools/history/joined_history.c).
 */
#ifndef TOOLS_ARCHIVE_CHAIN_WRITER_H
#define TOOLS_ARCHIVE_CHAIN_WRITER_H

#include "client/log.h"
#include "tools/archive/objects.h"
#include "tools/shell/commands.h"

/* The caller zeroes it and sets the first four fields. */
struct chain_writer {
    struct cli *cli;
    struct backup_place *place;
    uint64_t every_ms;
    bool is_in_set; /* The place is a shard's part of a set. */

    struct archive_header tail; /* chain 0: none is chosen; size 0: the chain has no object yet */
    uint64_t bytes;             /* of the objects that were added, by this archiver or another */
    struct log_fetch fetch;     /* has the newest mark and note */

    struct log_object ended; /* the object that could not be made; its chain is not resumed */
    /* When the next entry was first missing from all reachable servers; 0: it is available. */
    uint64_t missing_since_ns;
    uint64_t announced_chain;
    struct object_output output;
    bool has_output_failed;
};

/* Returns 0; KV_ERR_IO with the message in place->error; or another error, described by
 * kvapp_client_error. */
int chain_writer_extend(struct chain_writer *writer);

/* Tells the cluster how far the chain is stored, and where its restorable range begins. Index 0:
 * there is no base yet. Returns the same codes as chain_writer_extend. */
int chain_writer_report(struct chain_writer *writer, struct history_point start);

#endif
