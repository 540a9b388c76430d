/*
 * The commands that set, remove or show a key's expiry. store/values/expiry.c deletes the keys
 * that have expired.
 */
#include "store/commands/operations.h"
#include "store/commands/rendering.h"

enum { MS_PER_SECOND = 1000 };

/* ---- the operation ---- */

/* Checks the options of EXPIRE, which are NX, XX, GT and LT in Redis. */
static bool expiry_options_allow(uint32_t options, uint64_t before_ms, uint64_t after_ms)
{
    bool limited = before_ms != EXPIRES_NEVER;
    bool refused = (options & OPTION_UNLIMITED) != 0 && limited;
    refused = refused || ((options & OPTION_LIMITED) != 0 && !limited);
    refused = refused || ((options & OPTION_LATER) != 0 && after_ms <= before_ms);
    refused = refused || ((options & OPTION_EARLIER) != 0 && after_ms >= before_ms);
    return !refused;
}

void key_expire(struct store *store, const struct command *command, struct reply *reply)
{
    struct item_place place;
    const struct item *item = map_locate(&store->map, command->key, &place);
    if (!return_previous_value(store, command, item, reply)) {
        return;
    }
    reply->revision = store->map.revision;
    if (item == NULL) {
        reply->status = KV_ERR_NOT_FOUND;
        return;
    }
    uint64_t before_ms = item_expiry_ms(item);
    uint64_t after_ms = expiry_time_ms(store, &command->expiry, item);
    bool changes = before_ms != EXPIRES_NEVER || after_ms != EXPIRES_NEVER;
    if (changes && expiry_options_allow(command->options, before_ms, after_ms) &&
        spend_work(store,
                   work_estimate(store, item_edit_work(store, item, 0), item_copy_size(item)),
                   reply)) {
        if (map_is_past(&store->map, after_ms)) {
            map_delete(&store->map, item);
        } else {
            event_begin(&store->map, after_ms == EXPIRES_NEVER ? "persist" : "expire", "del",
                        EVENT_GENERIC);
            map_put_copy(&store->map, &place, command->key, item,
                         after_ms == EXPIRES_NEVER ? 0 : after_ms);
        }
        reply->count = 1;
    }
}

/* ---- requests ---- */

/* Reads NX, XX, GT and LT: conditions about the key's present expiry. Returns false after it has
 * appended an error. */
static bool read_conditions(struct translation *translation, uint32_t *ret_options)
{
    uint32_t options = 0;
    for (size_t i = 3; i < translation->count; i++) {
        struct slice option = translation->arguments[i];
        if (slice_is_word(option, "nx")) {
            options |= OPTION_UNLIMITED;
        } else if (slice_is_word(option, "xx")) {
            options |= OPTION_LIMITED;
        } else if (slice_is_word(option, "gt")) {
            options |= OPTION_LATER;
        } else if (slice_is_word(option, "lt")) {
            options |= OPTION_EARLIER;
        } else {
            return translation_fail(translation, "ERR Unsupported option %.*s", SLICE_ARGS(option));
        }
    }
    uint32_t others = OPTION_LIMITED | OPTION_LATER | OPTION_EARLIER;
    if ((options & OPTION_UNLIMITED) != 0 && (options & others) != 0) {
        return translation_fail(
            translation, "ERR NX and XX, GT or LT options at the same time are not compatible");
    }
    if ((options & OPTION_LATER) != 0 && (options & OPTION_EARLIER) != 0) {
        return translation_fail(translation,
                                "ERR GT and LT options at the same time are not compatible");
    }
    *ret_options = options;
    return true;
}

/* EXPIRE, PEXPIRE, EXPIREAT, PEXPIREAT */
static bool translate_expire(struct translation *translation)
{
    struct command command = {.operation = OPERATION_EXPIRE, .key = translation->arguments[1]};
    return read_conditions(translation, &command.options) &&
           translation_expiry(translation, translation->arguments[2], translation->row->times,
                              false, &command.expiry) &&
           translation_add(translation, &command);
}

/* OPTION_LIMITED makes the reply's count tell whether the key had an expiry to remove. */
static bool translate_persist(struct translation *translation)
{
    struct command command = {
        .operation = OPERATION_EXPIRE,
        .key = translation->arguments[1],
        .options = OPTION_LIMITED,
    };
    return translation_add(translation, &command);
}

