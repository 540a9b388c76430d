#include "wire/http/http_response.h"

#include "base/number.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { LINE_SIZE_MAX = 64 * 1024 };

static enum http_response_state read_status(struct http_response *response, const char *line)
{
    uint64_t status = 0;
    const bool is_valid = strlen(line) >= strlen("HTTP/1.1 200") &&
                          strncmp(line, "HTTP/1.", strlen("HTTP/1.")) == 0 &&
                          number_parse_digits(slice_of(line + strlen("HTTP/1.1 "), 3), &status);
    response->status = (unsigned)status;
    response->size = UINT64_MAX;
    return is_valid ? RESPONSE_HEADERS : RESPONSE_MALFORMED;
}

/* Returns the value if the line is a header with this name, else NULL. */
static const char *value_of(const char *line, const char *name)
{
    const size_t size = strlen(name);
    return strncasecmp(line, name, size) == 0 && line[size] == ':'
               ? line + size + 1 + strspn(line + size + 1, " \t")
               : NULL;
}

static void copy_value(const char *line, const char *name, char *text, size_t size)
{
    const char *value = value_of(line, name);
    if (value != NULL) {
        (void)snprintf(text, size, "%s", value);
    }
}

/* Reads "bytes FIRST-LAST/TOTAL", and ignores any other form. */
static void read_range(struct http_response *response, const char *value)
{
    if (value == NULL || strncasecmp(value, "bytes ", strlen("bytes ")) != 0) {
        return;
    }
    const char *first = value + strlen("bytes ");
    const char *slash = strchr(first, '/');
    if (slash == NULL ||
        !number_parse_digits(slice_of(first, strcspn(first, "-")), &response->range_start) ||
        !number_parse_digits(slice_of_string(slash + 1), &response->range_total)) {
        response->range_total = 0;
    }
}

static enum http_response_state read_header(struct http_response *response, const char *line)
{
    const char *size = value_of(line, "content-length");
    const char *encoding = value_of(line, "transfer-encoding");
    const char *marker = value_of(line, "x-amz-delete-marker");
    read_range(response, value_of(line, "content-range"));
    copy_value(line, "etag", response->etag, sizeof response->etag);
    copy_value(line, "x-amz-bucket-region", response->region, sizeof response->region);
    copy_value(line, "retry-after", response->retry_after, sizeof response->retry_after);
    copy_value(line, "date", response->date, sizeof response->date);
    if (encoding != NULL) {
        response->is_chunked = strcasecmp(encoding, "chunked") == 0;
    } else if (marker != NULL) {
        response->is_delete_marker = strcasecmp(marker, "true") == 0;
    }
    return size == NULL || number_parse_digits(slice_of_string(size), &response->size)
               ? RESPONSE_HEADERS
               : RESPONSE_MALFORMED;
}

static enum http_response_state end_headers(struct http_response *response)
{
    if (response->status < 200) {
        return RESPONSE_STATUS; /* The final response follows. */
    }
    if (response->status == 204 || response->is_for_connect) {
        return RESPONSE_COMPLETE;
    }
    if (response->is_chunked) {
        return RESPONSE_CHUNK_SIZE;
    }
    response->left = response->size;
    return response->size == 0 ? RESPONSE_COMPLETE : RESPONSE_BODY;
}

static enum http_response_state read_chunk_size(struct http_response *response, const char *line)
{
    const size_t digits = strspn(line, "0123456789abcdefABCDEF");
    if (digits == 0 || digits > 16) {
        return RESPONSE_MALFORMED;
    }
    response->left = strtoull(line, NULL, 16);
    return response->left == 0 ? RESPONSE_COMPLETE : RESPONSE_CHUNK;
}

static enum http_response_state read_line(struct http_response *response, const char *line)
{
    switch (response->state) {
    case RESPONSE_STATUS:
        return read_status(response, line);
    case RESPONSE_HEADERS:
        return line[0] == '\0' ? end_headers(response) : read_header(response, line);
    case RESPONSE_CHUNK_SIZE:
        return read_chunk_size(response, line);
    default:
        return line[0] == '\0' ? RESPONSE_CHUNK_SIZE : RESPONSE_MALFORMED;
    }
}

static void take_byte(struct http_response *response, uint8_t byte)
{
    struct buf *line = &response->line;
    if (byte != '\n') {
        buf_put_u8(line, byte);
        response->state = line->size > LINE_SIZE_MAX ? RESPONSE_MALFORMED : response->state;
        return;
    }
    while (line->size > 0 && line->data[line->size - 1] <= ' ') {
        line->size--;
    }
    buf_put_u8(line, 0);
    response->state = read_line(response, (const char *)line->data);
    buf_clear(line);
}

struct slice http_response_next(struct http_response *response, struct reader *bytes)
{
    while (bytes->left > 0 && response->state < RESPONSE_COMPLETE) {
        if (response->state != RESPONSE_BODY && response->state != RESPONSE_CHUNK) {
            take_byte(response, reader_u8(bytes));
            continue;
        }
        const size_t size = response->left < bytes->left ? (size_t)response->left : bytes->left;
        response->left -= size;
        if (response->left == 0) {
            response->state = response->is_chunked ? RESPONSE_CHUNK_END : RESPONSE_COMPLETE;
        }
        return reader_bytes(bytes, size);
    }
    return slice_of(NULL, 0);
}

void http_response_close(struct http_response *response)
{
    if (response->state == RESPONSE_BODY && response->size == UINT64_MAX) {
        response->state = RESPONSE_COMPLETE;
    }
}

static time_t parse_date(const char *text, time_t otherwise)
{
    struct tm parts = {0};
    return strptime(text, "%a, %d %b %Y %H:%M:%S GMT", &parts) == NULL ? otherwise : timegm(&parts);
}

uint64_t http_response_retry_after_s(const struct http_response *response, time_t now)
{
    uint64_t seconds;
    if (number_parse_digits(slice_of_string(response->retry_after), &seconds)) {
        return seconds;
    }
    const time_t sent = parse_date(response->date, now);
    const time_t due = parse_date(response->retry_after, sent);
    return due > sent ? (uint64_t)(due - sent) : 0;
}

void http_response_done(struct http_response *response)
{
    buf_done(&response->line);
}
