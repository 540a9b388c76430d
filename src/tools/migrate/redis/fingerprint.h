/* A hash of a value that does not depend on how a server encodes it. Pure. */
#ifndef TOOLS_MIGRATE_REDIS_FINGERPRINT_H
#define TOOLS_MIGRATE_REDIS_FINGERPRINT_H

#include "base/bytes.h"

/* Hashes the result of DUMP. Ignores fields that have expired by `now_ms`, and what Redis does not
 * replicate exactly: the times and counters of consumer groups. Returns false if the value cannot
 * be read. */
bool fingerprint_of_dump(struct slice dump, uint64_t now_ms, uint64_t *ret_fingerprint);

#endif
