#include "store/records/machines.h"

#include "base/amounts.h"
#include "base/feature_level.h"
#include "base/key_hash.h"
#include "store/commands/arguments.h"
#include "store/executor/executor.h"
#include "store/slots/shared_items.h"

/* ---- items ---- */

void machines_describe(const struct map *map, struct buf *out)
{
    struct item room;
    /* The other items of the database are between these ranges, or after them. */
    static const char *const ranges[][2] = {{"`", "b"}, {"l", "o"}};
    for (size_t i = 0; i < sizeof ranges / sizeof ranges[0]; i++) {
        const struct item *item =
            map_next_stored(map, TRUST_DATABASE, slice_of_string(ranges[i][0]), &room);
        for (; item != NULL && item->key.data[0] < ranges[i][1][0];
             item = map_next_stored(map, TRUST_DATABASE, item->key, &room)) {
            buf_put_sized(out, item->key);
            buf_put_sized(out, item->value);
        }
    }
}

void machines_forget(struct map *map)
{
    struct buf description = {0};
    machines_describe(map, &description);
    for (struct reader items = reader_of(buf_slice(&description)); items.left > 0;) {
        const struct slice key = reader_sized(&items);
        (void)reader_sized(&items);
        if (key.data[0] != DESCRIPTION_PLACEMENT) {
            map_select(map, TRUST_DATABASE);
            map_delete(map, &(struct item){.key = key});
        }
    }
    buf_done(&description);
}

static uint64_t next_version(const struct map *map, uint64_t version)
{
    return larger(version + (version < UINT64_MAX), map->time_ms);
}

static void put_machine_key(struct slice name, struct buf *out)
{
    buf_put_u8(out, DESCRIPTION_MACHINE);
    buf_append_slice(out, name);
}

static size_t count_machines(struct slice description)
{
    size_t count = 0;
    struct machine_record record;
    for (struct reader items = reader_of(description); description_next_machine(&items, &record);) {
        count++;
    }
    return count;
}

/* ---- KV.MACHINE ---- */

/* Appends `first`, `second` and then the old keys, each only once. */
static void merge_keys(struct slice first, struct slice second, struct slice old, struct buf *out)
{
    buf_append_slice(out, first);
    if (!slice_equal(first, second)) {
        buf_append_slice(out, second);
    }
    for (size_t at = 0; at < old.size && out->size < (size_t)MACHINE_KEYS_MAX * KEY_HASH_SIZE;
         at += KEY_HASH_SIZE) {
        const struct slice key = slice_of(old.data + at, KEY_HASH_SIZE);
        if (!slice_equal(key, first) && !slice_equal(key, second)) {
            buf_append_slice(out, key);
        }
    }
}

/* A machine reports the key that it uses. A key that a tool has issued since is only added to its
 * list, because that file may never be installed. */
static void store_machine(struct store *store, const struct machine_record *old,
                          const struct machine_record *given)
{
    const struct slice key = machine_record_key(given);
    const bool takes_certificate =
        old->keys.size == 0 ||
        (given->certificate.size > 0 &&
         (given->has_reported || !old->has_reported || slice_equal(key, machine_record_key(old))));
    struct machine_record record = given->has_reported || old->keys.size == 0 ? *given : *old;
    struct buf keys = {0};
    struct buf name = {0};
    struct buf value = {0};
    merge_keys(takes_certificate ? key : machine_record_key(old), key, old->keys, &keys);
    record.keys = buf_slice(&keys);
    record.certificate = takes_certificate ? given->certificate : old->certificate;
    record.version = takes_certificate
                         ? larger(next_version(&store->map, old->version), given->version)
                         : old->version;
    put_machine_key(slice_of_string(record.name), &name);
    machine_record_encode(&record, &value);
    map_put_in(&store->map, TRUST_DATABASE, buf_slice(&name), buf_slice(&value));
    buf_done(&keys);
    buf_done(&name);
    buf_done(&value);
}

