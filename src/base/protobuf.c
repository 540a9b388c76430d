#include "base/protobuf.h"

enum wire_type { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2, WIRE_FIXED32 = 5 };

enum { FIELD_NUMBER_MAX = (1 << 29) - 1 };

/* ---- reading ---- */

uint64_t protobuf_read_varint(struct reader *reader)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        const uint8_t byte = reader_u8(reader);
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            return reader->failed ? 0 : value;
        }
    }
    reader->failed = true;
    return 0;
}

bool protobuf_next(struct reader *message, struct protobuf_field *ret_field)
{
    while (message->left > 0 && !message->failed) {
        const uint64_t tag = protobuf_read_varint(message);
        const uint64_t number = tag >> 3;
        const uint64_t type = tag & 7;
        if (type == WIRE_FIXED64 || type == WIRE_FIXED32) {
            (void)reader_bytes(message, type == WIRE_FIXED64 ? 8 : 4);
            continue;
        }
        if (number == 0 || number > FIELD_NUMBER_MAX ||
            (type != WIRE_VARINT && type != WIRE_BYTES)) {
            message->failed = true;
            return false;
        }
        const bool is_bytes = type == WIRE_BYTES;
        const uint64_t value = protobuf_read_varint(message);
        const struct slice bytes = reader_bytes(message, is_bytes ? value : 0);
        if (!message->failed) {
            *ret_field = (struct protobuf_field){
                .number = (uint32_t)number,
                .is_bytes = is_bytes,
                .value = is_bytes ? 0 : value,
                .bytes = bytes,
            };
            return true;
        }
    }
    return false;
}

bool protobuf_is_message(struct slice message)
{
    struct reader reader = reader_of(message);
    for (struct protobuf_field field; protobuf_next(&reader, &field);) {
    }
    return !reader.failed;
}

static struct protobuf_field find_last(struct slice message, uint32_t number)
{
    struct protobuf_field last = {0};
    struct reader reader = reader_of(message);
    for (struct protobuf_field field; protobuf_next(&reader, &field);) {
        if (field.number == number) {
            last = field;
        }
    }
    return last;
}

uint64_t protobuf_number(struct slice message, uint32_t number)
{
    return find_last(message, number).value;
}

struct slice protobuf_bytes(struct slice message, uint32_t number)
{
    return find_last(message, number).bytes;
}

/* ---- writing ---- */

static void write_varint(uint8_t *at, uint64_t value)
{
    for (; value >= 0x80; value >>= 7) {
        *at++ = (uint8_t)(value | 0x80);
    }
    *at = (uint8_t)value;
}

void protobuf_put_varint(struct buf *out, uint64_t value)
{
    write_varint(buf_extend(out, protobuf_varint_size(value)), value);
}

void protobuf_put_number(struct buf *out, uint32_t number, uint64_t value)
{
    if (value != 0) {
        protobuf_put_varint(out, number << 3 | WIRE_VARINT);
        protobuf_put_varint(out, value);
    }
}

void protobuf_put_head(struct buf *out, uint32_t number, size_t size)
{
    protobuf_put_varint(out, number << 3 | WIRE_BYTES);
    protobuf_put_varint(out, size);
}

void protobuf_put_message(struct buf *out, uint32_t number, struct slice message)
{
    protobuf_put_head(out, number, message.size);
    buf_append_slice(out, message);
}

void protobuf_put_bytes(struct buf *out, uint32_t number, struct slice bytes)
{
    if (bytes.size > 0) {
        protobuf_put_message(out, number, bytes);
    }
}

size_t protobuf_begin(struct buf *out, uint32_t number)
{
    protobuf_put_head(out, number, 0);
    return out->size;
}

void protobuf_end(struct buf *out, size_t begin)
{
    const size_t size = out->size - begin;
    const size_t more = protobuf_varint_size(size) - 1;
    if (more > 0) {
        (void)buf_extend(out, more);
        memmove(out->data + begin + more, out->data + begin, size);
    }
    write_varint(out->data + begin - 1, size);
}
