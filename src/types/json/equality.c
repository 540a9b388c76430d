/* The recursion ends at PACKED_DEPTH_MAX. */
#include "types/json/equality.h"

#include "base/hash.h"
#include "base/number.h"
#include "types/json/parser.h"

#include <math.h>

static bool are_equal_scalars(const uint8_t *a, const uint8_t *b, bool is_exact)
{
    if (packed_is_number(a) && packed_is_number(b)) {
        return packed_compare_numbers(a, b) == 0 &&
               (!is_exact || (packed_type(a) == packed_type(b) &&
                              !signbit(packed_double_of(a)) == !signbit(packed_double_of(b))));
    }
    return packed_type(a) == IS_STRING && packed_type(b) == IS_STRING
               ? slice_equal(packed_content(a), packed_content(b))
               : *a == *b;
}

/* A caller with `on_pair` counts work, which must stay the same for released log entries. */
static bool takes_shortcuts(const struct equality *equality)
{
    return equality->on_pair == NULL;
}

/* Moves `child` to the member of `object` with this name. */
static bool find_member(struct equality *equality, const uint8_t *object, const uint8_t *name,
                        struct child *child)
{
    return (takes_shortcuts(equality) &&
            slice_equal(packed_content(child->name), packed_content(name))) ||
           object_find(equality->a, object, packed_content(name), child);
}

static __attribute__((noinline)) bool have_equal_children(struct equality *equality,
                                                          const uint8_t *a, const uint8_t *b)
{
    struct children of_a;
    struct children of_b;
    struct child next_of_a;
    if (takes_shortcuts(equality) &&
        container_length(equality->a, a) != container_length(equality->b, b)) {
        return false;
    }
    children_begin(&of_a, equality->a, a, 0);
    children_begin(&of_b, equality->b, b, 0);
    for (struct child child; children_next(&of_b, &child);) {
        if (!children_next(&of_a, &next_of_a) ||
            (child.name != NULL && !find_member(equality, a, child.name, &next_of_a)) ||
            !equality_holds(equality, next_of_a.value, child.value)) {
            return false;
        }
    }
    return !children_next(&of_a, &next_of_a);
}

bool equality_holds(struct equality *equality, const uint8_t *a, const uint8_t *b)
{
    if (equality->on_pair != NULL && !equality->on_pair(equality, a, b)) {
        return false;
    }
    return packed_is_container(a) && packed_type(a) == packed_type(b)
               ? have_equal_children(equality, a, b)
               : are_equal_scalars(a, b, equality->is_exact);
}

/* ---- texts ---- */

enum { DOUBLE_DIGITS_MAX = 17 };

/* The recursion ends at PACKED_DEPTH_MAX. */
static uint64_t hash_value(const uint8_t *value, uint64_t path)
{
    if (!packed_is_container(value)) {
        return hash_bytes_seeded(value, packed_size(value), path);
    }
    struct document unused = {0};
    struct children children;
    uint64_t sum = *value;
    uint64_t index = 0;
    children_begin(&children, &unused, value, 0);
    for (struct child child; children_next(&children, &child); index++) {
        const struct slice step =
            child.name != NULL ? packed_bytes(child.name) : slice_of(&index, sizeof index);
        sum += hash_value(child.value, hash_bytes_seeded(step.data, step.size, path));
    }
    return hash_bytes_seeded(&sum, sizeof sum, path);
}

/* Whether the digits at this place of the text are a 64-bit integer. */
static bool is_integer(struct slice text, size_t begin)
{
    size_t end = begin;
    while (end < text.size && text.data[end] != 0 &&
           strchr("0123456789.eE", text.data[end]) != NULL) {
        end++;
    }
    uint64_t value;
    const bool is_negative = begin > 0 && text.data[begin - 1] == '-';
    return number_parse_digits(slice_of(text.data + begin, end - begin), &value) &&
           (!is_negative || value - 1 <= INT64_MAX);
}

/* Counts the numbers of a valid text that have more significant digits than a double needs. */
static uint64_t count_long_numbers(struct slice text, bool counts_integers)
{
    size_t begin = 0; /* of the current number's digits */
    uint64_t count = 0;
    size_t digits = 0; /* of the current number, from its first one that is not 0 */
    bool is_long = false;
    bool is_in_string = false;
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t byte = text.data[i];
        if (is_in_string) {
            is_in_string = byte != '"';
            i += byte == '\\';
        } else if (byte >= '1' && byte <= '9') {
            count += ++digits > DOUBLE_DIGITS_MAX && !is_long &&
                     (counts_integers || !is_integer(text, begin));
            is_long = digits > DOUBLE_DIGITS_MAX;
        } else if (byte == '0') {
            digits += digits > 0;
        } else if (byte != '.') {
            is_in_string = byte == '"';
            begin = i + 1;
            digits = 0;
            is_long = false;
        }
    }
    return count;
}

uint64_t document_fingerprint(struct slice text)
{
    struct buf packed = {0};
    const uint64_t hash = parse_json(text, &(struct parsing){0}, &packed)
                              ? hash_value(packed.data, count_long_numbers(text, true))
                              : hash_bytes_seeded(text.data, text.size, 0);
    buf_done(&packed);
    return hash;
}

bool document_loses_digits(struct slice text)
{
    return count_long_numbers(text, false) > 0;
}
