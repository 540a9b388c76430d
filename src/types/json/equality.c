/* The recursion ends at PACKED_DEPTH_MAX. */
#include "types/json/equality.h"

#include <math.h>

static bool are_equal_scalars(const uint8_t *a, const uint8_t *b, bool is_exact)
{
    if (packed_is_number(a) && packed_is_number(b)) {
        return packed_compare_numbers(a, b) == 0 &&
               (!is_exact || (packed_type(a) == packed_type(b) &&
                              !signbit(packed_double_of(a)) == !signbit(packed_double_of(b))));
    }
    return packed_type(a) == IS_STRING && packed_type(b) == IS_STRING
               ? slice_equal(packed_content(a), packed_content(b))
               : *a == *b;
}

/* A caller with `on_pair` counts work, which must stay the same for released log entries. */
static bool takes_shortcuts(const struct equality *equality)
{
    return equality->on_pair == NULL;
}

/* Moves `child` to the member of `object` with this name. */
static bool find_member(struct equality *equality, const uint8_t *object, const uint8_t *name,
                        struct child *child)
{
    return (takes_shortcuts(equality) &&
            slice_equal(packed_content(child->name), packed_content(name))) ||
           object_find(equality->a, object, packed_content(name), child);
}

static __attribute__((noinline)) bool have_equal_children(struct equality *equality,
                                                          const uint8_t *a, const uint8_t *b)
{
    struct children of_a;
    struct children of_b;
    struct child next_of_a;
    if (takes_shortcuts(equality) &&
        container_length(equality->a, a) != container_length(equality->b, b)) {
        return false;
    }
    children_begin(&of_a, equality->a, a, 0);
    children_begin(&of_b, equality->b, b, 0);
    for (struct child child; children_next(&of_b, &child);) {
        if (!children_next(&of_a, &next_of_a) ||
            (child.name != NULL && !find_member(equality, a, child.name, &next_of_a)) ||
            !equality_holds(equality, next_of_a.value, child.value)) {
            return false;
        }
    }
    return !children_next(&of_a, &next_of_a);
}

bool equality_holds(struct equality *equality, const uint8_t *a, const uint8_t *b)
{
    if (equality->on_pair != NULL && !equality->on_pair(equality, a, b)) {
        return false;
    }
    return packed_is_container(a) && packed_type(a) == packed_type(b)
               ? have_equal_children(equality, a, b)
               : are_equal_scalars(a, b, equality->is_exact);
}
