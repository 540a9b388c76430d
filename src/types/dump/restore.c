/*
 * DUMP, RESTORE and OBJECT. The server that receives a RESTORE decodes the value, and logs its
 * elements as one or more KV.LOAD calls.
 */
#include "store/commands/call.h"
#include "store/commands/operations.h"
#include "store/commands/rendering.h"
#include "store/commands/translation.h"
#include "store/large_values/large_elements.h"
#include "types/dump/dump.h"
#include "types/dump/load.h"

#include "base/amounts.h"
#include "base/limits.h"
#include "base/number.h"
#include "base/prefault.h"
#include "store/values/usage.h"
#include "types/rdb/file.h"
#include "types/rdb/module.h"
#include "types/rdb/value.h"
#include "types/rdb/write.h"

enum {
    SHARED_INTEGER_MAX = 9999, /* Redis has one object for each of these numbers. */
};

/* ---- DUMP ---- */

/* Returns the bytes of all large elements of an item. */
static uint64_t large_size_of(const struct item *item)
{
    if (!item_has_trees(item) || item_is_string(item)) {
        return 0;
    }
    const struct collection collection = collection_of_item(item, 0);
    return large_elements_size(&collection.elements) + large_elements_size(&collection.members);
}

/* Lends the dump of a collection with large elements, which may be larger than any reply. */
static void lend_dump(struct store *store, const struct item *item, uint64_t size,
                      struct reply *reply)
{
    enum { COPIES = 3 }; /* of the value, while it is serialised */
    struct buf dump = {0};
    if (size <= STRING_SIZE_MAX && scratch_fits(store, COPIES * size)) {
        dump_payload(item, store->map.time_ms, &dump);
    }
    if (dump.size == 0 || dump.size > STRING_SIZE_MAX) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
    } else {
        struct string_value string = {0};
        string_value_write(&string, 0, buf_slice(&dump));
        put_large_string(store, &string);
        string_value_drop(&string, &store->map.garbage);
    }
    buf_done(&dump);
}

/* Measuring and serializing stop early in a cancelled task, so their results are then wrong. */
static bool fail_if_cancelled(struct reply *reply)
{
    if (pausing.is_cancelled) {
        reply->status = KV_ERR_TOO_MUCH_WORK;
    }
    return pausing.is_cancelled;
}

static void execute_dump(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct item room;
    struct buf *page = &store->page;
    const struct item *item = map_read(&store->map, reader_sized(arguments), &room);
    if (item == NULL) {
        reply_put_null(page);
        return;
    }
    const bool is_large = item->type == TYPE_LARGE_STRING;
    if (is_large && store->call_may_lend) {
        (void)put_string_result(store, item, LOAN_DUMP, reply);
        return;
    }
    /* Compressed strings may be much smaller, but nobody can send such a value back. */
    const bool is_plain = !item_has_trees(item) && value_transfer(item->type)->dump_size == NULL;
    const uint64_t weight = is_plain ? item->value.size : dump_weight(item);
    if (fail_if_cancelled(reply)) {
        return;
    }
    const uint64_t large_size = weight / 2 > STRING_SIZE_MAX ? 0 : large_size_of(item);
    const uint64_t size = weight > large_size ? weight : large_size;
    if (store->drain != NULL && (size > INT32_MAX || !scratch_fits(store, 2 * size))) {
        reply->status = KV_ERR_REPLY_TOO_LARGE; /* A dump is one value, so it cannot be drained. */
        return;
    }
    if (store->drain != NULL && store->drain->kind == DRAIN_PROBE) {
        store->drain->has_overflowed = true; /* The dump is produced when it is sent. */
        reply_put_null(page);
        return;
    }
    if (large_size > 0 && can_lend_elements(store, size) && store->scratch_max != 0 &&
        store->budget.replies == REPLIES_BOUNDED) {
        lend_dump(store, item, size, reply);
        return;
    }
    if ((is_large ? string_value_of(item).size : weight / 4) > store->room ||
        large_size > store->room) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
        return;
    }
    const uint64_t count = item_has_trees(item) ? item_trees(item).count : 0;
    /* A JSON document is serialized as text, which is slower than copying. */
    const uint64_t byte_work = (item->type & ITEM_TYPE) == TYPE_JSON ? 6 : 2;
    note_new_work(store, count * WORK_ELEMENT_READ + byte_work * size);
    buf_put_u8(page, VALUE_BYTES);
    buf_put_u32(page, 0);
    const size_t begin = page->size;
    dump_payload(item, store->map.time_ms, page);
    put_u32(page->data + begin - sizeof(uint32_t), (uint32_t)(page->size - begin));
    (void)fail_if_cancelled(reply);
}

