/* Writes the state of a cluster as an RDB file. */
#ifndef TOOLS_TRANSFER_EXPORT_FILE_H
#define TOOLS_TRANSFER_EXPORT_FILE_H

#include "state/machine/kv.h"

struct export_counts {
    uint64_t keys;
    uint64_t keys_max; /* the expected total, including keys that have expired */
    uint64_t bytes;
    uint64_t expiring_hashes; /* hashes whose field TTLs the file cannot store */
};

/* Called after each chunk. Returns false to abort the export. */
typedef bool (*export_goes_on_fn)(void *context, const struct export_counts *counts);

/* Writes all keys that have not expired, of all databases, and the function libraries. `version` is
 * RDB_VERSION_USUAL, _FIELDS or _VALKEY. Returns false on an error, with errno set; it is EINTR if
 * `goes_on` has returned false. */
bool export_write(const struct kv *kv, unsigned version, int file, export_goes_on_fn goes_on,
                  void *context, struct export_counts *ret_counts);

#endif
