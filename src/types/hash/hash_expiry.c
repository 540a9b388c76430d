/* The commands for the expiry of hash fields, as in Redis 8. */
#include "base/number.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/executor/drain.h"
#include "store/large_values/large_elements.h"
#include "store/records/follow.h"
#include "types/hash/hash_fields.h"

/* ---- arguments ---- */

/*
 * Parses the arguments of HEXPIRE and its relatives, which are
 *
 *     key [time] [option]... FIELDS count field...
 *
 * where an option may also follow the fields.
 */

enum field_option {
    /* conditions for a new expiry: the field has none, has one, has an earlier or a later one */
    IF_NONE = 1 << 0,
    IF_ANY = 1 << 1,
    IF_LATER = 1 << 2,
    IF_EARLIER = 1 << 3,
    /* all fields, or none of them, exist */
    IF_ABSENT = 1 << 4,
    IF_PRESENT = 1 << 5,
    /* what becomes of the expiries */
    UNTIL = 1 << 6,
    KEEP = 1 << 7,
    PERSIST = 1 << 8,
    IF_NEW_KEY = 1 << 9, /* NX and XX of Valkey's HSETEX are about the key. */
    IF_OLD_KEY = 1 << 10,

    CONDITIONS = IF_NONE | IF_ANY | IF_LATER | IF_EARLIER | IF_ABSENT | IF_PRESENT,
    EXPIRIES = UNTIL | KEEP | PERSIST,
};

struct field_request {
    unsigned given;       /* bits of enum field_option: at most one condition and one expiry */
    uint64_t expires_ms;  /* cluster time of UNTIL */
    struct reader fields; /* in HSETEX with their values */
    size_t count;
};

/* Redis stores the expiry of a field in so many bits. This is in the year 4199. */
static const uint64_t TIME_MAX_MS = (UINT64_C(1) << 46) - 1;

static const struct {
    const char *name;
    unsigned option;
    enum time_form times; /* of UNTIL */
} options[] = {
    {"nx", IF_NONE, 0},
    {"xx", IF_ANY, 0},
    {"gt", IF_LATER, 0},
    {"lt", IF_EARLIER, 0},
    {"fnx", IF_ABSENT, 0},
    {"fxx", IF_PRESENT, 0},
    {"ex", UNTIL, TIME_SECONDS},
    {"px", UNTIL, 0},
    {"exat", UNTIL, TIME_SECONDS | TIME_ABSOLUTE},
    {"pxat", UNTIL, TIME_ABSOLUTE},
    {"keepttl", KEEP, 0},
    {"persist", PERSIST, 0},
};

/* Converts a time argument to cluster time, or writes an error. */
static bool field_request_parse_until(struct store *store, struct slice argument,
                                      enum time_form form, uint64_t *ret_expires_ms)
{
    int64_t number = 0;
    struct expiry expiry;
    if (number_parse(argument, &number) && number < 0) {
        return fail(store, "ERR invalid expire time, must be >= 0");
    }
    if (!parse_expiry(store, argument, form, false, &expiry)) {
        return false;
    }
    *ret_expires_ms = expiry_time_ms(store, &expiry, NULL);
    if (follow_is_source(store) && *ret_expires_ms > TIME_MAX_MS) {
        *ret_expires_ms = TIME_MAX_MS; /* Valkey allows later times. */
    }
    return *ret_expires_ms <= TIME_MAX_MS || fail_time(store);
}

/* Reads the count and so many fields, each with `width` arguments. */
static bool parse_fields(struct store *store, struct reader *arguments, size_t width,
                         struct field_request *request)
{
    int64_t count = 0;
    if (!parse_count(store, reader_sized(arguments), 1,
                     "ERR Number of fields must be a positive integer", &count)) {
        return false;
    }
    if ((uint64_t)count > reader_count_sized(*arguments) / width) {
        return fail(store, "ERR The `numfields` parameter must match the number of arguments");
    }
    request->count = (size_t)count;
    request->fields = take_arguments(arguments, request->count * width);
    return true;
}

/* Replies with the error for a second condition or a second expiry in one request. */
static bool fail_second(struct store *store, unsigned option, unsigned taken)
{
    if ((option & CONDITIONS) != 0) {
        return fail(store, (taken & IF_ABSENT) != 0
                               ? "ERR Only one of FXX or FNX arguments can be specified"
                               : "ERR Multiple condition flags specified");
    }
    return fail(store, (taken & KEEP) != 0
                           ? "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be "
                             "specified"
                           : "ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be "
                             "specified");
}

