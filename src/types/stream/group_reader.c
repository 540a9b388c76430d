/* Reads the options of a waiting XREADGROUP without a store. stream_read.c checks them. */
#include "types/stream/stream_commands.h"

#include "base/assert.h"
#include "base/number.h"
#include "store/encoding/command.h"

struct group_reader wait_group_reader(struct slice command)
{
    struct command call;
    CHECK(command_decode(command, &call) == 0);
    struct group_reader reader = {.database = call.database};
    struct reader arguments = reader_of(call.arguments);
    while (arguments.left > 0 && !arguments.failed) {
        const struct slice word = reader_sized(&arguments);
        int64_t ms = 0;
        if (slice_is_word(word, "streams")) {
            break;
        }
        const struct slice value =
            slice_is_word(word, "noack") ? slice_of(NULL, 0) : reader_sized(&arguments);
        if (slice_is_word(word, "group")) {
            reader.group = value;
            (void)reader_sized(&arguments); /* the consumer */
        } else if (slice_is_word(word, "claim") && number_parse(value, &ms)) {
            reader.claims = true;
            reader.min_idle_ms = (uint64_t)ms;
        }
    }
    return reader;
}
