#include "types/dump/dump_file.h"

#include "base/amounts.h"
#include "base/pause.h"
#include "base/slots.h"
#include "base/version.h"
#include "store/records/users.h"
#include "store/values/expiry.h"
#include "store/values/string_value.h"
#include "types/dump/dump.h"
#include "types/dump/index_record.h"
#include "types/dump/synonym_tree.h"
#include "types/rdb/crc64.h"
#include "types/rdb/write.h"

#include <inttypes.h>
#include <stdio.h>

enum { CHUNK_SIZE = 256 * 1024, KEY_WORK = 4 * DUMP_ELEMENT_WORK, LOSS_WORK = 10 * KEY_WORK };

static bool flush(struct dump_file *file)
{
    struct buf *out = &file->out;
    bool is_written = true;
    for (size_t at = 0; at < out->size && is_written; at += CHUNK_SIZE) {
        const struct slice chunk = slice_of(out->data + at, least(CHUNK_SIZE, out->size - at));
        file->checksum = crc64(file->checksum, chunk);
        file->bytes += chunk.size;
        pause_point(chunk.size);
        is_written = file->write(file, chunk);
    }
    buf_reset(out, 2 * (size_t)CHUNK_SIZE);
    return is_written;
}

static void put_fact(struct buf *out, const char *name, const char *value)
{
    buf_put_u8(out, RDB_FACT);
    rdb_put_string(out, slice_of_string(name));
    rdb_put_string(out, slice_of_string(value));
}

static void put_header(struct dump_file *file)
{
    struct buf *out = &file->out;
    char now[24];
    (void)snprintf(now, sizeof now, "%" PRIu64, file->created_s);
    buf_print(out, file->version >= RDB_VERSION_VALKEY ? "VALKEY%03u" : "REDIS%04u", file->version);
    put_fact(out, "kvapp-ver", KVAPP_VERSION);
    put_fact(out, "redis-bits", "64");
    put_fact(out, "ctime", now);
}

static void put_functions(struct dump_file *file)
{
    struct buf after = {0};
    struct item library;
    while (map_next_stored(file->map, LIBRARIES_DATABASE, buf_slice(&after), &library) != NULL) {
        const struct slice name = library.key;
        struct reader reader = reader_of(library.value);
        const struct slice code = reader_sized(&reader);
        if ((needs_of_library(code) & ~file->abilities) == 0 &&
            (file->takes_library == NULL || file->takes_library(file, name, code))) {
            buf_put_u8(&file->out, RDB_FUNCTION);
            rdb_put_string(&file->out, code);
        }
        buf_set(&after, name);
    }
    buf_done(&after);
}

static bool put_indexes(struct dump_file *file)
{
    struct buf record = {0};
    struct item item = {0};
    bool is_written = true;
    while (is_written && map_next_stored(file->map, INDEXES_DATABASE, item.key, &item) != NULL) {
        buf_clear(&record);
        struct buf room = {0};
        index_record_put(&record, item.key, 0, index_item_value(&item, &room));
        buf_done(&room);
        buf_put_u8(&file->out, RDB_FACT);
        rdb_put_string(&file->out, slice_of_string(INDEX_RECORD_NAME));
        rdb_put_string(&file->out, buf_slice(&record));
        is_written = file->out.size < CHUNK_SIZE || flush(file);
    }
    buf_done(&record);
    return is_written;
}

/* Whether the key has expired, or is a hash all of whose fields have. */
static bool is_gone(const struct map *map, unsigned database, const struct item *item)
{
    const bool is_expired = map_is_expired_in(map, &map->databases[database], item);
    if (is_expired || item->fields_ms == 0) {
        return is_expired;
    }
    const struct collection hash = collection_of_item(item, map->time_ms);
    return fields_count(&hash) == 0;
}

static bool is_omitted_local(const struct dump_file *file, unsigned database, struct slice key)
{
    return file->omits_local_keys && database == 0 && key_is_local(key);
}

static bool lacks_module(const struct dump_file *file, const struct item *item)
{
    return value_kind(item->type)->module != NULL &&
           (file->abilities & type_bit(item->type & ITEM_TYPE)) == 0;
}

