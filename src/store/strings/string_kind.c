#include "store/strings/string_kind.h"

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
    .rdb_type = ON_SERVER(string_rdb_type),
    .dump = ON_SERVER(string_dump),
    .encoding = ON_SERVER(string_encoding),
    .forms = {{.word = "string", .width = 1, .is_single = true, .load = ON_SERVER(string_load)}},
    .emit_diff = ON_SERVER(string_emit_diff),
};
