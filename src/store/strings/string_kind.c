/* The row of strings. */
#include "store/values/value_kind.h"

/* Only a large string is a collection. */
static bool is_sound(const struct collection *string)
{
    return string_value_check(&string->elements) > VALUE_SIZE_MAX;
}

const struct value_kind string_kind = {
    .name = "string",
    .noun = "a string",
    .group = "string",
    .read_command = "get",
    .read_arguments = "",
    .event_class = EVENT_STRING,
    .shape = {.is_sorted = true, .has_values = true, .needs_trees = true}, /* if it has blocks */
    .length = ON_SERVER(collection_length),
    .is_sound = ON_SERVER(is_sound),
};
