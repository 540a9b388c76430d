#include "tools/undo/patch.h"

#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/commands/translation.h"
#include "store/encoding/command_iterator.h"
#include "types/transfer.h"

enum { PATCH_SIZE_MAX = VALUE_SIZE_MAX / 2, PATCH_COUNT_MAX = BATCH_COUNT_MAX / 2 };

static const uint64_t MARK = UINT64_C(1) << 62; /* No revision is that large. */

struct patching {
    struct patcher patcher;
    const struct patch *patch;
    struct buf commands; /* of the present batch */
    size_t count;
    struct buf next; /* the command that is being added */
};

/* ---- batches ---- */

bool patch_read_mark(const struct command *command, struct patch_mark *ret_mark)
{
    struct command_iterator commands = command_iterator_of_batch(command->commands);
    struct command guards[2];
    if (command->operation != OPERATION_BATCH || command_check_logged(command) != 0) {
        return false;
    }
    for (size_t i = 0; i < 2; i++) {
        if (!command_next(&commands, &guards[i]) || guards[i].operation != OPERATION_GUARD ||
            (guards[i].expected_revision & MARK) == 0) {
            return false;
        }
    }
    *ret_mark = (struct patch_mark){.key = {guards[0].database, guards[0].key},
                                    .first = guards[0].expected_revision - MARK,
                                    .last = guards[1].expected_revision - MARK};
    return true;
}

static void flush(struct patching *patching)
{
    const struct patch *patch = patching->patch;
    const struct command batch = command_batch(buf_slice(&patching->commands), true);
    if (patching->count > 0 && !patching->patcher.is_stopped) {
        patching->patcher.is_stopped = !patch->send(patch->context, &batch);
    }
    buf_clear(&patching->commands);
    patching->count = 0;
}

static void add_guards(struct patching *patching)
{
    const struct patch *patch = patching->patch;
    struct command guards[] = {
        command_guard(patch->key.name, MARK + patch->note->first, 1),
        command_guard(patch->key.name, MARK + patch->note->last, 1),
        {.operation = OPERATION_GUARD,
         .key = patch->key.name,
         .number = PATCH_COUNT_MAX,
         .last = (int64_t)patch->seen_revision},
    };
    for (size_t i = 0; i < (patch->seen_revision != 0 ? 3 : 2); i++) {
        guards[i].database = (uint8_t)patch->key.database;
        command_encode_into_batch(&guards[i], &patching->commands);
    }
}

static void add_next(struct patching *patching)
{
    if (patching->count == PATCH_COUNT_MAX ||
        patching->commands.size + patching->next.size > PATCH_SIZE_MAX) {
        flush(patching);
    }
    if (patching->count == 0) {
        add_guards(patching);
    }
    buf_append_slice(&patching->commands, buf_slice(&patching->next));
    buf_clear(&patching->next);
    patching->count++;
}

static void add_call(struct patcher *patcher, const char *name, const struct slice *words,
                     size_t count)
{
    struct patching *patching = CONTAINER_OF(patcher, struct patching, patcher);
    const struct key_name key = patching->patch->key;
    struct slice arguments[6] = {slice_of_string(name), key.name};
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        arguments[2 + i] = words[i];
        size += words[i].size;
    }
    struct buf notes = {0};
    const struct translation_context context = {.database = (uint8_t)key.database};
    struct translation translation = {.row = command_row_named(arguments[0]),
                                      .arguments = arguments,
                                      .count = 2 + count,
                                      .context = &context,
                                      .commands = &patching->next,
                                      .notes = &notes};
    if (size <= VALUE_SIZE_MAX && command_translate(&translation)) {
        add_next(patching);
    }
    buf_done(&translation.error);
    buf_done(&notes);
}

/* ---- keys ---- */

bool patch_is_possible(const struct item *intended, const struct item *present)
{
    const struct value_repair *repair = value_transfer(intended->type)->repair;
    return repair != NULL && repair->patch != NULL &&
           (present == NULL || key_value_type(present) == key_value_type(intended));
}

bool patch_is_complete(const struct item *intended, const struct item *present)
{
    if (!patch_is_possible(intended, present) ||
        value_transfer(intended->type)->repair->are_alike == NULL) {
        return false;
    }
    const struct collection values[] = {collection_of_item(intended, 0),
                                        collection_of_item(present, 0)};
    return value_transfer(intended->type)->repair->are_alike(&values[0], &values[1]);
}

bool patch_send(const struct patch *patch)
{
    const enum value_type type = key_value_type(patch->intended);
    const struct collection intended = collection_of_item(patch->intended, patch->time_ms);
    const struct collection present = key_value_collection(patch->present, type, patch->time_ms);
    struct patching patching = {
        .patcher = {.call = add_call, .left_pushes = patch->note->list.left_pushes},
        .patch = patch};
    value_transfer(type)->repair->patch(&patching.patcher, &intended, &present);
    const uint64_t expires_ms = patch->intended->facts.expires_ms;
    const uint64_t present_ms = patch->present == NULL ? 0 : patch->present->facts.expires_ms;
    /* The key may have lost its TTL on the way, by being empty. */
    if (expires_ms != 0 || present_ms != 0) {
        const struct command expire = {
            .operation = OPERATION_EXPIRE,
            .database = (uint8_t)patch->key.database,
            .key = patch->key.name,
            .expiry = {expires_ms == 0 ? EXPIRY_NEVER : EXPIRY_AT, (int64_t)expires_ms}};
        command_encode_into_batch(&expire, &patching.next);
        add_next(&patching);
    }
    flush(&patching);
    buf_done(&patching.commands);
    buf_done(&patching.next);
    return !patching.patcher.is_stopped;
}
