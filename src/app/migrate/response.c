#include "app/migrate/response.h"

#include "base/number.h"

static struct slice after(struct slice bytes, size_t size)
{
    return size == 0 ? bytes : slice_of(bytes.data + size, bytes.size - size);
}

/* Takes a scalar, or the header of an array. */
static int decode_token(struct slice *bytes, struct response *value)
{
    const uint8_t *end = bytes->size == 0 ? NULL : memchr(bytes->data, '\n', bytes->size);
    if (end == NULL) {
        return KV_ERR_INCOMPLETE;
    }
    const size_t size = (size_t)(end - bytes->data) + 1;
    if (size < 3 || end[-1] != '\r') {
        return KV_ERR_MALFORMED;
    }
    *value = (struct response){.type = (char)bytes->data[0],
                               .text = slice_of(bytes->data + 1, size - 3)};
    *bytes = after(*bytes, size);
    if (value->type == '+' || value->type == '-') {
        return 0;
    }
    const bool has_size = value->type == '$' || value->type == '*';
    if ((!has_size && value->type != ':') || !number_parse(value->text, &value->number) ||
        (has_size && (value->number < -1 || value->number > INT32_MAX))) {
        return KV_ERR_MALFORMED;
    }
    value->text = has_size ? slice_of(bytes->data, 0) : value->text;
    if (value->type == '$' && value->number >= 0) {
        value->text.size = (size_t)value->number;
        if (bytes->size < value->text.size + 2) {
            return KV_ERR_INCOMPLETE;
        }
        *bytes = after(*bytes, value->text.size + 2);
    }
    return 0;
}

static uint64_t count_elements(const struct response *value)
{
    return value->type == '*' && value->number > 0 ? (uint64_t)value->number : 0;
}

int response_decode(struct slice *bytes, struct response *ret_value)
{
    struct slice rest = *bytes;
    struct response value = {0};
    int err = decode_token(&rest, &value);
    for (uint64_t missing = count_elements(&value); err == 0 && missing > 0; missing--) {
        struct response element = {0};
        err = decode_token(&rest, &element);
        missing += count_elements(&element);
    }
    if (err != 0) {
        return err;
    }
    if (value.type == '*') {
        value.text.size = (size_t)(rest.data - value.text.data);
    }
    *bytes = rest;
    *ret_value = value;
    return 0;
}

struct response response_next(struct response *array)
{
    struct response element = {0};
    if (array->type == '*') {
        (void)response_decode(&array->text, &element);
    }
    return element;
}

struct response response_field(struct response map, const char *name)
{
    while (map.type == '*' && map.text.size > 0) {
        const struct response key = response_next(&map);
        const struct response value = response_next(&map);
        if (slice_equal(key.text, slice_of_string(name))) {
            return value;
        }
    }
    return (struct response){0};
}

bool response_is_error(const struct response *value, const char *prefix)
{
    return value->type == '-' && slice_has_prefix(value->text, slice_of_string(prefix));
}

struct slice text_split(struct slice *text, char separator)
{
    const uint8_t *end = text->size == 0 ? NULL : memchr(text->data, separator, text->size);
    const struct slice first =
        end == NULL ? *text : slice_of(text->data, (size_t)(end - text->data));
    *text = after(*text, first.size + (end != NULL));
    return first;
}

struct slice info_field(struct slice info, const char *name)
{
    while (info.size > 0) {
        struct slice line = text_split(&info, '\n');
        if (slice_equal(text_split(&line, ':'), slice_of_string(name))) {
            return text_split(&line, '\r');
        }
    }
    return info;
}

uint64_t response_info_number(struct slice info, const char *name)
{
    uint64_t number = 0;
    return number_parse_digits(info_field(info, name), &number) ? number : 0;
}

static void put_header(struct buf *out, char type, size_t number)
{
    buf_put_u8(out, (uint8_t)type);
    number_format((int64_t)number, out);
    buf_append(out, "\r\n", 2);
}

void request_begin(struct buf *out, size_t count)
{
    put_header(out, '*', count);
}

void request_add(struct buf *out, struct slice word)
{
    put_header(out, '$', word.size);
    buf_append_slice(out, word);
    buf_append(out, "\r\n", 2);
}

void request_put(struct buf *out, const char *const *words)
{
    size_t count = 0;
    while (words[count] != NULL) {
        count++;
    }
    request_begin(out, count);
    for (size_t i = 0; i < count; i++) {
        request_add(out, slice_of_string(words[i]));
    }
}
