#include "state/types/stream/stream_kind.h"

#include "state/commands/call.h"
#include "state/types/stream/stream.h"

static uint64_t length(const struct collection *collection)
{
    return stream_of(collection).length;
}

const struct value_kind stream_kind = {
    .name = "stream",
    .noun = "a stream",
    .group = "stream",
    .read_command = "xrange",
    .read_arguments = " - +",
    .level = LEVEL_COLLECTIONS,
    .event_class = EVENT_STREAM,
    .shape = {.is_sorted = true,
              .has_values = true,
              .needs_trees = true,
              .is_awaited = true,
              .second_tree = SECOND_TREE_STORED},
    .length = length,
    .is_sound = stream_is_sound,
    .rdb_type = stream_rdb_type,
    .dump = stream_dump,
    .encoding = stream_encoding,
    .forms = {{.word = "stream",
               .width = 1,
               .large = 1,
               .fits = stream_part_fits,
               .is_valid = stream_part_is_valid,
               .load = stream_load}},
    .emit_diff = stream_emit_diff,
};
