/*
 * Parts of strings: the commands that read, append or overwrite some bytes of a value, or return
 * its length. The operation GET is here too, as the special case of reading all bytes.
 */
#include "base/limits.h"
#include "store/commands/operations.h"
#include "store/commands/rendering.h"
#include "store/values/item_digest.h"

/* ---- editing in place ---- */

uint64_t string_edit_work(const struct store *store, const struct item *item, size_t size,
                          size_t written)
{
    const size_t before = item == NULL ? 0 : item->value.size;
    return work_estimate(store, item_edit_work(store, item, written + size - before),
                         value_rewrite_work(before, size));
}

uint8_t *string_edit_begin(struct store *store, struct item_place *place, const struct item *item,
                           size_t size)
{
    if (item_is_long_string(item)) {
        return map_edit_string(&store->map, place, size);
    }
    const struct string_value before = string_value_of(item);
    buf_clear(&store->value);
    if (size > 0) {
        string_value_read(&before, 0, size, buf_extend(&store->value, size));
    }
    return store->value.data;
}

void string_edit_end(struct store *store, struct slice key, struct item_place *place,
                     const struct item *item, struct reply *reply)
{
    if (item_is_long_string(item)) {
        map_put_edited(&store->map, place, key);
        reply->revision = store->map.revision;
    } else {
        put_new_value(store, key, place, item, reply);
    }
}

/* ---- operations ---- */

void string_get(struct store *store, const struct command *command, struct reply *reply)
{
    struct item room;
    const struct item *item = read_command_key(store, command, &room, reply);
    if (item == NULL || !is_string(item, reply)) {
        return;
    }
    reply->revision = item->facts.modify;
    if (item->type == TYPE_STRING) {
        return_stored_string(store, item, reply);
        return;
    }
    const struct string_value string = string_value_of(item);
    (void)return_string(store, &string, 0, string.size, store->reads_may_lend, reply);
}

/* Returns how many bytes there are from offset `first` to `last`, which count from the end if they
 * are negative, and where they begin. As in Redis's GETRANGE, offsets before the first byte mean
 * the first byte. */
static size_t find_range(int64_t size, int64_t first, int64_t last, size_t *ret_from)
{
    const bool is_reversed = first < 0 && last < 0 && first > last;
    first = first < 0 ? first + size : first;
    last = last < 0 ? last + size : last;
    first = first < 0 ? 0 : first;
    last = last < 0 ? 0 : last;
    last = last >= size ? size - 1 : last;
    *ret_from = (size_t)first;
    return is_reversed || first > last ? 0 : (size_t)(last - first + 1);
}

void string_get_range(struct store *store, const struct command *command, struct reply *reply)
{
    struct item room;
    const struct item *item = map_read(&store->map, command->key, &room);
    if (!is_string(item, reply)) {
        return;
    }
    const struct string_value string = string_value_of(item);
    size_t from;
    const size_t size = find_range((int64_t)string.size, command->number, command->last, &from);
    reply->revision = item == NULL ? store->map.revision : item->facts.modify;
    if (string_value_has_blocks(&string)) {
        (void)return_string(store, &string, from, size, store->reads_may_lend, reply);
    } else if (size > 0) {
        reply->data = slice_of(string.bytes + from, size);
    }
}

/* Overwrites the key's value with the command's bytes, from the offset in its number on, or at the
 * end. The value grows if necessary; zeros fill a gap. */
static void overlay(struct store *store, const struct command *command, struct reply *reply)
{
    struct item_place place;
    const struct item *item = map_locate(&store->map, command->key, &place);
    if (!is_string(item, reply)) {
        return;
    }
    const struct string_value before = string_value_of(item);
    const struct slice bytes = command->value;
    const uint64_t offset =
        command->operation == OPERATION_APPEND ? before.size : (uint64_t)command->number;
    /* Old entries have failed at VALUE_SIZE_MAX. None of them has met a large string. */
    const bool may_be_large =
        (command->options & OPTION_LARGE) != 0 || string_value_has_blocks(&before);
    if (offset + bytes.size > (may_be_large ? STRING_SIZE_MAX : VALUE_SIZE_MAX)) {
        reply->status = KV_ERR_VALUE_TOO_LARGE;
        return;
    }
    const size_t size = offset + bytes.size > before.size ? offset + bytes.size : before.size;
    const bool is_large = size > VALUE_SIZE_MAX;
    if (!spend_work(store,
                    is_large ? blocks_write_work(store, &before, 1, bytes.size)
                             : string_edit_work(store, item, size, bytes.size),
                    reply)) {
        return;
    }
    if (is_large) {
        (void)string_value_write_key(&store->map, command->key, offset, bytes);
        reply->revision = store->map.revision;
    } else {
        uint8_t *edited = string_edit_begin(store, &place, item, size);
        slice_copy(edited + offset, bytes);
        string_edit_end(store, command->key, &place, item, reply);
    }
    reply->count = size;
}

