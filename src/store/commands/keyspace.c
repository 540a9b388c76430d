/*
 * Commands on whole databases, evictions, and the rows of SORT, KV.CONFIG and KV.NOTIFY.
 */
#include "base/limits.h"
#include "base/mutation.h"
#include "base/number.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/commands/operations.h"
#include "store/commands/rendering.h"
#include "store/feature.h"
#include "store/records/settings.h"
#include "store/slots/ownership.h"
#include "store/values/victims.h"

/* RANDOM looks at this many items for a live one, which takes about 10 µs. If all of them have
 * expired or moved, their removal is far behind and will soon catch up. */
enum { RANDOM_STEPS_MAX = 1000 };

/* ---- operations ---- */

void keyspace_random(struct store *store, const struct command *command, struct reply *reply)
{
    const struct items *items = &store->map.database->items;
    const uint64_t count = items_count(items);
    reply->revision = store->map.revision;
    uint64_t rank = count == 0 ? 0 : (uint64_t)command->number % count;
    struct elements_place place;
    struct item room;
    elements_seek(&items->elements, rank, &place);
    /* The keys of one hash tag are neighbors, and a split moves all of them. */
    const uint64_t stride = store->map.shard.has_foreign_keys ? 1 + count / RANDOM_STEPS_MAX : 1;
    for (unsigned step = 0; step < RANDOM_STEPS_MAX && step < count; step++, rank += stride) {
        if (rank == count || stride > 1) {
            elements_seek(&items->elements, rank % count, &place);
        }
        const struct item *item = items_next(items, &place, &room);
        if (!map_is_expired(&store->map, item)) {
            reply->data = item->key;
            return;
        }
    }
    reply->status = KV_ERR_NOT_FOUND;
}

void keyspace_count(struct store *store, const struct command *, struct reply *reply)
{
    reply->count = items_count(&store->map.database->items);
    reply->revision = store->map.revision;
}

void keyspace_clear(struct store *store, const struct command *command, struct reply *reply)
{
    const bool is_all = command->database == ALL_DATABASES;
    const unsigned first = is_all ? 0 : command->database;
    const unsigned count =
        store->map.database_count < DATABASES ? store->map.database_count : DATABASES;
    const unsigned end = is_all ? count : first + 1;
    for (unsigned i = first; i < end; i++) {
        map_select(&store->map, i);
        reply->count += map_flush(&store->map);
    }
    /* A shard flushes only its own keys, so it keeps the indexes that it shares with the others. */
    if (first == 0 && store->map.database_count > INDEXES_DATABASE && !store->map.shard.is_set) {
        map_select(&store->map, INDEXES_DATABASE); /* As in Redis, the indexes are dropped too. */
        (void)map_clear(&store->map);
    }
    changes_note_flush(&store->map, is_all ? -1 : (int)first);
    reply->revision = store->map.revision;
}

/* ---- requests ---- */

/* The random number is decided before logging, so every server returns the same key. */
static bool translate_randomkey(struct translation *translation)
{
    struct command command = {
        .operation = OPERATION_RANDOM,
        .number = (int64_t)translation->context->random,
    };
    return translation_add(translation, &command);
}

/* FLUSHDB, FLUSHALL. ASYNC and SYNC are the same here. */
static bool add_clear(struct translation *translation, uint8_t database)
{
    bool known = translation->count == 1 ||
                 (translation->count == 2 && (slice_is_word(translation->arguments[1], "async") ||
                                              slice_is_word(translation->arguments[1], "sync")));
    const struct command clear = {.operation = OPERATION_CLEAR, .database = database};
    return known ? translation_add(translation, &clear) : translation_fail_syntax(translation);
}

static bool translate_flushall(struct translation *translation)
{
    return add_clear(translation, ALL_DATABASES);
}

/* Like every command of a database, it gets the connection's database later. */
static bool translate_flushdb(struct translation *translation)
{
    return add_clear(translation, 0);
}

/* ---- two databases ---- */

/* Revisions and expiries move with the keys. */
static void execute_swapdb(struct store *store, struct reader *arguments, struct reply *)
{
    static const char *const errors[] = {"ERR invalid first DB index",
                                         "ERR invalid second DB index"};
    int64_t numbers[2];
    for (size_t i = 0; i < 2; i++) {
        if (!number_parse(reader_sized(arguments), &numbers[i]) || numbers[i] != (int)numbers[i]) {
            reply_put_error(&store->page, errors[i]);
            return;
        }
    }
    for (size_t i = 0; i < 2; i++) {
        if (numbers[i] < 0 || numbers[i] >= DATABASES) {
            reply_put_error(&store->page, "ERR DB index is out of range");
            return;
        }
    }
    if (shard_rules_apply(&store->map) && (numbers[0] == 0 || numbers[1] == 0)) {
        reply_put_error(&store->page,
                        "ERR SWAPDB cannot move database 0, because it is divided among shards");
        return;
    }
    map_swap(&store->map, (unsigned)numbers[0], (unsigned)numbers[1]);
    reply_put_ok(&store->page);
}

/* ---- the change stream and evictions ---- */

static void execute_kv_changes(struct store *store, struct reader *, struct reply *)
{
    if (map_has_change_stream(&store->map)) {
        reply_put_bytes(&store->page, changes_name(&store->map));
    } else {
        reply_put_null(&store->page);
    }
}

/* ---- evictions ---- */

/* Entries between the leader's choice and this one may have written the key or changed the policy.
 */