static bool execute_set(struct store *store, struct slice description, struct slice argument)
{
    struct machine_record given;
    struct machine_record old;
    if (!machine_record_decode(argument, &given)) {
        return fail(store, "ERR the record of the machine is malformed");
    }
    if (!description_find_machine(description, given.name, &old) &&
        count_machines(description) >= MACHINES_MAX) {
        note_limit(store);
        put_error(store,
                  "ERR a cluster has at most %d machines: revoke those that are no longer in use",
                  MACHINES_MAX);
        return false;
    }
    store_machine(store, &old, &given);
    return true;
}

static bool execute_forget(struct store *store, struct slice, struct slice name)
{
    struct buf key = {0};
    struct item room;
    put_machine_key(name, &key);
    const struct item *item = map_find_stored(&store->map, TRUST_DATABASE, buf_slice(&key), &room);
    if (item != NULL) {
        map_select(&store->map, TRUST_DATABASE);
        map_delete(&store->map, item);
    }
    buf_done(&key);
    return true;
}

static bool execute_authorities(struct store *store, struct slice description, struct slice text)
{
    static const uint8_t key[] = {DESCRIPTION_AUTHORITIES};
    if (text.size > DESCRIPTION_TEXT_SIZE_MAX) {
        note_limit(store);
        return fail(store, "ERR there are too many CA certificates");
    }
    struct buf value = {0};
    buf_put_u64(&value, next_version(&store->map, description_authorities(description).version));
    buf_append_slice(&value, text);
    map_put_in(&store->map, TRUST_DATABASE, slice_of(key, sizeof key), buf_slice(&value));
    buf_done(&value);
    return true;
}

static bool execute_place(struct store *store, struct slice, struct slice argument)
{
    struct placement placement;
    if (!placement_decode(argument, &placement)) {
        return fail(store, "ERR the placement is malformed");
    }
    uint8_t key[PLACEMENT_KEY_SIZE] = {DESCRIPTION_PLACEMENT, (uint8_t)placement.shard};
    put_u64(key + 2, placement.id);
    shared_items_put_own(&store->map, slice_of(key, sizeof key), argument);
    return true;
}

static void execute_machine(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice word = reader_sized(arguments);
    bool (*execute)(struct store *, struct slice, struct slice) =
        slice_is_word(word, "set")           ? execute_set
        : slice_is_word(word, "forget")      ? execute_forget
        : slice_is_word(word, "authorities") ? execute_authorities
        : slice_is_word(word, "place")       ? execute_place
                                             : NULL;
    if (execute == NULL) {
        (void)fail_syntax(store);
        return;
    }
    struct buf description = {0};
    machines_describe(&store->map, &description);
    if (execute(store, buf_slice(&description), reader_sized(arguments))) {
        reply_put_ok(&store->page);
    }
    buf_done(&description);
}

/* ---- KV.MACHINES ---- */

static void execute_machines(struct store *store, struct reader *, struct reply *)
{
    buf_clear(&store->value);
    machines_describe(&store->map, &store->value);
    reply_put_bytes(&store->page, buf_slice(&store->value));
}

static const struct command_row rows[] = {
    {.name = "kv.machine",
     .number = MACHINE_NUMBER,
     .arity = 3,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT | ROW_CHANGES_USERS | ROW_CHANGES_SETTINGS,
     .level = LEVEL_MACHINES,
     .group = "server",
     .since = "0.9",
     .complexity = "O(N), N machines",
     .summary = "Records a machine, the CAs that machines trust, or the placement of a member",
     .syntax = "{SET record | FORGET name | AUTHORITIES certificates | PLACE placement}",
     .execute = ON_SERVER(execute_machine)},
    {.name = "kv.machines",
     .number = 3402,
     .arity = 1,
     .flags = ROW_READS | ROW_ADMIN | ROW_NOSCRIPT,
     .level = LEVEL_MACHINES,
     .group = "server",
     .since = "0.9",
     .complexity = "O(N), N machines",
     .summary = "Returns the description of the machines, in a binary format",
     .execute = ON_SERVER(execute_machines)},
};

const struct command_rows machine_rows = COMMAND_ROWS(rows);
