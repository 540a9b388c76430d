/*
 * Commands on single keys, whatever type of value they have: facts about a key, deleting, renaming
 * and copying. Expiry is in expiry.c.
 */
#include "store/commands/call.h"
#include "store/commands/operations.h"
#include "store/commands/rendering.h"
#include "store/values/usage.h"
#include "store/values/value_kind.h"

enum {
    FORM_SAME_KEY = 1 << 0, /* flag in reply_form: RENAME or RENAMENX names the same key twice */

    /* What MEMORY USAGE adds to the bytes of key and value. The map needs less: see
     * src/store/kv/README.md. */
    KEY_MEMORY = 80,
};

/* ---- operations ---- */

void key_delete(struct store *store, const struct command *command, struct reply *reply)
{
    struct item room;
    const struct item *item = map_find(&store->map, command->key, &room);
    if (!return_previous_value(store, command, item, reply) ||
        !condition_holds(command, item, reply)) {
        return;
    }
    reply->revision = store->map.revision;
    if (item == NULL) {
        reply->status = KV_ERR_NOT_FOUND;
        return;
    }
    map_delete(&store->map, item);
    reply->count = 1;
}

void key_stat_read(struct store *store, const struct command *command, struct reply *reply)
{
    struct item room;
    const struct item *item = read_command_key(store, command, &room, reply);
    if (item == NULL) {
        return;
    }
    struct key_stat stat = {.create = item->facts.create,
                            .modify = item->facts.modify,
                            .version = item->facts.version,
                            .expires_ms = item->facts.expires_ms,
                            .now_ms = store->map.time_ms};
    key_stat_encode(&stat, &store->page);
    reply->revision = item->facts.modify;
    reply->count = item_is_string(item)
                       ? string_value_of(item).size
                       : stat_count(item->type & ITEM_TYPE, item_value_memory(item));
    reply->data = buf_slice(&store->page);
}

/* The types of a target that a copy has replaced. Its events come after those of the command. */
struct overwrite {
    bool has_happened;
    unsigned before;
    unsigned type;
};

static void note_overwrite(struct store *store, struct slice key, struct overwrite overwrite)
{
    if (overwrite.has_happened) {
        event_overwritten(&store->map, key, overwrite.before, overwrite.type);
    }
}

/*
 * Copies the key's value and expiry to the target. Changes nothing if both are the same key.
 * Returns false if the command is rejected, for example since the target exists. Selects the
 * target's database.
 */
static bool copy_value(struct store *store, const struct command *command, bool may_replace,
                       struct overwrite *overwrite, struct reply *reply)
{
    struct item room;
    const struct item *item = map_find(&store->map, command->key, &room);
    if (item == NULL) {
        reply->status = KV_ERR_NOT_FOUND;
        reply->revision = store->map.revision;
        return false;
    }
    struct item_place place;
    map_select(&store->map, command_target_database(command));
    const struct item *target = map_locate(&store->map, command->target, &place);
    if (target != NULL && !may_replace) {
        reply->status = KV_ERR_CONDITION;
        reply->revision = target->facts.modify;
        return false;
    }
    if (target == NULL || target->key.data != item->key.data) {
        /* RENAME frees the value that it copies, so it needs less new memory. */
        const struct item *given_back = command->operation == OPERATION_RENAME ? item : target;
        const size_t before = given_back == NULL ? 0 : item_copy_size(given_back);
        const uint64_t freed = given_back == NULL ? 0 : item_weight(given_back);
        const uint64_t hashing =
            given_back == item ? item_edit_work(store, item, 0) : item_copy_size(item) / 8;
        const uint64_t work =
            work_estimate(store, hashing, value_rewrite_work(before, item_copy_size(item)));
        if (!spend_work(store, work, reply) ||
            (item_weight(item) > freed && !growth_fits(store, item_weight(item) - freed, reply))) {
            return false;
        }
        if (target != NULL) { /* As in Redis, the target counts as deleted and created. */
            event_note(&store->map, EVENT_NEW, "new", command->target);
            *overwrite = (struct overwrite){true, target->type, item->type};
        }
        map_put_copy(&store->map, &place, command->target, item, item->facts.expires_ms);
    }
    reply->revision = store->map.revision;
    reply->count = 1;
    return true;
}

