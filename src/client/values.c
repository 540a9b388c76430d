/* Reads the results of kvapp_call. */
#include "kvapp/client.h"
#include "store/encoding/reply_value.h"

bool kvapp_reply_value(const struct kvapp_reply *reply, size_t *cursor,
                       struct kvapp_value *ret_value)
{
    static const enum kvapp_value_kind kinds[VALUE_KINDS] = {
        [VALUE_NULL] = KVAPP_VALUE_NULL,       [VALUE_INTEGER] = KVAPP_VALUE_INTEGER,
        [VALUE_BYTES] = KVAPP_VALUE_BYTES,     [VALUE_OK] = KVAPP_VALUE_STATUS,
        [VALUE_ERROR] = KVAPP_VALUE_ERROR,     [VALUE_NULL_ARRAY] = KVAPP_VALUE_NULL,
        [VALUE_DOUBLE] = KVAPP_VALUE_DOUBLE,   [VALUE_ARRAY] = KVAPP_VALUE_ARRAY,
        [VALUE_SET] = KVAPP_VALUE_SET,         [VALUE_MAP] = KVAPP_VALUE_MAP,
        [VALUE_PAIRS] = KVAPP_VALUE_PAIRS,     [VALUE_STATUS] = KVAPP_VALUE_STATUS,
        [VALUE_TABLE] = KVAPP_VALUE_MAP,       [VALUE_COORDINATE] = KVAPP_VALUE_DOUBLE,
        [VALUE_BOOLEAN] = KVAPP_VALUE_INTEGER,
    };
    if (*cursor >= reply->size) {
        return false;
    }
    struct reader reader =
        reader_of(slice_of((const uint8_t *)reply->data + *cursor, reply->size - *cursor));
    struct reply_value value;
    do {
        if (!reply_value_next(&reader, &value)) {
            return false;
        }
    } while (value.kind == VALUE_ROW); /* The values of a row follow it, as in a map. */
    *cursor = reply->size - reader.left;
    const struct slice bytes = value.kind == VALUE_OK ? slice_of_string("OK") : value.bytes;
    const bool has_pairs =
        value.kind == VALUE_MAP || value.kind == VALUE_PAIRS || value.kind == VALUE_TABLE;
    const bool has_others = has_pairs || value.kind == VALUE_ARRAY || value.kind == VALUE_SET;
    *ret_value = (struct kvapp_value){
        .kind = kinds[value.kind],
        .integer = has_others ? 0 : value.integer,
        .number = value.number,
        .bytes = bytes.data,
        .size = bytes.size,
        .count = has_others ? (size_t)value.integer * (has_pairs ? 2 : 1) : 0,
    };
    return true;
}
