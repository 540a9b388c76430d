/*
 * Redis's group "string": SET and GET in all their forms, for one key or several. Parts of values
 * are in string_parts.c, numbers in string_numbers.c.
 */
#include "base/number.h"
#include "store/commands/arguments.h"
#include "store/commands/operations.h"
#include "store/commands/rendering.h"
#include "store/commands/translation.h"
#include "store/encoding/reply_value.h"

/* ---- the options of SET, GETEX and MSETEX ---- */

enum set_option {
    SET_NX = 1 << 0,
    SET_XX = 1 << 1,
    SET_GET = 1 << 2,
    SET_KEEPTTL = 1 << 3,
    SET_PERSIST = 1 << 4,
    SET_EX = 1 << 5,
    SET_PX = 1 << 6,
    SET_EXAT = 1 << 7,
    SET_PXAT = 1 << 8,
    SET_IF = 1 << 9, /* IFEQ and the like, which compare the old value with an operand */

    SET_CONDITIONS = SET_NX | SET_XX | SET_IF,
    SET_TIMES = SET_EX | SET_PX | SET_EXAT | SET_PXAT,
    SET_EXPIRIES = SET_TIMES | SET_KEEPTTL | SET_PERSIST, /* options that exclude each other */
};

/* The options of a request. */
struct set_options {
    unsigned given;         /* bits of enum set_option */
    enum time_form times;   /* how `time` states a time */
    struct slice time;      /* if an option with a time is repeated, the last one */
    struct slice condition; /* of SET_IF: its name, and what the old value is compared with */
    struct slice operand;
};

static const struct set_option_row {
    const char *name;
    unsigned option;
    unsigned excluded;    /* options that may not stand before this one */
    enum time_form times; /* how the option's argument states a time, if it has one */
} set_option_rows[] = {
    {"nx", SET_NX, SET_CONDITIONS & ~SET_NX, 0},
    {"xx", SET_XX, SET_CONDITIONS & ~SET_XX, 0},
    {"ifeq", SET_IF, SET_CONDITIONS, 0},
    {"ifne", SET_IF, SET_CONDITIONS, 0},
    {"ifdeq", SET_IF, SET_CONDITIONS, 0},
    {"ifdne", SET_IF, SET_CONDITIONS, 0},
    {"get", SET_GET, 0, 0},
    {"keepttl", SET_KEEPTTL, SET_EXPIRIES & ~SET_KEEPTTL, 0},
    {"persist", SET_PERSIST, SET_EXPIRIES & ~SET_PERSIST, 0},
    {"ex", SET_EX, SET_EXPIRIES & ~SET_EX, TIME_SECONDS},
    {"px", SET_PX, SET_EXPIRIES & ~SET_PX, 0},
    {"exat", SET_EXAT, SET_EXPIRIES & ~SET_EXAT, TIME_SECONDS | TIME_ABSOLUTE},
    {"pxat", SET_PXAT, SET_EXPIRIES & ~SET_PXAT, TIME_ABSOLUTE},
};

/* Returns NULL unless the name is that of an option in `taken`. */
static const struct set_option_row *set_option_find(struct slice name, unsigned taken)
{
    for (size_t i = 0; i < sizeof set_option_rows / sizeof set_option_rows[0]; i++) {
        const struct set_option_row *row = &set_option_rows[i];
        if ((row->option & taken) != 0 && slice_is_word(name, row->name)) {
            return row;
        }
    }
    return NULL;
}

/* `taken` has the options that the command accepts. Returns false if the given options are
 * invalid. */
static bool parse_set_options(const struct slice *arguments, size_t count, unsigned taken,
                              struct set_options *ret_options)
{
    struct set_options options = {0};
    for (size_t i = 0; i < count; i++) {
        const struct set_option_row *row = set_option_find(arguments[i], taken);
        if (row == NULL || (options.given & row->excluded) != 0) {
            return false;
        }
        options.given |= row->option;
        if ((row->option & (SET_TIMES | SET_IF)) != 0 && ++i == count) {
            return false;
        }
        if ((row->option & SET_TIMES) != 0) {
            options.time = arguments[i];
            options.times = row->times;
        } else if (row->option == SET_IF) {
            options.condition = arguments[i - 1];
            options.operand = arguments[i];
        }
    }
    *ret_options = options;
    return true;
}

