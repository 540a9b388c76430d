/* Hashes: the commands of Redis's group "hash". HSCAN is in scan.c. */
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/large_values/large_elements.h"
#include "types/hash/hash_fields.h"

#include "base/extended.h"
#include "base/number.h"
#include "types/effects/verbatim.h"

#include <stdckdint.h>

/* ---- writing ---- */

enum { RETURNS_COUNT, RETURNS_OK }; /* row->variant: HSET, HMSET */

static void execute_hset(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice key = reader_sized(arguments);
    struct collection hash;
    int64_t count = 0;
    if (reader_count_sized(*arguments) % 2 != 0) {
        (void)fail_arity(store);
        return;
    }
    if (!open_collection(store, key, TYPE_HASH, &hash)) {
        return;
    }
    for (size_t i = 0; arguments->left > 0; i++) {
        collection_prefetch_ahead(&hash, *arguments, 2, i);
        const struct slice field = reader_sized(arguments);
        count += hash_put(&hash, field, field_argument(store, field, reader_sized(arguments)), 0);
    }
    collection_close(&store->map, &hash);
    if (store->row->variant == RETURNS_OK) {
        reply_put_ok(&store->page);
    } else {
        reply_put_integer(&store->page, count);
    }
}

static void execute_hsetnx(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection hash;
    struct element before;
    if (!open_collection(store, reader_sized(arguments), TYPE_HASH, &hash)) {
        return;
    }
    const struct slice field = reader_sized(arguments);
    const bool is_new = !field_find(&hash, field, &before);
    if (is_new) {
        (void)hash_put(&hash, field, field_argument(store, field, reader_sized(arguments)), 0);
        collection_close(&store->map, &hash);
    }
    reply_put_integer(&store->page, is_new);
}

static void execute_hdel(struct store *store, struct reader *arguments, struct reply *)
{
    change_elements(store, arguments, TYPE_HASH, hash_delete);
}

/* ---- numbers ---- */

static void execute_hincrby(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice key = reader_sized(arguments);
    const struct slice field = reader_sized(arguments);
    struct collection hash;
    struct element before = {.expires_ms = 0};
    int64_t increment = 0;
    int64_t value = 0;
    if (!parse_integer(store, reader_sized(arguments), &increment) ||
        !open_collection(store, key, TYPE_HASH, &hash)) {
        return;
    }
    if (field_find(&hash, field, &before) &&
        (before.is_large || !number_parse(before.value, &value))) {
        (void)fail(store, "ERR hash value is not an integer");
        return;
    }
    if (ckd_add(&value, value, increment)) {
        (void)fail(store, "ERR increment or decrement would overflow");
        return;
    }
    buf_clear(&store->value);
    number_format(value, &store->value);
    (void)hash_put(&hash, field, (struct element_value){.bytes = buf_slice(&store->value)},
                   before.expires_ms);
    collection_close(&store->map, &hash);
    reply_put_integer(&store->page, value);
}

static void execute_hincrbyfloat(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    const struct slice field = reader_sized(arguments);
    struct collection hash;
    struct element before = {.expires_ms = 0};
    struct extended increment;
    struct extended value = {0};
    if (!extended_parse(reader_sized(arguments), &increment)) {
        (void)fail(store, "ERR value is not a valid float");
        return;
    }
    if (increment.is_infinite) {
        (void)fail(store, "ERR value is NaN or Infinity");
        return;
    }
    if (!open_collection(store, key, TYPE_HASH, &hash)) {
        return;
    }
    if (field_find(&hash, field, &before) &&
        (before.is_large || !extended_parse(before.value, &value))) {
        (void)fail(store, "ERR hash value is not a float");
        return;
    }
    buf_clear(&store->value);
    if (!extended_format(extended_add(value, increment), &store->value)) {
        (void)fail(store, "ERR increment would produce NaN or Infinity");
        return;
    }
    reply_put_bytes(&store->page, buf_slice(&store->value));
    if (result_fits(store, reply)) {
        (void)hash_put(&hash, field, (struct element_value){.bytes = buf_slice(&store->value)},
                       before.expires_ms);
        collection_close(&store->map, &hash);
    }
}

/* ---- reading fields ---- */

void put_outlined_field(struct store *store, struct slice key, struct slice name)
{
    struct collection hash;
    struct element field;
    CHECK(collection_read(&store->map, key, TYPE_HASH, &hash) && field_find(&hash, name, &field));
    put_element_value(store, field_value(&field));
}

