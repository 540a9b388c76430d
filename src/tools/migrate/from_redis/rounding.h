/* Finds the JSON documents whose numbers kvapp would round. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_ROUNDING_H
#define TOOLS_MIGRATE_FROM_REDIS_ROUNDING_H

#include "store/encoding/losses.h"

#define ROUNDING_REASON "a number has more digits than a double, and is rounded"

/* Takes the result of DUMP for a key of any type. */
bool dump_is_rounded(struct slice dump);

/* Both add a loss for such a document. */
void document_find_rounding(struct slice text, uint64_t database, struct slice key,
                            struct losses *losses);
void dump_find_rounding(struct slice dump, uint64_t database, struct slice key,
                        struct losses *losses);

#endif
