/* The members of a sorted set, for undo. */
#include "types/sorted_set/sorted_set.h"
#include "types/sorted_set/sorted_set_kind.h"

#include <stdio.h>

static struct slice name_of(const struct element *element)
{
    return sorted_set_decode(element).member;
}

static struct member get(const struct collection *collection, struct slice name)
{
    struct member member = {0};
    member.exists = sorted_set_score(collection, name, &member.score);
    return member;
}

static void set(struct collection *collection, struct slice name, const struct member *member)
{
    (void)sorted_set_remove(collection, name);
    if (member->exists) {
        sorted_set_add(collection, name, member->score);
    }
}

static void patch_member(struct patcher *patcher, struct slice name, const struct member *member,
                         bool is_new)
{
    if (!member->exists) {
        patcher->call(patcher, "zrem", &name, 1);
        return;
    }
    char score[32];
    (void)snprintf(score, sizeof score, "%.17g", member->score);
    const struct slice words[] = {slice_of_string(is_new ? "NX" : "XX"), slice_of_string(score),
                                  name};
    patcher->call(patcher, "zadd", words, 3);
}

const struct value_repair sorted_set_repair = {.merge = members_merge,
                                               .needs_trial = members_need_trial,
                                               .patch = members_patch,
                                               .name_of = name_of,
                                               .get = get,
                                               .set = set,
                                               .patch_member = patch_member};
