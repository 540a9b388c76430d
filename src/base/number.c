#include "base/number.h"

#include "base/assert.h"
#include "base/decimal.h"
#include "base/fixed_text.h"
#include "base/utf8.h"

#include <errno.h>
#include <float.h>
#include <inttypes.h>
#include <locale.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    DIGITS_MAX = 19, /* digits of INT64_MIN; a uint64_t can hold any number with this many digits */
    FLOAT_SIZE_MAX = FLOAT_TEXT_SIZE_MAX + 1, /* with a NUL */
};

/* Below this, "%.17g" prints all digits of an integer and no exponent. */
static const double INTEGER_DOUBLE_MAX = 1e17;

bool number_parse(struct slice text, int64_t *ret_value)
{
    bool negative = text.size > 0 && text.data[0] == '-';
    size_t at = negative ? 1 : 0;
    if (text.size == at || text.size - at > DIGITS_MAX) {
        return false;
    }
    if (text.data[at] == '0' && text.size > 1) {
        return false;
    }
    uint64_t magnitude = 0;
    for (; at < text.size; at++) {
        if (text.data[at] < '0' || text.data[at] > '9') {
            return false;
        }
        magnitude = magnitude * 10 + (uint64_t)(text.data[at] - '0');
    }
    if (magnitude > (uint64_t)INT64_MAX + (negative ? 1 : 0)) {
        return false;
    }
    *ret_value = (int64_t)(negative ? 0 - magnitude : magnitude);
    return true;
}

bool number_parse_digits(struct slice text, uint64_t *ret_value)
{
    uint64_t value = 0;
    for (size_t i = 0; i < text.size; i++) {
        unsigned digit = (unsigned)text.data[i] - '0';
        if (digit > 9 || value > (UINT64_MAX - digit) / 10) {
            return false;
        }
        value = value * 10 + digit;
    }
    *ret_value = value;
    return text.size > 0;
}

struct unit {
    const char *names; /* in small letters, with a "|" between them */
    uint64_t factor;
};

enum { FRACTION_DIGITS_MAX = 9 };

static bool is_letter(uint8_t byte)
{
    return (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
}

/* Whether the unit has this name, which consists of letters, in small letters or others. */
static bool has_name(const struct unit *unit, struct slice name)
{
    for (const char *at = unit->names; *at != '\0'; at += *at == '|') {
        const size_t size = strcspn(at, "|");
        size_t same = 0;
        while (same < size && same < name.size && at[same] == (char)(name.data[same] | 0x20)) {
            same++;
        }
        if (same == size && same == name.size) {
            return true;
        }
        at += size;
    }
    return false;
}

/* Takes digits off the text. A fraction has at most FRACTION_DIGITS_MAX of them. */
static bool take_digits(struct slice *text, uint64_t *ret_value, size_t *ret_count)
{
    size_t count = 0;
    while (count < text->size && text->data[count] >= '0' && text->data[count] <= '9') {
        count++;
    }
    const struct slice digits = slice_of(text->data, count);
    *text = slice_after(*text, count);
    *ret_count = count;
    return number_parse_digits(digits, ret_value);
}

static void skip_blanks(struct slice *text)
{
    while (text->size > 0 && text->data[0] == ' ') {
        *text = slice_after(*text, 1);
    }
}

/* Takes a number and its unit off the text, such as "2 GB", "1.5g" or "512". */
static bool take_amount(struct slice *text, const struct unit *units, uint64_t *ret_value,
                        uint64_t *ret_factor)
{
    uint64_t whole = 0;
    uint64_t fraction = 0;
    uint64_t scale = 1;
    size_t count = 0;
    if (!take_digits(text, &whole, &count)) {
        return false;
    }
    if (text->size > 0 && text->data[0] == '.') {
        *text = slice_after(*text, 1);
        if (!take_digits(text, &fraction, &count) || count > FRACTION_DIGITS_MAX) {
            return false;
        }
        for (; count > 0; count--) {
            scale *= 10;
        }
    }
    struct slice name = *text;
    skip_blanks(&name);
    size_t size = 0;
    while (size < name.size && is_letter(name.data[size])) {
        size++;
    }
    const struct unit *unit = units;
    while (unit->names != NULL && (size == 0 || !has_name(unit, slice_of(name.data, size)))) {
        unit++;
    }
    const uint64_t factor = size == 0 ? 1 : unit->factor;
    if (factor == 0 || (factor == 1 && scale > 1) || whole > UINT64_MAX / factor) {
        return false;
    }
    if (size > 0) {
        *text = slice_after(name, size);
    }
    /* A fraction is below 10^9, and so is every factor below 2^40 / 10^3: nothing overflows. */
    const uint64_t part = factor / scale * fraction + factor % scale * fraction / scale;
    *ret_value = whole * factor + part;
    *ret_factor = size == 0 ? 0 : factor;
    return *ret_value >= part;
}

bool number_parse_size(struct slice text, uint64_t *ret_bytes)
{
    static const struct unit units[] = {
        {"b|byte|bytes", 1},
        {"k|kb|kib|kilobyte|kilobytes", 1 << 10},
        {"m|mb|mib|megabyte|megabytes", 1 << 20},
        {"g|gb|gib|gigabyte|gigabytes", 1ULL << 30},
        {"t|tb|tib|terabyte|terabytes", 1ULL << 40},
        {NULL, 0},
    };
    uint64_t bytes = 0;
    uint64_t factor = 0;
    if (!take_amount(&text, units, &bytes, &factor) || text.size > 0) {
        return false;
    }
    *ret_bytes = bytes;
    return true;
}

const char *number_describe_duration(uint64_t ms, char text[DURATION_TEXT_SIZE])
{
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"day", 86400000}, {"hour", 3600000}, {"minute", 60000}, {"second", 1000}};
    size_t at = 0;
    while (units[at].ms > 1000 && ms < 2 * units[at].ms && ms != units[at].ms) {
        at++;
    }
    const uint64_t count = ms / units[at].ms;
    (void)snprintf(text, DURATION_TEXT_SIZE, "%llu %s%s", (unsigned long long)count, units[at].name,
                   count == 1 ? "" : "s");
    return text;
}

