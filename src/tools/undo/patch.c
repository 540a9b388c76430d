#include "tools/undo/patch.h"

#include "command/command_iterator.h"
#include "state/commands/call.h"
#include "state/commands/check.h"
#include "state/commands/translation.h"
#include "state/types/list/list_commands.h"

#include <inttypes.h>
#include <stdio.h>

enum { PATCH_SIZE_MAX = VALUE_SIZE_MAX / 2, PATCH_COUNT_MAX = BATCH_COUNT_MAX / 2 };

static const uint64_t MARK = UINT64_C(1) << 62; /* No revision is that large. */

struct patching {
    const struct patch *patch;
    struct buf commands; /* of the present batch */
    size_t count;
    struct buf next; /* the command that is being added */
    bool is_stopped;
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
    if (patching->count > 0 && !patching->is_stopped) {
        patching->is_stopped = !patch->send(patch->context, &batch);
    }
    buf_clear(&patching->commands);
    patching->count = 0;
}

static void add_next(struct patching *patching)
{
    const struct patch *patch = patching->patch;
    if (patching->count == PATCH_COUNT_MAX ||
        patching->commands.size + patching->next.size > PATCH_SIZE_MAX) {
        flush(patching);
    }
    for (size_t i = 0; i < 2 && patching->count == 0; i++) {
        const uint64_t index = i == 0 ? patch->note->first : patch->note->last;
        struct command guard = command_guard(patch->key.name, MARK + index, 1);
        guard.database = (uint8_t)patch->key.database;
        command_encode_into_batch(&guard, &patching->commands);
    }
    buf_append_slice(&patching->commands, buf_slice(&patching->next));
    buf_clear(&patching->next);
    patching->count++;
}

