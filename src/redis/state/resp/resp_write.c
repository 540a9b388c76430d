/*
 * Appends replies in Redis's protocol, RESP, version 2 or 3.
 */
#include "redis/state/resp/resp_write.h"

#include "base/extended.h"
#include "base/number.h"

#include <stdarg.h>

static void put_string(struct buf *out, const char *string)
{
    buf_append(out, string, strlen(string));
}

/* Appends a type, a number, CR and LF. Most values are that, or start with it. */
static void put_number(struct buf *out, char type, int64_t number)
{
    char text[1 + INTEGER_TEXT_SIZE_MAX + 2];
    char *at = text + sizeof text;
    *--at = '\n';
    *--at = '\r';
    at = number_write_before(at, number);
    *--at = type;
    buf_append(out, at, (size_t)(text + sizeof text - at));
}

/* Ends the line that started at `from`. CR and LF within it become spaces. */
static void end_line(struct buf *out, size_t from)
{
    for (size_t i = from; i < out->size; i++) {
        if (out->data[i] == '\r' || out->data[i] == '\n') {
            out->data[i] = ' ';
        }
    }
    put_string(out, "\r\n");
}

void resp_status(const struct resp_writer *writer, const char *text)
{
    resp_status_of(writer, slice_of_string(text));
}

void resp_status_of(const struct resp_writer *writer, struct slice text)
{
    buf_put_u8(writer->out, '+');
    size_t from = writer->out->size;
    buf_append_slice(writer->out, text);
    end_line(writer->out, from);
}

size_t resp_error_size(struct slice text)
{
    size_t size = text.size;
    while (size > 0 && (text.data[size - 1] == '\r' || text.data[size - 1] == '\n')) {
        size--;
    }
    return size;
}

void resp_error(const struct resp_writer *writer, const char *format, ...)
{
    struct buf *out = writer->out;
    buf_put_u8(out, '-');
    size_t from = out->size;
    va_list arguments;
    va_start(arguments, format);
    buf_vprint(out, format, arguments);
    va_end(arguments);
    out->size = from + resp_error_size(slice_of(out->data + from, out->size - from));
    end_line(out, from);
}

void resp_integer(const struct resp_writer *writer, int64_t value)
{
    put_number(writer->out, ':', value);
}

static void put_double_text(const struct resp_writer *writer, struct slice text)
{
    if (writer->version < 3) {
        resp_bulk(writer, text);
    } else {
        buf_put_u8(writer->out, ',');
        buf_append_slice(writer->out, text);
        put_string(writer->out, "\r\n");
    }
}

void resp_double(const struct resp_writer *writer, double value)
{
    char text[DOUBLE_TEXT_SIZE_MAX];
    put_double_text(writer,
                    slice_of(text, number_format_for_redis(value, writer->is_redis_8, text)));
}

void resp_coordinate(const struct resp_writer *writer, double value)
{
    if (writer->is_redis_8) {
        resp_double(writer, value);
        return;
    }
    struct buf text = {0};
    (void)extended_format(extended_of_double(value), &text);
    put_double_text(writer, buf_slice(&text));
    buf_done(&text);
}

void resp_bulk(const struct resp_writer *writer, struct slice bytes)
{
    put_number(writer->out, '$', (int64_t)bytes.size);
    buf_append_slice(writer->out, bytes);
    put_string(writer->out, "\r\n");
}

void resp_bulk_string(const struct resp_writer *writer, const char *string)
{
    resp_bulk(writer, slice_of_string(string));
}

void resp_verbatim(const struct resp_writer *writer, struct slice text)
{
    resp_verbatim_of(writer, "txt", text);
}

void resp_verbatim_of(const struct resp_writer *writer, const char *format, struct slice text)
{
    if (writer->version < 3) {
        resp_bulk(writer, text);
        return;
    }
    put_number(writer->out, '=', (int64_t)text.size + 4);
    for (size_t i = 0; i < 3; i++) {
        buf_put_u8(writer->out, *format == '\0' ? ' ' : (uint8_t)*format);
        format += *format != '\0';
    }
    buf_put_u8(writer->out, ':');
    buf_append_slice(writer->out, text);
    put_string(writer->out, "\r\n");
}

void resp_big_number(const struct resp_writer *writer, struct slice digits)
{
    if (writer->version < 3) {
        put_number(writer->out, '$', (int64_t)digits.size);
    } else {
        buf_put_u8(writer->out, '(');
    }
    const size_t from = writer->out->size;
    buf_append_slice(writer->out, digits);
    end_line(writer->out, from);
}

void resp_boolean(const struct resp_writer *writer, bool value)
{
    if (writer->version < 3) {
        resp_integer(writer, value);
    } else {
        put_string(writer->out, value ? "#t\r\n" : "#f\r\n");
    }
}

void resp_null(const struct resp_writer *writer)
{
    put_string(writer->out, writer->version < 3 ? "$-1\r\n" : "_\r\n");
}

void resp_null_array(const struct resp_writer *writer)
{
    put_string(writer->out, writer->version < 3 ? "*-1\r\n" : "_\r\n");
}

void resp_array(const struct resp_writer *writer, size_t count)
{
    put_number(writer->out, '*', (int64_t)count);
}

void resp_map(const struct resp_writer *writer, size_t count)
{
    bool is_flat = writer->version < 3;
    put_number(writer->out, is_flat ? '*' : '%', (int64_t)(is_flat ? 2 * count : count));
}

void resp_set(const struct resp_writer *writer, size_t count)
{
    put_number(writer->out, writer->version < 3 ? '*' : '~', (int64_t)count);
}

void resp_push(const struct resp_writer *writer, size_t count)
{
    put_number(writer->out, writer->version < 3 ? '*' : '>', (int64_t)count);
}

void resp_field(const struct resp_writer *writer, const char *name, struct slice bytes)
{
    resp_bulk_string(writer, name);
    resp_bulk(writer, bytes);
}

void resp_field_string(const struct resp_writer *writer, const char *name, const char *string)
{
    resp_field(writer, name, slice_of_string(string));
}

void resp_field_integer(const struct resp_writer *writer, const char *name, int64_t value)
{
    resp_bulk_string(writer, name);
    resp_integer(writer, value);
}
