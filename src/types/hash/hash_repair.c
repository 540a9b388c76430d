/* The fields of a hash, for undo. */
#include "store/values/string_value.h"
#include "types/hash/hash_fields.h"
#include "types/hash/hash_kind.h"

#include <inttypes.h>
#include <stdio.h>

static struct member get(const struct collection *hash, struct slice name)
{
    struct element field;
    if (!field_find(hash, name, &field)) {
        return (struct member){0};
    }
    return (struct member){
        .exists = true, .value = field_value(&field), .expires_ms = field.expires_ms};
}

static void set(struct collection *hash, struct slice name, const struct member *field)
{
    if (field->exists) {
        (void)hash_put(hash, name, field->value, field->expires_ms);
    } else {
        (void)elements_delete(&hash->elements, name);
    }
}

static void patch_member(struct patcher *patcher, struct slice name, const struct member *field,
                         bool is_new)
{
    if (!field->exists) {
        patcher->call(patcher, "hdel", &name, 1);
    }
    if (!field->exists || field->value.is_large) {
        return;
    }
    const struct slice pair[] = {name, field->value.bytes};
    patcher->call(patcher, is_new ? "hsetnx" : "hset", pair, 2);
    if (field->expires_ms != 0) {
        char time[24];
        (void)snprintf(time, sizeof time, "%" PRIu64, field->expires_ms);
        const struct slice words[] = {slice_of_string(time), slice_of_string("FIELDS"),
                                      slice_of_string("1"), name};
        patcher->call(patcher, "hpexpireat", words, 4);
    }
}

const struct value_repair hash_repair = {.merge = members_merge,
                                         .patch = members_patch,
                                         .get = get,
                                         .set = set,
                                         .patch_member = patch_member};
