#include "tools/transfer/export_file.h"

#include "program/destination.h"
#include "state/commands/dump/dump_file.h"

#include <errno.h>
#include <time.h>

struct exporting {
    struct dump_file dump;
    int file;
    export_goes_on_fn goes_on;
    void *context;
    struct export_counts counts;
};

static bool write_chunk(struct dump_file *dump, struct slice chunk)
{
    struct exporting *exporting = CONTAINER_OF(dump, struct exporting, dump);
    exporting->counts.keys = dump->keys;
    exporting->counts.bytes = dump->bytes;
    exporting->counts.expiring_hashes = dump->expiring_hashes;
    const bool is_written = destination_write(exporting->file, chunk);
    if (is_written && !exporting->goes_on(exporting->context, &exporting->counts)) {
        errno = EINTR;
        return false;
    }
    return is_written;
}

bool export_write(const struct kv *kv, unsigned version, int file, export_goes_on_fn goes_on,
                  void *context, struct export_counts *ret_counts)
{
    const struct map *map = kv_map(kv);
    struct exporting exporting = {
        .dump = {.map = map,
                 .version = version,
                 .created_s = (uint64_t)time(NULL),
                 .write = write_chunk},
        .file = file,
        .goes_on = goes_on,
        .context = context,
    };
    for (unsigned i = 0; i < map->database_count && i < DATABASES; i++) {
        exporting.counts.keys_max += items_count(&map->databases[i].items);
    }
    const bool is_written = dump_file_write(&exporting.dump);
    *ret_counts = exporting.counts;
    return is_written;
}
