#include "types/json/printer.h"

#include "base/amounts.h"
#include "base/decimal.h"
#include "base/number.h"
#include "base/pause.h"

#include <inttypes.h>

enum { CHUNK_SIZE = LIMIT(16 * 1024, 64) }; /* of a long string */

/* Returns false if the printer has stopped. */
static inline bool may_continue(struct printer *printer)
{
    if (printer->out->size >= printer->chunk_end && !printer->has_stopped) {
        printer->has_stopped = !printer->on_chunk(printer);
    }
    return !printer->has_stopped;
}

/* ---- scalars ---- */

static void put_escape(struct buf *out, uint8_t byte)
{
    static const char letters[] = {['\b'] = 'b', ['\f'] = 'f', ['\n'] = 'n', ['\r'] = 'r',
                                   ['\t'] = 't', ['"'] = '"',  ['\\'] = '\\'};
    static const char digits[] = "0123456789abcdef";
    if (letters[byte] != 0) {
        buf_append(out, (const char[]){'\\', letters[byte]}, 2);
    } else {
        buf_append(out, (const char[]){'\\', 'u', '0', '0', digits[byte / 16], digits[byte % 16]},
                   6);
    }
}

static void print_escaped(struct printer *printer, struct slice text)
{
    buf_put_u8(printer->out, '"');
    for (struct reader rest = reader_of(text); rest.left > 0 && may_continue(printer);) {
        const size_t size_max = least(rest.left, CHUNK_SIZE);
        size_t size = 0;
        while (size < size_max && !packed_needs_escape(rest.at[size])) {
            size++;
        }
        buf_append_slice(printer->out, reader_bytes(&rest, size));
        if (size < size_max) {
            put_escape(printer->out, reader_u8(&rest));
        }
    }
    buf_put_u8(printer->out, '"');
}

static inline void print_string(struct printer *printer, const uint8_t *string)
{
    const struct slice text = packed_content(string);
    if (*string == PACKED_STRING) {
        print_escaped(printer, text);
        return;
    }
    uint8_t *to = buf_extend(printer->out, text.size + 2);
    to[0] = '"';
    to[text.size + 1] = '"';
    memcpy(to + 1, text.data, text.size);
}

static inline void print_scalar(struct printer *printer, const uint8_t *value)
{
    struct buf *out = printer->out;
    switch (packed_type(value)) {
    case IS_NULL:
        buf_append(out, "null", 4);
        break;
    case IS_BOOLEAN:
        buf_append_slice(out, *value == PACKED_TRUE ? slice_of("true", 4) : slice_of("false", 5));
        break;
    case IS_INTEGER:
        if (*value == PACKED_U64) {
            buf_print(out, "%" PRIu64, (uint64_t)packed_integer_of(value));
        } else {
            number_format((int64_t)packed_integer_of(value), out);
        }
        break;
    case IS_DOUBLE:
        out->size +=
            decimal_format(packed_double_of(value), buf_reserve(out, DECIMAL_TEXT_SIZE_MAX));
        break;
    default:
        print_string(printer, value);
    }
}

/* ---- containers ---- */

static void print_line_break(struct printer *printer)
{
    const struct text_layout *layout = &printer->layout;
    if (may_continue(printer)) {
        buf_append_slice(printer->out, layout->newline);
    }
    for (size_t i = 0; i < printer->depth && layout->indent.size > 0 && may_continue(printer);
         i++) {
        buf_append_slice(printer->out, layout->indent);
    }
}

static inline bool has_line_breaks(const struct printer *printer)
{
    return (printer->layout.newline.size | printer->layout.indent.size) != 0;
}

static inline void print_colon(struct printer *printer)
{
    buf_put_u8(printer->out, ':');
    buf_append_slice(printer->out, printer->layout.space);
}

void print_open(struct printer *printer, enum packed_type type)
{
    buf_put_u8(printer->out, type == IS_ARRAY ? '[' : '{');
    printer->depth++;
}

void print_before_child(struct printer *printer, uint64_t count)
{
    if (count > 0) {
        buf_put_u8(printer->out, ',');
    }
    if (has_line_breaks(printer)) {
        print_line_break(printer);
    }
}