/* `words` follow the key. */
static void add_call(struct patching *patching, const char *name, const struct slice *words,
                     size_t count)
{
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

/* ---- hashes, sets and sorted sets ---- */

static void put_field(struct patching *patching, struct slice name,
                      const struct named_element *field, bool is_new)
{
    char time[24];
    (void)snprintf(time, sizeof time, "%" PRIu64, field->expires_ms);
    if (field->value.is_large) {
        return;
    }
    add_call(patching, is_new ? "hsetnx" : "hset", (struct slice[]){name, field->value.bytes}, 2);
    if (field->expires_ms != 0) {
        const struct slice words[] = {slice_of_string(time), slice_of_string("FIELDS"),
                                      slice_of_string("1"), name};
        add_call(patching, "hpexpireat", words, 4);
    }
}

static void patch_named(struct patching *patching, const struct collection *intended,
                        const struct collection *present)
{
    const enum value_type type = intended->type;
    struct elements_diff diff;
    elements_diff_begin(&diff, &present->elements, &intended->elements);
    for (struct slice name; !patching->is_stopped && named_elements_next(&diff, type, &name);) {
        const struct named_element wanted = named_element_get(intended, name);
        const struct named_element found = named_element_get(present, name);
        if (named_elements_are_equal(&wanted, &found) && wanted.expires_ms == found.expires_ms) {
            continue;
        }
        if (!wanted.exists) {
            add_call(patching,
                     type == TYPE_HASH  ? "hdel"
                     : type == TYPE_SET ? "srem"
                                        : "zrem",
                     &name, 1);
        } else if (type == TYPE_HASH) {
            put_field(patching, name, &wanted, !found.exists);
        } else if (type == TYPE_SET) {
            add_call(patching, "sadd", &name, 1);
        } else {
            char score[32];
            (void)snprintf(score, sizeof score, "%.17g", wanted.score);
            const struct slice words[] = {slice_of_string(found.exists ? "XX" : "NX"),
                                          slice_of_string(score), name};
            add_call(patching, "zadd", words, 3);
        }
    }
}

/* ---- lists ---- */

/* How often each value occurs in a list. */
struct value_counts {
    struct elements counts; /* value ─► u64 */
    struct buf scratch;
};

/* Adds 1 or -1 to the value's count. Returns false if that would become negative. */
static bool count_value(struct value_counts *values, const struct element *element, int change)
{
    const struct slice value = element_value_flatten(list_element_value(element), &values->scratch);
    struct slice stored;
    uint8_t bytes[sizeof(uint64_t)];
    const uint64_t count = elements_get(&values->counts, value, &stored) ? get_u64(stored.data) : 0;
    if (count == 0 && change < 0) {
        return false;
    }
    put_u64(bytes, count + (uint64_t)change);
    (void)elements_put(&values->counts, value, slice_of(bytes, sizeof bytes));
    return true;
}

static struct value_counts count_values(const struct collection *list)
{
    struct value_counts values = {.counts = {.is_sorted = true, .has_values = true}};
    struct elements_walk walk;
    walk_from(list, LEFT, &walk);
    for (struct element element; elements_walk_next(&walk, &element);) {
        (void)count_value(&values, &element, 1);
    }
    return values;
}

static void value_counts_done(struct value_counts *values)
{
    elements_release(values->counts.root);
    buf_done(&values->scratch);
}

bool patch_lists_have_same_elements(const struct item *a, const struct item *b)
{
    if (key_value_type(a) != TYPE_LIST || key_value_type(b) != TYPE_LIST) {
        return false;
    }
    const struct collection first = collection_of_item(a, 0);
    const struct collection second = collection_of_item(b, 0);
    if (elements_count(&first.elements) != elements_count(&second.elements)) {
        return false;
    }
    struct value_counts values = count_values(&first);
    struct elements_walk walk;
    bool is_same = true;
    walk_from(&second, LEFT, &walk);
    for (struct element element; is_same && elements_walk_next(&walk, &element);) {
        is_same = count_value(&values, &element, -1);
    }
    value_counts_done(&values);
    return is_same;
}

/* Lost elements are older than those that were pushed since. */
static enum list_end older_end(const struct key_note *note, const struct collection *intended,
                               const struct collection *present)
{
    if (note->left_pushes != 0 || elements_count(&present->elements) == 0) {
        return note->left_pushes >= 0 ? RIGHT : LEFT;
    }
    const struct element a = elements_nth(&intended->elements, 0);
    const struct element b = elements_nth(&present->elements, 0);
    return element_value_compare(list_element_value(&a), list_element_value(&b), false) == 0 ? RIGHT
                                                                                             : LEFT;
}

static void patch_list(struct patching *patching, const struct collection *intended,
                       const struct collection *present)
{
    const enum list_end end = older_end(patching->patch->note, intended, present);
    struct value_counts unmatched = count_values(present);
    struct elements_walk walk;
    struct element element;
    walk_from(intended, end == LEFT ? RIGHT : LEFT, &walk);
    while (!patching->is_stopped && elements_walk_next(&walk, &element)) {
        if (!count_value(&unmatched, &element, -1) && !element.is_large) {
            add_call(patching, end == LEFT ? "lpush" : "rpush", &element.key, 1);
        }
    }
    walk_from(present, end, &walk);
    while (!patching->is_stopped && elements_walk_next(&walk, &element)) {
        if (count_value(&unmatched, &element, -1) && !element.is_large) {
            const struct slice words[] = {slice_of_string(end == LEFT ? "1" : "-1"), element.key};
            add_call(patching, "lrem", words, 2);
        }
    }
    value_counts_done(&unmatched);
}

/* ---- keys ---- */

bool patch_is_possible(const struct item *intended, const struct item *present)
{
    const enum value_type type = key_value_type(intended);
    return (type == TYPE_HASH || type == TYPE_SET || type == TYPE_SORTED_SET ||
            type == TYPE_LIST) &&
           (present == NULL || key_value_type(present) == type);
}

bool patch_send(const struct patch *patch)
{
    const enum value_type type = key_value_type(patch->intended);
    const struct collection intended = collection_of_item(patch->intended, patch->time_ms);
    const struct collection present = key_value_collection(patch->present, type, patch->time_ms);
    struct patching patching = {.patch = patch};
    (type == TYPE_LIST ? patch_list : patch_named)(&patching, &intended, &present);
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
    return !patching.is_stopped;
}