/* Whether the key is left out without being a loss. */
static bool is_omitted(const struct dump_file *file, unsigned database, const struct item *item)
{
    if (file->omits_change_stream && (item->type & ITEM_TYPE) == TYPE_STREAM &&
        changes_is_stream(file->map, database, item->key)) {
        return true;
    }
    return file->keeps_expired
               ? map_is_foreign(file->map, &file->map->databases[database], item->key)
               : is_gone(file->map, database, item);
}

/* Writes a string without compression, and so without a copy of it in memory. */
static bool put_in_chunks(struct dump_file *file, const struct item *item)
{
    const struct string_value string = string_value_of(item);
    buf_put_u8(&file->out, RDB_STRING);
    rdb_put_string(&file->out, item->key);
    rdb_put_length(&file->out, string.size);
    for (size_t at = 0; at < string.size; at += CHUNK_SIZE) {
        const size_t size = least(string.size - at, CHUNK_SIZE);
        string_value_read(&string, at, size, buf_extend(&file->out, size));
        if (!flush(file)) {
            return false;
        }
    }
    return true;
}

static bool put_key(struct dump_file *file, const struct item *item)
{
    struct buf *out = &file->out;
    const uint64_t weight = dump_weight(item);
    const bool needs_room = weight > CHUNK_SIZE && file->admits != NULL;
    const uint64_t time_ms = file->keeps_expired ? 0 : file->map->time_ms;
    if (item->facts.expires_ms != 0) {
        buf_put_u8(out, RDB_EXPIRES_MS);
        buf_put_u64(out, item->facts.expires_ms);
    }
    file->keys++;
    if (needs_room && item_is_string(item)) {
        return put_in_chunks(file, item);
    }
    if (needs_room && !file->admits(file, weight)) {
        return false;
    }
    dump_key(item, time_ms, file->version, out);
    return out->size < CHUNK_SIZE || flush(file);
}

static bool put_database(struct dump_file *file, unsigned number)
{
    const struct items *items = &file->map->databases[number].items;
    struct elements_place place;
    struct item room;
    const struct item *item;
    if (items_count(items) == 0) {
        return true;
    }
    buf_put_u8(&file->out, RDB_DATABASE);
    rdb_put_length(&file->out, number);
    buf_put_u8(&file->out, RDB_SIZES);
    rdb_put_length(&file->out, items_count(items));
    rdb_put_length(&file->out, items->expiring);
    items_seek(items, slice_of(NULL, 0), &place);
    while ((item = items_next(items, &place, &room)) != NULL) {
        pause_point(KEY_WORK);
        if (!is_omitted(file, number, item) && !is_omitted_local(file, number, item->key) &&
            !lacks_module(file, item) && !put_key(file, item)) {
            return false;
        }
    }
    return true;
}

bool dump_file_write(struct dump_file *file)
{
    const uint64_t databases = file->omits_keys ? 0 : least(file->map->database_count, DATABASES);
    const bool is_first_map = file->bytes == 0; /* All shards have the same indexes. */
    if (is_first_map) {
        put_header(file);
    }
    bool is_written = file->omits_keys || !is_first_map || put_indexes(file);
    if (!file->omits_functions) {
        put_functions(file);
    }
    for (unsigned i = 0; i < databases && is_written; i++) {
        is_written = put_database(file, i);
    }
    if (!file->has_more_maps) {
        buf_put_u8(&file->out, RDB_END);
        is_written = is_written && flush(file);
        buf_put_u64(&file->out, file->checksum);
    }
    is_written = is_written && flush(file);
    buf_done(&file->out);
    return is_written;
}

/* ---- losses ---- */

