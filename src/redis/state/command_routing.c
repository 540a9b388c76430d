#include "redis/state/command_routing.h"

#include "redis/state/handlers.h"
#include "store/users/check.h"
#include "store/values/value_kind.h"

/* ---- tips ---- */

#define ALL_NODES "request_policy:all_nodes"
#define ALL_SHARDS "request_policy:all_shards"
#define BY_KEY "request_policy:multi_shard"
#define MERGE(how) " response_policy:" how

/* Users and search indexes need no tips, because any server changes them for all shards. */
static const struct {
    const char *commands;
    const char *tips;
} policies[] = {
    {"mget", BY_KEY},
    {"mset", BY_KEY MERGE("all_succeeded")},
    {"del exists touch unlink", BY_KEY MERGE("agg_sum")},
    {"scan", "request_policy:special" MERGE("special")},
    {"keys", ALL_SHARDS},
    {"dbsize", ALL_SHARDS MERGE("agg_sum")},
    {"wait waitaof", ALL_SHARDS MERGE("agg_min")},
    {"script|exists", ALL_SHARDS MERGE("agg_logical_and")},
    {"function|kill script|kill", ALL_SHARDS MERGE("one_succeeded")},
    {"flushall flushdb function|delete function|flush function|load function|restore memory|purge "
     "ping",
     ALL_SHARDS MERGE("all_succeeded")},
    {"function|stats info memory|doctor memory|malloc-stats memory|stats randomkey",
     ALL_SHARDS MERGE("special")},
    {"slowlog|get", ALL_NODES},
    {"latency|reset slowlog|len", ALL_NODES MERGE("agg_sum")},
    {"client|setinfo client|setname config|resetstat config|rewrite config|set script|flush "
     "script|load slowlog|reset",
     ALL_NODES MERGE("all_succeeded")},
    {"latency|doctor latency|graph latency|histogram latency|history latency|latest",
     ALL_NODES MERGE("special")},
};

static const char *tips_of(const struct command_row *row)
{
    for (size_t i = 0; i < sizeof policies / sizeof policies[0]; i++) {
        if (slice_is_one_of(slice_of_string(row->name), policies[i].commands)) {
            return policies[i].tips;
        }
    }
    /* A search names no keys, so a client that cached its result would get no invalidation. */
    const bool is_search = (row->flags & ROW_READS) != 0 && strcmp(row->group, SEARCH_MODULE) == 0;
    return is_search ? "dont_cache" : "";
}

static void put_words(const char *words, void (*put)(const struct resp_writer *, struct slice),
                      const struct resp_writer *writer)
{
    struct slice word;
    size_t count = 0;
    for (const char *rest = words; slice_next_word(&rest, &word);) {
        count++;
    }
    resp_set(writer, count);
    for (const char *rest = words; slice_next_word(&rest, &word);) {
        put(writer, word);
    }
}

void routing_put_tips(const struct command_row *row, const struct resp_writer *writer)
{
    put_words(tips_of(row), resp_bulk, writer);
}

/* ---- key specifications ---- */

void routing_put_key_flags(const char *flags, const struct resp_writer *writer)
{
    put_words(flags, resp_status_of, writer);
}

/* Whether the command uses its first key in another way than the other keys at fixed places. */
static bool first_key_differs(const struct command_row *row)
{
    const struct fixed_keys keys = command_row_fixed_keys(row);
    return keys.first != 0 && keys.last != keys.first &&
           strcmp(access_key_use(row, NULL, 0, 0), access_key_use(row, NULL, 0, 1)) != 0;
}

/* Keys among the options. A client asks COMMAND GETKEYS for those without a keyword. */
static const struct optional_key {
    const char *command;
    const char *use;
    const char *keyword;
    int from;
} optional_keys[] = {
    {"georadius", "OW update", "STORE", 6},
    {"georadius", "OW update", "STOREDIST", 6},
    {"georadiusbymember", "OW update", "STORE", 5},
    {"georadiusbymember", "OW update", "STOREDIST", 5},
    {"sort", "RO access", NULL, 0},
    {"sort", "OW update", NULL, 0},
    {"sort_ro", "RO access", NULL, 0},
};

enum { OPTIONAL_KEYS = sizeof optional_keys / sizeof optional_keys[0] };

