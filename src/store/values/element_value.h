/*
 * The elements of lists and the values of hashes and streams, which may have STRING_SIZE_MAX bytes.
 * A large one is a string in blocks (string_value.h), to which its collection has a handle
 * (store/tree/large_element.h). Its blocks never change, so collections, snapshots and replies
 * share them.
 */
#ifndef STORE_VALUES_ELEMENT_VALUE_H
#define STORE_VALUES_ELEMENT_VALUE_H

#include "store/tree/large_element.h"
#include "store/values/string_value.h"

/* Returns the value of a list's element, or of a field. */
static inline struct element_value list_element_value(const struct element *element)
{
    return (struct element_value){.bytes = element->key, .is_large = element->is_large};
}

static inline struct element_value field_value(const struct element *field)
{
    return (struct element_value){.bytes = field->value, .is_large = field->is_large};
}

static inline size_t element_value_size(struct element_value value)
{
    return value.is_large ? (size_t)large_element_read(value.bytes).size : value.bytes.size;
}

/* Returns the value as a string, which is valid as long as the value is. */
struct string_value element_value_string(struct element_value value);

/* Wraps a string in blocks as a value. The handle is stored in `room`, and owns no reference. */
struct element_value element_value_of(const struct string_value *string,
                                      struct large_element *room);

/* Returns the bytes of a value. Those of a large one are copied into `scratch`. */
struct slice element_value_flatten(struct element_value value, struct buf *scratch);

/* Whether two large values may be equal. Takes constant time. */
bool large_values_may_be_equal(struct element_value a, struct element_value b);

/* Compares as slice_compare does. With `ends_at_zero`, a value ends at its first zero byte. */
int element_value_compare(struct element_value a, struct element_value b, bool ends_at_zero);

#endif