bool number_parse_duration(struct slice text, uint64_t *ret_ms)
{
    static const struct unit units[] = {
        {"ms|msec|msecs|millisecond|milliseconds", 1},
        {"s|sec|secs|second|seconds", 1000},
        {"m|min|mins|minute|minutes", 60 * 1000},
        {"h|hr|hrs|hour|hours", 3600 * 1000},
        {"d|day|days", 86400 * 1000},
        {NULL, 0},
    };
    uint64_t sum = 0;
    uint64_t last = UINT64_MAX;
    for (bool is_first = true; is_first || text.size > 0; is_first = false) {
        uint64_t ms = 0;
        uint64_t factor = 0;
        const struct slice before = text;
        if (!is_first) {
            skip_blanks(&text);
        }
        if (!take_amount(&text, units, &ms, &factor) || factor >= last || ms > UINT64_MAX - sum ||
            (factor == 0 && (!is_first || text.size > 0))) {
            return false;
        }
        /* For some programs, a large M stands for months. */
        const size_t used = before.size - text.size;
        if (before.data[used - 1] == 'M' && !is_letter(before.data[used - 2])) {
            return false;
        }
        sum += ms;
        last = factor;
    }
    *ret_ms = sum;
    return true;
}

char *number_write_before(char *end, int64_t value)
{
    uint64_t rest = value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
    do {
        *--end = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    if (value < 0) {
        *--end = '-';
    }
    return end;
}

void number_format(int64_t value, struct buf *out)
{
    char text[INTEGER_TEXT_SIZE_MAX];
    const char *from = number_write_before(text + sizeof text, value);
    buf_append(out, from, (size_t)(text + sizeof text - from));
}

/*
 * The "C" locale, whose decimal point is a ".". It is part of the C library and need not be freed.
 */
static locale_t plain_locale(void)
{
    locale_t plain = newlocale(LC_ALL_MASK, "C", (locale_t)0);
    CHECK(plain != (locale_t)0);
    return plain;
}

/* Converts the usual scores, such as "-12.5" or a timestamp, much faster than strtod, and with the
 * same result: either there is no fraction, or both operands of the division are exact. */
static bool convert_short_decimal(struct slice text, double *ret_value)
{
    const bool is_negative = text.size > 0 && text.data[0] == '-';
    uint64_t digits = 0;
    uint64_t divisor = 0; /* 0: There was no decimal point yet. */
    text = slice_after(text, is_negative);
    if (text.size == 0 || text.size > DIGITS_MAX) {
        return false;
    }
    for (size_t i = 0; i < text.size; i++) {
        const unsigned digit = (unsigned)text.data[i] - '0';
        if (digit <= 9) {
            digits = digits * 10 + digit;
            divisor *= 10;
        } else if (text.data[i] == '.' && divisor == 0 && i > 0) {
            divisor = 1;
        } else {
            return false;
        }
    }
    if (divisor > 0 && digits >> DBL_MANT_DIG != 0) {
        return false;
    }
    const double value = divisor > 0 ? (double)digits / (double)divisor : (double)digits;
    *ret_value = is_negative ? -value : value;
    return true;
}

/* Converts a text that strtod accepts as a whole. */
static bool convert_double(struct slice text, double *ret_value, bool *ret_in_range)
{
    char copy[FLOAT_SIZE_MAX];
    if (convert_short_decimal(text, ret_value)) {
        *ret_in_range = true;
        return true;
    }
    if (text.size >= sizeof copy) {
        return false;
    }
    text_copy(copy, sizeof copy, text);
    char *end;
    locale_t plain = plain_locale();
    errno = 0;
    const double value = strtod_l(copy, &end, plain);
    *ret_in_range = errno != ERANGE || (!isinf(value) && value != 0);
    freelocale(plain);
    if (end != copy + text.size || isnan(value)) {
        return false;
    }
    *ret_value = value;
    return true;
}

bool number_parse_double(struct slice text, double *ret_value)
{
    double value = 0;
    bool is_in_range = false;
    if (text.size == 0 || ascii_is_space(text.data[0]) ||
        !convert_double(text, &value, &is_in_range) || !is_in_range) {
        return false;
    }
    *ret_value = value;
    return true;
}

bool number_parse_double_loosely(struct slice text, double *ret_value)
{
    bool is_in_range = false;
    return convert_double(text, ret_value, &is_in_range);
}

bool number_parse_weight(const char *text, double *ret_value)
{
    if (convert_short_decimal(slice_of_string(text), ret_value)) {
        return true;
    }
    char *end;
    locale_t plain = plain_locale();
    errno = 0;
    const double value = strtod_l(text, &end, plain);
    freelocale(plain);
    /* Only some processors say that the number is outside the range if it was rounded up to the
     * smallest one in it. */
    const bool is_in_range = errno != ERANGE || fabs(value) == DBL_MIN;
    if (*end != '\0' || !is_in_range || isnan(value)) {
        return false;
    }
    *ret_value = value;
    return true;
}

/* Writes the number as printf does with this format, which takes a precision. */
static size_t print_double(double value, const char *format, int precision, char *text,
                           size_t size_max)
{
    locale_t plain = plain_locale();
    locale_t before = uselocale(plain);
    const int size = snprintf(text, size_max, format, precision, value);
    (void)uselocale(before);
    freelocale(plain);
    CHECK(size > 0);
    CHECK((size_t)size < size_max);
    return (size_t)size;
}

static size_t print_integer(int64_t value, char *text)
{
    char digits[INTEGER_TEXT_SIZE_MAX];
    const char *from = number_write_before(digits + sizeof digits, value);
    const size_t size = (size_t)(digits + sizeof digits - from);
    memcpy(text, from, size);
    text[size] = '\0';
    return size;
}

size_t number_format_double(double value, char text[DOUBLE_TEXT_SIZE_MAX])
{
    if (fabs(value) < INTEGER_DOUBLE_MAX && value == (double)(int64_t)value &&
        (value != 0 || !signbit(value))) {
        return print_integer((int64_t)value, text);
    }
    return print_double(value, "%.*g", 17, text, DOUBLE_TEXT_SIZE_MAX);
}

/* Inserts `count` copies of a character into a string. */
static void insert_repeated(char *at, char character, int count)
{
    memmove(at + count, at, strlen(at) + 1);
    memset(at, character, (size_t)count);
}

size_t number_format_shortest(double value, char text[DOUBLE_TEXT_SIZE_MAX])
{
    if (value == 0 || !isfinite(value)) {
        return number_format_double(value, text);
    }
    if (fabs(value) <= 0x1p62 && value == (double)(int64_t)value) {
        return print_integer((int64_t)value, text);
    }
    text[0] = '-';
    char *digits = text + (value < 0);
    int last; /* the power of ten of the last digit */
    const int count = (int)print_integer((int64_t)decimal_shortest(fabs(value), &last), digits);
    const int first = last + count - 1;
    /* The thresholds for an exponent are those of Redis. */
    if (last >= 0 && last < 8) {
        insert_repeated(digits + count, '0', last);
    } else if (last < 0 && (last > -7 || abs(first) < 4)) {
        insert_repeated(digits, '0', first < 0 ? -first : 0);
        insert_repeated(digits + (first < 0 ? 1 : first + 1), '.', 1);
    } else {
        insert_repeated(digits + 1, '.', count > 1);
        char *end = digits + strlen(digits);
        *end++ = 'e';
        *end++ = first < 0 ? '-' : '+';
        (void)print_integer(abs(first), end);
    }
    return strlen(text);
}

size_t number_format_rounded(double value, int digits, char text[DOUBLE_TEXT_SIZE_MAX])
{
    return print_double(value, "%.*g", digits, text, DOUBLE_TEXT_SIZE_MAX);
}

size_t number_format_fixed(double value, int digits, char text[FIXED_TEXT_SIZE_MAX])
{
    uint64_t scale = 1;
    for (int i = 0; i < digits; i++) {
        scale *= 10;
    }
    /* Integers print much faster, but `scaled` could round the wrong way near a tie. */
    const double scaled = value * (double)scale;
    if (digits == 0 || !(scaled > 0 && scaled < 1e12) ||
        fabs(scaled - (double)(uint64_t)scaled - 0.5) < 0.001) {
        return print_double(value, "%.*f", digits, text, FIXED_TEXT_SIZE_MAX);
    }
    const uint64_t units = (uint64_t)(2 * scaled + 1) / 2;
    return (size_t)snprintf(text, FIXED_TEXT_SIZE_MAX, "%" PRIu64 ".%0*" PRIu64, units / scale,
                            digits, units % scale);
}

const char *number_describe_size(uint64_t bytes, char text[SIZE_TEXT])
{
    const uint64_t tenths = bytes / (1024 * 1024 / 10);
    if (tenths < 100) {
        (void)snprintf(text, SIZE_TEXT, "%" PRIu64 ".%" PRIu64 " MiB", tenths / 10, tenths % 10);
    } else {
        (void)snprintf(text, SIZE_TEXT, "%" PRIu64 " MiB", tenths / 10);
    }
    return text;
}
