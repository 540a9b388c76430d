/*
 * How shards share their function libraries. With each change, shard 0 *publishes* the library as
 * an item of SETTINGS_DATABASE, which the other shards copy like any setting, and then install:
 *
 *     "library:" name   revision u64 │ replaces u8 │ the library's record; none: it was deleted
 *     "library:"        the same without a record, for the last FUNCTION FLUSH
 *
 * Under release 0.8, each shard has had its own libraries. A library stays as it is in each shard
 * until a change names it, so none is lost, even if two shards have different code under one name.
 */
#ifndef STORE_VALUES_SHARED_LIBRARIES_H
#define STORE_VALUES_SHARED_LIBRARIES_H

#include "base/bytes.h"

#define SHARED_LIBRARY_PREFIX "library:"

enum { SHARED_LIBRARY_HEADER_SIZE = 9 };

/* The bits in the `last` of a call that changes libraries. They need LEVEL_SHARED_FUNCTIONS. A call
 * without them changes only the shard that executes it. */
enum library_option {
    LIBRARY_IS_SHARED = 1,
    LIBRARY_MAY_REPEAT = 2, /* It succeeds if its effect is there already. */
    LIBRARY_WAS_FOUND =
        4, /* DELETE: the client's shard has the library, even if shard 0 has not. */
};

static inline bool key_is_shared_library(struct slice key)
{
    return slice_has_prefix(key, slice_of_string(SHARED_LIBRARY_PREFIX));
}

#endif
