#include "redis/state/resp/resp_client.h"

#include "base/number.h"

enum { VERBATIM_FORMAT_SIZE = 4 /* "txt:" */ };

static struct slice after(struct slice bytes, size_t size)
{
    return size == 0 ? bytes : slice_of(bytes.data + size, bytes.size - size);
}

static bool is_aggregate(char type)
{
    return type == '*' || type == '~' || type == '%';
}

/* Takes the type and the rest of its line. Another protocol usually fails at its first byte. */
static int decode_line(struct slice *bytes, struct response *token)
{
    static const char types[] = "$*+-:_#,(=~%";
    if (bytes->size == 0) {
        return KV_ERR_INCOMPLETE;
    }
    if (memchr(types, bytes->data[0], sizeof types - 1) == NULL) {
        return KV_ERR_MALFORMED;
    }
    const uint8_t *end = memchr(bytes->data, '\n', bytes->size);
    if (end == NULL) {
        return KV_ERR_INCOMPLETE;
    }
    if (end[-1] != '\r') {
        return KV_ERR_MALFORMED;
    }
    const size_t size = (size_t)(end - bytes->data) + 1;
    token->type = (char)bytes->data[0];
    token->text = slice_of(bytes->data + 1, size - 3);
    *bytes = after(*bytes, size);
    return 0;
}

/* Parses the size in the token's line, and takes the bytes of a string. */
static int decode_sized(struct slice *bytes, struct response *token)
{
    const int64_t skipped = token->type == '=' ? VERBATIM_FORMAT_SIZE : 0;
    const int64_t min = token->type == '$' || token->type == '*' ? -1 : skipped;
    if (!number_parse(token->text, &token->number) || token->number < min ||
        token->number > INT32_MAX) {
        return KV_ERR_MALFORMED;
    }
    token->text = slice_of(bytes->data, 0);
    if (is_aggregate(token->type) || token->number < 0) {
        return 0;
    }
    const size_t size = (size_t)token->number;
    if (bytes->size < size + 2) {
        return KV_ERR_INCOMPLETE;
    }
    if (memcmp(bytes->data + size, "\r\n", 2) != 0) {
        return KV_ERR_MALFORMED;
    }
    token->text = after(slice_of(bytes->data, size), (size_t)skipped);
    *bytes = after(*bytes, size + 2);
    return 0;
}

int response_decode_token(struct slice *bytes, struct response *ret_token)
{
    struct slice rest = *bytes;
    struct response token = {0};
    int err = decode_line(&rest, &token);
    if (token.type == '$' || token.type == '=' || is_aggregate(token.type)) {
        err = decode_sized(&rest, &token);
    } else if (token.type == ':') {
        err = number_parse(token.text, &token.number) ? 0 : KV_ERR_MALFORMED;
    } else if (token.type == '#') {
        token.number = slice_equal_string(token.text, "t");
    } else if (token.type == '_') {
        token.number = -1;
    }
    if (err == 0) {
        *bytes = rest;
        *ret_token = token;
    }
    return err;
}

uint64_t response_count_elements(const struct response *value)
{
    const uint64_t count =
        is_aggregate(value->type) && value->number > 0 ? (uint64_t)value->number : 0;
    return value->type == '%' ? 2 * count : count;
}

int response_decode(struct slice *bytes, struct response *ret_value)
{
    struct slice rest = *bytes;
    struct response value = {0};
    int err = response_decode_token(&rest, &value);
    for (uint64_t missing = response_count_elements(&value); err == 0 && missing > 0; missing--) {
        struct response element = {0};
        err = response_decode_token(&rest, &element);
        missing += response_count_elements(&element);
    }
    if (err != 0) {
        return err;
    }
    if (is_aggregate(value.type)) {
        value.text.size = (size_t)(rest.data - value.text.data);
    }
    *bytes = rest;
    *ret_value = value;
    return 0;
}

struct response response_next(struct response *array)
{
    struct response element = {0};
    if (is_aggregate(array->type)) {
        (void)response_decode(&array->text, &element);
    }
    return element;
}

struct response response_field(struct response map, const char *name)
{
    while (is_aggregate(map.type) && map.text.size > 0) {
        const struct response key = response_next(&map);
        const struct response value = response_next(&map);
        if (slice_equal_string(key.text, name)) {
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
        if (slice_equal_string(text_split(&line, ':'), name)) {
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

/* The caller adds `more` words. */
static void put_words(struct buf *out, const char *const *words, size_t more)
{
    size_t count = 0;
    while (words[count] != NULL) {
        count++;
    }
    request_begin(out, count + more);
    for (size_t i = 0; i < count; i++) {
        request_add(out, slice_of_string(words[i]));
    }
}

void request_put(struct buf *out, const char *const *words)
{
    put_words(out, words, 0);
}

void request_put_key(struct buf *out, const char *const *words, struct slice key)
{
    put_words(out, words, 1);
    request_add(out, key);
}
