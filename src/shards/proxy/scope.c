#include "shards/proxy/scope.h"

#include "redis/state/request_slots.h"

/* The commands that may concern several shards. */
static const struct spreading {
    const char *name;
    enum merge merge;
    unsigned scope;
    bool ignores_database;
} spreadings[] = {
    {"mget", MERGE_VALUES, SCOPE_KEYS, false},
    {"del", MERGE_SUM, SCOPE_KEYS, false},
    {"unlink", MERGE_SUM, SCOPE_KEYS, false},
    {"exists", MERGE_SUM, SCOPE_KEYS, false},
    {"touch", MERGE_SUM, SCOPE_KEYS, false},
    {"mset", MERGE_OK, SCOPE_KEYS, false}, /* only with loose keys */
    {"scan", MERGE_SCAN, SCOPE_CURSOR, false},
    {"keys", MERGE_ARRAYS, SCOPE_ALL, false},
    {"dbsize", MERGE_SUM, SCOPE_ALL, false},
    {"randomkey", MERGE_RANDOM, SCOPE_ALL, false},
    {"flushdb", MERGE_OK, SCOPE_ALL, false},
    {"flushall", MERGE_OK, SCOPE_ALL, true},
    {"script|kill", MERGE_KILL, SCOPE_ALL, true},
    {"function|kill", MERGE_KILL, SCOPE_ALL, true},
};

static const struct spreading *find_spreading(const struct command_row *row)
{
    for (size_t i = 0; i < sizeof spreadings / sizeof spreadings[0]; i++) {
        if (strcmp(spreadings[i].name, row->name) == 0) {
            return &spreadings[i];
        }
    }
    return NULL;
}

enum merge scope_merge(const struct command_row *row)
{
    const struct spreading *spreading = find_spreading(row);
    return spreading == NULL ? MERGE_NONE : spreading->merge;
}

static unsigned scope_without_keys(const struct command_row *row, uint8_t database)
{
    const struct spreading *spreading = find_spreading(row);
    if (spreading != NULL && (database == 0 || spreading->ignores_database)) {
        return spreading->scope;
    }
    const bool needs_first =
        spreading != NULL || redis_runs_script(row) || strcmp(row->name, "swapdb") == 0 ||
        strcmp(row->name, "function|restore") == 0 ||
        slice_has_prefix(slice_of_string(row->name), slice_of_string("kv.etcd"));
    return needs_first ? scope_of_slot(SLOT_OF_FIRST_SHARD) : SCOPE_ANY;
}

bool scope_is_loose(const struct shards *shards, const struct command_row *row,
                    const struct resp_request *request)
{
    const struct key_places places = redis_key_places(row, request);
    const size_t count = (row->flags & ROW_PUBSUB) != 0 ? 0 : key_places_count(&places);
    for (size_t i = 0; i < count; i++) {
        if (!pins_is_loose(&shards->pins, request->arguments[key_places_at(&places, i)])) {
            return false;
        }
    }
    return count > 0;
}

unsigned scope_of(const struct shards *shards, const struct command_row *row,
                  const struct resp_request *request, uint8_t database)
{
    struct request_slots slots;
    request_slots_begin(&slots, row, request, 0, &shards->pins);
    size_t missing = key_places_count(&slots.places);
    if (missing == 0) {
        return scope_without_keys(row, database);
    }
    if (database != 0 && !slots.has_channels) {
        return scope_of_slot(SLOT_OF_FIRST_SHARD);
    }
    unsigned scope = SCOPE_UNKNOWN;
    for (unsigned slot; request_slots_next(&slots, &slot); missing--) {
        const bool is_same = scope == SCOPE_UNKNOWN || scope == scope_of_slot(slot);
        scope = is_same ? scope_of_slot(slot) : SCOPE_KEYS;
    }
    if (missing > 0) {
        return SCOPE_LOCAL_KEY;
    }
    if (scope != SCOPE_KEYS) {
        return scope;
    }
    const enum merge merge = scope_merge(row);
    return merge == MERGE_NONE || (merge == MERGE_OK && !scope_is_loose(shards, row, request))
               ? SCOPE_CROSS_SLOT
               : SCOPE_KEYS;
}

bool scope_refuses(unsigned scope, const struct resp_writer *writer)
{
    if (scope == SCOPE_CROSS_SLOT) {
        resp_error(writer, "CROSSSLOT Keys in request don't hash to the same slot: give them the "
                           "same hash tag, or see `kvapp client shard pins`");
    } else if (scope == SCOPE_LOCAL_KEY) {
        resp_error(writer, "ERR each shard has its own keys that begin with " LOCAL_KEY_PREFIX
                           ": connect to the shard's direct port, or use --shard in kvapp client");
    }
    return scope == SCOPE_CROSS_SLOT || scope == SCOPE_LOCAL_KEY;
}