size_t routing_key_spec_count(const struct command_row *row)
{
    size_t count = (size_t)(command_row_fixed_keys(row).first != 0) + first_key_differs(row) +
                   (row->key_count_at != 0) + (row->keys_behind.word != NULL);
    for (size_t i = 0; i < OPTIONAL_KEYS; i++) {
        count += strcmp(row->name, optional_keys[i].command) == 0;
    }
    return count;
}

/* Begins "begin_search" or "find_keys", the two steps by which a client finds the keys in a
 * request. The caller appends `count` fields. */
static void begin_step(const struct resp_writer *writer, const char *step, const char *type,
                       size_t count)
{
    resp_bulk_string(writer, step);
    resp_map(writer, 2);
    resp_field_string(writer, "type", type);
    resp_bulk_string(writer, "spec");
    resp_map(writer, count);
}

static void begin_spec(const char *use, const struct resp_writer *writer)
{
    resp_map(writer, 3);
    resp_bulk_string(writer, "flags");
    routing_put_key_flags(use, writer);
}

static void put_keyword(const char *keyword, int from, const struct resp_writer *writer)
{
    begin_step(writer, "begin_search", "keyword", 2);
    resp_field_string(writer, "keyword", keyword);
    resp_field_integer(writer, "startfrom", from);
}

static void put_index(int index, const struct resp_writer *writer)
{
    begin_step(writer, "begin_search", "index", 1);
    resp_field_integer(writer, "index", index);
}

/* `last` counts from the first key, or if negative from the end. With a `limit`, the keys are only
 * that fraction of the remaining arguments. */
static void put_range(int last, int step, int limit, const struct resp_writer *writer)
{
    begin_step(writer, "find_keys", "range", 3);
    resp_field_integer(writer, "lastkey", last);
    resp_field_integer(writer, "keystep", step);
    resp_field_integer(writer, "limit", limit);
}

/* `key` is the number of the first key that the specification covers. */
static void put_fixed(const struct command_row *row, size_t key, struct fixed_keys keys,
                      const struct resp_writer *writer)
{
    begin_spec((row->flags & ROW_PUBSUB) != 0 ? "not_key" : access_key_use(row, NULL, 0, key),
               writer);
    put_index(keys.first, writer);
    put_range(keys.last < 0 ? keys.last : keys.last - keys.first, keys.step, 0, writer);
}

static void put_optional(const struct optional_key *key, const struct resp_writer *writer)
{
    begin_spec(key->use, writer);
    if (key->keyword != NULL) {
        put_keyword(key->keyword, key->from, writer);
        put_range(0, 1, 0, writer);
    } else {
        begin_step(writer, "begin_search", "unknown", 0);
        begin_step(writer, "find_keys", "unknown", 0);
    }
}

void routing_put_key_specs(const struct command_row *row, const struct resp_writer *writer)
{
    const struct fixed_keys keys = command_row_fixed_keys(row);
    resp_set(writer, routing_key_spec_count(row));
    if (first_key_differs(row)) {
        put_fixed(row, 0, (struct fixed_keys){keys.first, keys.first, 1}, writer);
        put_fixed(row, 1, (struct fixed_keys){keys.first + keys.step, keys.last, keys.step},
                  writer);
    } else if (keys.first != 0) {
        put_fixed(row, 0, keys, writer);
    }
    if (row->key_count_at != 0) {
        begin_spec(access_key_use(row, NULL, 0, keys.first != 0), writer);
        put_index(row->key_count_at, writer);
        begin_step(writer, "find_keys", "keynum", 3);
        resp_field_integer(writer, "keynumidx", 0);
        resp_field_integer(writer, "firstkey", 1);
        resp_field_integer(writer, "keystep", row->counts_pairs ? 2 : 1);
    }
    if (row->keys_behind.word != NULL) {
        CHECK(strcmp(row->keys_behind.word, "streams") == 0); /* Each key has an id. */
        begin_spec(access_key_use(row, NULL, 0, 0), writer);
        put_keyword("STREAMS", row->keys_behind.from, writer);
        put_range(-1, 1, 2, writer);
    }
    for (size_t i = 0; i < OPTIONAL_KEYS; i++) {
        if (strcmp(row->name, optional_keys[i].command) == 0) {
            put_optional(&optional_keys[i], writer);
        }
    }
}
