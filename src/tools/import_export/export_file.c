#include "tools/import_export/export_file.h"

#include "base/amounts.h"
#include "config/program/destination.h"
#include "scripts/state/functions.h"

#include <errno.h>
#include <time.h>

static bool write_chunk(struct dump_file *dump, struct slice chunk)
{
    struct export_file *export = CONTAINER_OF(dump, struct export_file, dump);
    export->counts.keys = dump->keys;
    export->counts.bytes = dump->bytes;
    const bool is_written = destination_write(export->file, chunk);
    if (is_written && !export->goes_on(export->context, &export->counts)) {
        errno = EINTR;
        return false;
    }
    return is_written;
}

/* Adds a library to a list, unless that has its name. Returns the code under that name before. */
static struct slice add_library(struct buf *list, struct slice name, struct slice code)
{
    for (struct reader taken = reader_of(buf_slice(list)); taken.left > 0;) {
        const bool has_name = slice_equal(reader_sized(&taken), name);
        const struct slice taken_code = reader_sized(&taken);
        if (has_name) {
            return taken_code;
        }
    }
    buf_put_sized(list, name);
    buf_put_sized(list, code);
    return slice_of(NULL, 0);
}

static bool takes_library(struct dump_file *dump, struct slice name, struct slice code)
{
    return add_library(&CONTAINER_OF(dump, struct export_file, dump)->written, name, code).size ==
           0;
}

uint32_t export_file_survey(struct export_file *export, const struct kv *kv, struct losses *losses)
{
    const struct dump_file dump = {
        .map = kv_map(kv), .abilities = export->abilities, .omits_local_keys = export->has_shards};
    struct slice record;
    for (struct slice name = {0};
         export->has_shards && library_next(dump.map, name, &name, &record);) {
        struct reader reader = reader_of(record);
        const struct slice code = reader_sized(&reader);
        const struct slice other = add_library(&export->libraries, name, code);
        if (other.size > 0 && !slice_equal(other, code)) {
            (void)losses_add(losses, LOSS_LIBRARY, name,
                             "its code differs between shards, and the file gets only one version; "
                             "--shard exports the others");
        }
    }
    dump_file_add_losses(dump.map, losses);
    return dump_file_survey(&dump, losses);
}

bool export_file_add(struct export_file *export, const struct kv *kv, bool is_last)
{
    const struct map *map = kv_map(kv);
    struct dump_file *dump = &export->dump;
    dump->map = map;
    dump->abilities = export->abilities;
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
    buf_done(&export->written);
}

bool export_write(const struct kv *kv, unsigned version, int file, export_goes_on_fn goes_on,
                  void *context, struct export_counts *ret_counts)
{
    struct export_file export = {
        .file = file, .abilities = NEEDS_ALL, .goes_on = goes_on, .context = context};
    struct losses losses = {0};
    export.version =
        (unsigned)larger(version, needs_rdb_version(export_file_survey(&export, kv, &losses)));
    losses_done(&losses);
    const bool is_written = export_file_add(&export, kv, true);
    *ret_counts = export.counts;
    export_file_done(&export);
    return is_written;
}
