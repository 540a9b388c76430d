/* Reads any bytes as JSON text, and as a packed value. Text that is accepted can be printed, and
 * then gives the same packed bytes again. Both layouts print the same text. */
#include "base/assert.h"
#include "base/utf8.h"
#include "types/json/parser.h"
#include "types/json/printer.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void print(const uint8_t *value, struct buf *out)
{
    struct document none = {0};
    CHECK(print_json(&none, value, SIZE_MAX, out));
}

static void check_parsed(struct slice packed, size_t depth)
{
    struct buf text = {0};
    struct buf again = {0};
    CHECK(depth <= PACKED_DEPTH_MAX && packed_check(packed, depth) == packed.size);
    print(packed.data, &text);
    CHECK(utf8_is_valid(buf_slice(&text)));
    CHECK(parse_json(buf_slice(&text), &(struct parsing){0}, &again));
    CHECK(slice_equal(buf_slice(&again), packed));
    buf_done(&again);
    buf_done(&text);
}

static void check_compact(struct slice input, struct slice plain)
{
    struct buf compact = {0};
    struct buf texts[2] = {0};
    CHECK(parse_json(input, &(struct parsing){.is_compact = true}, &compact));
    CHECK(compact.size <= plain.size &&
          packed_check(buf_slice(&compact), PACKED_DEPTH_MAX) == compact.size);
    print(plain.data, &texts[0]);
    print(compact.data, &texts[1]);
    CHECK(slice_equal(buf_slice(&texts[0]), buf_slice(&texts[1])));
    buf_done(&texts[1]);
    buf_done(&texts[0]);
    buf_done(&compact);
}

/* With little memory, the parser either gives the same result or asks for more. */
static void check_limited(struct slice text, struct slice packed)
{
    struct parsing parsing = {.memory_max = 2 * text.size};
    struct buf out = {0};
    CHECK(parse_json(text, &parsing, &out) ? slice_equal(buf_slice(&out), packed)
                                           : parsing.memory_wanted > parsing.memory_max);
    buf_done(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct slice input = slice_of(data, size);
    struct parsing parsing = {0};
    struct buf out = {0};
    if (parse_json(input, &parsing, &out)) {
        check_parsed(buf_slice(&out), parsing.depth);
        check_compact(input, buf_slice(&out));
        check_limited(input, buf_slice(&out));
    } else {
        CHECK(parsing.error != NULL && parsing.error_at <= size);
        parsing_explain(&parsing, input, &out);
    }
    if (packed_check(input, PACKED_DEPTH_MAX) > 0) {
        print(data, &out);
    }
    buf_done(&out);
    return 0;
}