/* Opens the hash of the first argument. */
static bool read_hash(struct store *store, struct reader *arguments, struct collection *ret_hash)
{
    return read_collection(store, reader_sized(arguments), TYPE_HASH, ret_hash);
}

static void put_field(struct store *store, const struct collection *hash, struct slice field)
{
    struct element element;
    if (field_find(hash, field, &element)) {
        put_element_value(store, field_value(&element));
    } else {
        reply_put_null(&store->page);
    }
}

static void execute_hget(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection hash;
    if (read_hash(store, arguments, &hash)) {
        put_field(store, &hash, reader_sized(arguments));
    }
}

static void execute_hmget(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection hash;
    if (read_hash(store, arguments, &hash)) {
        (void)reply_put_many(&store->page, VALUE_ARRAY, reader_count_sized(*arguments));
        for (size_t i = 0; arguments->left > 0 && !reply_is_too_large(store); i++) {
            collection_prefetch_ahead(&hash, *arguments, 1, i);
            put_field(store, &hash, reader_sized(arguments));
        }
    }
}

static void execute_hexists(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection hash;
    struct element element;
    if (read_hash(store, arguments, &hash)) {
        reply_put_integer(&store->page, field_find(&hash, reader_sized(arguments), &element));
    }
}

static void execute_hstrlen(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection hash;
    struct element element;
    if (read_hash(store, arguments, &hash)) {
        const bool exists = field_find(&hash, reader_sized(arguments), &element);
        reply_put_integer(&store->page,
                          exists ? (int64_t)element_value_size(field_value(&element)) : 0);
    }
}

static void execute_hlen(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection hash;
    if (read_hash(store, arguments, &hash)) {
        note_expired_fields(store, &hash);
        reply_put_integer(&store->page, (int64_t)fields_count(&hash));
    }
}

/* ---- reading whole hashes ---- */

static void put_value_of(struct store *store, const struct element *element)
{
    put_element_value(store, field_value(element));
}

static void put_both(struct store *store, const struct element *element)
{
    put_element_key(store, element);
    put_value_of(store, element);
}

enum { ALL_PAIRS, ALL_FIELDS, ALL_VALUES }; /* row->variant: HGETALL, HKEYS, HVALS */

static put_element_function *const put_parts[] = {
    [ALL_PAIRS] = put_both, [ALL_FIELDS] = put_element_key, [ALL_VALUES] = put_value_of};

static void execute_all(struct store *store, struct reader *arguments, struct reply *)
{
    put_element_function *put = put_parts[store->row->variant];
    const enum reply_value_kind kind = store->row->variant == ALL_PAIRS ? VALUE_MAP : VALUE_ARRAY;
    struct collection hash;
    struct elements_place place;
    struct element element;
    if (!read_hash(store, arguments, &hash)) {
        return;
    }
    const bool has_expired = hash.expired_ms != 0;
    const size_t at = has_expired
                          ? reply_open(store, kind)
                          : reply_put_many(&store->page, kind, elements_count(&hash.elements));
    size_t count = 0;
    note_expired_fields(store, &hash);
    elements_seek(&hash.elements, 0, &place);
    while (elements_next(&hash.elements, &place, &element) && !reply_is_too_large(store)) {
        if (field_exists(&hash, &element)) {
            put(store, &element);
            count++;
        }
    }
    if (has_expired) {
        reply_close(store, at, count);
    }
}

static void execute_hrandfield(struct store *store, struct reader *arguments, struct reply *reply)
{
    put_random_of_key(store, arguments, TYPE_HASH, "withvalues", put_element_key, put_both, reply);
}

#define ROW_DEFAULTS .group = "hash"
#define LIKE_HGETALL                                                                               \
    .arity = 2, .flags = ROW_READS, .complexity = "O(n)", .syntax = "key",                         \
    .execute = ON_SERVER(execute_all)
