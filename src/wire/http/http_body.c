#include "wire/http/http_body.h"

#include "base/number.h"

enum { LINE_SIZE_MAX = 4096, SIZE_DIGITS_MAX = 15 };

struct http_body http_body_of(const struct http_request *request)
{
    if (request->body_size == UINT64_MAX) {
        return (struct http_body){
            .state = request->is_chunked ? HTTP_BODY_CHUNK_SIZE : HTTP_BODY_MALFORMED,
            .is_chunked = true,
        };
    }
    return (struct http_body){.state = request->body_size > 0 ? HTTP_BODY_BYTES : HTTP_BODY_ENDED,
                              .left = request->body_size};
}

/* Hexadecimal digits, and perhaps extensions, which are ignored. */
static enum http_body_state take_size(struct http_body *body, struct slice line)
{
    size_t at = 0;
    for (; at < line.size && at < SIZE_DIGITS_MAX && number_hex_digit(line.data[at]) >= 0; at++) {
        body->left = body->left << 4 | (uint64_t)number_hex_digit(line.data[at]);
    }
    if (at == 0 || (at < line.size && line.data[at] != ';' && line.data[at] != ' ')) {
        return HTTP_BODY_MALFORMED;
    }
    return body->left > 0 ? HTTP_BODY_BYTES : HTTP_BODY_TRAILERS;
}

static enum http_body_state take_line(struct http_body *body, struct slice line)
{
    line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
    if (body->state == HTTP_BODY_CHUNK_SIZE) {
        return take_size(body, line);
    }
    if (body->state == HTTP_BODY_CHUNK_END) {
        return line.size == 0 ? HTTP_BODY_CHUNK_SIZE : HTTP_BODY_MALFORMED;
    }
    return line.size == 0 ? HTTP_BODY_ENDED : HTTP_BODY_TRAILERS;
}

size_t http_body_take(struct http_body *body, struct slice bytes, struct buf *out)
{
    size_t at = 0;
    while (at < bytes.size && body->state != HTTP_BODY_ENDED &&
           body->state != HTTP_BODY_MALFORMED) {
        const uint8_t *next = bytes.data + at;
        const size_t there = bytes.size - at;
        if (body->state == HTTP_BODY_BYTES) {
            const size_t size = body->left < there ? (size_t)body->left : there;
            if (out != NULL) {
                buf_append(out, next, size);
            }
            at += size;
            body->left -= size;
            if (body->left == 0) {
                body->state = body->is_chunked ? HTTP_BODY_CHUNK_END : HTTP_BODY_ENDED;
            }
            continue;
        }
        const uint8_t *end = memchr(next, '\n', there < LINE_SIZE_MAX ? there : LINE_SIZE_MAX);
        if (end == NULL) {
            body->state = there < LINE_SIZE_MAX ? body->state : HTTP_BODY_MALFORMED;
            break;
        }
        body->state = take_line(body, slice_of(next, (size_t)(end - next)));
        at += (size_t)(end - next) + 1;
    }
    return at;
}
