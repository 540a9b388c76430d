/*
 * Extends a chain of log objects up to a fresh mark of the cluster.
 *
 * Only the place says where a chain ends, never this process or the cluster's note. So a restarted
 * archiver continues without a gap, and one that loses a race continues after the winner's object.
 * A new chain begins only if the log is gone, belongs to another history, or was changed by a
 * VOID; never because a server or the place has failed.
 */
#ifndef TOOLS_ARCHIVE_CHAIN_WRITER_H
#define TOOLS_ARCHIVE_CHAIN_WRITER_H

#include "client/log.h"
#include "tools/archive/objects.h"
#include "tools/shell/commands.h"

/* The caller zeroes it and sets the first three fields. */
struct chain_writer {
    struct cli *cli;
    struct backup_place *place;
    uint64_t every_ms;

    struct archive_header tail; /* chain 0: none is chosen; size 0: the chain has no object yet */
    uint64_t bytes;             /* of the objects that were added, by this archiver or another */
    struct log_fetch fetch;     /* has the newest mark and note */

    struct log_object ended;   /* the object that could not be made; its chain is not resumed */
    uint64_t missing_since_ns; /* since when no reachable server has the next entry; 0: one has */
    uint64_t announced_chain;
    bool has_said_no_retention;
    struct object_output output;
    bool has_output_failed;
};

/* Returns 0; KV_ERR_IO with the message in place->error; or another error, which the client
 * explains. */
int chain_writer_extend(struct chain_writer *writer);

/* Tells the cluster how far the chain is stored, and where its restorable range begins. Index 0:
 * there is no base yet. Returns as above. */
int chain_writer_report(struct chain_writer *writer, struct history_point start);

#endif
