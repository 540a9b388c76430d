#include "tools/transfer/import_shards.h"

#include "base/amounts.h"
#include "base/slots.h"
#include "client/shards.h"

#include <stdio.h>

static const char unfinished_suffix[] = ":kvapp-import";

/* Asks only when it matters, and only once. */
static bool count_shards(struct import_keys *keys)
{
    const struct shard_directory *directory = NULL;
    if (keys->has_shard_count) {
        return true;
    }
    keys->in_flight++;
    const int status = client_shard_directory(keys->client, &directory);
    keys->in_flight--;
    keys->answers++;
    keys->has_shard_count = status == 0;
    keys->shard_count = directory == NULL ? 0 : (uint32_t)directory->count;
    return keys->has_shard_count || import_fail_request(keys, status);
}

/* Every slot has a decimal tag below 110,000. */
static void put_hash_tag(unsigned slot, struct buf *out)
{
    char tag[16];
    unsigned number = 0;
    do {
        (void)snprintf(tag, sizeof tag, "{%u}", number++);
    } while (key_slot(slice_of_string(tag)) != slot);
    buf_append_slice(out, slice_of_string(tag));
}

bool import_name_unfinished(struct import_keys *keys, const struct rdb_key *key, struct buf *out)
{
    if (!count_shards(keys)) {
        return false;
    }
    if (keys->shard_count > 0) {
        put_hash_tag(key_slot(key->name), out);
    }
    const size_t room = SHORT_KEY_SIZE_MAX - out->size - (sizeof unfinished_suffix - 1);
    buf_append(out, key->name.data, least(key->name.size, room));
    buf_append_slice(out, slice_of_string(unfinished_suffix));
    return true;
}

enum import_result import_in_each_shard(struct import_keys *keys,
                                        enum import_result (*step)(struct import_keys *keys,
                                                                   const void *context),
                                        const void *context)
{
    struct kvapp_client *whole = keys->client;
    if (!count_shards(keys)) {
        return IMPORT_FAILED;
    }
    if (keys->shard_count == 0 || whole->addressed != 0) {
        return step(keys, context);
    }
    enum import_result all = IMPORT_EXISTS;
    for (uint32_t i = 0; i < keys->shard_count && (all == IMPORT_EXISTS || all == IMPORT_DONE);
         i++) {
        const int status = kvapp_shard_client(whole, i, &keys->client);
        if (status != 0) {
            (void)import_fail_request(keys, status);
            return IMPORT_FAILED;
        }
        const enum import_result result = step(keys, context);
        keys->client = whole;
        all = result == IMPORT_EXISTS ? all : result;
    }
    return all;
}
