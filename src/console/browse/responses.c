/* Reads the responses of other shards in place. The routes write JSON without spaces, and the names
 * of its members need no escapes. */
#include "console/browse/gather.h"

#include "base/amounts.h"
#include "base/json.h"
#include "base/number.h"
#include "wire/http/http_request.h"

/* Takes the text up to the next separator outside strings and brackets, and that separator. */
static struct slice take_until(struct slice *rest, uint8_t separator)
{
    size_t depth = 0;
    size_t size = 0;
    for (bool is_in_string = false; size < rest->size; size++) {
        const uint8_t byte = rest->data[size];
        if (is_in_string) {
            size += byte == '\\';
            is_in_string = byte != '"';
        } else if (byte == separator && depth == 0) {
            break;
        } else {
            is_in_string = byte == '"';
            depth += byte == '{' || byte == '[';
            depth -= byte == '}' || byte == ']';
        }
    }
    const struct slice taken = slice_of(rest->data, least(size, rest->size));
    *rest = size < rest->size ? slice_after(*rest, size + 1) : slice_of(NULL, 0);
    return taken;
}

/* Removes the brackets or quotes. */
static struct slice inside(struct slice value)
{
    return value.size < 2 ? slice_of(NULL, 0) : slice_of(value.data + 1, value.size - 2);
}

struct slice response_member(struct slice object, const char *name)
{
    for (struct slice rest = inside(object); rest.size > 0;) {
        struct slice member = take_until(&rest, ',');
        if (slice_equal_string(inside(take_until(&member, ':')), name)) {
            return member;
        }
    }
    return slice_of(NULL, 0);
}

uint64_t response_number(struct slice object, const char *name)
{
    uint64_t number = 0;
    return number_parse_digits(response_member(object, name), &number) ? number : 0;
}

bool response_bytes(struct slice object, const char *name, struct buf *out)
{
    const struct slice value = response_member(object, name);
    http_put_unescaped(inside(value), '+', out);
    return value.size > 0;
}

struct slice response_elements(struct slice object, const char *name)
{
    return inside(response_member(object, name));
}

struct slice response_take_element(struct slice *elements)
{
    return take_until(elements, ',');
}

void response_copy(struct slice object, const char *omitted, struct buf *out)
{
    for (struct slice rest = inside(object); rest.size > 0;) {
        const struct slice member = take_until(&rest, ',');
        if (!slice_is_one_of(inside(take_until(&(struct slice){member.data, member.size}, ':')),
                             omitted)) {
            buf_print(out, "%s", out->data[out->size - 1] == '{' ? "" : ",");
            buf_append_slice(out, member);
        }
    }
}

void responses_put_sum(const struct responses *responses, const char *name, struct buf *out)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < responses->count; i++) {
        uint64_t number;
        if (!number_parse_digits(response_member(responses->at[i], name), &number)) {
            return;
        }
        sum += number;
    }
    if (!responses->is_partial) {
        json_put_number(out, name, sum);
    }
}