static uint32_t survey_key(const struct dump_file *file, unsigned database, const struct item *item,
                           uint32_t earlier_needs, struct losses *losses)
{
    if (is_omitted_local(file, database, item->key)) {
        (void)losses_add(losses, LOSS_KEY, item->key,
                         "each shard has its own key of this name; --shard exports it");
        return 0;
    }
    const struct value_kind *kind = value_kind(item->type);
    uint32_t needs = needs_of_item(item, file->map->time_ms);
    if (file->keeps_expired && item->fields_ms != 0) {
        needs |= needs_of_item(item, 0);
    }
    const uint32_t unmet = needs & ~file->abilities & ~(file->is_brief ? earlier_needs : 0);
    if (unmet == 0) {
        return needs;
    }
    pause_point(LOSS_WORK);
    if (lacks_module(file, item)) {
        (void)losses_add(losses, LOSS_TYPE, slice_of_string(kind->name),
                         "keys of this type need Redis's module %s", kind->module_name);
    } else if ((unmet & NEED_FIELD_TTLS) != 0) {
        (void)losses_add(losses, LOSS_FIELD_TTL, item->key,
                         "the TTLs of its fields need Redis 7.4 or Valkey 9");
    } else if ((unmet & NEED_PRODUCERS) != 0) {
        (void)losses_add(losses, LOSS_PRODUCER_IDS, item->key,
                         "its XADD IDMP ids and XCFGSET settings need Redis 8.6");
    } else if ((unmet & NEED_DIGESTS) != 0) {
        (void)losses_add(losses, LOSS_PRODUCER_IDS, item->key,
                         "some of its XADD IDMP ids are stored as digests, which only kvapp reads");
    }
    return needs;
}

static uint32_t survey_libraries(const struct dump_file *file, struct losses *losses)
{
    uint32_t all = 0;
    struct item item = {0};
    while (map_next_stored(file->map, LIBRARIES_DATABASE, item.key, &item) != NULL) {
        struct reader record = reader_of(item.value);
        const uint32_t needs = needs_of_library(reader_sized(&record));
        pause_point(DUMP_ELEMENT_WORK * item.value.size);
        all |= needs;
        if ((needs & ~file->abilities) != 0) {
            (void)losses_add(losses, LOSS_LIBRARY, item.key,
                             "it uses the variable `server`, which only Valkey has; load it again "
                             "with `redis` instead");
        }
    }
    return all;
}

static void survey_indexes(const struct dump_file *file, struct losses *losses)
{
    struct item item = {0};
    while (map_next_stored(file->map, INDEXES_DATABASE, item.key, &item) != NULL &&
           item.key.data[0] == INDEX_RECORD_INDEX) {
        const struct slice name = slice_of(item.key.data + 1, item.key.size - 1);
        if ((file->abilities & NEED_INDEXES) == 0) {
            (void)losses_add(losses, LOSS_INDEX, name,
                             "only `kvapp import` reads indexes from this file; KV.INDEXES returns "
                             "the commands that create them");
        }
    }
}

uint32_t dump_file_survey(const struct dump_file *file, struct losses *losses)
{
    uint32_t needs = file->omits_functions ? 0 : survey_libraries(file, losses);
    if (file->omits_keys) {
        return needs;
    }
    survey_indexes(file, losses);
    for (unsigned i = 0; i < least(file->map->database_count, DATABASES); i++) {
        const struct items *items = &file->map->databases[i].items;
        struct elements_place place;
        struct item room;
        items_seek(items, slice_of(NULL, 0), &place);
        for (const struct item *item;
             !pausing.is_cancelled && (item = items_next(items, &place, &room)) != NULL;) {
            pause_point(DUMP_ELEMENT_WORK);
            needs |= is_omitted(file, i, item) ? 0 : survey_key(file, i, item, needs, losses);
        }
    }
    return needs;
}

void dump_file_add_losses(const struct map *map, struct losses *losses)
{
    const uint64_t etcd_keys = items_count(map_items(map, ETCD_KEYS_DATABASE));
    if (etcd_keys > 0) {
        (void)losses_add(losses, LOSS_TYPE, slice_of_string("etcd"),
                         "an RDB file cannot contain the %" PRIu64
                         " etcd keys; a backup or `etcdctl make-mirror` copies them",
                         etcd_keys);
    }
    for (struct stored_user user = {0}; user_next(map, user.name, &user);) {
        if (!slice_equal_string(user.name, "default") && !slice_equal_string(user.name, "admin")) {
            (void)losses_add(losses, LOSS_USER, user.name,
                             "an RDB file cannot contain users; ACL LIST prints their rules");
        }
    }
}
