/* Compares the keys that an import leaves unchanged with those of the file. An equal key is no
 * loss, so an interrupted import succeeds when it is run again. */
#include "tools/import_export/import_keys.h"

#include "base/memory.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"
#include "tools/import_export/fingerprint.h"

#include <stdlib.h>

struct existing_key {
    struct import_keys *keys;
    struct buf arguments; /* of DUMP: the sized name */
    unsigned database;
    uint64_t expires_ms;
    struct hashing hashing;
    unsigned reads_left;
    const char *problem; /* NULL: none so far */
};

static const char differs[] = "exists with another value or TTL";
static const char is_unreadable[] = "exists, and cannot be compared with DUMP";

static struct slice name_of(const struct existing_key *key)
{
    struct reader arguments = reader_of(buf_slice(&key->arguments));
    return reader_sized(&arguments);
}

static void end_read(struct existing_key *key, const char *problem)
{
    struct import_keys *keys = key->keys;
    key->problem = problem != NULL ? problem : key->problem;
    keys->answers++;
    keys->in_flight--;
    if (--key->reads_left > 0) {
        return;
    }
    if (key->problem != NULL) {
        (void)losses_add(keys->losses, LOSS_KEY, name_of(key),
                         "in database %u, it %s; --replace overwrites it", key->database,
                         key->problem);
    }
    buf_done(&key->arguments);
    free(key);
}

static void on_stat(void *context, const struct kvapp_reply *reply)
{
    struct existing_key *key = context;
    struct key_stat stat;
    const bool is_read =
        reply->status == 0 && key_stat_decode(slice_of(reply->data, reply->size), &stat) == 0;
    end_read(key, !is_read ? is_unreadable : stat.expires_ms != key->expires_ms ? differs : NULL);
}

static void on_dump(void *context, const struct kvapp_reply *reply)
{
    struct existing_key *key = context;
    struct reader reader = reader_of(slice_of(reply->data, reply->size));
    struct reply_value value;
    uint64_t fingerprint;
    const bool is_read = reply->status == 0 && reply_value_next(&reader, &value) &&
                         value.kind == VALUE_BYTES &&
                         fingerprint_of_dump(value.bytes, key->hashing.now_ms, &fingerprint);
    end_read(key, !is_read ? is_unreadable : fingerprint != key->hashing.sum ? differs : NULL);
}

void import_compare_existing(struct import_keys *keys, const struct rdb_key *key,
                             const struct hashing *hashing)
{
    struct existing_key *existing = memory_new(1, sizeof *existing);
    *existing = (struct existing_key){.keys = keys,
                                      .database = key->database,
                                      .expires_ms = key->expires_ms,
                                      .hashing = *hashing,
                                      .reads_left = 2};
    buf_put_sized(&existing->arguments, key->name);
    const uint8_t database = (uint8_t)key->database;
    const struct command stat = command_read_key(database, name_of(existing), false);
    const struct command dump = command_call(command_row_named(slice_of_string("dump")), database,
                                             buf_slice(&existing->arguments));
    keys->in_flight += existing->reads_left;
    (void)client_submit_read(keys->client, &stat, KVAPP_READS_DEFAULT, on_stat, existing);
    (void)client_submit_read(keys->client, &dump, KVAPP_READS_DEFAULT, on_dump, existing);
}