void string_append(struct store *store, const struct command *command, struct reply *reply)
{
    event_rename(&store->map, "append");
    overlay(store, command, reply);
}

void string_set_range(struct store *store, const struct command *command, struct reply *reply)
{
    if (command->value.size > 0) {
        event_rename(&store->map, "setrange");
        overlay(store, command, reply);
        return;
    }
    struct item room;
    const struct item *item = map_find(&store->map, command->key, &room);
    if (is_string(item, reply)) {
        reply->revision = store->map.revision;
        reply->count = string_value_of(item).size;
    }
}

/* ---- requests ---- */

static bool translate_append(struct translation *translation)
{
    struct command command = {
        .operation = OPERATION_APPEND,
        .key = translation->arguments[1],
        .value = translation->arguments[2],
        .options = translation_large_option(translation),
    };
    return translation_add(translation, &command);
}

/* GETRANGE, SUBSTR */
static bool translate_getrange(struct translation *translation)
{
    struct command command = {.operation = OPERATION_GET_RANGE, .key = translation->arguments[1]};
    return translation_integer(translation, translation->arguments[2], &command.number) &&
           translation_integer(translation, translation->arguments[3], &command.last) &&
           translation_add(translation, &command);
}

static bool translate_setrange(struct translation *translation)
{
    struct command command = {
        .operation = OPERATION_SET_RANGE,
        .key = translation->arguments[1],
        .value = translation->arguments[3],
    };
    if (!translation_integer(translation, translation->arguments[2], &command.number)) {
        return false;
    }
    if (command.number < 0) {
        return translation_fail(translation, "ERR offset is out of range");
    }
    const uint64_t end = (uint64_t)command.number + command.value.size;
    if (command.value.size > 0 && end > VALUE_SIZE_MAX && end <= STRING_SIZE_MAX) {
        command.options = OPTION_LARGE;
    }
    return translation_add(translation, &command);
}

/* ---- replies ---- */

static void render_strlen(struct rendering *rendering)
{
    const struct reply reply = rendering_next(rendering, ACCEPT_NOT_FOUND);
    if (stat_type(reply.count) != TYPE_STRING) {
        rendering->status = KV_ERR_WRONG_TYPE;
    }
    rendering_integer(rendering, (int64_t)reply.count);
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "string"
#define LIKE_SUBSTR                                                                                \
    .arity = 4, .flags = ROW_READS, .complexity = "O(N), N bytes of the range",                    \
    .syntax = "key start end", .translate = translate_getrange, .render = render_bytes

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("append"),
     .arity = 3,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .key_uses = {"RW insert"},
     .value_at = 2,
     .since = "2.0.0",
     .complexity = "O(1)",
     .summary = "Appends to a value",
     .syntax = "key value",
     .translate = translate_append,
     .render = render_count},
    {.name = WITH_DEFAULTS("getrange"),
     .since = "2.4.0",
     .summary = "Returns a byte range of a value",
     LIKE_SUBSTR},
    {.name = WITH_DEFAULTS("setrange"),
     .arity = 4,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .key_uses = {"RW update"},
     .value_at = 3,
     .since = "2.2.0",
     .complexity = "O(N), N bytes written",
     .summary = "Overwrites a byte range of a value",
     .syntax = "key offset value",
     .translate = translate_setrange,
     .render = render_count},
    {.name = WITH_DEFAULTS("strlen"),
     .arity = 2,
     .flags = ROW_READS | ROW_FAST,
     .key_uses = {"RO"},
     .since = "2.2.0",
     .complexity = "O(1)",
     .summary = "Returns the size of a value, in bytes",
     .syntax = "key",
     .translate = translate_each_key,
     .operation = OPERATION_STAT,
     .render = render_strlen},
    {.name = WITH_DEFAULTS("substr"),
     .since = "1.0.0",
     .summary = "Returns a byte range of a value",
     LIKE_SUBSTR},
};

const struct command_rows string_part_rows = COMMAND_ROWS(rows);