/* ---- RESTORE ---- */

struct restore_options {
    bool replaces;
    bool is_absolute;
    int64_t idle;      /* -1: not given */
    int64_t frequency; /* the same */
};

static bool parse_restore_options(struct translation *translation, struct restore_options *options)
{
    *options = (struct restore_options){.idle = -1, .frequency = -1};
    for (size_t i = 4; i < translation->count; i++) {
        const struct slice word = translation->arguments[i];
        const bool has_value = i + 1 < translation->count;
        if (slice_is_word(word, "replace")) {
            options->replaces = true;
        } else if (slice_is_word(word, "absttl")) {
            options->is_absolute = true;
        } else if (slice_is_word(word, "idletime") && has_value && options->frequency < 0) {
            if (!translation_integer(translation, translation->arguments[++i], &options->idle)) {
                return false;
            }
            if (options->idle < 0) {
                return translation_fail(translation, "ERR Invalid IDLETIME value, must be >= 0");
            }
        } else if (slice_is_word(word, "freq") && has_value && options->idle < 0) {
            if (!translation_integer(translation, translation->arguments[++i],
                                     &options->frequency)) {
                return false;
            }
            if (options->frequency < 0 || options->frequency > UINT8_MAX) {
                return translation_fail(translation,
                                        "ERR Invalid FREQ value, must be >= 0 and <= 255");
            }
        } else {
            return translation_fail_syntax(translation);
        }
    }
    return true;
}

/* The calls that a value becomes. */
struct restoring {
    struct load_arguments load;
    struct buf calls; /* the arguments of each, with their size */
    size_t size_max;  /* of these, and of each string in the value */
};

static bool keep_part(struct load_arguments *load)
{
    struct restoring *restoring = CONTAINER_OF(load, struct restoring, load);
    buf_prefault(&restoring->calls, load->arguments.size);
    buf_put_sized(&restoring->calls, buf_slice(&load->arguments));
    return restoring->calls.size <= restoring->size_max;
}

/* Decodes the value, or writes an error. */
static bool decode(struct translation *translation, struct restoring *restoring)
{
    struct rdb_input input;
    uint8_t type;
    if (!rdb_open_dump(&input, translation->arguments[3], &type)) {
        return translation_fail(translation, "ERR DUMP payload version or checksum are wrong");
    }
    input.string_max = restoring->size_max;
    input.packed_max = restoring->size_max;
    struct load_arguments *load = &restoring->load;
    load->kind = rdb_open_value(&input, type);
    if (!input.has_error && load->kind == RDB_KIND_MODULE) {
        char name[MODULE_NAME_SIZE];
        char text[MODULE_TEXT_SIZE];
        return translation_fail(
            translation, "ERR the value has the module type %s, which kvapp does not support",
            rdb_describe_module_type(rdb_opened_module_name(&input, name), text));
    }
    if (load->kind == RDB_KIND_FOREIGN) {
        return translation_fail(translation, "ERR the value is %s, which kvapp does not support",
                                rdb_foreign_of(&input, type)->name);
    }
    load->strict = &input;
    load_arguments_begin(load);
    const bool is_whole = rdb_read_value(&input, type, &load->sink);
    const bool has_members = load->kind != RDB_KIND_STRING && !load_has_large_elements(load->kind);
    if (load->too_large > 0 || (input.skipped > MEMBER_SIZE_MAX && has_members)) {
        translation->form.flags |= FORM_EXCEEDS_LIMIT;
        return translation_fail(
            translation,
            "ERR the value has an element of %llu bytes; kvapp allows %d for members and field "
            "names",
            (unsigned long long)(load->too_large > 0 ? load->too_large : input.skipped),
            MEMBER_SIZE_MAX);
    }
    if (input.skipped > 0 || (!is_whole && !input.has_error)) {
        translation->form.flags |= FORM_EXCEEDS_LIMIT;
        /* The least that the value needs, for large_room_retries. */
        translation->form.number =
            (int64_t)least(larger(input.skipped, restoring->size_max + 1), INT64_MAX);
        return translation_fail(
            translation,
            "ERR the value is larger than %zu MiB: use `kvapp import`, which loads it in chunks",
            restoring->size_max / 1024 / 1024);
    }
    if (load->kind >= RDB_KIND_KNOWN_MODULE && input.cure != NULL) {
        return translation_fail(translation, "ERR Bad data format: %s", input.error);
    }
    if (!is_whole || input.window.size > 0 || load->count == 0) {
        return translation_fail(translation, "ERR Bad data format");
    }
    (void)keep_part(load);
    return true;
}

