/* The commands that repeat changes of strings on a replica. */
#include "types/effects/compare.h"

static void emit_string(struct emitter *out, struct emitter_key key, const struct item *item)
{
    const struct string_value string = string_value_of(item);
    emitter_key_command(out, "SET", key);
    emitter_string(out, &string, 0, string.size);
    if (item->facts.expires_ms != 0) {
        emitter_word(out, "PXAT");
        emitter_number(out, (int64_t)item->facts.expires_ms);
    }
}

static void emit_range(struct emitter *out, struct emitter_key key,
                       const struct string_value *string, size_t from, size_t size)
{
    emitter_key_command(out, "SETRANGE", key);
    emitter_number(out, (int64_t)from);
    emitter_string(out, string, from, size < string->size - from ? size : string->size - from);
}

/* Emits the changed blocks of a large string. Returns false if the string must be sent whole. A
 * small one always is: a replica may have changed the cached count of a HyperLogLog. */
static bool compare_strings(struct emitter *out, struct emitter_key key, const struct item *before,
                            const struct item *after)
{
    if (!item_has_trees(before) || !item_has_trees(after)) {
        return before->type == after->type && slice_equal(before->value, after->value);
    }
    const struct string_value old = string_value_of(before);
    const struct string_value new = string_value_of(after);
    if (new.size < old.size) {
        return false;
    }
    if (new.size > old.size) {
        emit_range(out, key, &new, new.size - 1, 1); /* Blocks of zeros have no elements. */
    }
    struct elements_diff diff;
    elements_diff_begin(&diff, &old.blocks, &new.blocks);
    while (!out->state.is_lost && elements_diff_next(&diff)) {
        const struct slice number =
            diff.after.has_element ? diff.after.element.key : diff.before.element.key;
        size_t block = 0;
        for (size_t i = 0; i < number.size; i++) {
            block = block << 8 | number.data[i];
        }
        if (number.size > 0) {
            emit_range(out, key, &new, block * STRING_BLOCK_SIZE, STRING_BLOCK_SIZE);
        }
    }
    return true;
}

bool string_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                      const struct item *after)
{
    if (before != NULL) {
        return compare_strings(out, key, before, after);
    }
    emit_string(out, key, after);
    return true;
}
