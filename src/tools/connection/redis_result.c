#include "tools/connection/redis_result.h"

#include "base/number.h"
#include "redis/state/resp/resp_client.h"
#include "store/encoding/reply_value.h"

/* Text such as INFO's becomes an array of lines, because the shell escapes a newline in a value. */
static void put_lines(struct slice text, struct buf *result)
{
    const size_t count_at = reply_put_many(result, VALUE_ARRAY, 0);
    size_t count = 0;
    for (; text.size > 0; count++) {
        struct slice line = text_split(&text, '\n');
        line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
        reply_put_bytes(result, line);
    }
    reply_set_count(result, count_at, count);
}

static enum reply_value_kind kind_of(const struct response *token)
{
    switch (token->type) {
    case '-':
        return VALUE_ERROR;
    case ':':
    case '#':
        return VALUE_INTEGER;
    case '_':
        return VALUE_NULL;
    case '$':
        return token->number < 0 ? VALUE_NULL : VALUE_BYTES;
    case '*':
        return token->number < 0 ? VALUE_NULL : VALUE_ARRAY;
    case '~':
        return VALUE_SET;
    case '%':
        return VALUE_MAP;
    default: /* also a big number, and the double "nan" */
        return VALUE_STATUS;
    }
}

static void put_token(const struct response *token, struct buf *result)
{
    double number = 0;
    if (token->type == '=') {
        put_lines(token->text, result);
    } else if (token->type == ',' && number_parse_double(token->text, &number)) {
        reply_put_double(result, number);
    } else {
        const struct reply_value value = {
            .kind = kind_of(token), .integer = token->number, .bytes = token->text};
        reply_put_value(result, &value);
    }
}

int redis_result_convert(struct buf *in, uint64_t *missing, struct buf *result)
{
    struct slice rest = buf_slice(in);
    struct response token;
    int status = 0;
    while (*missing > 0 && (status = response_decode_token(&rest, &token)) == 0) {
        put_token(&token, result);
        *missing += response_count_elements(&token);
        --*missing;
    }
    if (rest.size < in->size) {
        buf_consume(in, in->size - rest.size);
    }
    return status;
}
