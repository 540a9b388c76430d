#include "types/sorted_set/sorted_set_kind.h"

#include "store/commands/call.h"
#include "types/sorted_set/sorted_set.h"

static struct shown_element show(const struct element *element)
{
    const struct scored_member scored = sorted_set_decode(element);
    return (struct shown_element){
        .content = string_value_of_bytes(scored.member), .has_score = true, .score = scored.score};
}

static const struct value_transfer transfer = {
    .rdb_type = ON_SERVER(sorted_set_rdb_type),
    .dump = ON_SERVER(sorted_set_dump),
    .encoding = ON_SERVER(sorted_set_encoding),
    .forms = {{.word = "zset",
               .width = 2,
               .is_valid = ON_SERVER(sorted_set_load_is_valid),
               .load = ON_SERVER(sorted_set_load)}},
    .emit_diff = ON_SERVER(sorted_set_emit_diff),
    .repair = SERVER_OBJECT(sorted_set_repair),
};

const struct value_kind sorted_set_kind = {
    .name = "zset",
    .noun = "a sorted set",
    .group = "sorted-set",
    .read_command = "zrange",
    .read_arguments = " 0 -1 withscores",
    .event_class = EVENT_SORTED_SET,
    .shape = {.is_sorted = true,
              .has_members = true,
              .is_awaited = true,
              .second_tree = SECOND_TREE_INDEX},
    .length = ON_SERVER(collection_length),
    .check_index = ON_SERVER(sorted_set_check),
    .append = ON_SERVER(sorted_set_append),
    .show = ON_SERVER(show),
    .transfer = &transfer,
};
