#include "state/types/string/string_kind.h"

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
    .length = collection_length,
    .is_sound = is_sound,
    .rdb_type = string_rdb_type,
    .dump = string_dump,
    .encoding = string_encoding,
    .forms = {{.word = "string", .width = 1, .load = string_load}},
    .emit_diff = string_emit_diff,
};
