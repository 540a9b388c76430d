/*
 * The names of the users who have sent writes recently. Requests are copied often, so they carry
 * only a hash of the name, which is resolved when a write is forwarded or logged.
 */
#ifndef CLUSTER_REQUESTS_USER_NAMES_H
#define CLUSTER_REQUESTS_USER_NAMES_H

#include "base/lru_cache.h"

struct user_names {
    struct lru_cache by_hash;
};

/* Returns the hash, which is 0 only for the default user or an empty name. */
uint64_t user_names_add(struct user_names *names, struct slice name);

/* Returns the name for store/encoding/origin.h, valid until the next user_names_add. The name is
 * unknown if thousands of other users have written since it was last used. */
struct slice user_names_find(struct user_names *names, uint64_t hash);

void user_names_done(struct user_names *names);

#endif