/* Reads the options from the argument at place `from` on. Returns false after it has appended an
 * error. */
static bool read_set_options(struct translation *translation, size_t from, unsigned taken,
                             unsigned *ret_options, struct expiry *ret_expiry)
{
    struct set_options options;
    if (!parse_set_options(translation->arguments + from, translation->count - from, taken,
                           &options)) {
        return translation_fail_syntax(translation);
    }
    *ret_options = options.given;
    ret_expiry->kind = (options.given & SET_KEEPTTL) != 0 ? EXPIRY_KEEP : EXPIRY_NEVER;
    return (options.given & SET_TIMES) == 0 ||
           translation_expiry(translation, options.time, options.times, true, ret_expiry);
}

/* ---- operations ---- */

void string_put(struct store *store, const struct command *command, struct reply *reply)
{
    struct item_place place;
    const struct item *item = map_locate(&store->map, command->key, &place);
    if (!return_previous_value(store, command, item, reply) ||
        !condition_holds(command, item, reply)) {
        return;
    }
    const uint64_t expiry_ms = expiry_time_ms(store, &command->expiry, item);
    const bool is_past = map_is_past(&store->map, expiry_ms);
    const bool is_new = item == NULL;
    /* With a time in the past, Redis 8 deletes the key. In 7.0, it is written and then expires. */
    const bool is_deleted = is_past && map_is_redis_8(&store->map);
    event_begin(&store->map, "set", NULL, 0);
    if (store->map.notify != 0 && !is_new && !is_deleted) {
        event_overwritten(&store->map, command->key, item->type, TYPE_STRING);
    }
    put_until(store, &place, command->key, command->value, expiry_ms);
    reply->revision = store->map.revision;
    if (is_deleted) {
        event_note(&store->map, EVENT_GENERIC, is_new ? NULL : "del", command->key);
        return;
    }
    if (is_past) {
        event_written(&store->map, TYPE_STRING, command->key, is_new);
    }
    if (command->expiry.kind == EXPIRY_AFTER || command->expiry.kind == EXPIRY_AT) {
        event_note(&store->map, EVENT_GENERIC, "expire", command->key);
    }
    if (is_past) {
        event_note(&store->map, EVENT_EXPIRED, "expired", command->key);
    }
}

/* ---- requests ---- */

static struct command put_of(struct slice key, struct slice value)
{
    return (struct command){.operation = OPERATION_PUT, .key = key, .value = value};
}

/* Flags in reply_form. */
enum {
    FORM_OLD_VALUE = 1 << 0, /* SET with GET returns the old value. */
    FORM_CALL = 1 << 1,      /* SET has become a call. */
};

static const unsigned options_of_set = SET_CONDITIONS | SET_GET | SET_KEEPTTL | SET_TIMES;

/* A PUT cannot compare values. So SET with IFEQ and the like becomes a call. */
static bool translate_set(struct translation *translation)
{
    if (translation->count == 3) {
        return translation_add_plain(translation, OPERATION_PUT, translation->arguments[1],
                                     translation->arguments[2]);
    }
    struct command put = put_of(translation->arguments[1], translation->arguments[2]);
    unsigned options = 0;
    if (!read_set_options(translation, 3, options_of_set, &options, &put.expiry)) {
        return false;
    }
    if ((options & SET_IF) != 0) {
        translation->form.flags |= FORM_CALL;
        return translate_call(translation);
    }
    put.options |= (options & SET_NX) != 0 ? OPTION_ABSENT : 0;
    put.options |= (options & SET_XX) != 0 ? OPTION_PRESENT : 0;
    if ((options & SET_GET) != 0) {
        put.options |= OPTION_RETURN | translation_large_option(translation);
        translation->form.flags |= FORM_OLD_VALUE;
    }
    return translation_add(translation, &put);
}

/* Without options GETEX changes nothing, and becomes a read. */
static bool translate_getex(struct translation *translation)
{
    struct command command = {.key = translation->arguments[1]};
    unsigned options = 0;
    if (!read_set_options(translation, 2, SET_PERSIST | SET_TIMES, &options, &command.expiry)) {
        return false;
    }
    command.operation = options == 0 ? OPERATION_GET : OPERATION_EXPIRE;
    command.options = options == 0 ? 0 : OPTION_RETURN | translation_large_option(translation);
    return translation_add(translation, &command);
}