static bool is_key_condition(struct slice word)
{
    return slice_is_word(word, "nx") || slice_is_word(word, "xx");
}

static bool parse_option(struct store *store, struct slice word, struct reader *arguments,
                         unsigned taken, struct field_request *request)
{
    if ((taken & IF_NEW_KEY) != 0 && is_key_condition(word)) {
        request->given |= slice_is_word(word, "nx") ? IF_NEW_KEY : IF_OLD_KEY;
        return (~request->given & (IF_NEW_KEY | IF_OLD_KEY)) != 0 || fail_syntax(store);
    }
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        const unsigned option = options[i].option;
        const unsigned others = (option & CONDITIONS) != 0 ? CONDITIONS : EXPIRIES;
        if ((option & taken) != 0 && slice_is_word(word, options[i].name)) {
            /* A source may repeat a condition, and Valkey combines XX with GT or LT. */
            if ((request->given & others) != 0 && !follow_is_source(store)) {
                return fail_second(store, option, taken);
            }
            request->given |= option;
            return option != UNTIL ||
                   field_request_parse_until(store, reader_sized(arguments), options[i].times,
                                             &request->expires_ms);
        }
    }
    return fail(store,
                request->count > 0
                    ? "ERR The `numfields` parameter must match the number of arguments"
                    : "ERR Mandatory argument FIELDS is missing or not at the right position");
}

/* Reads everything after the key and the time. `taken` has the options that the command knows. */
static bool field_request_parse(struct store *store, struct reader *arguments, unsigned taken,
                                size_t width, struct field_request *ret_request)
{
    struct field_request request = {.given = 0};
    while (arguments->left > 0) {
        const struct slice word = reader_sized(arguments);
        const bool is_fields = request.count == 0 && slice_is_word(word, "fields");
        if (!(is_fields ? parse_fields(store, arguments, width, &request)
                        : parse_option(store, word, arguments, taken, &request))) {
            return false;
        }
    }
    *ret_request = request;
    return request.count > 0 ||
           fail(store, "ERR Mandatory argument FIELDS is missing or not at the right position");
}

/* ---- the commands ---- */

enum { MS_PER_SECOND = 1000 };

/* ---- writing ---- */

/* Stores the hash if it has changed. Clients hear of the event. */
static void close_changed(struct store *store, struct collection *hash, bool has_changed,
                          const char *event)
{
    if (has_changed) {
        event_rename(&store->map, event);
        collection_close(&store->map, hash);
    }
}

/* Whether the values of the fields fit the reply. */
static bool values_fit(const struct store *store, const struct collection *hash,
                       const struct field_request *request, struct reply *reply)
{
    struct reader fields = request->fields;
    size_t size = VALUE_SIZE_SMALL;
    uint64_t large_size = 0;
    while (fields.left > 0) {
        struct element field;
        const bool exists = field_find(hash, reader_sized(&fields), &field);
        size += VALUE_SIZE_SMALL +
                (exists ? field.value.size : 0); /* A handle is larger than a loan. */
        large_size += exists && field.is_large ? element_value_size(field_value(&field)) : 0;
    }
    size += large_size > 0 ? room_for_large(store, large_size) : 0;
    reply->status = size <= store->room ? 0 : KV_ERR_REPLY_TOO_LARGE;
    return reply->status == 0;
}

static bool allows(const struct field_request *request, uint64_t before_ms)
{
    const uint64_t old_ms = before_ms == 0 ? EXPIRES_NEVER : before_ms;
    const unsigned fulfilled = (before_ms == 0 ? IF_NONE : IF_ANY) |
                               (request->expires_ms > old_ms ? IF_LATER : 0) |
                               (request->expires_ms < old_ms ? IF_EARLIER : 0);
    return (request->given & (IF_NONE | IF_ANY | IF_LATER | IF_EARLIER) & ~fulfilled) == 0;
}

