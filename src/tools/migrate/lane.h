/* The applier's connection to one shard: its transactions in flight, and their recovery. */
#ifndef TOOLS_MIGRATE_LANE_H
#define TOOLS_MIGRATE_LANE_H

#include "tools/migrate/applier.h"

enum { FLIGHT_SIZE_MAX = 4 * 1024 * 1024 }; /* bytes in flight, for each lane */

static inline bool applier_divides(const struct applier *applier)
{
    return applier->layout != NULL && applier->layout->count > 1;
}

/* Whether the link continues. Ends it if Ctrl-C or `stops` asks for that. */
bool applier_runs(struct applier *applier);

/* Returns the position after all transactions in flight. */
const char *lane_last_position(struct lane *lane);

/* Sends the shard's part of a transaction. The window must have room. */
void lane_send(struct applier *applier, struct lane *lane, const char *position,
               struct slice commands, size_t count, bool has_note);

/* Handles the replies that have arrived, and reconnects if necessary. Returns false once the link
 * has ended. */
bool lane_read(struct applier *applier, struct lane *lane);

#endif
