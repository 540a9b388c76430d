/*
 * KV.SHARD and KV.SHARDS, which change and return a shard's records, and the two commands of Redis
 * Cluster that look at the keys of a slot.
 */
#include "base/number.h"
#include "base/slots.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/kv/etcd_databases.h"
#include "store/records/follow.h"
#include "store/records/settings.h"
#include "store/slots/pin_commands.h"
#include "store/slots/records.h"
#include "store/slots/shared_items.h"
#include "store/slots/split.h"

#include <stdio.h>
#include <stdlib.h>

enum { WORK_PER_KEY = 64 };

/* ---- KV.SHARD ---- */

/* Whether the state has keys that only shard 0 would serve. */
static bool has_keys_of_first_shard(const struct map *map)
{
    bool has_keys = map_items_digest(map, ETCD_KEYS_DATABASE) != 0;
    for (unsigned database = 1; database < DATABASES; database++) {
        has_keys |= items_count(&map->databases[database].items) > 0;
    }
    return has_keys;
}

/* Returns why a state that has never been a shard cannot become this one, or NULL. */
static const char *first_assignment_problem(const struct map *map, unsigned number)
{
    struct item room;
    const uint64_t streams =
        map_has_change_stream(map) && map_find_stored(map, 0, changes_name(map), &room) != NULL;
    if (items_count(&map->databases[0].items) > streams ||
        (number != 0 && has_keys_of_first_shard(map)) ||
        map_items_digest(map, INDEXES_DATABASE) != 0 || map->followed != 0) {
        return "a cluster with keys, search indexes or a migration cannot become a shard";
    }
    return stream_name_suits_shards(changes_name(map)) ? NULL : LOCAL_STREAM_RULE;
}

/* Returns why this state cannot become the shard, or NULL. `old` is NULL if it has never been one.
 */
static const char *assignment_problem(const struct map *map, const struct shard_directory *old,
                                      const struct shard_directory *given, unsigned number)
{
    if (old == NULL) {
        return first_assignment_problem(map, number);
    }
    const struct shard_own own = shard_stored_own(map);
    const struct shard_row *row = &given->rows[number];
    if (old->count > given->count || !shard_directory_covers(old, own.number, given, number)) {
        return "this cluster has the data of another shard";
    }
    const bool is_taken =
        old->rows[own.number].cluster_id == row->cluster_id && own.identity != row->identity;
    return is_taken ? "this shard is already assembled" : NULL;
}

/* An empty cluster that replaces a shard must not repeat its fencing tokens and session ids. A
 * restored one has skipped them already. The sessions that are open by now must end, because
 * clients of the old shard may still use their ids. */
static void skip_revisions(struct store *store, unsigned number)
{
    store->revision_min = unused_revision(&store->map, 0);
    store->ends_sessions = true;
    if (number == 0 && features_databases() != NULL) {
        features_databases()->skip_revisions(&store->map, (int64_t)store->revision_min);
    }
}

/* Replies 1 if the directory has changed, else 0. `assigned` is the row that this cluster takes, or
 * NULL if it only learns of newer rows. */
static void take_directory(struct store *store, struct slice bytes, const int64_t *assigned)
{
    struct map *map = &store->map;
    struct shard_directory *old = shard_directory_decode(shard_stored_directory(map));
    struct shard_directory *given = shard_directory_decode(bytes);
    const bool is_related = old != NULL && given != NULL && shard_directory_is_related(old, given);
    const char *problem = NULL;
    if (given == NULL || (assigned != NULL && (uint64_t)*assigned >= given->count)) {
        problem = "the directory is malformed, or lacks this shard";
    } else if (assigned != NULL) {
        problem = assignment_problem(map, old, given, (unsigned)*assigned);
    } else if (!is_related) {
        problem = "the directory belongs to another cluster";
    }
    if (problem != NULL) {
        put_error(store, "ERR %s", problem);
    } else if (is_related && !shard_directory_merge(old, given)) {
        reply_put_integer(&store->page, 0);
    } else {
        struct shard_own own = shard_stored_own(map);
        if (assigned != NULL) {
            own = (struct shard_own){(unsigned)*assigned, given->rows[*assigned].identity};
            split_forget(map); /* It is the split of the cluster that this one is a copy of. */
        }
        if (old == NULL && given->rows[own.number].epoch > 1) {
            skip_revisions(store, own.number);
        }
        split_store_directory(map, is_related ? old : given, own);
        reply_put_integer(&store->page, 1);
    }
    free(old);
    free(given);
}

static void take_users(struct store *store, struct reader *arguments, bool is_too_new)
{
    int64_t version;
    if (!parse_integer_from(store, reader_sized(arguments), 1, "ERR invalid version", &version)) {
        return;
    }
    const struct slice after = reader_sized(arguments);
    const struct slice page = reader_sized(arguments);
    const bool is_exact = store->random == SHARED_IS_EXACT;
    if (is_too_new || !shared_items_page_is_valid(after, page) ||
        (shared_items_is_patch(page) && !is_exact)) {
        (void)fail(store, "ERR the page is malformed");
        return;
    }
    /* The child of a split would lack a change that this shard has confirmed. */
    reply_put_integer(&store->page, store->map.shard.phase != SPLIT_FROZEN &&
                                        shared_items_take_page(&store->map, (uint64_t)version,
                                                               after, page, is_exact));
    pins_sweep_if_moved(&store->map);
}

