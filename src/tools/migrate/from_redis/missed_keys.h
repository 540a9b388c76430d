/*
 * With --scan, the follower learns of most keys from their events, but many modules send none. So
 * the cut-over looks for keys that only one side has. Both functions name those keys and fail.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_MISSED_KEYS_H
#define TOOLS_MIGRATE_FROM_REDIS_MISSED_KEYS_H

#include "tools/migrate/from_redis/source.h"

/* While the source accepts writes: scans it for the types that kvapp lacks. */
bool missed_keys_check_types(struct source *source);

/* After the source is fenced and drained. Its clients are waiting, so this compares the numbers of
 * keys, and scans both sides only if those differ. */
bool missed_keys_check_rest(struct source *source);

#endif
