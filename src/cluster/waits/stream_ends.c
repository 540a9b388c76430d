#include "cluster/waits/stream_waits.h"

#include "base/assert.h"
#include "base/limits.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/encoding/reply_value.h"

enum { XREVRANGE = 1019 }; /* the number of its row */

static bool is_end(struct slice id)
{
    return slice_equal(id, slice_of_string("$"));
}

struct reader stream_ends_ids(const struct command *xread)
{
    struct reader arguments = reader_of(xread->arguments);
    struct command_keys keys;
    struct slice key;
    size_t others = reader_count_sized(arguments);
    for (command_keys_begin(&keys, xread); command_keys_next(&keys, &key);) {
        others--;
    }
    for (; others > 0; others--) {
        (void)reader_sized(&arguments);
    }
    return arguments;
}

static void ask_for_last_entry(uint8_t database, struct slice key, struct buf *commands)
{
    static const char *const words[] = {"+", "-", "COUNT", "1"};
    struct buf arguments = {0};
    buf_put_sized(&arguments, key);
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        buf_put_sized(&arguments, slice_of_string(words[i]));
    }
    const struct command call = command_call(call_row(XREVRANGE), database, buf_slice(&arguments));
    command_encode_into_batch(&call, commands);
    buf_done(&arguments);
}

bool stream_ends_ask(struct slice xread, struct buf *ret_read)
{
    struct command call;
    struct command_keys keys;
    struct slice key;
    struct buf commands = {0};
    CHECK(command_decode(xread, &call) == 0);
    struct reader ids = stream_ends_ids(&call);
    for (command_keys_begin(&keys, &call); command_keys_next(&keys, &key);) {
        if (is_end(reader_sized(&ids))) {
            ask_for_last_entry(call.database, key, &commands);
        }
    }
    const struct command read = command_batch(buf_slice(&commands), false);
    const bool has_end = commands.size > 0;
    if (has_end) {
        command_encode(&read, ret_read);
    }
    buf_done(&commands);
    return has_end;
}

bool stream_ends_fit_request(struct slice read)
{
    struct command command;
    return read.size <= COMMAND_SIZE_MAX && command_decode(read, &command) == 0 &&
           command_check(&command) == 0;
}

/* Returns the id in the next reply to an XREVRANGE, or `otherwise` if that is an error. */
static struct slice next_id(struct reader *replies, struct slice otherwise)
{
    struct reply reply;
    struct reply_value entries;
    struct reply_value entry;
    struct reply_value id;
    if (reply_decode(reader_sized(replies), &reply) != 0) {
        return otherwise;
    }
    struct reader values = reader_of(reply.data);
    if (!reply_value_next(&values, &entries) || entries.kind != VALUE_ARRAY) {
        return otherwise;
    }
    const bool has_entry = reply_value_next(&values, &entry) && reply_value_next(&values, &id);
    return has_entry ? id.bytes : slice_of_string("0-0");
}

void stream_ends_fix(struct buf *xread, struct slice replies)
{
    struct command call;
    struct buf arguments = {0};
    struct buf fixed = {0};
    CHECK(command_decode(buf_slice(xread), &call) == 0);
    struct reader ids = stream_ends_ids(&call);
    struct reader ends = reader_of(replies);
    buf_append(&arguments, call.arguments.data, call.arguments.size - ids.left);
    while (ids.left > 0) {
        const struct slice id = reader_sized(&ids);
        buf_put_sized(&arguments, is_end(id) ? next_id(&ends, id) : id);
    }
    call.arguments = buf_slice(&arguments);
    command_encode(&call, &fixed);
    buf_done(&arguments);
    buf_done(xread);
    *xread = fixed;
}