static void execute_kv_evict(struct store *store, struct reader *arguments, struct reply *)
{
    struct map *map = &store->map;
    struct item_place place;
    int64_t revision;
    const struct item *item = map_locate(map, reader_sized(arguments), &place);
    if (!parse_integer(store, reader_sized(arguments), &revision)) {
        return;
    }
    const bool goes = item != NULL &&
                      (item->facts.modify == (uint64_t)revision || MUTATION(evict_changed_key)) &&
                      victim_is_allowed(map, map_selected(map), item);
    if (goes) {
        event_begin(map, NULL, "evicted", EVENT_EVICTED);
        map_delete_at(map, &place);
        map->counts.evicted++;
    }
    reply_put_integer(&store->page, goes);
}

/* ---- rows ---- */

#define LIKE_FLUSHDB                                                                               \
    .arity = -1, .flags = ROW_WRITES | ROW_SCANS_KEYS, .group = "server",                          \
    .complexity = "O(N), N keys", .syntax = "[ASYNC | SYNC]", .categories = "keyspace dangerous",  \
    .render = render_ok
#define LIKE_SORT                                                                                  \
    .arity = -2, .elements.are_returned = true, .group = "generic", .complexity = "O(n log n)",    \
    .categories = "set sortedset list dangerous", .execute = ON_SERVER(features_sort)

static const struct command_row rows[] = {
    {.name = "dbsize",
     .arity = 1,
     .flags = ROW_READS | ROW_FAST,
     .group = "server",
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Returns the number of keys",
     .categories = "keyspace",
     .translate = translate_no_key,
     .operation = OPERATION_COUNT,
     .render = render_count},
    {.name = "flushall",
     .since = "1.0.0",
     .summary = "Deletes all keys of all databases",
     .translate = translate_flushall,
     LIKE_FLUSHDB},
    {.name = "flushdb",
     .since = "1.0.0",
     .summary = "Deletes all keys of the selected database",
     .translate = translate_flushdb,
     LIKE_FLUSHDB},
    {.name = "kv.changes",
     .number = 210,
     .arity = 1,
     .flags = ROW_READS | ROW_FAST,
     .group = "stream",
     .since = "0.4",
     .complexity = "O(1)",
     .summary = "Returns the key of the change stream",
     .execute = ON_SERVER(execute_kv_changes)},
    {.name = "kv.config",
     .number = 206,
     .newer = {.number = 213},
     .newest = {.number = 214, .is_needed = names_compatibility},
     .arity = -3,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT | ROW_CHANGES_SETTINGS,
     .group = "server",
     .since = "0.4",
     .complexity = "O(N), N settings",
     .summary = "Changes cluster-wide settings, such as maxmemory-policy",
     .syntax = "{parameter value}...",
     .execute = ON_SERVER(execute_kv_config)},
    {.name = "kv.evict",
     .number = EVICT_NUMBER,
     .arity = 3,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT | ROW_FAST,
     .key_uses = {"RM delete"},
     .group = "generic",
     .since = "0.4",
     .complexity = "O(1)",
     .summary = "Evicts a key that has this revision, as the leader of a full cache does",
     .syntax = "key revision:integer",
     .execute = ON_SERVER(execute_kv_evict)},
    {.name = "kv.notify",
     .number = 205,
     .arity = 2,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_FAST | ROW_CHANGES_SETTINGS,
     .group = "generic",
     .since = "0.2",
     .complexity = "O(1)",
     .summary = "Chooses which keyspace events all servers publish: notify-keyspace-events",
     .syntax = "classes",
     .categories = "write",
     .execute = ON_SERVER(execute_kv_notify)},
    {.name = "randomkey",
     .arity = 1,
     .flags = ROW_READS | ROW_USES_RANDOM,
     .group = "generic",
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Returns a random key",
     .translate = translate_randomkey,
     .render = render_value},
    {.name = "sort",
     .number = SORT_NUMBER,
     .newer = {.number = 211},
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_MOVABLE_KEYS | ROW_STORES,
     .key_uses = {"RO access", "OW update"},
     .traits = IS_COSTLY,
     .since = "1.0.0",
     .summary = "Returns or stores the elements of a list, set or sorted set in order",
     .syntax = "key [BY pattern:keys] [LIMIT {offset count}] [GET pattern:keys]... [ASC | DESC] "
               "[ALPHA:sorting] [STORE destination]",
     .event = "sortstore",
     LIKE_SORT},
    {.name = "sort_ro",
     .number = SORT_RO_NUMBER,
     .newer = {.number = 212},
     .flags = ROW_READS | ROW_MOVABLE_KEYS,
     .since = "7.0.0",
     .summary = "Returns the elements of a list, set or sorted set in order",
     .syntax = "key [BY pattern:keys] [LIMIT {offset count}] [GET pattern:keys]... [ASC | DESC] "
               "[ALPHA:sorting]",
     LIKE_SORT},
    {.name = "swapdb",
     .number = SWAPDB_NUMBER,
     .arity = 3,
     .flags = ROW_WRITES | ROW_FAST,
     .group = "server",
     .since = "4.0.0",
     .complexity = "O(1)",
     .summary = "Swaps two databases",
     .syntax = "index1:integer index2:integer",
     .categories = "keyspace dangerous",
     .execute = ON_SERVER(execute_swapdb)},
};

const struct command_rows keyspace_rows = COMMAND_ROWS(rows);
