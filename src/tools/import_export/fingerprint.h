/* A hash of a value that does not depend on how a server encodes it. Pure. */
#ifndef TOOLS_IMPORT_EXPORT_FINGERPRINT_H
#define TOOLS_IMPORT_EXPORT_FINGERPRINT_H

#include "types/rdb/value.h"

/* The fingerprint is the sum of the elements' hashes, so their order does not matter. An element
 * whose place matters is hashed with its context. Set `kind` and `now_ms`, and zero the rest. */
struct hashing {
    struct rdb_sink sink;
    enum rdb_kind kind;
    uint64_t now_ms;
    uint64_t sum;
    uint64_t field_ttls;   /* the part of the sum for the expiries of a hash's fields */
    uint64_t producer_ids; /* the part for a stream's IDMP ids and settings */
    uint64_t count;
    uint64_t group;
    uint64_t consumer;
    uint64_t window_seconds; /* 0: the default */
};

/* Adds the elements of a KV.LOAD call to the sum. */
void fingerprint_add_load(struct hashing *hashing, struct slice arguments);

/* Hashes the result of DUMP. Ignores fields and IDMP ids that have expired by `now_ms`, and what
 * Redis does not replicate exactly: the times and counters of consumer groups. Returns false if the
 * value cannot be read. */
bool fingerprint_of_dump(struct slice dump, uint64_t now_ms, uint64_t *ret_fingerprint);

/* The same with the parts of the sum. `hashing` is zeroed, except for `now_ms`. */
bool fingerprint_add_dump(struct hashing *hashing, struct slice dump);

#endif
