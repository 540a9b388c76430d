/* Reads any bytes as a document in CBOR. What is accepted becomes valid JSON, and respects the
 * limit on its size. */
#include "base/assert.h"
#include "types/json/cbor.h"
#include "types/json/parser.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct slice cbor = slice_of(data, size);
    struct buf text = {0};
    struct buf other = {0};
    if (cbor_to_json(cbor, SIZE_MAX, &text)) {
        CHECK(!cbor_to_json(cbor, text.size - 1, &other) && other.size == 0);
        CHECK(cbor_to_json(cbor, text.size, &other));
        CHECK(slice_equal(buf_slice(&other), buf_slice(&text)));
        CHECK(parse_json(buf_slice(&text), &(struct parsing){0}, &other));
    } else {
        CHECK(text.size == 0);
    }
    buf_done(&other);
    buf_done(&text);
    return 0;
}
