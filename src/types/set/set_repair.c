/* The members of a set, for undo. */
#include "types/set/set_kind.h"

static struct member get(const struct collection *collection, struct slice name)
{
    struct elements_place place;
    return (struct member){.exists = elements_find(&collection->elements, name, &place)};
}

static void set(struct collection *collection, struct slice name, const struct member *member)
{
    struct elements_place place;
    if (!member->exists) {
        (void)elements_delete(&collection->elements, name);
    } else if (!elements_find(&collection->elements, name, &place)) {
        elements_insert(&collection->elements, &place, &(struct element){.key = name});
    }
}

static void patch_member(struct patcher *patcher, struct slice name, const struct member *member,
                         bool is_new)
{
    (void)is_new;
    patcher->call(patcher, member->exists ? "sadd" : "srem", &name, 1);
}

const struct value_repair set_repair = {.merge = members_merge,
                                        .patch = members_patch,
                                        .get = get,
                                        .set = set,
                                        .patch_member = patch_member};
