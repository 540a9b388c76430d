/* Writes the state of a cluster as an RDB file. */
#ifndef TOOLS_TRANSFER_EXPORT_FILE_H
#define TOOLS_TRANSFER_EXPORT_FILE_H

#include "state/machine/kv.h"

struct export_counts {
    uint64_t keys;
    uint64_t keys_max; /* how many there will be at the end, unless some have expired */
    uint64_t bytes;
    uint64_t expiring_hashes; /* whose fields do not expire in the file */
};

/* Is called after each chunk. Returns false to end the export. */
typedef bool (*export_goes_on_fn)(void *context, const struct export_counts *counts);

/* Writes all keys that have not expired, of all databases, and the libraries of functions.
 * `version` is RDB_VERSION_USUAL, _FIELDS or _VALKEY. Returns false on an error, with errno set; it
 * is EINTR if `goes_on` has returned false. */
bool export_write(const struct kv *kv, unsigned version, int file, export_goes_on_fn goes_on,
                  void *context, struct export_counts *ret_counts);

#endif
