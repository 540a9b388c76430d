/*
 * The functions that read arguments only see the arguments, not the store. A wrong argument is
 * therefore an error even where redis-server looks at the key first and returns null if it does not
 * exist; only GETEX is affected.
 *
 * The store has limits that Redis does not have: keys have at most KEY_SIZE_MAX bytes, members and
 * field names MEMBER_SIZE_MAX, patterns KEY_PATTERN_SIZE_MAX, and a request becomes at most
 * LARGE_BATCH_COUNT_MAX commands.
 */
#include "store/commands/translation.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/number.h"
#include "base/prefault.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/encoding/plain_command.h"
#include "store/feature.h"
#include "store/records/settings.h"
#include "store/tree/item.h"

#include <stdarg.h>

enum {
    MS_PER_SECOND = 1000,
    LONG_AGO_MS = 1, /* an expiry in the past; 0 would mean "never" in key_stat */
};

/* Writes the error for a command that has not passed its check. */
static bool refuse(struct translation *translation, int err)
{
    translation->form.flags |= FORM_EXCEEDS_LIMIT;
    switch (err) {
    case KV_ERR_KEY_TOO_LARGE:
        return translation_fail(translation,
                                "ERR the key is larger than %d bytes, which kvapp does not allow",
                                KEY_SIZE_MAX);
    case KV_ERR_VALUE_TOO_LARGE:
        if ((translation->row->flags & ROW_BLOCKING) != 0) {
            return translation_fail(translation,
                                    "ERR the request is larger than kvapp allows: the arguments of "
                                    "a blocking command can have about %d bytes in total",
                                    COMMAND_SIZE_MAX);
        }
        return translation_fail(
            translation,
            "ERR the value is larger than kvapp allows: %d bytes for a string or element, %d for a "
            "member, field name or stream entry, and %d for other arguments",
            STRING_SIZE_MAX, MEMBER_SIZE_MAX, VALUE_SIZE_MAX);
    case KV_ERR_INVALID: /* The translation has checked everything else. */
        return translation_fail(
            translation, "ERR the pattern is larger than %d bytes, which kvapp does not allow",
            KEY_PATTERN_SIZE_MAX);
    default:
        UNREACHABLE();
    }
}

static bool is_reference(const struct translation *translation, struct slice value)
{
    const struct slice references = translation->context->references;
    return (uintptr_t)value.data - (uintptr_t)references.data < references.size;
}

bool translation_add(struct translation *translation, const struct command *command)
{
    struct command changed;
    if (is_reference(translation, command->value)) {
        changed = *command;
        changed.options |= OPTION_UPLOADED;
        command = &changed;
    }
    /* A guard has a meaning only among other commands. They check its key. */
    int err = command->operation == OPERATION_GUARD ? 0 : command_check_large(command);
    if (err == KV_ERR_VALUE_TOO_LARGE && command_is_call(command->operation)) {
        changed = *command;
        command = &changed;
        err = call_add_size_options(&changed);
    }
    if (err != 0) {
        return refuse(translation, err);
    }
    const bool has_guards = (translation->form.flags & FORM_HALF_GUARDS) != 0;
    if (translation->form.count == (has_guards ? GUARDED_BATCH_COUNT_MAX : LARGE_BATCH_COUNT_MAX)) {
        translation->form.flags |= FORM_EXCEEDS_LIMIT;
        return translation_fail(translation,
                                "ERR the command takes more than %d steps, which kvapp does not "
                                "allow",
                                LARGE_BATCH_COUNT_MAX);
    }
    struct buf *commands = translation->commands;
    const size_t database_at = commands->size + sizeof(uint32_t) + DATABASE_OFFSET;
    pause_point(command->arguments.size + command->value.size);
    buf_prefault(commands, command->arguments.size);
    command_encode_into_batch(command, commands);
    if (command->database != ALL_DATABASES) {
        commands->data[database_at] = translation->context->database;
    }
    translation->form.count++;
    return true;
}

/* Not inlined, so that the fast path needs no stack frame for a command. */
static __attribute__((noinline)) bool add_unusual(struct translation *translation,
                                                  enum operation operation, struct slice key,
                                                  struct slice value)
{
    return translation_add(translation,
                           &(struct command){.operation = operation, .key = key, .value = value});
}

