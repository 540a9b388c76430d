/* What a split does to the notes of archives (archives.h). */
#ifndef STORE_RECORDS_ARCHIVES_SPLIT_H
#define STORE_RECORDS_ARCHIVES_SPLIT_H

#include "store/records/archives.h"

/* Gives a child the notes of its parent, without their ranges. The child then retains its log after
 * the FREEZE at `index`, until the archivers continue their chains there. */
void archives_inherit(struct store *store, struct archives *of_parent, uint64_t index);

#endif
