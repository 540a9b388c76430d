#include "search/state/exact_number.h"

enum { INTEGER_DIGITS_MAX = 38 }; /* that always fit an __int128 */

struct exact_number exact_of_integer(__int128 integer)
{
    const double nearest = (double)integer;
    const bool fits = integer <= UINT64_MAX && integer >= -(__int128)UINT64_MAX;
    return (struct exact_number){nearest, fits ? (int32_t)(integer - (__int128)nearest) : 0};
}

bool exact_to_integer(struct exact_number number, __int128 *ret_integer)
{
    if (!(fabs(number.nearest) <= 0x1p64) || number.nearest != floor(number.nearest) ||
        number.rest == REST_UNKNOWN) {
        return false;
    }
    const __int128 integer = (__int128)number.nearest + number.rest;
    if (integer > UINT64_MAX || integer < -(__int128)UINT64_MAX) {
        return false;
    }
    *ret_integer = integer;
    return true;
}

/* ---- text ---- */

struct decimal_digits {
    struct slice whole;    /* without leading zeros */
    struct slice fraction; /* without trailing zeros */
};

static struct slice digits_at(struct slice text, size_t at)
{
    size_t end = at;
    while (end < text.size && text.data[end] >= '0' && text.data[end] <= '9') {
        end++;
    }
    return slice_of(text.data + at, end - at);
}

/* Takes the text of a large number. Returns false if it has an exponent or is hexadecimal. */
static bool split_digits(struct slice text, struct decimal_digits *ret_digits)
{
    size_t at = 0;
    while (at < text.size && text.data[at] <= '0') { /* spaces, a sign and zeros */
        if (text.data[at++] == '.') {
            return false;
        }
    }
    struct decimal_digits digits = {.whole = digits_at(text, at)};
    at += digits.whole.size;
    if (at < text.size && text.data[at] == '.') {
        digits.fraction = digits_at(text, at + 1);
        at += 1 + digits.fraction.size;
    }
    while (digits.fraction.size > 0 && digits.fraction.data[digits.fraction.size - 1] == '0') {
        digits.fraction.size--;
    }
    *ret_digits = digits;
    return at == text.size;
}

struct exact_number exact_of_text(struct slice text, double nearest)
{
    const struct exact_number unknown = {nearest, REST_UNKNOWN};
    struct decimal_digits digits;
    if (!double_is_large(nearest) || !split_digits(text, &digits)) {
        return exact_of_double(nearest);
    }
    if (digits.fraction.size > 0 || digits.whole.size > INTEGER_DIGITS_MAX ||
        fabs(nearest) > 1e38) {
        return unknown;
    }
    __int128 magnitude = 0;
    for (size_t i = 0; i < digits.whole.size; i++) {
        magnitude = 10 * magnitude + (digits.whole.data[i] - '0');
    }
    if (magnitude > UINT64_MAX && magnitude != (__int128)fabs(nearest)) {
        return unknown;
    }
    return exact_of_integer(nearest < 0 ? -magnitude : magnitude);
}

struct slice exact_integer_text(struct exact_number number, char room[DOUBLE_TEXT_SIZE_MAX])
{
    char *end = room + DOUBLE_TEXT_SIZE_MAX;
    char *begin = end;
    __int128 integer;
    if (fabs(number.nearest) < 0x1p53 && number.nearest == floor(number.nearest)) {
        begin = number_write_before(end, (int64_t)number.nearest);
    } else if (exact_to_integer(number, &integer)) {
        /* Without its last digit, the integer fits an int64_t. */
        const uint64_t magnitude = (uint64_t)(integer < 0 ? -integer : integer);
        const int64_t tens = (int64_t)(magnitude / 10);
        end[-1] = (char)('0' + magnitude % 10);
        begin = number_write_before(end - 1, integer < 0 ? -tens : tens);
    }
    return slice_of(begin, (size_t)(end - begin));
}

/* The bytes are the count of whole digits, all digits, and a NUL. Those of a negative number are
 * inverted. */
void exact_put_sort_text(struct exact_number number, struct slice text, struct buf *out)
{
    char room[FIXED_TEXT_SIZE_MAX];
    struct decimal_digits digits = {0};
    if (number.rest != REST_UNKNOWN) {
        text = exact_integer_text(number, room);
    }
    if (text.size == 0) {
        text = slice_of(room, number_format_fixed(number.nearest, 0, room));
    }
    (void)split_digits(text, &digits);
    const size_t begin = out->size;
    buf_put_u8(out, (uint8_t)(digits.whole.size >> 8));
    buf_put_u8(out, (uint8_t)digits.whole.size);
    buf_append_slice(out, digits.whole);
    buf_append_slice(out, digits.fraction);
    buf_put_u8(out, 0);
    for (size_t at = begin; number.nearest < 0 && at < out->size; at++) {
        out->data[at] = (uint8_t)~out->data[at];
    }
}