/* Gives a cluster that is about to get its first shards a direct port, unless the operator has
 * chosen one, or none. Replies 1 if it has done so. */
static void choose_direct_port(struct store *store)
{
    struct map *map = &store->map;
    const bool is_chosen =
        map->shard.is_set || map->settings[SETTING_DIRECT_PORT_OFFSET].is_stored ||
        setting_is_configured(map, setting_name(SETTING_DIRECT_PORT_OFFSET), "0");
    if (!is_chosen) {
        struct setting setting = {.number = DIRECT_PORT_OFFSET_DEFAULT};
        (void)snprintf(setting.text, sizeof setting.text, "%d", DIRECT_PORT_OFFSET_DEFAULT);
        setting_store(map, SETTING_DIRECT_PORT_OFFSET, &setting);
    }
    reply_put_integer(&store->page, !is_chosen);
}

static void execute_shard(struct store *store, struct reader *arguments, struct reply *)
{
    /* A leader of release 0.8 logs any page, and its servers reject one with items of level 12. */
    const bool is_too_new =
        store->random == 0 && sets_newest_settings(call_row(SHARD_NUMBER), *arguments);
    const struct slice word = reader_sized(arguments);
    const size_t count = reader_count_sized(*arguments);
    const bool merges = slice_is_word(word, "merge") && count == 1;
    int64_t number;
    if (slice_is_word(word, "assign") && count == 2) {
        if (parse_integer(store, reader_sized(arguments), &number)) {
            take_directory(store, reader_sized(arguments), &number);
        }
    } else if (slice_is_word(word, "direct") && count == 0 && !is_too_new) {
        choose_direct_port(store);
    } else if (!merges && !(slice_is_word(word, "users") && count == 3)) {
        if (!split_execute(store, word, arguments)) {
            (void)fail_syntax(store);
        }
    } else if (!store->map.shard.is_set) {
        reply_put_integer(&store->page, 0);
    } else if (merges) {
        take_directory(store, reader_sized(arguments), NULL);
    } else {
        take_users(store, arguments, is_too_new);
    }
    CHECK(shard_records_load(&store->map));
}

/* ---- KV.SHARDS ---- */

/* Without STORED, an unassembled shard refuses it, since its directory may be that of the cluster
 * from which it was restored: src/shards/admission.c. */
static void execute_shards(struct store *store, struct reader *arguments, struct reply *)
{
    const struct map *map = &store->map;
    const bool has_word = arguments->left > 0;
    if (has_word && (!slice_is_word(reader_sized(arguments), "stored") || arguments->left > 0)) {
        (void)fail_syntax(store);
        return;
    }
    if (!map->shard.is_set) {
        reply_put_null(&store->page);
        return;
    }
    const struct shard_own own = shard_stored_own(map);
    const struct users_version users = shard_users_version(map);
    const bool has_pins = shard_stored_pins(map).size > 0;
    (void)reply_put_many(&store->page, VALUE_ARRAY, 9 + (size_t)has_pins);
    reply_put_integer(&store->page, own.number);
    reply_put_integer(&store->page, (int64_t)own.identity);
    reply_put_integer(&store->page, (int64_t)users.complete);
    reply_put_integer(&store->page, (int64_t)users.newest);
    reply_put_bytes(&store->page, shard_stored_directory(map));
    const struct shard_split split = shard_stored_split(map);
    reply_put_integer(&store->page, (int64_t)split.ticket);
    reply_put_integer(&store->page, map->shard.has_foreign_keys);
    reply_put_integer(&store->page, split.phase);
    reply_put_bytes(&store->page, split.directory);
    if (has_pins) {
        reply_put_bytes(&store->page, shard_stored_pins(map));
    }
}

/* ---- the keys of a slot ---- */

/* Counts up to `limit` keys, and puts them into the reply if `lists`. Keys are not stored by slot,
 * so this visits all of them. */
static uint64_t visit_slot(struct store *store, unsigned slot, uint64_t limit, bool lists,
                           struct reply *reply)
{
    const struct map *map = &store->map;
    const struct items *items = &map->database->items;
    if (map->shard.is_set && !shard_state_owns(&map->shard, slot)) {
        return 0;
    }
    struct elements_place place;
    struct item room;
    uint64_t count = 0;
    items_seek(items, slice_of(NULL, 0), &place);
    for (const struct item *item = items_next(items, &place, &room);
         item != NULL && count < limit && !reply_is_too_large(store) &&
         spend_work(store, WORK_PER_KEY + item->key.size, reply);
         item = items_next(items, &place, &room)) {
        if (pins_slot(&map->shard.pins, item->key) == slot && !map_is_expired(map, item)) {
            count++;
            if (lists) {
                reply_put_bytes(&store->page, item->key);
            }
        }
    }
    return count;
}

