/* Decodes any bytes as the replies of a Redis server: whole, and converted as they arrive. */
#include "redis/state/resp/resp_client.h"
#include "store/encoding/reply_value.h"
#include "tools/connection/redis_result.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A value is incomplete without its last byte, and has the elements that it announces. */
static void decode(struct slice bytes)
{
    struct response value;
    for (struct slice begin = bytes; response_decode(&bytes, &value) == 0; begin = bytes) {
        struct slice cut = slice_of(begin.data, begin.size - bytes.size - 1);
        struct response unused;
        const int err = response_decode(&cut, &unused);
        CHECK(err == KV_ERR_INCOMPLETE);
        (void)response_field(value, "link");
        (void)response_info_number(value.text, "offset");
        uint64_t count = 0;
        while (response_next(&value).type != 0) {
            count++;
        }
        CHECK(count == response_count_elements(&value));
    }
}

static int convert(struct slice bytes, size_t chunk_size, struct buf *result)
{
    struct buf in = {0};
    uint64_t missing = 1;
    int status = KV_ERR_INCOMPLETE;
    for (size_t at = 0; at < bytes.size && status == KV_ERR_INCOMPLETE; at += chunk_size) {
        buf_append(&in, bytes.data + at, chunk_size);
        status = redis_result_convert(&in, &missing, result);
    }
    buf_done(&in);
    return status;
}

/* The result is valid, and the same in one chunk and byte by byte. */
static void convert_both_ways(struct slice bytes)
{
    struct buf whole = {0};
    struct buf chunked = {0};
    const int status = convert(bytes, bytes.size, &whole);
    const int chunked_status = convert(bytes, 1, &chunked);
    CHECK(chunked_status == status && slice_equal(buf_slice(&whole), buf_slice(&chunked)));
    for (struct reader values = reader_of(buf_slice(&whole)); values.left > 0;) {
        struct reply_value value;
        const bool is_valid = reply_value_next(&values, &value);
        CHECK(is_valid);
    }
    buf_done(&whole);
    buf_done(&chunked);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    decode(slice_of(data, size));
    convert_both_ways(slice_of(data, size));
    return 0;
}
