/* The commands that repeat changes of sets on a replica. */
#include "types/set/set_kind.h"

static void add_member(struct emitter *out, struct emitter_key key,
                       const struct elements_diff *diff)
{
    emitter_variadic(out, "SADD", key);
    emitter_bytes(out, diff->after.element.key);
}

static void remove_member(struct emitter *out, struct emitter_key key,
                          const struct collection *after, const struct element *element)
{
    (void)after;
    emitter_variadic(out, "SREM", key);
    emitter_bytes(out, element->key);
}

bool set_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                   const struct item *after)
{
    static const struct member_effects effects = {.add = add_member, .remove = remove_member};
    compare_members(out, key, before, after, &effects);
    return true;
}
