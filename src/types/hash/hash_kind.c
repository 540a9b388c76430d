#include "types/hash/hash_kind.h"

#include "store/commands/call.h"

static struct shown_element show(const struct element *element)
{
    return (struct shown_element){.content = element_value_string(field_value(element)),
                                  .has_name = true,
                                  .name = element->key};
}

static const struct value_transfer transfer = {
    .needs = ON_SERVER(hash_needs),
    .rdb_type = ON_SERVER(hash_rdb_type),
    .dump = ON_SERVER(hash_dump),
    .encoding = ON_SERVER(hash_encoding),
    .forms = {{.word = "hash", .width = 2, .large = 1 << 1, .load = ON_SERVER(hash_load)},
              {.word = "expiring-hash",
               .width = 3,
               .large = 1 << 1,
               .is_valid = ON_SERVER(hash_load_is_valid),
               .load = ON_SERVER(hash_load_expiring)}},
    .emit_diff = ON_SERVER(hash_emit_diff),
    .repair = SERVER_OBJECT(hash_repair),
};

const struct value_kind hash_kind = {
    .name = "hash",
    .noun = "a hash",
    .group = "hash",
    .read_command = "hgetall",
    .read_arguments = "",
    .event_class = EVENT_HASH,
    .shape = {.is_sorted = true,
              .has_values = true,
              .has_members = true,
              .has_large_elements = true},
    .length = ON_SERVER(collection_length),
    .show = ON_SERVER(show),
    .transfer = &transfer,
};
