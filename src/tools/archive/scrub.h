/*
 * How the archiver looks for damage in its archive, at a bounded cost. Each step reads the headers
 * that are still unknown, which shows every missing object. It then reads a few whole files, in
 * turn, which shows changed bytes.
 */
#ifndef TOOLS_ARCHIVE_SCRUB_H
#define TOOLS_ARCHIVE_SCRUB_H

#include "tools/archive/catalog.h"

struct scrub {
    uint64_t position; /* of the next file, modulo their number; any value will do */
    int64_t credit;    /* bytes that may be read; a large backup is paid off in later steps */
};

/* Returns false with place->error if the place has failed. Call catalog_confirm afterwards. */
bool scrub_step(struct scrub *scrub, struct catalog *catalog, struct backup_place *place);

#endif