static bool translate_setnx(struct translation *translation)
{
    struct command put = put_of(translation->arguments[1], translation->arguments[2]);
    put.options = OPTION_ABSENT;
    return translation_add(translation, &put);
}

/* SETEX, PSETEX */
static bool translate_setex(struct translation *translation)
{
    struct command put = put_of(translation->arguments[1], translation->arguments[3]);
    return translation_expiry(translation, translation->arguments[2], translation->row->times, true,
                              &put.expiry) &&
           translation_add(translation, &put);
}

static bool translate_getset(struct translation *translation)
{
    struct command put = put_of(translation->arguments[1], translation->arguments[2]);
    put.options = OPTION_RETURN | translation_large_option(translation);
    return translation_add(translation, &put);
}

static bool translate_getdel(struct translation *translation)
{
    struct command command = {
        .operation = OPERATION_DELETE,
        .key = translation->arguments[1],
        .options = OPTION_RETURN | translation_large_option(translation),
    };
    return translation_add(translation, &command);
}

/* ---- several keys ---- */

/* Checks that the arguments after the name are pairs, or appends an error. */
static bool check_pairs(struct translation *translation)
{
    return translation->count % 2 != 0 ||
           translation_fail(translation, "ERR wrong number of arguments for '%s' command",
                            translation->row->name);
}

/* Adds a PUT for each of so many pairs, from the argument at `first` on. With NX or XX among the
 * options, a guard for each key comes first, which may skip all later commands. */
static bool add_puts(struct translation *translation, size_t first, size_t pairs, unsigned options,
                     struct expiry expiry)
{
    const struct slice *arguments = translation->arguments + first;
    const bool has_guards = (options & (SET_NX | SET_XX)) != 0;
    if (has_guards && translation->context->level >= LEVEL_WORK) {
        translation->form.flags |= FORM_HALF_GUARDS;
    }
    for (size_t i = 0; has_guards && i < pairs; i++) {
        const struct command guard = {
            .operation = OPERATION_GUARD,
            .key = arguments[2 * i],
            .number = (int64_t)(2 * pairs - 1 - i),
            .has_expected = (options & SET_NX) != 0, /* the revision 0 */
            .options = (options & SET_XX) != 0 ? OPTION_PRESENT : 0,
        };
        if (!translation_add(translation, &guard)) {
            return false;
        }
    }
    for (size_t i = 0; i < pairs; i++) {
        struct command put = put_of(arguments[2 * i], arguments[2 * i + 1]);
        put.expiry = expiry;
        if (!translation_add(translation, &put)) {
            return false;
        }
    }
    return true;
}

static bool translate_mset(struct translation *translation)
{
    return check_pairs(translation) &&
           add_puts(translation, 1, translation->count / 2, 0, (struct expiry){0});
}

static bool translate_msetnx(struct translation *translation)
{
    return check_pairs(translation) &&
           add_puts(translation, 1, translation->count / 2, SET_NX, (struct expiry){0});
}

static bool translate_msetex(struct translation *translation)
{
    int64_t pairs = 0;
    unsigned options = 0;
    struct expiry expiry = {0};
    if (!number_parse(translation->arguments[1], &pairs) || pairs < 1 || pairs > INT32_MAX) {
        return translation_fail(translation, "ERR invalid numkeys value");
    }
    if ((size_t)pairs > (translation->count - 2) / 2) {
        return translation_fail(translation, "ERR wrong number of key-value pairs");
    }
    return read_set_options(translation, 2 + 2 * (size_t)pairs,
                            SET_NX | SET_XX | SET_KEEPTTL | SET_TIMES, &options, &expiry) &&
           add_puts(translation, 2, (size_t)pairs, options, expiry);
}

/* ---- replies ---- */

/* GETSET, GETDEL and SET with GET return the old value, even if a condition kept SET from writing
 * the new one. */
static void render_old_value(struct rendering *rendering)
{
    struct reply reply = rendering_next(rendering, ACCEPT_NOT_FOUND | ACCEPT_CONDITION);
    if (reply.count != 0) {
        rendering_string(rendering, &reply);
    } else {
        rendering_null(rendering);
    }
}