/* HEXPIRE, HPEXPIRE, HEXPIREAT, HPEXPIREAT */
static void execute_hexpire(struct store *store, struct reader *arguments, struct reply *reply)
{
    enum { MISSING = -2, REFUSED = 0, SET = 1, DELETED = 2 };
    const struct slice key = reader_sized(arguments);
    const struct slice time = reader_sized(arguments);
    struct collection hash;
    struct field_request request;
    uint64_t expires_ms = 0;
    if (!field_request_parse_until(store, time, store->row->times, &expires_ms) ||
        !field_request_parse(store, arguments, IF_NONE | IF_ANY | IF_LATER | IF_EARLIER, 1,
                             &request) ||
        !integers_fit(store, request.count, reply) ||
        !open_collection(store, key, TYPE_HASH, &hash)) {
        return;
    }
    request.expires_ms = expires_ms;
    const bool deletes = map_is_past(&store->map, expires_ms);
    bool has_changed = false;
    (void)reply_put_many(&store->page, VALUE_ARRAY, request.count);
    while (request.fields.left > 0) {
        const struct slice name = reader_sized(&request.fields);
        struct element field;
        int result = MISSING;
        if (field_find(&hash, name, &field)) {
            result = !allows(&request, field.expires_ms) ? REFUSED : deletes ? DELETED : SET;
        }
        if (result == SET) {
            set_field_expiry(store, &hash, &field, name, expires_ms);
        } else if (result == DELETED) {
            (void)hash_delete(&hash, name);
        }
        has_changed = has_changed || result > 0;
        reply_put_integer(&store->page, result);
    }
    close_changed(store, &hash, has_changed, deletes ? "hdel" : "hexpire");
}

static void execute_hpersist(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct collection hash;
    struct field_request request;
    bool has_changed = false;
    if (!field_request_parse(store, arguments, 0, 1, &request) ||
        !integers_fit(store, request.count, reply) ||
        !open_collection(store, key, TYPE_HASH, &hash)) {
        return;
    }
    (void)reply_put_many(&store->page, VALUE_ARRAY, request.count);
    while (request.fields.left > 0) {
        const struct slice name = reader_sized(&request.fields);
        struct element field;
        const bool exists = field_find(&hash, name, &field);
        const bool changes = exists && field.expires_ms != 0;
        if (changes) {
            set_field_expiry(store, &hash, &field, name, 0);
        }
        has_changed = has_changed || changes;
        reply_put_integer(&store->page, changes ? 1 : exists ? -1 : -2);
    }
    close_changed(store, &hash, has_changed, "hpersist");
}

/* HGETEX and HGETDEL return the values of fields, and then set or remove their expiries or delete
 * them. */
static void get_and_change(struct store *store, struct slice key, struct field_request *request,
                           bool deletes, struct reply *reply)
{
    struct collection hash;
    bool has_changed = false;
    if (!open_collection(store, key, TYPE_HASH, &hash) ||
        !values_fit(store, &hash, request, reply)) {
        return;
    }
    outline_begin(store, put_outlined_field);
    (void)reply_put_many(&store->page, VALUE_ARRAY, request->count);
    while (request->fields.left > 0) {
        const struct slice name = reader_sized(&request->fields);
        struct element field;
        (void)reply_is_too_large(store); /* values_fit has checked that, but it drains the page. */
        if (!field_find(&hash, name, &field)) {
            reply_put_null(&store->page);
            continue;
        }
        outline_open(store);
        put_element_value(store, field_value(&field));
        outline_close(store, key, name);
        if (deletes) {
            (void)hash_delete(&hash, name);
            has_changed = true;
        } else if (request->given != 0 && field.expires_ms != request->expires_ms) {
            set_field_expiry(store, &hash, &field, name, request->expires_ms);
            has_changed = true;
        }
    }
    const char *event = request->given == PERSIST ? "hpersist" : "hexpire";
    close_changed(store, &hash, has_changed, deletes ? "hdel" : event);
}

static void execute_hgetex(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct field_request request;
    if (field_request_parse(store, arguments, UNTIL | PERSIST, 1, &request)) {
        const bool deletes = request.given == UNTIL && map_is_past(&store->map, request.expires_ms);
        get_and_change(store, key, &request, deletes, reply);
    }
}

static void execute_hgetdel(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct field_request request;
    if (field_request_parse(store, arguments, 0, 1, &request)) {
        get_and_change(store, key, &request, true, reply);
    }
}

/* Whether HSETEX may write: FNX wants none of the fields to exist, and FXX all of them. */
static bool may_set(const struct collection *hash, const struct field_request *request)
{
    struct reader fields = request->fields;
    bool may = !(request->given & (elements_count(&hash->elements) > 0 ? IF_NEW_KEY : IF_OLD_KEY));
    while ((request->given & CONDITIONS) != 0 && fields.left > 0) {
        struct element field;
        const bool exists = field_find(hash, reader_sized(&fields), &field);
        (void)reader_sized(&fields);
        may = may && exists == ((request->given & IF_PRESENT) != 0);
    }
    return may;
}

/* For subscribers, fields with a time in the past are set and then deleted, even if the hash stays
 * as it is. Closing a changed hash notes the deletions itself. */
