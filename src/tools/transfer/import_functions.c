#include "tools/transfer/import_functions.h"

#include "store/encoding/reply_value.h"
#include "tools/transfer/import_shards.h"

static enum import_result compare_library(struct import_keys *keys, struct slice library)
{
    struct reader record = reader_of(library);
    const struct slice name = reader_sized(&record);
    const struct slice text = reader_sized(&record);
    struct buf arguments = {0};
    struct kvapp_reply reply;
    buf_put_sized(&arguments, slice_of_string("LIST"));
    buf_put_sized(&arguments, slice_of_string("WITHCODE"));
    buf_put_sized(&arguments, slice_of_string("LIBRARYNAME"));
    buf_put_sized(&arguments, name);
    const enum import_result result =
        import_call(keys, "function|list", buf_slice(&arguments), &reply);
    buf_done(&arguments);
    if (result != IMPORT_DONE) {
        return result;
    }
    struct reply_value value;
    for (struct reader values = reader_of(slice_of(reply.data, reply.size));
         reply_value_next(&values, &value);) {
        if (value.kind == VALUE_BYTES && slice_equal(value.bytes, text)) {
            return IMPORT_EXISTS;
        }
    }
    (void)losses_add(keys->losses, LOSS_LIBRARY, name,
                     "it exists with other code; --replace overwrites it");
    return IMPORT_EXISTS;
}

static enum import_result load_library(struct import_keys *keys, const void *context)
{
    const struct slice *library = context;
    struct buf arguments = {0};
    buf_put_sized(&arguments, slice_of_string("LOAD"));
    if (keys->replaces) {
        buf_put_sized(&arguments, slice_of_string("REPLACE"));
    }
    buf_put_sized(&arguments, *library);
    struct kvapp_reply reply;
    const enum import_result result =
        import_call(keys, "function|load", buf_slice(&arguments), &reply);
    buf_done(&arguments);
    const bool exists = result == IMPORT_REFUSED && strstr(keys->refusal, "ERR Library '") != NULL;
    return exists ? compare_library(keys, *library) : result;
}

enum import_result import_function(struct import_keys *keys, struct slice library)
{
    return import_in_each_shard(keys, load_library, &library);
}
