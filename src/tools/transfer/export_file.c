#include "tools/transfer/export_file.h"

#include "program/destination.h"

#include <errno.h>
#include <time.h>

static bool write_chunk(struct dump_file *dump, struct slice chunk)
{
    struct export_file *export = CONTAINER_OF(dump, struct export_file, dump);
    export->counts.keys = dump->keys;
    export->counts.bytes = dump->bytes;
    export->counts.expiring_hashes = dump->expiring_hashes;
    const bool is_written = destination_write(export->file, chunk);
    if (is_written && !export->goes_on(export->context, &export->counts)) {
        errno = EINTR;
        return false;
    }
    return is_written;
}

static bool takes_library(struct dump_file *dump, struct slice name, struct slice code)
{
    struct export_file *export = CONTAINER_OF(dump, struct export_file, dump);
    for (struct reader taken = reader_of(buf_slice(&export->libraries)); taken.left > 0;) {
        const bool has_name = slice_equal(reader_sized(&taken), name);
        const struct slice taken_code = reader_sized(&taken);
        if (has_name) {
            export->counts.other_libraries += !slice_equal(taken_code, code);
            return false;
        }
    }
    buf_put_sized(&export->libraries, name);
    buf_put_sized(&export->libraries, code);
    return true;
}

bool export_file_add(struct export_file *export, const struct kv *kv, bool is_last)
{
    const struct map *map = kv_map(kv);
    struct dump_file *dump = &export->dump;
    dump->map = map;
    dump->version = export->version;
    dump->created_s = (uint64_t)time(NULL);
    dump->omits_local_keys = export->has_shards;
    dump->has_more_maps = !is_last;
    dump->write = write_chunk;
    dump->takes_library = export->has_shards ? takes_library : NULL;
    for (unsigned i = 0; i < map->database_count && i < DATABASES; i++) {
        export->counts.keys_max += items_count(&map->databases[i].items);
    }
    return dump_file_write(dump);
}

void export_file_done(struct export_file *export)
{
    buf_done(&export->libraries);
}

bool export_write(const struct kv *kv, unsigned version, int file, export_goes_on_fn goes_on,
                  void *context, struct export_counts *ret_counts)
{
    struct export_file export = {
        .file = file, .version = version, .goes_on = goes_on, .context = context};
    const bool is_written = export_file_add(&export, kv, true);
    *ret_counts = export.counts;
    export_file_done(&export);
    return is_written;
}
