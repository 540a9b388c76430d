/* The commands that repeat changes of hashes on a replica. */
#include "types/hash/hash_kind.h"

/* HSET also removes the field's expiry, so no HPERSIST is needed. */
static void add_member(struct emitter *out, struct emitter_key key,
                       const struct elements_diff *diff)
{
    const struct element *old = &diff->before.element;
    const struct element *new = &diff->after.element;
    const bool has_value =
        diff->before.has_element && element_values_equal(field_value(old), field_value(new));
    if (has_value && old->expires_ms == new->expires_ms) {
        return;
    }
    if (!has_value || new->expires_ms == 0) {
        emitter_variadic(out, "HSET", key);
        emitter_bytes(out, new->key);
        emitter_element(out, field_value(new));
    }
    if (new->expires_ms != 0) {
        emitter_note_field(out, key, new->key);
    }
}

static void remove_member(struct emitter *out, struct emitter_key key,
                          const struct collection *after, const struct element *element)
{
    (void)after;
    emitter_variadic(out, "HDEL", key);
    emitter_bytes(out, element->key);
}

bool hash_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                    const struct item *after)
{
    static const struct member_effects effects = {.add = add_member, .remove = remove_member};
    compare_members(out, key, before, after, &effects);
    return true;
}