#define LIKE_HSET                                                                                  \
    .arity = -4, .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST, .key_uses = {"RW update"},          \
    .elements = {.first = 3, .layout = ELEMENTS_IN_PAIRS},                                         \
    .verbatim.emit = ON_SERVER(verbatim_call), .complexity = "O(log n) for each field",            \
    .syntax = "key {field value}...", .execute = ON_SERVER(execute_hset)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("hdel"),
     .number = 301,
     .arity = -3,
     .flags = ROW_WRITES | ROW_FAST,
     .traits = IS_REMOVAL,
     .key_uses = {"RW delete"},
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "2.0.0",
     .complexity = "O(log n) for each field",
     .summary = "Removes fields",
     .syntax = "key field...",
     .execute = ON_SERVER(execute_hdel)},
    {.name = WITH_DEFAULTS("hexists"),
     .number = 302,
     .arity = 3,
     .flags = ROW_READS | ROW_FAST,
     .key_uses = {"RO"},
     .since = "2.0.0",
     .complexity = "O(log n)",
     .summary = "Checks whether a field exists",
     .syntax = "key field",
     .execute = ON_SERVER(execute_hexists)},
    {.name = WITH_DEFAULTS("hget"),
     .number = 303,
     .arity = 3,
     .flags = ROW_READS | ROW_FAST,
     .since = "2.0.0",
     .complexity = "O(log n)",
     .summary = "Returns the value of a field",
     .syntax = "key field",
     .execute = ON_SERVER(execute_hget)},
    {.name = WITH_DEFAULTS("hgetall"),
     .number = 304,
     .since = "2.0.0",
     .summary = "Returns all fields with their values",
     .variant = ALL_PAIRS,
     LIKE_HGETALL},
    {.name = WITH_DEFAULTS("hincrby"),
     .number = 305,
     .arity = 4,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "2.0.0",
     .complexity = "O(log n)",
     .summary = "Increments a field by an integer",
     .syntax = "key field increment",
     .execute = ON_SERVER(execute_hincrby)},
    {.name = WITH_DEFAULTS("hincrbyfloat"),
     .number = 306,
     .arity = 4,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .since = "2.6.0",
     .complexity = "O(log n)",
     .summary = "Increments a field by a floating-point number",
     .syntax = "key field increment:double",
     .execute = ON_SERVER(execute_hincrbyfloat)},
    {.name = WITH_DEFAULTS("hkeys"),
     .number = 307,
     .since = "2.0.0",
     .summary = "Returns all fields",
     .variant = ALL_FIELDS,
     LIKE_HGETALL},
    {.name = WITH_DEFAULTS("hlen"),
     .number = 308,
     .arity = 2,
     .flags = ROW_READS | ROW_FAST,
     .key_uses = {"RO"},
     .since = "2.0.0",
     .complexity = "O(1)",
     .summary = "Counts the fields",
     .syntax = "key",
     .execute = ON_SERVER(execute_hlen)},
    {.name = WITH_DEFAULTS("hmget"),
     .number = 309,
     .arity = -3,
     .flags = ROW_READS | ROW_FAST,
     .since = "2.0.0",
     .complexity = "O(log n) for each field",
     .summary = "Returns the values of several fields",
     .syntax = "key field...",
     .execute = ON_SERVER(execute_hmget)},
    {.name = WITH_DEFAULTS("hmset"),
     .number = 310,
     .since = "2.0.0",
     .summary = "Sets fields, as HSET does, and returns OK",
     .event = "hset",
     .variant = RETURNS_OK,
     LIKE_HSET},
    {.name = WITH_DEFAULTS("hrandfield"),
     .number = 311,
     .arity = -2,
     .flags = ROW_READS | ROW_USES_RANDOM,
     .since = "6.2.0",
     .complexity = "O(log n) for each returned field",
     .summary = "Returns random fields",
     .syntax = "key [count [WITHVALUES]]",
     .execute = ON_SERVER(execute_hrandfield)},
    {.name = WITH_DEFAULTS("hset"),
     .number = 312,
     .since = "2.0.0",
     .summary = "Sets fields, and returns how many are new",
     LIKE_HSET},
    {.name = WITH_DEFAULTS("hsetnx"),
     .number = 313,
     .arity = 4,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .key_uses = {"RW insert"},
     .elements = {.first = 3, .layout = ELEMENTS_IN_PAIRS},
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "2.0.0",
     .complexity = "O(log n)",
     .summary = "Sets a field only if it does not exist",
     .syntax = "key field value",
     .event = "hset",
     .execute = ON_SERVER(execute_hsetnx)},
    {.name = WITH_DEFAULTS("hstrlen"),
     .number = 314,
     .arity = 3,
     .flags = ROW_READS | ROW_FAST,
     .key_uses = {"RO"},
     .since = "3.2.0",
     .complexity = "O(log n)",
     .summary = "Returns the size of a field's value",
     .syntax = "key field",
     .execute = ON_SERVER(execute_hstrlen)},
    {.name = WITH_DEFAULTS("hvals"),
     .number = 315,
     .since = "2.0.0",
     .summary = "Returns all values",
     .variant = ALL_VALUES,
     LIKE_HGETALL},
};

const struct command_rows hash_rows = COMMAND_ROWS(rows);
