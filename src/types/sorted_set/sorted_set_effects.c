/* The commands that repeat changes of sorted sets on a replica. */
#include "base/number.h"
#include "types/sorted_set/sorted_set.h"
#include "types/sorted_set/sorted_set_kind.h"

static void add_member(struct emitter *out, struct emitter_key key,
                       const struct elements_diff *diff)
{
    const struct scored_member member = sorted_set_decode(&diff->after.element);
    char score[DOUBLE_TEXT_SIZE_MAX];
    emitter_variadic(out, "ZADD", key);
    emitter_bytes(out, slice_of(score, number_format_double(member.score, score)));
    emitter_bytes(out, member.member);
}

/* A member whose score has changed is another element, which ZADD has sent already. */
static void remove_member(struct emitter *out, struct emitter_key key,
                          const struct collection *after, const struct element *element)
{
    const struct slice member = sorted_set_decode(element).member;
    double score;
    if (!sorted_set_score(after, member, &score)) {
        emitter_variadic(out, "ZREM", key);
        emitter_bytes(out, member);
    }
}

bool sorted_set_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                          const struct item *after)
{
    static const struct member_effects effects = {.add = add_member, .remove = remove_member};
    compare_members(out, key, before, after, &effects);
    return true;
}
