/* Conversions follow Redis, which shows fractions with 12 significant digits. */
#include "search/state/aggregate/datum.h"

#include "base/amounts.h"
#include "base/double_bits.h"
#include "base/pause.h"

#include <math.h>

enum { HAS_SHOWN = 0x80, COPIED_SIZE_MAX = 256 * 1024 };

bool datum_is_true(const struct datum *datum)
{
    return datum->kind == DATUM_NUMBER ? datum->number != 0 : datum->bytes.size > 0;
}

bool datum_to_number(const struct datum *datum, double *ret_number)
{
    if (datum->kind == DATUM_NUMBER) {
        *ret_number = datum->number;
        return true;
    }
    return datum->kind == DATUM_STRING && number_parse_double(datum->bytes, ret_number);
}

struct datum datum_parsed(struct slice text, double nearest)
{
    struct datum datum = datum_exact(exact_of_text(text, nearest));
    datum.shown = datum.rest == REST_UNKNOWN ? text : datum.shown;
    return datum;
}

bool datum_make_number(struct datum *datum)
{
    double nearest;
    if (datum->kind == DATUM_STRING && number_parse_double(datum->bytes, &nearest)) {
        *datum = datum_parsed(datum->bytes, nearest);
    }
    return datum->kind == DATUM_NUMBER;
}

struct slice datum_text(const struct datum *datum, char room[DOUBLE_TEXT_SIZE_MAX])
{
    if (datum->kind != DATUM_NUMBER) {
        return datum->kind == DATUM_STRING ? datum->bytes : slice_of_string("");
    }
    if (isnan(datum->number)) {
        return slice_of_string("nan");
    }
    const struct slice digits = datum->rest == REST_UNKNOWN
                                    ? datum->shown
                                    : exact_integer_text(exact_of_datum(datum), room);
    return digits.size > 0
               ? digits
               : slice_of(room, number_format_rounded(datum->number, DATUM_SHOWN_DIGITS, room));
}

static struct datum first_element(const struct datum *list)
{
    struct reader elements = reader_of(list->bytes);
    return elements.left == 0 ? datum_null() : datum_decode(&elements);
}

static int compare_scalars(const struct datum *a, const struct datum *b)
{
    if (a->kind != b->kind) {
        return a->kind < b->kind ? -1 : 1;
    }
    if (a->kind != DATUM_NUMBER) {
        return slice_compare(a->bytes, b->bytes);
    }
    if (isnan(a->number) || isnan(b->number)) {
        return (isnan(a->number) != 0) - (isnan(b->number) != 0);
    }
    return exact_compare(exact_of_datum(a), exact_of_datum(b));
}

int datum_compare(const struct datum *a, const struct datum *b)
{
    if (a->kind == DATUM_LIST && b->kind == DATUM_LIST) {
        const struct datum first_of_a = first_element(a);
        const struct datum first_of_b = first_element(b);
        return compare_scalars(&first_of_a, &first_of_b);
    }
    return compare_scalars(a, b);
}

static inline struct slice encoded_shown(const struct datum *datum, char room[DOUBLE_TEXT_SIZE_MAX])
{
    return datum->rest != 0 && datum->shown.size == 0 ? datum_text(datum, room) : datum->shown;
}

/* In dialect 3, `shown` is an array that begins with the number. */
static void decode_rest(struct datum *datum)
{
    struct slice text = datum->shown;
    const bool is_array = text.data[0] == '[';
    if (is_array) {
        const uint8_t *comma = memchr(text.data, ',', text.size);
        const uint8_t *end = comma != NULL ? comma : slice_end(text) - 1;
        text = slice_of(text.data + 1, minus((size_t)(end - text.data), 1));
    }
    /* Another server may have sent a text that does not fit the number. */
    const struct exact_number number = exact_of_text(text, datum->number);
    datum->rest = number.nearest == datum->number ? number.rest : 0;
}

size_t datum_encoded_size(const struct datum *datum)
{
    char room[DOUBLE_TEXT_SIZE_MAX];
    const size_t shown_size = encoded_shown(datum, room).size;
    const size_t value_size = datum->kind == DATUM_NUMBER ? sizeof(double)
                              : datum_has_value(datum)    ? sizeof(uint32_t) + datum->bytes.size
                                                          : 0;
    return 1 + value_size + (shown_size > 0 ? sizeof(uint32_t) + shown_size : 0);
}

uint8_t *datum_copy_bytes(uint8_t *out, struct slice bytes)
{
    for (size_t at = 0; at < bytes.size; at += COPIED_SIZE_MAX) {
        const size_t size = least(bytes.size - at, COPIED_SIZE_MAX);
        memcpy(out + at, bytes.data + at, size);
        pause_point(size / PAUSE_COPIED_BYTES);
    }
    return out + bytes.size;
}

static uint8_t *encode_bytes(struct slice bytes, uint8_t *out)
{
    CHECK(bytes.size <= UINT32_MAX);
    put_u32(out, (uint32_t)bytes.size);
    return datum_copy_bytes(out + sizeof(uint32_t), bytes);
}

uint8_t *datum_encode(const struct datum *datum, uint8_t *out)
{
    char room[DOUBLE_TEXT_SIZE_MAX];
    const struct slice shown = encoded_shown(datum, room);
    *out++ = (uint8_t)(datum->kind | (shown.size > 0 ? HAS_SHOWN : 0));
    if (datum->kind == DATUM_NUMBER) {
        /* Adding 0 turns -0 into 0. */
        const double number = isnan(datum->number) ? (double)NAN : datum->number + 0.0;
        const uint64_t bits = double_to_bits(number);
        put_u64(out, bits);
        out += sizeof bits;
    } else if (datum_has_value(datum)) {
        out = encode_bytes(datum->bytes, out);
    }
    return shown.size > 0 ? encode_bytes(shown, out) : out;
}

static inline struct datum decode(struct reader *reader)
{
    const uint8_t tag = reader_u8(reader);
    struct datum datum = {.kind = (enum datum_kind)(tag & ~HAS_SHOWN)};
    if (datum.kind == DATUM_NUMBER) {
        datum.number = double_from_bits(reader_u64(reader));
    } else if (datum_has_value(&datum)) {
        datum.bytes = reader_sized(reader);
    }
    if ((tag & HAS_SHOWN) != 0) {
        datum.shown = reader_sized(reader);
        if (datum.shown.size > 0 && double_is_large(datum.number)) {
            decode_rest(&datum);
        }
    }
    return datum;
}

struct datum datum_decode(struct reader *reader)
{
    const struct datum datum = decode(reader);
    CHECK(!reader->failed);
    return datum;
}

bool datum_read(struct reader *reader, struct datum *ret_datum)
{
    *ret_datum = decode(reader);
    bool is_valid = !reader->failed && ret_datum->kind <= DATUM_LIST;
    struct reader elements = reader_of(ret_datum->bytes);
    while (is_valid && ret_datum->kind == DATUM_LIST && elements.left > 0) {
        is_valid = decode(&elements).kind < DATUM_LIST && !elements.failed;
        pause_point(PAUSE_COMPARE);
    }
    return is_valid;
}
