#include "types/set/set_kind.h"

#include "store/commands/call.h"

static struct shown_element show(const struct element *element)
{
    return (struct shown_element){.content = string_value_of_bytes(element->key)};
}

static const struct value_transfer transfer = {
    .rdb_type = ON_SERVER(set_rdb_type),
    .dump = ON_SERVER(set_dump),
    .encoding = ON_SERVER(set_encoding),
    .forms = {{.word = "set", .width = 1, .load = ON_SERVER(set_load)}},
    .emit_diff = ON_SERVER(set_emit_diff),
    .repair = SERVER_OBJECT(set_repair),
};

const struct value_kind set_kind = {
    .name = "set",
    .noun = "a set",
    .group = "set",
    .read_command = "smembers",
    .read_arguments = "",
    .event_class = EVENT_SET,
    .shape = {.is_sorted = true, .has_members = true},
    .length = ON_SERVER(collection_length),
    .show = ON_SERVER(show),
    .transfer = &transfer,
};
