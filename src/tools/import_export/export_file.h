/* Writes the state of a cluster, or those of its shards one after another, as an RDB file. */
#ifndef TOOLS_IMPORT_EXPORT_EXPORT_FILE_H
#define TOOLS_IMPORT_EXPORT_EXPORT_FILE_H

#include "store/kv/kv.h"
#include "types/dump/dump_file.h"

struct export_counts {
    uint64_t keys;
    uint64_t keys_max; /* the expected total, including keys that have expired */
    uint64_t bytes;
};

/* Called after each chunk. Returns false to abort the export. */
typedef bool (*export_goes_on_fn)(void *context, const struct export_counts *counts);

/* The caller sets the fields up to `has_shards`, and zeroes the others. */
struct export_file {
    int file;
    uint32_t abilities; /* of the server that will load it: needs.h */
    unsigned version;   /* as in struct dump_file; needed only by export_file_add */
    export_goes_on_fn goes_on;
    void *context;
    bool has_shards; /* Their local keys are left out, because the names repeat. */

    struct export_counts counts;
    struct dump_file dump;
    struct buf libraries; /* sized names and codes of the surveyed states */
    struct buf written;   /* the same, of this file. Redis refuses a file that repeats a name. */
};

/* Adds the losses of a state to the list, and returns its needs. Call it for all states before the
 * first export_file_add. */
uint32_t export_file_survey(struct export_file *export, const struct kv *kv, struct losses *losses);

/* Writes all keys that have not expired, of all databases, and the function libraries. Returns
 * false on an error, with errno set; it is EINTR if `goes_on` has returned false. */
bool export_file_add(struct export_file *export, const struct kv *kv, bool is_last);
void export_file_done(struct export_file *export);

/* Writes a whole file with one state, and returns the same. Its version is at least `version`, and
 * as high as the data requires. */
bool export_write(const struct kv *kv, unsigned version, int file, export_goes_on_fn goes_on,
                  void *context, struct export_counts *ret_counts);

#endif