void key_rename(struct store *store, const struct command *command, struct reply *reply)
{
    bool may_replace = (command->options & OPTION_ABSENT) == 0;
    const bool is_move = command_target_database(command) != command->database;
    const bool is_same = slice_equal(command->key, command->target) && !is_move;
    const char *const to = is_move ? "move_to" : "rename_to";
    const char *const from = is_move ? "move_from" : "rename_from";
    event_begin(&store->map, to, from, EVENT_GENERIC);
    event_silence(&store->map); /* Subscribers get the events in the other order. */
    struct overwrite overwrite = {0};
    if (copy_value(store, command, may_replace, &overwrite, reply) && !is_same) {
        map_select(&store->map, command->database);
        const uint64_t uses = usage_save(&store->map, command->key);
        struct item room;
        map_delete(&store->map, map_find(&store->map, command->key, &room));
        event_note(&store->map, EVENT_GENERIC, from, command->key);
        map_select(&store->map, command_target_database(command));
        event_note(&store->map, EVENT_GENERIC, to, command->target);
        note_overwrite(store, command->target, overwrite);
        usage_inherit(&store->map, command->target, uses);
    }
}

void key_copy(struct store *store, const struct command *command, struct reply *reply)
{
    event_begin(&store->map, "copy_to", "del", EVENT_GENERIC);
    struct overwrite overwrite = {0};
    (void)copy_value(store, command, (command->options & OPTION_REPLACE) != 0, &overwrite, reply);
    note_overwrite(store, command->target, overwrite);
}

/* ---- requests ---- */

/* A key that is renamed to itself does not change, but it has to exist. */
static bool add_rename(struct translation *translation, uint32_t options)
{
    struct command command = {
        .operation = OPERATION_RENAME,
        .key = translation->arguments[1],
        .target = translation->arguments[2],
        .options = options,
    };
    if (slice_equal(command.key, command.target)) {
        translation->form.flags |= FORM_SAME_KEY;
        command = (struct command){.operation = OPERATION_STAT, .key = command.key};
    }
    return translation_add(translation, &command);
}

static bool translate_rename(struct translation *translation)
{
    return add_rename(translation, 0);
}

static bool translate_renamenx(struct translation *translation)
{
    return add_rename(translation, OPTION_ABSENT);
}

/* Lets the command put the target into a database. Appends an error if that is the key itself. */
static bool set_target_database(struct translation *translation, uint8_t database,
                                struct command *command)
{
    if (database != translation->context->database) {
        command->number = database + 1;
        return true;
    }
    return !slice_equal(command->key, command->target) ||
           translation_fail(translation, "ERR source and destination objects are the same");
}

static bool translate_copy(struct translation *translation)
{
    uint8_t database = translation->context->database;
    struct command command = {
        .operation = OPERATION_COPY,
        .key = translation->arguments[1],
        .target = translation->arguments[2],
    };
    for (size_t i = 3; i < translation->count; i++) {
        if (slice_is_word(translation->arguments[i], "replace")) {
            command.options |= OPTION_REPLACE;
        } else if (slice_is_word(translation->arguments[i], "db") && i + 1 < translation->count) {
            i++;
            if (!translation_database(translation, translation->arguments[i], &database)) {
                return false;
            }
        } else {
            return translation_fail_syntax(translation);
        }
    }
    return set_target_database(translation, database, &command) &&
           translation_add(translation, &command);
}

static bool translate_move(struct translation *translation)
{
    struct command command = {
        .operation = OPERATION_RENAME,
        .key = translation->arguments[1],
        .target = translation->arguments[1],
        .options = OPTION_ABSENT,
    };
    uint8_t database = 0;
    return translation_database(translation, translation->arguments[2], &database) &&
           set_target_database(translation, database, &command) &&
           translation_add(translation, &command);
}

/* Checks SAMPLES, but ignores it: the store knows the memory of a collection. Notes the size of the
 * key for the reply. */
static bool translate_memory_usage(struct translation *translation)
{
    for (size_t i = 3; i < translation->count; i += 2) {
        int64_t samples = 0;
        if (!slice_is_word(translation->arguments[i], "samples") || i + 1 == translation->count) {
            return translation_fail_syntax(translation);
        }
        if (!translation_integer(translation, translation->arguments[i + 1], &samples)) {
            return false;
        }
        if (samples < 0) {
            return translation_fail_syntax(translation);
        }
    }
    struct command command = {.operation = OPERATION_STAT, .key = translation->arguments[2]};
    translation->form.number = (int64_t)command.key.size;
    return translation_add(translation, &command);
}

/* ---- replies ---- */

static void render_renamenx(struct rendering *rendering)
{
    struct reply reply = rendering_next(rendering, ACCEPT_CONDITION);
    bool same_key = (rendering->form->flags & FORM_SAME_KEY) != 0;
    rendering_integer(rendering, reply.status == 0 && reply.count != 0 && !same_key);
}

/* DEL, UNLINK, EXISTS, TOUCH: the number of keys that existed. */
static void render_found(struct rendering *rendering)
{
    int64_t found = 0;
    while (rendering->taken < rendering->form->count) {
        struct reply reply = rendering_next(rendering, ACCEPT_NOT_FOUND);
        found += reply.status == 0;
    }
    rendering_integer(rendering, found);
}

