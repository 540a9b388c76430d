/* Counts the keys of a staged copy that the cluster does not have yet. */
#ifndef TOOLS_MIGRATE_NEW_KEYS_H
#define TOOLS_MIGRATE_NEW_KEYS_H

#include "tools/migrate/applier.h"

struct new_keys {
    uint64_t count;   /* excludes the batch */
    struct buf batch; /* the arguments of the next EXISTS */
    size_t batch_count;
    uint64_t database; /* of the batch */
    bool has_warned;
};

/* These two look up Redis keys, and may wait for the cluster. They return false if the link has
 * ended. */
bool new_keys_add(struct new_keys *keys, struct applier *applier, uint64_t database,
                  struct slice name);
bool new_keys_flush(struct new_keys *keys, struct applier *applier);

/* Warns once that the cluster has refused a lookup. That is not an error, because released versions
 * did not need the permission. */
void new_keys_warn(struct new_keys *keys, const char *command, struct slice error);

/* Frees the batch, and resets the count. */
void new_keys_done(struct new_keys *keys);

#endif
