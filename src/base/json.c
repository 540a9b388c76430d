#include "base/json.h"

#include "base/utf8.h"

#include <inttypes.h>

void json_put_name(struct buf *out, const char *name)
{
    const bool is_first = out->size > 0 && out->data[out->size - 1] == '{';
    buf_print(out, "%s\"%s\":", is_first ? "" : ",", name);
}

void json_begin_object(struct buf *out, const char *name)
{
    json_put_name(out, name);
    buf_put_u8(out, '{');
}

void json_begin_array(struct buf *out, const char *name)
{
    json_put_name(out, name);
    buf_put_u8(out, '[');
}

void json_next_element(struct buf *out)
{
    if (out->data[out->size - 1] != '[') {
        buf_put_u8(out, ',');
    }
}

void json_next_object(struct buf *out)
{
    json_next_element(out);
    buf_put_u8(out, '{');
}

void json_put_text(struct buf *out, const char *name, const char *text)
{
    json_put_name(out, name);
    utf8_put_json_string(slice_of_string(text), out);
}

void json_put_number(struct buf *out, const char *name, uint64_t number)
{
    json_put_name(out, name);
    buf_print(out, "%" PRIu64, number);
}

void json_put_bool(struct buf *out, const char *name, bool is)
{
    json_put_name(out, name);
    buf_print(out, is ? "true" : "false");
}

void json_put_hash(struct buf *out, const char *name, uint64_t hash)
{
    json_put_name(out, name);
    buf_print(out, "\"%016" PRIx64 "\"", hash);
}

void json_put_null(struct buf *out, const char *name)
{
    json_put_name(out, name);
    buf_print(out, "null");
}