static void render_type(struct rendering *rendering)
{
    struct reply reply = rendering_next(rendering, ACCEPT_NOT_FOUND);
    const unsigned type = stat_type(reply.count);
    const char *name = type < VALUE_TYPES ? value_type_name((enum value_type)type) : "unknown";
    rendering_status(rendering, reply.status == 0 ? name : "none");
}

static void render_revision(struct rendering *rendering)
{
    struct reply reply;
    struct key_stat stat;
    if (rendering_next_stat(rendering, &reply, &stat)) {
        rendering_integer(rendering, (int64_t)stat.modify);
    } else {
        rendering_null(rendering);
    }
}

static void render_memory_usage(struct rendering *rendering)
{
    struct reply reply;
    struct key_stat stat;
    if (rendering_next_stat(rendering, &reply, &stat)) {
        int64_t size = rendering->form->number + (int64_t)stat_size(reply.count);
        rendering_integer(rendering, KEY_MEMORY + size);
    } else {
        rendering_null(rendering);
    }
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "generic"
#define LIKE_DEL                                                                                   \
    .arity = -2, .complexity = "O(N), N keys", .syntax = "key...",                                 \
    .translate = translate_each_key, .render = render_found
#define LIKE_TYPE                                                                                  \
    .arity = 2, .key_uses = {"RO"}, .complexity = "O(1)", .syntax = "key",                         \
    .translate = translate_each_key, .operation = OPERATION_STAT

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("copy"),
     .arity = -3,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .keys = {1, 2, 1},
     .key_uses = {"RO access", "OW update"},
     .since = "6.2.0",
     .complexity = "O(N), N bytes of the value",
     .summary = "Copies a key's value to another key",
     .syntax = "source destination [DB destination-db] [REPLACE]",
     .translate = translate_copy,
     .render = render_done},
    {.name = WITH_DEFAULTS("del"),
     .flags = ROW_WRITES,
     .key_uses = {"RM delete"},
     .since = "1.0.0",
     .summary = "Deletes keys",
     .operation = OPERATION_DELETE,
     LIKE_DEL},
    {.name = WITH_DEFAULTS("exists"),
     .flags = ROW_READS | ROW_FAST,
     .key_uses = {"RO"},
     .since = "1.0.0",
     .summary = "Returns how many of the keys exist",
     .operation = OPERATION_STAT,
     LIKE_DEL},
    {.name = WITH_DEFAULTS("kv.revision"),
     .flags = ROW_READS | ROW_FAST | ROW_SHOWS_REVISION,
     .since = "0.1",
     .summary = "Returns the revision of the last write to a key",
     .render = render_revision,
     LIKE_TYPE},
    {.name = "memory|usage",
     .arity = -3,
     .flags = ROW_READS,
     .key_uses = {"RO"},
     .group = "server",
     .since = "4.0.0",
     .complexity = "O(1)",
     .summary = "Returns the memory that a key uses, in bytes",
     .syntax = "key [SAMPLES count]",
     .translate = translate_memory_usage,
     .render = render_memory_usage},
    {.name = WITH_DEFAULTS("move"),
     .arity = 3,
     .flags = ROW_WRITES | ROW_FAST,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Moves a key to another database",
     .syntax = "key db:integer",
     .translate = translate_move,
     .render = render_done},
    {.name = WITH_DEFAULTS("rename"),
     .arity = 3,
     .flags = ROW_WRITES,
     .keys = {1, 2, 1},
     .key_uses = {"RW access delete", "OW update"},
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Renames a key, replacing any key with the new name",
     .syntax = "key newkey",
     .translate = translate_rename,
     .render = render_ok},
    {.name = WITH_DEFAULTS("renamenx"),
     .arity = 3,
     .flags = ROW_WRITES | ROW_FAST,
     .keys = {1, 2, 1},
     .key_uses = {"RW access delete", "OW insert"},
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Renames a key if the new name does not exist",
     .syntax = "key newkey",
     .translate = translate_renamenx,
     .render = render_renamenx},
    {.name = WITH_DEFAULTS("touch"),
     .flags = ROW_READS | ROW_FAST,
     .key_uses = {"RO"},
     .since = "3.2.1",
     .summary = "Returns how many of the keys exist",
     .operation = OPERATION_STAT,
     LIKE_DEL},
    {.name = WITH_DEFAULTS("type"),
     .flags = ROW_READS | ROW_FAST,
     .since = "1.0.0",
     .summary = "Returns the type of a value",
     .render = render_type,
     LIKE_TYPE},
    {.name = WITH_DEFAULTS("unlink"),
     .flags = ROW_WRITES | ROW_FAST,
     .key_uses = {"RM delete"},
     .since = "4.0.0",
     .summary = "Deletes keys",
     .operation = OPERATION_DELETE,
     LIKE_DEL},
};

const struct command_rows key_rows = COMMAND_ROWS(rows);
