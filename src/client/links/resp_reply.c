#include "client/links/resp_reply.h"

#include "base/number.h"
#include "commands/reply_value.h"
#include "kvapp/err.h"

enum { VERBATIM_FORMAT_SIZE = 4 /* "txt:" */ };

static void put_lines(struct slice text, struct buf *result)
{
    const size_t count_at = reply_put_many(result, VALUE_ARRAY, 0);
    size_t count = 0;
    for (size_t at = 0; at < text.size; count++) {
        const uint8_t *line = text.data + at;
        const uint8_t *end = memchr(line, '\n', text.size - at);
        const size_t size = end == NULL ? text.size - at : (size_t)(end - line);
        reply_put_bytes(result, slice_of(line, size - (size > 0 && line[size - 1] == '\r')));
        at += size + 1;
    }
    reply_set_count(result, count_at, count);
}

/* Converts a value that has a size or a count. Adds its elements to `missing`. */
static int convert_sized(uint8_t type, uint32_t size, struct reader *rest, uint64_t *missing,
                         struct buf *result)
{
    if (type == '*' || type == '~' || type == '%') {
        (void)reply_put_many(result,
                             type == '*'   ? VALUE_ARRAY
                             : type == '~' ? VALUE_SET
                                           : VALUE_MAP,
                             size);
        *missing += type == '%' ? 2 * (uint64_t)size : size;
        return 0;
    }
    if (type != '$' && (type != '=' || size < VERBATIM_FORMAT_SIZE)) {
        return KV_ERR_MALFORMED;
    }
    if (rest->left < (uint64_t)size + 2) {
        return KV_ERR_INCOMPLETE;
    }
    const struct slice bytes = reader_bytes(rest, size);
    (void)reader_bytes(rest, 2);
    if (type == '$') {
        reply_put_bytes(result, bytes);
    } else {
        put_lines(slice_of(bytes.data + VERBATIM_FORMAT_SIZE, size - VERBATIM_FORMAT_SIZE), result);
    }
    return 0;
}

static int convert_value(struct reader *rest, uint64_t *missing, struct buf *result)
{
    struct reader ahead = *rest;
    const struct slice bytes = reader_bytes(&ahead, ahead.left);
    const uint8_t *end = bytes.size < 3 ? NULL : memmem(bytes.data + 1, bytes.size - 1, "\r\n", 2);
    if (end == NULL) {
        return KV_ERR_INCOMPLETE;
    }
    const uint8_t type = reader_u8(rest);
    const struct slice line = reader_bytes(rest, (size_t)(end - bytes.data) - 1);
    (void)reader_bytes(rest, 2);
    struct reply_value value = {.bytes = line};
    if (type == '+' || type == '-' || type == '(') {
        value.kind = type == '-' ? VALUE_ERROR : VALUE_STATUS;
    } else if (type == '#') {
        value.kind = VALUE_INTEGER;
        value.integer = slice_equal(line, slice_of_string("t"));
    } else if (type == ',') {
        if (number_parse_double(line, &value.number)) {
            reply_put_double(result, value.number);
            return 0;
        }
        value.kind = VALUE_STATUS; /* nan */
    } else if (type != '_' && !number_parse(line, &value.integer)) {
        return KV_ERR_MALFORMED;
    } else if (type == ':') {
        value.kind = VALUE_INTEGER;
    } else if (type != '_' && value.integer != -1) {
        return value.integer < 0 || value.integer > UINT32_MAX
                   ? KV_ERR_MALFORMED
                   : convert_sized(type, (uint32_t)value.integer, rest, missing, result);
    }
    reply_put_value(result, &value);
    return 0;
}

int resp_reply_convert(struct buf *in, uint64_t *missing, struct buf *result)
{
    struct reader rest = reader_of(buf_slice(in));
    size_t used = 0;
    int status = 0;
    while (*missing > 0 && (status = convert_value(&rest, missing, result)) == 0) {
        --*missing;
        used = in->size - rest.left;
    }
    if (used > 0) {
        buf_consume(in, used);
    }
    return status;
}