static void execute_countkeysinslot(struct store *store, struct reader *arguments,
                                    struct reply *reply)
{
    int64_t slot;
    (void)reader_sized(arguments); /* the subcommand */
    if (!parse_integer(store, reader_sized(arguments), &slot)) {
        return;
    }
    if (slot < 0 || slot >= SLOTS) {
        (void)fail(store, "ERR Invalid slot");
        return;
    }
    reply_put_integer(&store->page,
                      (int64_t)visit_slot(store, (unsigned)slot, UINT64_MAX, false, reply));
}

static void execute_getkeysinslot(struct store *store, struct reader *arguments,
                                  struct reply *reply)
{
    int64_t slot;
    int64_t limit;
    (void)reader_sized(arguments); /* the subcommand */
    if (!parse_integer(store, reader_sized(arguments), &slot) ||
        !parse_integer(store, reader_sized(arguments), &limit)) {
        return;
    }
    if (slot < 0 || slot >= SLOTS || limit < 0) {
        (void)fail(store, "ERR Invalid slot or number of keys");
        return;
    }
    /* A streamed reply cannot get its count afterwards. */
    const uint64_t count = visit_slot(store, (unsigned)slot, (uint64_t)limit, false, reply);
    if (reply->status == 0) {
        (void)reply_put_many(&store->page, VALUE_ARRAY, count);
        (void)visit_slot(store, (unsigned)slot, count, true, reply);
    }
}

static const struct command_row rows[] = {
    {.name = "cluster|countkeysinslot",
     .number = 3301,
     .arity = 3,
     .flags = ROW_READS | ROW_SCANS_KEYS,
     .group = "cluster",
     .since = "3.0.0",
     .complexity = "O(N), N keys of the shard",
     .summary = "Returns the number of keys in a hash slot",
     .syntax = "slot:integer",
     .execute = ON_SERVER(execute_countkeysinslot)},
    {.name = "cluster|getkeysinslot",
     .number = 3302,
     .arity = 4,
     .flags = ROW_READS | ROW_SCANS_KEYS,
     .group = "cluster",
     .since = "3.0.0",
     .complexity = "O(N), N keys of the shard",
     .summary = "Returns keys of a hash slot",
     .syntax = "slot:integer count:integer",
     .execute = ON_SERVER(execute_getkeysinslot)},
    {.name = "kv.pin",
     .number = PIN_NUMBER,
     .arity = -2,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT | ROW_CHANGES_SETTINGS,
     .level = LEVEL_PINS,
     .group = "server",
     .since = "0.9",
     .complexity = "O(N), N rules",
     .summary = "Changes the prefix rules that keep keys in shard 0, or takes a step of a change",
     .syntax = "{PIN prefix | SPREAD prefix | LOOSE prefix | REMOVE prefix | COMMIT "
               "generation:integer | CANCEL generation:integer}",
     .execute = ON_SERVER(execute_pin)},
    {.name = "kv.pins",
     .number = PINS_NUMBER,
     .arity = -1,
     .flags = ROW_READS | ROW_ADMIN | ROW_NOSCRIPT,
     .level = LEVEL_PINS,
     .group = "server",
     .since = "0.9",
     .complexity = "O(N), N rules",
     .summary = "Returns the encoded prefix rules, and a key of this shard that prevents a change",
     .syntax = "[PIN prefix | SPREAD prefix | LOOSE prefix | REMOVE prefix]",
     .execute = ON_SERVER(execute_pins)},
    {.name = "kv.shard",
     .number = SHARD_NUMBER,
     .arity = -2,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT | ROW_CHANGES_USERS | ROW_CHANGES_SETTINGS,
     .group = "server",
     .since = "0.8",
     .complexity = "O(N), N bytes of the arguments",
     .summary = "Records the directory of the shards, a step of a split, or a copy of the users",
     .syntax = "{ASSIGN {shard:integer directory} | MERGE directory | USERS {version:integer after "
               "page} | PREPARE {ticket:integer directory} | SPLIT {ticket:integer directory} | "
               "CANCEL | FREEZE {identity:integer generation:integer} | ABORT index:integer | "
               "RELEASE index:integer | OWN index:integer | SWEEP | DIRECT}",
     .execute = ON_SERVER(execute_shard)},
    {.name = "kv.shards",
     .number = SHARDS_NUMBER,
     .arity = -1,
     .flags = ROW_READS | ROW_NOSCRIPT,
     .group = "server",
     .since = "0.8",
     .complexity = "O(N), N shards",
     .summary = "Returns this shard's number and the encoded directory, or null without shards",
     .syntax = "[STORED]",
     .execute = ON_SERVER(execute_shards)},
};

const struct command_rows shard_rows = COMMAND_ROWS(rows);
