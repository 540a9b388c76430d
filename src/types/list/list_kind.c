#include "types/list/list_kind.h"

#include "store/commands/call.h"

static struct shown_element show(const struct element *element)
{
    return (struct shown_element){.content = element_value_string(list_element_value(element))};
}

static const struct value_transfer transfer = {
    .rdb_type = ON_SERVER(list_rdb_type),
    .dump = ON_SERVER(list_dump),
    .encoding = ON_SERVER(list_encoding),
    .forms = {{.word = "list", .width = 1, .large = 1, .load = ON_SERVER(list_load)}},
    .emit_diff = ON_SERVER(list_emit_diff),
    .repair = SERVER_OBJECT(list_repair),
};

const struct value_kind list_kind = {
    .name = "list",
    .noun = "a list",
    .group = "list",
    .read_command = "lrange",
    .read_arguments = " 0 -1",
    .event_class = EVENT_LIST,
    .shape = {.has_large_elements = true, .is_awaited = true},
    .length = ON_SERVER(collection_length),
    .show = ON_SERVER(show),
    .transfer = &transfer,
};