static void render_set(struct rendering *rendering)
{
    if ((rendering->form->flags & FORM_CALL) != 0) {
        render_call(rendering);
        return;
    }
    if ((rendering->form->flags & FORM_OLD_VALUE) != 0) {
        render_old_value(rendering);
        return;
    }
    struct reply reply = rendering_next(rendering, ACCEPT_CONDITION);
    if (reply.status == 0) {
        rendering_ok(rendering);
    } else {
        rendering_null(rendering);
    }
}

static void render_setnx(struct rendering *rendering)
{
    struct reply reply = rendering_next(rendering, ACCEPT_CONDITION | ACCEPT_NOT_FOUND);
    rendering_integer(rendering, reply.status == 0);
}

static void render_mget(struct rendering *rendering)
{
    rendering_many(rendering, VALUE_ARRAY, rendering->form->count);
    while (rendering->taken < rendering->form->count) {
        struct reply reply = rendering_next(rendering, ACCEPT_NOT_FOUND | ACCEPT_WRONG_TYPE);
        rendering_data(rendering, &reply);
    }
}

static void render_mset(struct rendering *rendering)
{
    while (rendering->taken < rendering->form->count) {
        (void)rendering_next(rendering, 0);
    }
    rendering_ok(rendering);
}

/* MSETNX, MSETEX: a guard that does not hold skips all later commands. */
static void render_msetnx(struct rendering *rendering)
{
    bool skipped = false;
    while (rendering->taken < rendering->form->count) {
        struct reply reply = rendering_next(rendering, ACCEPT_CONDITION);
        skipped = skipped || reply.status == KV_ERR_CONDITION;
    }
    rendering_integer(rendering, !skipped);
}

/* ---- calls ---- */

/* SET with a condition about the old value */
static void execute_set(struct store *store, struct reader *arguments, struct reply *reply)
{
    enum { WORDS_MAX = 16 }; /* more than all options together have */
    const struct slice key = reader_sized(arguments);
    struct command put = put_of(key, reader_sized(arguments));
    struct slice words[WORDS_MAX];
    struct set_options options;
    size_t count = 0;
    while (arguments->left > 0 && count < WORDS_MAX) {
        words[count++] = reader_sized(arguments);
    }
    if (arguments->left > 0 || !parse_set_options(words, count, options_of_set, &options) ||
        (options.given & SET_IF) == 0) {
        (void)fail_syntax(store);
        return;
    }
    put.expiry.kind = (options.given & SET_KEEPTTL) != 0 ? EXPIRY_KEEP : EXPIRY_NEVER;
    if ((options.given & SET_TIMES) != 0 &&
        !parse_expiry(store, options.time, options.times, true, &put.expiry)) {
        return;
    }
    struct item room;
    bool holds = false;
    const struct item *before = map_find(&store->map, key, &room);
    if (!is_string(before, reply) ||
        !compare_string(store, before, options.condition, options.operand, reply, &holds)) {
        return;
    }
    if ((options.given & SET_GET) != 0) {
        map_count_read(&store->map, before);
    }
    if ((options.given & SET_GET) != 0 && before != NULL) {
        if (!put_string_result(store, before, LOAN_PLAIN, reply)) {
            return;
        }
    } else if ((options.given & SET_GET) != 0 || !holds) {
        reply_put_null(&store->page);
    } else {
        reply_put_ok(&store->page);
    }
    if (result_fits(store, reply) && holds) {
        string_put(store, &put, reply);
    }
}