/* Adds the calls. If there are several, none of them may be executed if the key exists. */
static bool add_calls(struct translation *translation, const struct restoring *restoring,
                      const struct restore_options *options)
{
    struct reader calls = reader_of(buf_slice(&restoring->calls));
    const size_t count = reader_count_sized(calls);
    if (count > 1 && !options->replaces) {
        const struct command guard = command_guard(translation->arguments[1], 0, (int64_t)count);
        if (!translation_add(translation, &guard)) {
            return false;
        }
    }
    while (calls.left > 0) {
        const struct slice arguments = reader_sized(&calls);
        const struct command call = {
            .operation = OPERATION_CALL,
            .number = call_number(call_row(LOAD_NUMBER), reader_of(arguments), 0),
            .last = load_use(options->idle, options->frequency),
            .arguments = arguments,
        };
        if (!translation_add(translation, &call)) {
            return false;
        }
    }
    return true;
}

static bool translate_restore(struct translation *translation)
{
    struct restore_options options;
    int64_t ttl;
    if (!parse_restore_options(translation, &options) ||
        !translation_integer(translation, translation->arguments[2], &ttl)) {
        return false;
    }
    if (ttl < 0) {
        return translation_fail(translation, "ERR Invalid TTL value, must be >= 0");
    }
    if (!options.is_absolute && ttl > INT64_MAX - (int64_t)translation->context->now_ms) {
        return translation_fail(translation, "ERR invalid expire time in 'restore' command");
    }
    char expiry[INTEGER_TEXT_SIZE_MAX + 1];
    char *begin = number_write_before(expiry + sizeof expiry, ttl);
    if (!options.is_absolute && ttl > 0) {
        *--begin = '+';
    }
    const size_t size_max = translation->context->size_max;
    struct restoring restoring = {
        .load =
            {
                .words =
                    {
                        .key = translation->arguments[1],
                        .mode = slice_of_string(options.replaces ? "REPLACE" : "NEW"),
                        .expiry = slice_of(begin, (size_t)(expiry + sizeof expiry - begin)),
                    },
                .part = keep_part,
            },
        .size_max = size_max != 0 ? size_max : SERIES_SIZE_MAX,
    };
    const bool is_added =
        decode(translation, &restoring) && add_calls(translation, &restoring, &options);
    load_arguments_done(&restoring.load);
    buf_done(&restoring.calls);
    return is_added;
}

/* The first call says whether the key could be created. */
static void render_restore(struct rendering *rendering)
{
    struct reply reply = rendering_next(rendering, ACCEPT_CONDITION);
    if (reply.status == 0 && reply.data.size == 0) { /* a guard that held */
        reply = rendering_next(rendering, 0);
    }
    struct reader reader = reader_of(reply.data);
    struct reply_value value = {.kind = VALUE_ERROR, .bytes = slice_of_string(load_busy_error)};
    if (reply.status == 0 && !reply_value_next(&reader, &value)) {
        rendering->status = KV_ERR_MALFORMED;
    }
    rendering->sink->put(rendering->sink, &value);
    while (rendering->taken < rendering->form->count) {
        (void)rendering_next(rendering, ACCEPT_CONDITION);
    }
}

/* ---- OBJECT ---- */

/* Looks the key up, or puts null. It does not count as read, as in Redis. */
static const struct item *find(struct store *store, struct reader *arguments, struct item *room)
{
    (void)reader_sized(arguments); /* the subcommand */
    const struct item *item = map_find(&store->map, reader_sized(arguments), room);
    if (item == NULL) {
        reply_put_null(&store->page);
    }
    return item;
}

static void execute_object_encoding(struct store *store, struct reader *arguments, struct reply *)
{
    struct item room;
    const struct item *item = find(store, arguments, &room);
    if (item != NULL) {
        reply_put_bytes(&store->page, slice_of_string(dump_encoding(item, store->map.time_ms)));
    }
}

enum { USE_IDLE_TIME, USE_FREQUENCY }; /* row->variant */

/* Servers may know different uses. That is safe in a log entry, too: no session stores the reply to
 * a read. */
