#include "types/stream/stream_kind.h"

#include "types/stream/stream.h"

static uint64_t length(const struct collection *collection)
{
    return stream_of(collection).length;
}

static const struct value_transfer transfer = {
    .needs = ON_SERVER(stream_needs),
    .rdb_type = ON_SERVER(stream_rdb_type),
    .dump = ON_SERVER(stream_dump),
    .encoding = ON_SERVER(stream_encoding),
    .forms = {{.word = "stream",
               .width = 1,
               .large = 1,
               .fits = stream_part_fits,
               .is_valid = ON_SERVER(stream_part_is_valid),
               .load = ON_SERVER(stream_load)}},
    .emit_diff = ON_SERVER(stream_emit_diff),
    .repair = SERVER_OBJECT(stream_repair),
};

const struct value_kind stream_kind = {
    .name = "stream",
    .noun = "a stream",
    .group = "stream",
    .read_command = "xrange",
    .read_arguments = " - +",
    .event_class = EVENT_STREAM,
    .shape = {.is_sorted = true,
              .has_values = true,
              .needs_trees = true,
              .is_awaited = true,
              .second_tree = SECOND_TREE_STORED},
    .length = ON_SERVER(length),
    .is_sound = ON_SERVER(stream_is_sound),
    .transfer = &transfer,
};