void print_name(struct printer *printer, struct slice name)
{
    print_escaped(printer, name);
    print_colon(printer);
}

void print_close(struct printer *printer, enum packed_type type, uint64_t count)
{
    printer->depth--;
    if (count > 0 && has_line_breaks(printer)) {
        print_line_break(printer);
    }
    buf_put_u8(printer->out, type == IS_ARRAY ? ']' : '}');
}

static void print_container(struct printer *printer, const uint8_t *container);

/* `at` is the name of a member, or the element of an array. Returns the end of the value. */
static inline const uint8_t *print_child(struct printer *printer, enum packed_type type,
                                         const uint8_t *at, uint64_t count)
{
    print_before_child(printer, count);
    if (type == IS_OBJECT) {
        print_string(printer, at);
        print_colon(printer);
        at += packed_size(at);
    }
    if (packed_is_container(at)) {
        print_container(printer, at);
    } else {
        print_scalar(printer, at);
    }
    return at + packed_size(at);
}

static __attribute__((noinline)) uint64_t print_large_children(struct printer *printer,
                                                               const uint8_t *large)
{
    struct children children;
    uint64_t count = 0;
    children_begin(&children, printer->document, large, 0);
    for (struct child child; may_continue(printer) && children_next(&children, &child); count++) {
        (void)print_child(printer, packed_type(large),
                          child.name != NULL ? child.name : child.value, count);
    }
    return count;
}

/* The recursion ends at PACKED_DEPTH_MAX. */
static void print_container(struct printer *printer, const uint8_t *container)
{
    const enum packed_type type = packed_type(container);
    uint64_t count = 0;
    print_open(printer, type);
    if (packed_is_large(container)) {
        count = print_large_children(printer, container);
    } else {
        const struct slice content = packed_content(container);
        const uint8_t *end = content.data + content.size;
        for (const uint8_t *at = content.data; at != end && may_continue(printer); count++) {
            at = print_child(printer, type, at, count);
        }
    }
    print_close(printer, type, count);
}

void print_value(struct printer *printer, const uint8_t *value)
{
    if (packed_is_container(value)) {
        print_container(printer, value);
    } else {
        print_scalar(printer, value);
    }
    (void)may_continue(printer);
}

/* ---- a whole value ---- */

struct whole_printer {
    struct printer printer;
    size_t size_max; /* of the buffer; 0: it is emptied after each chunk */
    uint64_t dropped;
};

static bool on_chunk(struct printer *printer)
{
    struct whole_printer *whole = CONTAINER_OF(printer, struct whole_printer, printer);
    pause_point(2 * CHUNK_SIZE);
    if (whole->size_max == 0) {
        whole->dropped += printer->out->size;
        buf_clear(printer->out);
    }
    printer->chunk_end = printer->out->size + CHUNK_SIZE;
    return printer->out->size <= whole->size_max;
}

static bool on_chunk_unless_cancelled(struct printer *printer)
{
    return on_chunk(printer) && !pausing.is_cancelled;
}

static bool print_whole(struct document *document, const uint8_t *value, size_t size_max,
                        bool (*on_each_chunk)(struct printer *printer), struct buf *out)
{
    struct whole_printer whole = {
        .printer = {.document = document,
                    .out = out,
                    .on_chunk = on_each_chunk,
                    .chunk_end = out->size + least(size_max, CHUNK_SIZE)},
        .size_max = out->size + least(size_max, SIZE_MAX - out->size),
    };
    print_value(&whole.printer, value);
    return whole.dropped == 0 && out->size <= whole.size_max;
}

bool print_json(struct document *document, const uint8_t *value, size_t size_max, struct buf *out)
{
    return print_whole(document, value, size_max, on_chunk, out);
}

void print_json_unless_cancelled(struct document *document, const uint8_t *value, struct buf *out)
{
    (void)print_whole(document, value, SIZE_MAX, on_chunk_unless_cancelled, out);
}

uint64_t printed_size(struct document *document, const uint8_t *value)
{
    struct buf rest = {0};
    struct whole_printer whole = {
        .printer = {.document = document, .out = &rest, .on_chunk = on_chunk_unless_cancelled}};
    print_value(&whole.printer, value);
    whole.dropped += rest.size;
    buf_done(&rest);
    return whole.dropped;
}
