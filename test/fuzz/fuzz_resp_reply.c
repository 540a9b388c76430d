/* A server's reply in RESP3 converts to the same result in one chunk and byte by byte. */
#include "client/links/resp_reply.h"
#include "commands/reply_value.h"
#include "kvapp/err.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int convert(struct slice bytes, size_t chunk_size, struct buf *result)
{
    struct buf in = {0};
    uint64_t missing = 1;
    int status = KV_ERR_INCOMPLETE;
    for (size_t at = 0; at < bytes.size && status == KV_ERR_INCOMPLETE; at += chunk_size) {
        buf_append(&in, bytes.data + at, chunk_size);
        status = resp_reply_convert(&in, &missing, result);
    }
    buf_done(&in);
    return status;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf whole = {0};
    struct buf chunked = {0};
    const int status = convert(slice_of(data, size), size, &whole);
    CHECK(convert(slice_of(data, size), 1, &chunked) == status);
    CHECK(slice_equal(buf_slice(&whole), buf_slice(&chunked)));
    for (struct reader values = reader_of(buf_slice(&whole)); values.left > 0;) {
        struct reply_value value;
        CHECK(reply_value_next(&values, &value));
    }
    buf_done(&whole);
    buf_done(&chunked);
    return 0;
}
