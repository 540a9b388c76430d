#include "state/types/set/set_kind.h"

#include "state/commands/call.h"

static struct shown_element show(const struct element *element)
{
    return (struct shown_element){.content = string_value_of_bytes(element->key)};
}

const struct value_kind set_kind = {
    .name = "set",
    .noun = "a set",
    .group = "set",
    .read_command = "smembers",
    .read_arguments = "",
    .level = LEVEL_COLLECTIONS,
    .event_class = EVENT_SET,
    .shape = {.is_sorted = true, .has_members = true},
    .length = collection_length,
    .rdb_type = set_rdb_type,
    .dump = set_dump,
    .encoding = set_encoding,
    .forms = {{.word = "set", .width = 1, .load = set_load}},
    .emit_diff = set_emit_diff,
    .show = show,
};
