/* Writes the state of a cluster, or those of its shards one after another, as an RDB file. */
#ifndef TOOLS_TRANSFER_EXPORT_FILE_H
#define TOOLS_TRANSFER_EXPORT_FILE_H

#include "state/commands/dump/dump_file.h"
#include "state/machine/kv.h"

struct export_counts {
    uint64_t keys;
    uint64_t keys_max; /* the expected total, including keys that have expired */
    uint64_t bytes;
    uint64_t expiring_hashes; /* hashes whose field TTLs the file cannot store */
    uint64_t other_libraries; /* of later shards, left out because the name has other code */
};

/* Called after each chunk. Returns false to abort the export. */
typedef bool (*export_goes_on_fn)(void *context, const struct export_counts *counts);

/* The caller sets the fields up to `has_shards`, and zeroes the others. */
struct export_file {
    int file;
    unsigned version; /* RDB_VERSION_USUAL, _FIELDS or _VALKEY */
    export_goes_on_fn goes_on;
    void *context;
    bool has_shards; /* Their local keys are left out, because the names repeat. */

    struct export_counts counts;
    struct dump_file dump;
    struct buf libraries; /* sized names and codes; Redis refuses a file that repeats a name */
};

/* Writes all keys that have not expired, of all databases, and the function libraries. Returns
 * false on an error, with errno set; it is EINTR if `goes_on` has returned false. */
bool export_file_add(struct export_file *export, const struct kv *kv, bool is_last);
void export_file_done(struct export_file *export);

/* Writes a whole file with one state, and returns the same. */
bool export_write(const struct kv *kv, unsigned version, int file, export_goes_on_fn goes_on,
                  void *context, struct export_counts *ret_counts);

#endif
