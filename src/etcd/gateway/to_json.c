#include "base/base64.h"
#include "base/number.h"
#include "base/protobuf.h"
#include "base/utf8.h"
#include "etcd/gateway/json.h"

#include <inttypes.h>

static void put_text(struct buf *out, const char *text)
{
    buf_append_slice(out, slice_of_string(text));
}

void json_object_begin(struct json_object *object, const struct schema_field *fields,
                       struct buf *out)
{
    *object = (struct json_object){.fields = fields};
    buf_put_u8(out, '{');
}

void json_object_end(const struct json_object *object, struct buf *out)
{
    put_text(out, object->last != NULL && object->last->is_repeated ? "]}" : "}");
}

/* Writes what precedes the next value of a field. */
static void put_name(struct json_object *object, const struct schema_field *field, struct buf *out)
{
    if (field == object->last && field->is_repeated) {
        buf_put_u8(out, ',');
        return;
    }
    if (object->last != NULL) {
        put_text(out, object->last->is_repeated ? "]," : ",");
    }
    buf_put_u8(out, '"');
    put_text(out, field->name);
    put_text(out, field->is_repeated ? "\":[" : "\":");
    object->last = field;
}

static void put_enum(const char *const *names, uint64_t value, struct buf *out)
{
    for (uint64_t i = 0; names[i] != NULL; i++) {
        if (i == value) {
            buf_print(out, "\"%s\"", names[i]);
            return;
        }
    }
    number_format((int64_t)value, out);
}

static void put_scalar(const struct schema_field *field, const struct protobuf_field *value,
                       struct buf *out)
{
    switch (field->type) {
    case FIELD_BYTES:
        buf_put_u8(out, '"');
        base64_encode(value->bytes, out);
        buf_put_u8(out, '"');
        break;
    case FIELD_STRING:
        utf8_put_json_string(value->bytes, out);
        break;
    case FIELD_INT64:
        buf_put_u8(out, '"');
        number_format((int64_t)value->value, out);
        buf_put_u8(out, '"');
        break;
    case FIELD_UINT64:
        buf_print(out, "\"%" PRIu64 "\"", value->value);
        break;
    case FIELD_UINT32:
        number_format((uint32_t)value->value, out);
        break;
    case FIELD_BOOL:
        put_text(out, value->value != 0 ? "true" : "false");
        break;
    case FIELD_ENUM:
        put_enum(field->values, value->value, out);
        break;
    case FIELD_MESSAGE:
        put_text(out, "null"); /* It lies deeper than any response does. */
        break;
    }
}

size_t json_object_put(struct json_object *object, struct slice bytes, struct buf *out)
{
    struct {
        struct json_object object;
        struct reader reader;
    } levels[JSON_DEPTH_MAX];
    size_t depth = 0;
    size_t whole = 0;
    levels[0].object = *object;
    levels[0].reader = reader_of(bytes);
    for (;;) {
        struct protobuf_field value;
        if (!protobuf_next(&levels[depth].reader, &value)) {
            if (depth == 0) {
                *object = levels[0].object;
                return whole;
            }
            json_object_end(&levels[depth--].object, out);
            continue;
        }
        whole = bytes.size - levels[0].reader.left;
        const struct schema_field *field =
            schema_field_numbered(levels[depth].object.fields, value.number);
        if (field == NULL) {
            continue;
        }
        put_name(&levels[depth].object, field, out);
        if (field->type == FIELD_MESSAGE && depth + 1 < JSON_DEPTH_MAX) {
            levels[++depth].reader = reader_of(value.bytes);
            json_object_begin(&levels[depth].object, field->message, out);
        } else {
            put_scalar(field, &value, out);
        }
    }
}
