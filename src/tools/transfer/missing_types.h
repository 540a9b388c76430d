/* Counts the keys of each type that kvapp lacks, for `migrate`. */
#ifndef TOOLS_TRANSFER_MISSING_TYPES_H
#define TOOLS_TRANSFER_MISSING_TYPES_H

#include "types/rdb/module.h"

enum { MISSING_TYPES_MAX = 32 };

/* A zeroed struct is empty. If there are too many types, the last entry counts the rest. */
struct missing_types {
    size_t count;
    struct missing_type {
        char text[MODULE_TEXT_SIZE]; /* "MBbloomCF (cuckoo filter)" */
        uint64_t key_count;
    } at[MISSING_TYPES_MAX];
};

/* Counts a key whose type has this name in TYPE's reply. Returns the type's text. */
const char *missing_types_add(struct missing_types *types, struct slice name);

#endif
