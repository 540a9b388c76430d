#include "tools/common/shard_facts.h"

#include "base/fixed_text.h"
#include "store/kv/state.h"
#include "store/slots/records.h"
#include "tools/common/storage_blocking.h"

#include <stdlib.h>

struct shard_facts shard_facts_of(const struct map *map)
{
    struct shard_directory *directory = shard_directory_decode(shard_stored_directory(map));
    struct shard_facts facts = {0};
    if (directory != NULL) {
        facts = (struct shard_facts){.count = directory->count,
                                     .number = shard_stored_own(map).number,
                                     .origin = directory->origin};
    }
    free(directory);
    return facts;
}

/* Copies the records from a chunk, whose format is in store/kv/state.h. */
static void on_chunk(void *map, struct slice chunk)
{
    enum { FACTS_SIZE = 4 * sizeof(uint64_t) };
    struct reader reader = reader_of(chunk);
    const bool has_items = reader_u32(&reader) == PIECE_ITEMS;
    for (uint32_t left = reader_u32(&reader); has_items && left > 0 && !reader.failed; left--) {
        const size_t key_size = reader_u16(&reader);
        const unsigned database = reader_u8(&reader);
        const unsigned type = reader_u8(&reader);
        const size_t value_size = reader_u32(&reader);
        (void)reader_bytes(&reader, FACTS_SIZE);
        const struct slice key =
            reader_bytes(&reader, key_size == LONG_KEY_MARK ? reader_u32(&reader) : key_size);
        const struct slice value = reader_bytes(&reader, value_size);
        if ((database == SHARDS_DATABASE || database == TRUST_DATABASE) && type == TYPE_STRING &&
            !reader.failed && key.size > 0 && key.size <= KEY_SIZE_MAX &&
            value_size <= VALUE_SIZE_MAX) {
            map_put_in(map, database, key, value);
        }
    }
}

int backup_read_records(const char *path, struct kv **ret_records, char *error, size_t error_size)
{
    struct kv *records = kv_new(&kv_options_default);
    struct map *map = &kv_store(records)->map;
    map->revision = 1; /* that of the new items */
    const int err = backup_verify_each(path, on_chunk, map, error, error_size);
    if (err == 0) {
        *ret_records = records;
    } else {
        kv_free(records);
    }
    return err;
}

int shard_directory_of_backup(const char *path, struct shard_facts *ret_facts,
                              struct shard_directory **ret_directory, char *error,
                              size_t error_size)
{
    struct kv *records = NULL;
    const int err = backup_read_records(path, &records, error, error_size);
    if (err == 0) {
        *ret_facts = shard_facts_of(kv_map(records));
        *ret_directory = shard_directory_decode(shard_stored_directory(kv_map(records)));
    }
    kv_free(records);
    return err;
}

int shard_facts_of_backup(const char *path, struct shard_facts *ret_facts, char *error,
                          size_t error_size)
{
    struct shard_directory *directory = NULL;
    const int err = shard_directory_of_backup(path, ret_facts, &directory, error, error_size);
    free(directory);
    return err;
}

bool shard_facts_check(struct shard_facts found, struct shard_facts wanted, const char *name,
                       char *error, size_t error_size)
{
    if (found.count == 0) {
        return EXPLAINED(false, error, error_size,
                         "%s does not hold shard %zu: its cluster had no shards, or was not "
                         "assembled yet",
                         name, wanted.number);
    }
    if (wanted.origin != 0 && found.origin != wanted.origin) {
        return EXPLAINED(false, error, error_size,
                         "%s holds shard %zu of another cluster; all shards must come from the "
                         "same cluster",
                         name, found.number);
    }
    if (found.number != wanted.number) {
        return EXPLAINED(false, error, error_size, "%s holds shard %zu, not shard %zu", name,
                         found.number, wanted.number);
    }
    return wanted.count == 0 || found.count <= wanted.count ||
           EXPLAINED(false, error, error_size,
                     "%s is from a cluster with %zu shards, but %zu are given", name, found.count,
                     wanted.count);
}

bool shard_facts_check_source(struct shard_facts found, struct shard_facts wanted, const char *name,
                              char *error, size_t error_size)
{
    if (found.count != 0 && wanted.number >= found.count) {
        wanted.number = found.number;
    }
    return shard_facts_check(found, wanted, name, error, error_size);
}