bool translation_add_plain(struct translation *translation, enum operation operation,
                           struct slice key, struct slice value)
{
    if (translation->form.count < LARGE_BATCH_COUNT_MAX && !is_reference(translation, value) &&
        command_encode_plain(operation, translation->context->database, key, value,
                             translation->commands)) {
        translation->form.count++;
        return true;
    }
    return add_unusual(translation, operation, key, value);
}

uint32_t translation_large_option(const struct translation *translation)
{
    return translation->context->level >= LEVEL_LARGE_STRINGS ? OPTION_LARGE : 0;
}

bool translation_fail(struct translation *translation, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    buf_vprint(&translation->error, format, arguments);
    va_end(arguments);
    return false;
}

bool translation_fail_syntax(struct translation *translation)
{
    return translation_fail(translation, "ERR syntax error");
}

bool translation_integer(struct translation *translation, struct slice argument,
                         int64_t *ret_number)
{
    return number_parse(argument, ret_number) ||
           translation_fail(translation, "ERR value is not an integer or out of range");
}

/*
 * Times from now on stay relative (EXPIRY_AFTER): the cluster time is added when the command is
 * applied, so every server computes the same expiry. The store has no negative times and no 0, so
 * every past time becomes the first millisecond of 1970, which deletes the key just as well.
 */
int expiry_parse(struct slice argument, enum time_form form, uint64_t now_ms, bool must_be_positive,
                 struct expiry *ret_expiry)
{
    int64_t ms = 0;
    if (!number_parse(argument, &ms)) {
        return KV_ERR_NOT_INTEGER;
    }
    bool absolute = (form & TIME_ABSOLUTE) != 0;
    bool in_range = true;
    if ((form & TIME_SECONDS) != 0) {
        in_range = ms <= INT64_MAX / MS_PER_SECOND && ms >= INT64_MIN / MS_PER_SECOND;
        ms = in_range ? ms * MS_PER_SECOND : ms;
    }
    in_range = in_range && ms <= INT64_MAX - (absolute ? 0 : (int64_t)now_ms);
    if (!in_range || (ms <= 0 && must_be_positive)) {
        return KV_ERR_INVALID;
    }
    if (ms <= 0) {
        *ret_expiry = (struct expiry){.kind = EXPIRY_AT, .ms = LONG_AGO_MS};
    } else {
        *ret_expiry = (struct expiry){.kind = absolute ? EXPIRY_AT : EXPIRY_AFTER, .ms = ms};
    }
    return 0;
}

bool translation_expiry(struct translation *translation, struct slice argument, enum time_form form,
                        bool must_be_positive, struct expiry *ret_expiry)
{
    const int err =
        expiry_parse(argument, form, translation->context->now_ms, must_be_positive, ret_expiry);
    if (err == KV_ERR_NOT_INTEGER) {
        return translation_fail(translation, "ERR value is not an integer or out of range");
    }
    return err == 0 || translation_fail(translation, "ERR invalid expire time in '%s' command",
                                        translation->row->name);
}

/* Reads how long XREAD or XREADGROUP may wait: "BLOCK milliseconds" before the streams. Without it,
 * the number becomes WAITS_NOT. */
static bool read_block(struct translation *translation)
{
    const struct slice *arguments = translation->arguments;
    translation->form.number = WAITS_NOT;
    for (size_t i = 1; i + 1 < translation->count && !slice_is_word(arguments[i], "streams"); i++) {
        int64_t ms = 0;
        if (slice_is_word(arguments[i], "group")) {
            i += 2;
        } else if (slice_is_word(arguments[i], "count") || slice_is_word(arguments[i], "claim")) {
            i++;
        } else if (slice_is_word(arguments[i], "block")) {
            i++;
            if (!number_parse(arguments[i], &ms)) {
                return translation_fail(translation, "ERR timeout is not an integer or out of "
                                                     "range");
            }
            if (ms < 0) {
                return translation_fail(translation, "ERR timeout is negative");
            }
            translation->form.number = ms;
        }
    }
    return true;
}

/* Reads how long a command may wait, in seconds. The timeout comes first if the keys are counted,
 * as in BLMPOP, and last otherwise. */