static void note_set_and_deleted(struct store *store, const struct collection *hash,
                                 bool has_changed)
{
    event_note(&store->map, EVENT_HASH, "hset", hash->key);
    if (!has_changed) {
        const bool is_empty = elements_count(&hash->elements) == 0;
        event_note(&store->map, EVENT_HASH, "hdel", hash->key);
        event_note(&store->map, EVENT_GENERIC, is_empty ? "del" : NULL, hash->key);
    }
}

static void execute_hsetex(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice key = reader_sized(arguments);
    struct collection hash;
    struct field_request request;
    const unsigned taken =
        IF_ABSENT | IF_PRESENT | UNTIL | KEEP | (store->is_newer ? IF_NEW_KEY : 0);
    if (!field_request_parse(store, arguments, taken, 2, &request) ||
        !open_collection(store, key, TYPE_HASH, &hash)) {
        return;
    }
    if (!may_set(&hash, &request)) {
        reply_put_integer(&store->page, 0);
        return;
    }
    const bool expires = (request.given & UNTIL) != 0;
    const bool deletes = expires && map_is_past(&store->map, request.expires_ms);
    bool has_changed = !deletes;
    while (request.fields.left > 0) {
        const struct slice name = reader_sized(&request.fields);
        const struct slice value = reader_sized(&request.fields);
        struct element before = {.expires_ms = 0};
        if (deletes) {
            has_changed = hash_delete(&hash, name) || has_changed;
            continue;
        }
        if ((request.given & KEEP) != 0) {
            (void)field_find(&hash, name, &before);
        }
        (void)hash_put(&hash, name, field_argument(store, name, value),
                       expires ? request.expires_ms : before.expires_ms);
    }
    if (deletes) {
        note_set_and_deleted(store, &hash, has_changed);
    }
    close_changed(store, &hash, has_changed, deletes ? "hdel" : "hset");
    if (expires && !deletes) {
        event_note(&store->map, EVENT_HASH, "hexpire", key);
    }
    reply_put_integer(&store->page, 1);
}

/* ---- reading ---- */

