/* Decides what an archive can restore, from what its catalog knows about the files. Pure. */
#ifndef TOOLS_ARCHIVE_RANGES_H
#define TOOLS_ARCHIVE_RANGES_H

#include "tools/archive/catalog.h"

/* Sets the catalog's ranges, bases and problems. `place` is the name for messages. */
void ranges_find(struct catalog *catalog, const char *place);

/* Returns the range that a chain's log would give a base at this point. */
struct history_range ranges_follow_log(const struct archive_chain *chain,
                                       struct history_point base);

/* Whether checksums show that the object at `position` does not continue the previous object,
 * although their indexes are consecutive. */
bool ranges_is_foreign(const struct archive_chain *chain, size_t position);

/* Whether the catalog would report damage to this backup as a problem. */
bool ranges_cover_backup(const struct catalog *catalog, const struct catalog_backup *backup);

#endif
