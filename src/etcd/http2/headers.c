#include "etcd/http2/headers.h"

enum { HEADER_COST = 32 }; /* what each header counts besides its bytes (RFC 9113, 6.5.2) */

#define NAME(text) {(const uint8_t *)(text), sizeof(text) - 1}

static const struct slice names[HTTP2_HEADERS] = {
    [HEADER_METHOD] = NAME(":method"),
    [HEADER_PATH] = NAME(":path"),
    [HEADER_AUTHORITY] = NAME(":authority"),
    [HEADER_CONTENT_TYPE] = NAME("content-type"),
    [HEADER_GRPC_TIMEOUT] = NAME("grpc-timeout"),
    [HEADER_GRPC_ENCODING] = NAME("grpc-encoding"),
    [HEADER_TOKEN] = NAME("token"),
    [HEADER_HAS_LEADER] = NAME("hasleader"),
    [HEADER_AUTHORIZATION] = NAME("authorization"),
    [HEADER_CONTENT_LENGTH] = NAME("content-length"),
    [HEADER_HOST] = NAME("host"),
    [HEADER_ORIGIN] = NAME("origin"),
    [HEADER_GATEWAY_TOKEN] = NAME("grpc-metadata-token"),
    [HEADER_GATEWAY_AUTHORIZATION] = NAME("grpc-metadata-authorization"),
    [HEADER_GATEWAY_HAS_LEADER] = NAME("grpc-metadata-hasleader"),
};

void http2_headers_clear(struct http2_headers *headers)
{
    buf_clear(&headers->bytes);
    *headers = (struct http2_headers){.bytes = headers->bytes};
}

void http2_headers_add(struct http2_headers *headers, struct slice name, struct slice value)
{
    headers->size += name.size + value.size + HEADER_COST;
    for (size_t i = 0; i < HTTP2_HEADERS && headers->size <= HTTP2_HEADERS_SIZE_MAX; i++) {
        if (slice_equal(name, names[i])) {
            headers->values[i].at = (uint16_t)headers->bytes.size;
            headers->values[i].size = (uint16_t)value.size;
            headers->values[i].is_present = true;
            buf_append_slice(&headers->bytes, value);
            return;
        }
    }
}

struct slice http2_header(const struct http2_headers *headers, enum http2_header header)
{
    const size_t size = headers->values[header].size;
    return size == 0 ? slice_of_string("")
                     : slice_of(headers->bytes.data + headers->values[header].at, size);
}

bool http2_header_is(const struct http2_headers *headers, enum http2_header header,
                     const char *text)
{
    return slice_equal(http2_header(headers, header), slice_of_string(text));
}

struct slice http2_either_header(const struct http2_headers *headers, enum http2_header first,
                                 enum http2_header second)
{
    return http2_header(headers, headers->values[first].size > 0 ? first : second);
}
