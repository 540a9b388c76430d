/*
 * Reads and writes the fields of Protocol Buffers, without a schema and without copies.
 *
 *     varint: field number × 8 + wire type │ type 0: a varint │ type 2: a varint size, then bytes
 *
 * A field that is 0 or empty is left out, and reads as 0 or empty. Signed numbers are cast.
 */
#ifndef BASE_PROTOBUF_H
#define BASE_PROTOBUF_H

#include "base/bytes.h"

struct protobuf_field {
    uint32_t number;
    bool is_bytes;      /* wire type 2: bytes, a string, a message, or packed numbers */
    uint64_t value;     /* 0 if is_bytes */
    struct slice bytes; /* borrowed; empty unless is_bytes */
};

/* Reads the next field. Returns false at the end, and for malformed bytes, which also set
 * message->failed. Fields of fixed size are skipped. */
bool protobuf_next(struct reader *message, struct protobuf_field *ret_field);
/* Reads one varint, such as an element of a packed field. */
uint64_t protobuf_read_varint(struct reader *reader);

/* Whether the bytes are a sequence of fields. The contents of the fields are not checked. */
bool protobuf_is_message(struct slice message);
/* These scan the whole message and return the last field with this number. */
uint64_t protobuf_number(struct slice message, uint32_t number);
struct slice protobuf_bytes(struct slice message, uint32_t number);

void protobuf_put_varint(struct buf *out, uint64_t value);
/* These two append nothing for 0 or an empty slice. */
void protobuf_put_number(struct buf *out, uint32_t number, uint64_t value);
void protobuf_put_bytes(struct buf *out, uint32_t number, struct slice bytes);
/* Appends the field even if it is empty, as messages, repeated fields and oneofs need. */
void protobuf_put_message(struct buf *out, uint32_t number, struct slice message);
/* Appends only the field's tag and size. The caller appends the `size` bytes. */
void protobuf_put_head(struct buf *out, uint32_t number, size_t size);

/* For a message whose size is not known: append its fields between these two calls. protobuf_end
 * moves the fields if they exceed 127 bytes. */
size_t protobuf_begin(struct buf *out, uint32_t number);
void protobuf_end(struct buf *out, size_t begin);

/* These return how many bytes the functions above append. */

static inline size_t protobuf_varint_size(uint64_t value)
{
    return (size_t)(70 - __builtin_clzll(value | 1)) / 7;
}

static inline size_t protobuf_number_size(uint32_t number, uint64_t value)
{
    return value == 0 ? 0 : protobuf_varint_size(number << 3) + protobuf_varint_size(value);
}

static inline size_t protobuf_message_size(uint32_t number, size_t size)
{
    return protobuf_varint_size(number << 3) + protobuf_varint_size(size) + size;
}

static inline size_t protobuf_bytes_size(uint32_t number, size_t size)
{
    return size == 0 ? 0 : protobuf_message_size(number, size);
}

#endif
