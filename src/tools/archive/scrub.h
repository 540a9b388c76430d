/*
 * Scrubbing: the archiver's background check for damage, at a bounded cost. Each step reads all
 * headers that have not been read yet, which detects missing objects. It then reads a few whole
 * files, round-robin, which detects corruption.
 */
#ifndef TOOLS_ARCHIVE_SCRUB_H
#define TOOLS_ARCHIVE_SCRUB_H

#include "tools/archive/catalog.h"

struct scrub {
    uint64_t position; /* of the next file, modulo their number; any value will do */
    int64_t credit;    /* read budget in bytes; later steps pay off a large backup */
};

/* Returns false with place->error if the place cannot be accessed. Call catalog_confirm
 * afterwards. */
bool scrub_next(struct scrub *scrub, struct catalog *catalog, struct backup_place *place);

#endif