/* ---- replies ---- */

/* TTL, PTTL, EXPIRETIME, PEXPIRETIME. Seconds are rounded to the nearest one. */
static void render_time(struct rendering *rendering)
{
    enum time_form times = rendering->form->row->times;
    struct reply reply;
    struct key_stat stat;
    if (!rendering_next_stat(rendering, &reply, &stat)) {
        rendering_integer(rendering, -2);
        return;
    }
    if (stat.expires_ms == 0) {
        rendering_integer(rendering, -1);
        return;
    }
    uint64_t ms = stat.expires_ms;
    if ((times & TIME_ABSOLUTE) == 0) {
        const uint64_t now_ms =
            stat.now_ms > rendering->context->now_ms ? stat.now_ms : rendering->context->now_ms;
        ms = ms > now_ms ? ms - now_ms : 0;
    }
    if ((times & TIME_SECONDS) != 0) {
        ms = ms / MS_PER_SECOND + (ms % MS_PER_SECOND >= MS_PER_SECOND / 2);
    }
    rendering_integer(rendering, (int64_t)ms);
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "generic"
#define LIKE_EXPIRE                                                                                \
    .arity = -3, .flags = ROW_WRITES | ROW_FAST, .key_uses = {"RW update"}, .complexity = "O(1)",  \
    .translate = translate_expire, .render = render_done
#define LIKE_TTL                                                                                   \
    .arity = 2, .flags = ROW_READS | ROW_FAST, .complexity = "O(1)", .syntax = "key",              \
    .translate = translate_each_key, .operation = OPERATION_STAT, .render = render_time

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("expire"),
     .since = "1.0.0",
     .summary = "Sets the time to live of a key, in seconds",
     .syntax = "key seconds [NX | XX | GT | LT]",
     .times = TIME_SECONDS,
     LIKE_EXPIRE},
    {.name = WITH_DEFAULTS("expireat"),
     .since = "1.2.0",
     .summary = "Sets when a key expires, in Unix seconds",
     .syntax = "key unix-time-seconds [NX | XX | GT | LT]",
     .times = TIME_SECONDS | TIME_ABSOLUTE,
     LIKE_EXPIRE},
    {.name = WITH_DEFAULTS("expiretime"),
     .since = "7.0.0",
     .summary = "Returns when a key expires, in Unix seconds",
     .times = TIME_SECONDS | TIME_ABSOLUTE,
     LIKE_TTL},
    {.name = WITH_DEFAULTS("persist"),
     .arity = 2,
     .flags = ROW_WRITES | ROW_FAST,
     .key_uses = {"RW update"},
     .since = "2.2.0",
     .complexity = "O(1)",
     .summary = "Removes the expiry of a key",
     .syntax = "key",
     .translate = translate_persist,
     .render = render_done},
    {.name = WITH_DEFAULTS("pexpire"),
     .since = "2.6.0",
     .summary = "Sets the time to live of a key, in milliseconds",
     .syntax = "key milliseconds [NX | XX | GT | LT]",
     LIKE_EXPIRE},
    {.name = WITH_DEFAULTS("pexpireat"),
     .since = "2.6.0",
     .summary = "Sets when a key expires, in Unix milliseconds",
     .syntax = "key unix-time-milliseconds [NX | XX | GT | LT]",
     .times = TIME_ABSOLUTE,
     LIKE_EXPIRE},
    {.name = WITH_DEFAULTS("pexpiretime"),
     .since = "7.0.0",
     .summary = "Returns when a key expires, in Unix milliseconds",
     .times = TIME_ABSOLUTE,
     LIKE_TTL},
    {.name = WITH_DEFAULTS("pttl"),
     .since = "2.6.0",
     .summary = "Returns the time to live of a key, in milliseconds",
     LIKE_TTL},
    {.name = WITH_DEFAULTS("ttl"),
     .since = "1.0.0",
     .summary = "Returns the time to live of a key, in seconds",
     .times = TIME_SECONDS,
     LIKE_TTL},
};

const struct command_rows expiry_rows = COMMAND_ROWS(rows);
