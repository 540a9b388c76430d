#include "app/transfer/export_file.h"

#include "base/version.h"
#include "cli/destination.h"
#include "commands/dump/dump.h"
#include "commands/functions.h"
#include "rdb/crc64.h"
#include "rdb/write.h"
#include "values/hash_fields.h"

#include <errno.h>
#include <stdio.h>
#include <time.h>

enum { PIECE_SIZE = 1024 * 1024 };

struct exporting {
    const struct map *map;
    unsigned version;
    int file;
    struct buf out; /* what is not written yet */
    uint64_t checksum;
    export_goes_on_fn goes_on;
    void *context;
    struct export_counts counts;
};

static bool flush(struct exporting *exporting)
{
    struct buf *out = &exporting->out;
    exporting->checksum = crc64(exporting->checksum, buf_slice(out));
    exporting->counts.bytes += out->size;
    const bool is_written = destination_write(exporting->file, buf_slice(out));
    buf_clear(out);
    buf_shrink(out, 2 * (size_t)PIECE_SIZE);
    if (is_written && !exporting->goes_on(exporting->context, &exporting->counts)) {
        errno = EINTR;
        return false;
    }
    return is_written;
}

static void put_fact(struct buf *out, const char *name, const char *value)
{
    buf_put_u8(out, RDB_FACT);
    rdb_put_string(out, slice_of_string(name));
    rdb_put_string(out, slice_of_string(value));
}

static void put_header(unsigned version, struct buf *out)
{
    char now[24];
    (void)snprintf(now, sizeof now, "%lld", (long long)time(NULL));
    buf_print(out, version >= RDB_VERSION_VALKEY ? "VALKEY%03u" : "REDIS%04u", version);
    put_fact(out, "kvapp-ver", KVAPP_VERSION);
    put_fact(out, "redis-bits", "64");
    put_fact(out, "ctime", now);
}

static void put_functions(struct exporting *exporting)
{
    struct buf after = {0};
    struct slice name;
    struct slice record;
    while (library_next(exporting->map, buf_slice(&after), &name, &record)) {
        struct reader reader = reader_of(record);
        buf_put_u8(&exporting->out, RDB_FUNCTION);
        rdb_put_string(&exporting->out, reader_sized(&reader));
        buf_clear(&after);
        buf_append_slice(&after, name);
    }
    buf_done(&after);
}

/* Whether the item is a hash all of whose fields have expired. */
static bool is_gone(const struct item *item, uint64_t time_ms)
{
    if (item->fields_ms == 0) {
        return false;
    }
    const struct collection hash = collection_of_item(item, time_ms);
    return hash_count(&hash) == 0;
}

static void put_key(struct exporting *exporting, const struct item *item)
{
    struct buf *out = &exporting->out;
    if (item->facts.expires_ms != 0) {
        buf_put_u8(out, RDB_EXPIRES_MS);
        buf_put_u64(out, item->facts.expires_ms);
    }
    exporting->counts.expiring_hashes +=
        !dump_key(item, exporting->map->time_ms, exporting->version, out);
    exporting->counts.keys++;
}

static bool put_database(struct exporting *exporting, unsigned number)
{
    const struct items *items = &exporting->map->databases[number].items;
    struct elements_place place;
    struct item room;
    const struct item *item;
    if (items_count(items) == 0) {
        return true;
    }
    buf_put_u8(&exporting->out, RDB_DATABASE);
    rdb_put_length(&exporting->out, number);
    buf_put_u8(&exporting->out, RDB_SIZES);
    rdb_put_length(&exporting->out, items_count(items));
    rdb_put_length(&exporting->out, items->expiring);
    items_seek(items, slice_of(NULL, 0), &place);
    while ((item = items_next(items, &place, &room)) != NULL) {
        if (map_is_expired(exporting->map, item) || is_gone(item, exporting->map->time_ms)) {
            continue;
        }
        put_key(exporting, item);
        if (exporting->out.size >= PIECE_SIZE && !flush(exporting)) {
            return false;
        }
    }
    return true;
}

bool export_write(const struct kv *kv, unsigned version, int file, export_goes_on_fn goes_on,
                  void *context, struct export_counts *ret_counts)
{
    struct exporting exporting = {.map = kv_map(kv),
                                  .version = version,
                                  .file = file,
                                  .goes_on = goes_on,
                                  .context = context};
    const unsigned databases =
        exporting.map->database_count < DATABASES ? exporting.map->database_count : DATABASES;
    bool is_written = true;
    for (unsigned i = 0; i < databases; i++) {
        exporting.counts.keys_max += items_count(&exporting.map->databases[i].items);
    }
    put_header(version, &exporting.out);
    put_functions(&exporting);
    for (unsigned i = 0; i < databases && is_written; i++) {
        is_written = put_database(&exporting, i);
    }
    buf_put_u8(&exporting.out, RDB_END);
    is_written = is_written && flush(&exporting);
    buf_put_u64(&exporting.out, exporting.checksum);
    is_written = is_written && flush(&exporting);
    buf_done(&exporting.out);
    *ret_counts = exporting.counts;
    return is_written;
}