/* HTTL, HPTTL, HEXPIRETIME, HPEXPIRETIME. Seconds are rounded up. */
static void execute_httl(struct store *store, struct reader *arguments, struct reply *reply)
{
    enum { MISSING = -2, NEVER = -1 };
    const struct slice key = reader_sized(arguments);
    const enum time_form times = store->row->times;
    struct collection hash;
    struct field_request request;
    if (!field_request_parse(store, arguments, 0, 1, &request) ||
        !integers_fit(store, request.count, reply) ||
        !read_collection(store, key, TYPE_HASH, &hash)) {
        return;
    }
    /* `random` is the present cluster time, which goes on while nothing is written. */
    uint64_t now_ms = store->random > store->map.time_ms ? store->random : store->map.time_ms;
    now_ms = (times & TIME_ABSOLUTE) != 0 ? 0 : now_ms;
    (void)reply_put_many(&store->page, VALUE_ARRAY, request.count);
    while (request.fields.left > 0) {
        struct element field;
        if (!field_find(&hash, reader_sized(&request.fields), &field)) {
            reply_put_integer(&store->page, MISSING);
        } else if (field.expires_ms == 0) {
            reply_put_integer(&store->page, NEVER);
        } else {
            const uint64_t ms = field.expires_ms > now_ms ? field.expires_ms - now_ms : 0;
            const uint64_t seconds = ms / MS_PER_SECOND + (ms % MS_PER_SECOND != 0);
            reply_put_integer(&store->page, (int64_t)((times & TIME_SECONDS) != 0 ? seconds : ms));
        }
    }
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "hash"
#define LIKE_HEXPIRE                                                                               \
    .arity = -6, .flags = ROW_WRITES | ROW_FAST, .traits = IS_REMOVAL, .key_uses = {"RW update"},  \
    .complexity = "O(log n) for each field", .execute = ON_SERVER(execute_hexpire)
#define LIKE_HTTL                                                                                  \
    .arity = -5, .complexity = "O(log n) for each field",                                          \
    .syntax = "key FIELDS {numfields:integer field...}", .execute = ON_SERVER(execute_httl)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("hexpire"),
     .number = 2401,
     .since = "7.4.0",
     .summary = "Sets the time to live of fields, in seconds",
     .syntax = "key seconds [NX | XX | GT | LT] FIELDS {numfields:integer field...}",
     .times = TIME_SECONDS,
     LIKE_HEXPIRE},
    {.name = WITH_DEFAULTS("hexpireat"),
     .number = 2402,
     .since = "7.4.0",
     .summary = "Sets when fields expire, in Unix seconds",
     .syntax = "key unix-time-seconds [NX | XX | GT | LT] FIELDS {numfields:integer field...}",
     .times = TIME_SECONDS | TIME_ABSOLUTE,
     LIKE_HEXPIRE},
    {.name = WITH_DEFAULTS("hexpiretime"),
     .number = 2403,
     .flags = ROW_READS | ROW_FAST,
     .since = "7.4.0",
     .summary = "Returns when fields expire, in Unix seconds",
     .times = TIME_SECONDS | TIME_ABSOLUTE,
     LIKE_HTTL},
    {.name = WITH_DEFAULTS("hgetdel"),
     .number = 2404,
     .arity = -5,
     .flags = ROW_WRITES | ROW_FAST,
     .traits = IS_REMOVAL,
     .key_uses = {"RW access delete"},
     .elements.are_returned = true,
     .since = "8.0.0",
     .complexity = "O(log n) for each field",
     .summary = "Returns the values of fields and removes the fields",
     .syntax = "key FIELDS {numfields:integer field...}",
     .execute = ON_SERVER(execute_hgetdel)},
    {.name = WITH_DEFAULTS("hgetex"),
     .number = 2405,
     .arity = -5,
     .flags = ROW_WRITES | ROW_FAST,
     .key_uses = {"RW access update"},
     .elements.are_returned = true,
     .since = "8.0.0",
     .complexity = "O(log n) for each field",
     .summary = "Returns the values of fields and sets or removes their expiry",
     .syntax = "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT "
               "unix-time-milliseconds | PERSIST] FIELDS {numfields:integer field...}",
     .execute = ON_SERVER(execute_hgetex)},
    {.name = WITH_DEFAULTS("hpersist"),
     .number = 2406,
     .arity = -5,
     .flags = ROW_WRITES | ROW_FAST,
     .key_uses = {"RW update"},
     .since = "7.4.0",
     .complexity = "O(log n) for each field",
     .summary = "Removes the expiry of fields",
     .syntax = "key FIELDS {numfields:integer field...}",
     .execute = ON_SERVER(execute_hpersist)},
    {.name = WITH_DEFAULTS("hpexpire"),
     .number = 2407,
     .since = "7.4.0",
     .summary = "Sets the time to live of fields, in milliseconds",
     .syntax = "key milliseconds [NX | XX | GT | LT] FIELDS {numfields:integer field...}",
     LIKE_HEXPIRE},
    {.name = WITH_DEFAULTS("hpexpireat"),
     .number = 2408,
     .since = "7.4.0",
     .summary = "Sets when fields expire, in Unix milliseconds",
     .syntax = "key unix-time-milliseconds [NX | XX | GT | LT] FIELDS {numfields:integer field...}",
     .times = TIME_ABSOLUTE,
     LIKE_HEXPIRE},
    {.name = WITH_DEFAULTS("hpexpiretime"),
     .number = 2409,
     .flags = ROW_READS | ROW_FAST,
     .since = "7.4.0",
     .summary = "Returns when fields expire, in Unix milliseconds",
     .times = TIME_ABSOLUTE,
     LIKE_HTTL},
    {.name = WITH_DEFAULTS("hpttl"),
     .number = 2410,
     .flags = ROW_READS | ROW_FAST | ROW_USES_TIME,
     .since = "7.4.0",
     .summary = "Returns the time to live of fields, in milliseconds",
     LIKE_HTTL},
    {.name = WITH_DEFAULTS("hsetex"),
     .number = 2411,
     .newer = {.number = 2413},
     .arity = -6,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .key_uses = {"RW update"},
     .elements = {.first = 5, .layout = ELEMENTS_AFTER_FIELDS},
     .since = "8.0.0",
     .complexity = "O(log n) for each field",
     .summary = "Sets fields with an expiry",
     .syntax =
         "key [NX | XX] [FNX | FXX] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT "
         "unix-time-milliseconds | KEEPTTL] FIELDS {numfields:integer {field value}...}",
     .execute = ON_SERVER(execute_hsetex)},
    {.name = WITH_DEFAULTS("httl"),
     .number = 2412,
     .flags = ROW_READS | ROW_FAST | ROW_USES_TIME,
     .since = "7.4.0",
     .summary = "Returns the time to live of fields, in seconds",
     .times = TIME_SECONDS,
     LIKE_HTTL},
};

const struct command_rows hash_expiry_rows = COMMAND_ROWS(rows);