static void execute_object_use(struct store *store, struct reader *arguments, struct reply *)
{
    const bool wants_frequency = store->row->variant == USE_FREQUENCY;
    const struct map *map = &store->map;
    struct item room;
    const struct item *item = find(store, arguments, &room);
    if (item == NULL) {
        return;
    }
    if (policy_counts_uses(map_policy(map)) != wants_frequency) {
        put_error(store,
                  "ERR An LFU maxmemory policy is %s not tracked. Please note that when switching "
                  "between policies at runtime LRU and LFU data will take some time to adjust.",
                  wants_frequency ? "not selected, access frequency" : "selected, idle time");
        return;
    }
    if (store->is_newer && map_policy(map) == POLICY_NOEVICTION) {
        put_error(store,
                  "ERR idle time is not tracked while maxmemory-policy is noeviction. Set it "
                  "to volatile-lru, which evicts only keys with a TTL");
        return;
    }
    struct key_use use = {0};
    if (map->usage != NULL) {
        use = usage_of(map->usage, map_selected(map), item->key);
    }
    reply_put_integer(&store->page, wants_frequency ? use.frequency : (int64_t)use.idle_ms / 1000);
}

static void execute_object_refcount(struct store *store, struct reader *arguments, struct reply *)
{
    struct item room;
    int64_t number;
    const struct item *item = find(store, arguments, &room);
    if (item != NULL) {
        const bool is_shared = item->type == TYPE_STRING && rdb_is_integer(item->value, &number) &&
                               number >= 0 && number <= SHARED_INTEGER_MAX;
        reply_put_integer(&store->page, is_shared ? INT32_MAX : 1);
    }
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "generic"
#define LIKE_OBJECT_FREQ                                                                           \
    .arity = 3, .flags = ROW_READS, .key_uses = {"RO"}, .complexity = "O(1)", .syntax = "key",     \
    .execute = ON_SERVER(execute_object_use)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("dump"),
     .number = 2601,
     .arity = 2,
     .flags = ROW_READS,
     .since = "2.6.0",
     .complexity = "O(N), N bytes of the value",
     .summary = "Serializes a value for RESTORE",
     .syntax = "key",
     .execute = ON_SERVER(execute_dump)},
    {.name = WITH_DEFAULTS("kv.load"),
     .number = LOAD_NUMBER,
     .newest = {.number = 2607, .level = LEVEL_PRODUCER_IDS, .is_needed = load_has_producers},
     .arity = -6,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .keys = {1, 1, 1},
     .key_uses = {"OW update"},
     .elements.first = 5,
     .since = "0.4",
     .complexity = "O(N*log(N)), N elements",
     .summary = "Creates a key of any type from its elements, for RESTORE and `kvapp import`",
     .syntax = "key {NEW | REPLACE | MORE} type expiry element...",
     .categories = "keyspace dangerous",
     .execute = ON_SERVER(execute_load)},
    {.name = WITH_DEFAULTS("object|encoding"),
     .number = 2603,
     .arity = 3,
     .flags = ROW_READS,
     .key_uses = {"RO"},
     .since = "2.2.3",
     .complexity = "O(N), N elements, up to 512",
     .summary = "Returns the encoding that Redis would use for the value",
     .syntax = "key",
     .execute = ON_SERVER(execute_object_encoding)},
    {.name = WITH_DEFAULTS("object|freq"),
     .number = 2604,
     .since = "4.0.0",
     .summary = "Returns a key's logarithmic access counter under an LFU policy",
     .variant = USE_FREQUENCY,
     LIKE_OBJECT_FREQ},
    {.name = WITH_DEFAULTS("object|idletime"),
     .number = 2605,
     .newer = {.number = 2620, .level = LEVEL_IDLE_TIME},
     .since = "2.2.3",
     .summary = "Returns a key's idle time in a cache, in seconds",
     .variant = USE_IDLE_TIME,
     LIKE_OBJECT_FREQ},
    {.name = WITH_DEFAULTS("object|refcount"),
     .number = 2606,
     .arity = 3,
     .flags = ROW_READS,
     .key_uses = {"RO"},
     .since = "2.2.3",
     .complexity = "O(1)",
     .summary = "Returns the reference count that Redis would report for the value",
     .syntax = "key",
     .execute = ON_SERVER(execute_object_refcount)},
    {.name = WITH_DEFAULTS("restore"),
     .arity = -4,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_MAY_BE_LARGE,
     .keys = {1, 1, 1},
     .key_uses = {"OW update"},
     .since = "2.6.0",
     .complexity = "O(N*log(N)), N elements",
     .summary = "Creates a key from the output of DUMP",
     .syntax = "key ttl:integer serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds:integer] "
               "[FREQ frequency:integer]",
     .categories = "keyspace dangerous",
     .translate = translate_restore,
     .render = render_restore},
};

const struct command_rows dump_rows = COMMAND_ROWS(rows);
