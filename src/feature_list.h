/*
 * The features of the server. The core calls their hooks in this order, and never names them.
 * Only features_store.c and features_server.c include this file. The native protocol belongs to the
 * core, but uses the same hooks, so it is in every list.
 *
 * To leave a feature out, delete its line here and in `features` of meson.build. A feature may use
 * those before it, as far as the table of allowed includes in test/tidy says.
 */
#ifndef FEATURE_LIST_H
#define FEATURE_LIST_H

#include "native/feature.h"

#ifdef KVAPP_CORE_ONLY

#define FEATURES(FEATURE) FEATURE(native)

#else

#include "console/feature.h"
#include "etcd/feature.h"
#include "redis/feature.h"
#include "scripts/feature.h"
#include "search/feature.h"
#include "shards/feature.h"
#include "types/feature.h"

#define FEATURES(FEATURE)                                                                          \
    FEATURE(native)                                                                                \
    FEATURE(types)                                                                                 \
    FEATURE(redis)                                                                                 \
    FEATURE(etcd)                                                                                  \
    FEATURE(shards)                                                                                \
    FEATURE(search)                                                                                \
    FEATURE(scripts)                                                                               \
    FEATURE(console)

#endif

/* Loops over the file's array `features`. The compiler unrolls the loop, so that a hook becomes a
 * direct call, and a missing hook costs nothing. */
#define FOR_EACH_FEATURE(i)                                                                        \
    _Pragma("GCC unroll 16") for (size_t i = 0; i < sizeof features / sizeof features[0]; i++)

/* For a member that at most one feature sets: its value, or NULL. The compiler reduces this to a
 * constant. */
#define HOOK(member)                                                                               \
    ({                                                                                             \
        typeof_unqual(features[0]->member) found = NULL;                                           \
        FOR_EACH_FEATURE (i) {                                                                     \
            found = features[i]->member != NULL ? features[i]->member : found;                     \
        }                                                                                          \
        found;                                                                                     \
    })

#endif
