/* Decides what an archive can restore, from what its catalog knows about the files. Pure. */
#ifndef TOOLS_ARCHIVE_RANGES_H
#define TOOLS_ARCHIVE_RANGES_H

#include "tools/archive/catalog.h"

/* Sets the catalog's ranges, bases and problems. `place` is the name for messages. */
void ranges_find(struct catalog *catalog, const char *place);

/* Whether an object is known to continue other entries than those of the object before it. */
bool ranges_is_foreign(const struct archive_chain *chain, size_t position);

/* Whether damage to the backup would be among the catalog's problems. */
bool ranges_cover_backup(const struct catalog *catalog, const struct catalog_backup *backup);

#endif