static bool read_timeout(struct translation *translation)
{
    if (translation->row->waits_for == TYPE_STREAM) {
        return read_block(translation);
    }
    const size_t at = translation->row->key_count_at != 0 ? 1 : translation->count - 1;
    double seconds = 0;
    if (!number_parse_double(translation->arguments[at], &seconds)) {
        return translation_fail(translation, "ERR timeout is not a float or out of range");
    }
    /* Redis has one text for both. */
    if (seconds < 0 || seconds >= (double)(INT64_MAX / MS_PER_SECOND)) {
        return translation_fail(translation, "ERR timeout is negative");
    }
    const int64_t ms = (int64_t)(seconds * (double)MS_PER_SECOND);
    /* The shortest time is a millisecond, since 0 means for ever. */
    translation->form.number = ms == 0 && seconds > 0 ? 1 : ms;
    return true;
}

/* The arguments are meanwhile at the end of the notes, whose memory serves many requests. */
bool translate_call(struct translation *translation)
{
    if ((translation->row->flags & ROW_BLOCKING) != 0 && !read_timeout(translation)) {
        return false;
    }
    struct buf *notes = translation->notes;
    const size_t notes_size = notes->size;
    for (size_t i = 1; i < translation->count; i++) {
        buf_prefault(notes, translation->arguments[i].size);
        buf_put_sized(notes, translation->arguments[i]);
        pause_point(PAUSE_COMPARE + translation->arguments[i].size);
    }
    const struct slice arguments = slice_of(notes->data + notes_size, notes->size - notes_size);
    const struct slice value = translation->arguments[translation->row->value_at];
    struct command call = {
        .operation =
            (translation->row->flags & ROW_WRITES) != 0 ? OPERATION_CALL : OPERATION_READ_CALL,
        .number = call_number(translation->row, reader_of(arguments), translation->context->level),
        .last = (translation->row->flags & (ROW_USES_RANDOM | ROW_USES_TIME)) != 0
                    ? (int64_t)translation->context->random
                : (translation->row->traits & USES_PROTOCOL) != 0 ? translation->protocol
                                                                  : 0,
        .arguments = arguments,
        .value = is_reference(translation, value) ? value : slice_of(NULL, 0),
    };
    const struct translation_context *context = translation->context;
    if (call_stores_producer_ids(translation->row, call.number, context->level) ||
        sets_newest_settings(translation->row, reader_of(arguments))) {
        call.last = 1;
    }
    if (translation->row->elements.first != 0 && context->references.size > 0) {
        call.value = context->references;
        call.options = OPTION_LARGE;
        if (translation->row->number == LOAD_NUMBER &&
            features_load()->may_upload_members(reader_of(arguments), context->level)) {
            call.options |= OPTION_LARGE_MEMBERS;
        }
    } else if (translation->row->elements.are_returned && context->level >= LEVEL_LARGE_ELEMENTS) {
        call.options = OPTION_LARGE;
    }
    const bool added = translation_add(translation, &call);
    notes->size = notes_size;
    return added;
}

bool command_translate(struct translation *translation)
{
    const struct command_row *row = translation->row;
    const size_t commands_size = translation->commands->size;
    const size_t notes_size = translation->notes->size;
    translation->form = (struct reply_form){.row = row};
    const bool is_translated =
        row->translate != NULL ? row->translate(translation) : translate_call(translation);
    if (!is_translated) {
        translation->commands->size = commands_size;
        translation->notes->size = notes_size;
    }
    return is_translated;
}

bool translate_no_key(struct translation *translation)
{
    const struct command command = {.operation = translation->row->operation};
    return translation_add(translation, &command);
}

__attribute__((flatten)) bool translate_each_key(struct translation *translation)
{
    for (size_t i = 1; i < translation->count; i++) {
        if (!translation_add_plain(translation, translation->row->operation,
                                   translation->arguments[i], slice_of(NULL, 0))) {
            return false;
        }
    }
    return true;
}

const char *database_parse(struct slice argument, uint8_t *ret_database)
{
    int64_t number = 0;
    if (!number_parse(argument, &number)) {
        return "ERR value is not an integer or out of range";
    }
    if (number != (int)number) {
        return "ERR value is out of range, value must between -2147483648 and 2147483647";
    }
    if (number < 0 || number >= DATABASES) {
        return "ERR DB index is out of range";
    }
    *ret_database = (uint8_t)number;
    return NULL;
}

bool translation_database(struct translation *translation, struct slice argument,
                          uint8_t *ret_database)
{
    const char *error = database_parse(argument, ret_database);
    return error == NULL || translation_fail(translation, "%s", error);
}
