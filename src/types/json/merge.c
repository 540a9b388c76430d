/* Each recursive call descends one level of the patch, so PACKED_DEPTH_MAX bounds them. */
#include "types/json/merge.h"

#include "store/executor/work_budget.h"
#include "types/json/name_index.h"

/* Appends a member with the patch's result, unless the patch removes it. */
static void merge_member(struct document *document, const uint8_t *name, const uint8_t *target,
                         const uint8_t *patch, struct buf *out)
{
    document->work += WORK_ELEMENT;
    if (*patch != PACKED_NULL) {
        buf_append_slice(out, packed_bytes(name));
        merge_patch(document, target, patch, out);
    }
}

static void merge_packed(struct document *document, const uint8_t *object, const uint8_t *patch,
                         struct buf *out)
{
    const size_t offset = packed_begin(out, IS_OBJECT);
    const bool has_members = object != NULL && !packed_is_empty(object);
    struct name_index unused =
        has_members ? name_index_of(packed_content(patch)) : name_index_new();
    struct children children;
    struct child child;
    if (has_members) {
        children_begin(&children, document, object, 0);
    }
    while (has_members && children_next(&children, &child)) {
        const uint8_t *change = name_index_take(&unused, packed_content(child.name));
        if (change != NULL) {
            merge_member(document, child.name, child.value, change, out);
        } else {
            packed_append(out,
                          slice_of(child.name, packed_size(child.name) + packed_size(child.value)));
        }
    }
    for (children_begin(&children, document, patch, 0); children_next(&children, &child);) {
        if (!has_members || name_index_take(&unused, packed_content(child.name)) != NULL) {
            merge_member(document, child.name, NULL, child.value, out);
        }
    }
    name_index_done(&unused);
    packed_end(out, offset);
}

struct member_patch {
    struct document *document;
    const uint8_t *patch;
};

static void patch_child(void *context, const uint8_t *value, struct buf *out)
{
    const struct member_patch *member = context;
    if (*member->patch == PACKED_NULL) {
        document_drop(member->document, value);
    } else {
        merge_patch(member->document, value, member->patch, out);
    }
}

static void merge_large(struct document *document, const uint8_t *large, const uint8_t *patch,
                        struct buf *out)
{
    struct buf added = {0};
    struct children changes;
    children_begin(&changes, document, patch, 0);
    for (struct child change, child; children_next(&changes, &change);) {
        if (object_find(document, large, packed_content(change.name), &child)) {
            large_edit_child(document, large, child.position, patch_child,
                             &(struct member_patch){document, change.value});
        } else if (*change.value != PACKED_NULL) {
            buf_clear(&added);
            merge_member(document, change.name, NULL, change.value, &added);
            large_add_member(document, large, added.data);
        }
    }
    buf_done(&added);
    large_finish(document, large, out);
}

void merge_patch(struct document *document, const uint8_t *target, const uint8_t *patch,
                 struct buf *out)
{
    if (target != NULL && (*patch != PACKED_OBJECT || packed_type(target) != IS_OBJECT)) {
        document_drop(document, target);
        target = NULL;
    }
    if (*patch != PACKED_OBJECT) {
        packed_append(out, packed_bytes(patch));
    } else if (target != NULL && packed_is_large(target)) {
        merge_large(document, target, patch, out);
    } else {
        merge_packed(document, target, patch, out);
    }
}