/* KV.SWAP key value */
static void execute_kv_swap(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    const struct slice value = reader_sized(arguments);
    struct item_place place;
    const struct item *before = map_locate(&store->map, key, &place);
    if (!is_string(before, reply)) {
        return;
    }
    if (before == NULL) {
        reply_put_null(&store->page);
    } else if (!put_string_result(store, before, LOAN_PLAIN, reply)) {
        return;
    }
    if (result_fits(store, reply)) {
        if (before != NULL) {
            event_overwritten(&store->map, key, before->type, TYPE_STRING);
        }
        map_put(&store->map, &place, key, value, 0);
    }
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "string"
#define LIKE_SETEX                                                                                 \
    .arity = 4, .flags = ROW_WRITES | ROW_DENYOOM, .key_uses = {"OW update"}, .value_at = 3,       \
    .complexity = "O(1)", .translate = translate_setex, .render = render_ok

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("get"),
     .arity = 2,
     .flags = ROW_READS | ROW_FAST,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Returns the value of a key",
     .syntax = "key",
     .translate = translate_each_key,
     .operation = OPERATION_GET,
     .render = render_value},
    {.name = WITH_DEFAULTS("getdel"),
     .arity = 2,
     .flags = ROW_WRITES | ROW_FAST,
     .key_uses = {"RW access delete"},
     .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Returns the value of a key and deletes the key",
     .syntax = "key",
     .translate = translate_getdel,
     .render = render_old_value},
    {.name = WITH_DEFAULTS("getex"),
     .arity = -2,
     .flags = ROW_WRITES | ROW_FAST,
     .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Returns the value of a key and sets or removes its expiry",
     .syntax = "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | "
               "PXAT unix-time-milliseconds | PERSIST]",
     .translate = translate_getex,
     .render = render_value},
    {.name = WITH_DEFAULTS("getset"),
     .arity = 3,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .value_at = 2,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Sets the value of a key and returns the old one",
     .syntax = "key value",
     .translate = translate_getset,
     .render = render_old_value},
    {.name = WITH_DEFAULTS("kv.swap"),
     .number = 101,
     .newer = {.number = 103, .level = LEVEL_LARGE_STRINGS},
     .arity = 3,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .since = "0.2",
     .complexity = "O(1)",
     .summary = "Sets a value and returns the previous one",
     .syntax = "key value",
     .execute = ON_SERVER(execute_kv_swap)},
    {.name = WITH_DEFAULTS("mget"),
     .arity = -2,
     .flags = ROW_READS | ROW_FAST,
     .since = "1.0.0",
     .complexity = "O(N), N keys",
     .summary = "Returns the values of several keys",
     .syntax = "key...",
     .translate = translate_each_key,
     .operation = OPERATION_GET,
     .render = render_mget},
    {.name = WITH_DEFAULTS("mset"),
     .arity = -3,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .keys = {1, -1, 2},
     .key_uses = {"OW update"},
     .value_at = 2,
     .since = "1.0.1",
     .complexity = "O(N), N keys",
     .summary = "Sets several keys",
     .syntax = "{key value}...",
     .translate = translate_mset,
     .render = render_mset},
    {.name = WITH_DEFAULTS("msetex"),
     .arity = -4,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_MOVABLE_KEYS,
     .key_count_at = 1,
     .counts_pairs = true,
     .key_uses = {"OW update"},
     .since = "8.4.0",
     .complexity = "O(N), N keys",
     .summary = "Sets several keys, with an optional condition and one expiry for all",
     .syntax = "numkeys:integer {key value}... [NX | XX] [EX seconds | PX milliseconds | "
               "EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]",
     .translate = translate_msetex,
     .render = render_msetnx},
    {.name = WITH_DEFAULTS("msetnx"),
     .arity = -3,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .keys = {1, -1, 2},
     .key_uses = {"OW insert"},
     .value_at = 2,
     .since = "1.0.1",
     .complexity = "O(N), N keys",
     .summary = "Sets several keys if none of them exists",
     .syntax = "{key value}...",
     .translate = translate_msetnx,
     .render = render_msetnx},
    {.name = WITH_DEFAULTS("psetex"),
     .since = "2.6.0",
     .summary = "Sets a key with a time to live in milliseconds",
     .syntax = "key milliseconds value",
     LIKE_SETEX},
    {.name = WITH_DEFAULTS("set"),
     .number = 102,
     .newer = {.number = 104, .level = LEVEL_LARGE_STRINGS},
     .arity = -3,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_MAY_RETURN,
     .key_uses = {"OW update"},
     .value_at = 2,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Sets a key, with optional conditions and expiry",
     .syntax = "key value [NX | XX | IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest | "
               "IFDNE ifdne-digest] [GET] [EX seconds | PX milliseconds | "
               "EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]",
     .execute = ON_SERVER(execute_set),
     .translate = translate_set,
     .render = render_set},
    {.name = WITH_DEFAULTS("setex"),
     .since = "2.0.0",
     .summary = "Sets a key with a time to live in seconds",
     .syntax = "key seconds value",
     .times = TIME_SECONDS,
     LIKE_SETEX},
    {.name = WITH_DEFAULTS("setnx"),
     .arity = 3,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .key_uses = {"OW insert"},
     .value_at = 2,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Sets a key if it does not exist",
     .syntax = "key value",
     .translate = translate_setnx,
     .render = render_setnx},
};

const struct command_rows string_rows = COMMAND_ROWS(rows);
