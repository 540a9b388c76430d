#include "wire/http/websocket_frames.h"

enum {
    FINAL = 0x80,
    RESERVED = 0x70,
    OPCODE = 0x0f,
    MASKED = 0x80,
    SIZE = 0x7f,
    SIZE_IN_16_BITS = 126,
    SIZE_IN_64_BITS = 127,
};

struct head {
    uint8_t flags;
    bool is_masked;
    uint64_t size;
    uint32_t mask;
};

static struct head read_head(struct reader *reader)
{
    struct head head = {.flags = reader_u8(reader)};
    const uint8_t second = reader_u8(reader);
    head.is_masked = (second & MASKED) != 0;
    head.size = second & SIZE;
    if (head.size == SIZE_IN_16_BITS) {
        head.size = __builtin_bswap16(reader_u16(reader));
    } else if (head.size == SIZE_IN_64_BITS) {
        head.size = __builtin_bswap64(reader_u64(reader));
    }
    head.mask = head.is_masked ? reader_u32(reader) : 0;
    return head;
}

static bool is_allowed(const struct head *head, bool is_in_message)
{
    const unsigned opcode = head->flags & OPCODE;
    if ((head->flags & RESERVED) != 0 || !head->is_masked || head->size > INT64_MAX) {
        return false;
    }
    if (opcode >= WEBSOCKET_CLOSE) {
        return opcode <= WEBSOCKET_PONG && (head->flags & FINAL) != 0 &&
               head->size <= WEBSOCKET_CONTROL_SIZE_MAX;
    }
    return opcode <= WEBSOCKET_BINARY && (opcode == WEBSOCKET_CONTINUATION) == is_in_message;
}

/* Returns the mask for the bytes that follow. */
static uint32_t unmask(struct slice from, uint32_t mask, uint8_t *to)
{
    for (size_t i = 0; i < from.size; i++) {
        to[i] = from.data[i] ^ (uint8_t)mask;
        mask = mask >> 8 | mask << 24;
    }
    return mask;
}

enum websocket_event websocket_read(struct websocket_reader *reader, struct slice *bytes,
                                    struct buf *data)
{
    while (bytes->size > 0) {
        struct reader rest = reader_of(*bytes);
        if (reader->left > 0) {
            const size_t size = reader->left < rest.left ? (size_t)reader->left : rest.left;
            reader->mask = unmask(reader_bytes(&rest, size), reader->mask, buf_extend(data, size));
            reader->left -= size;
            *bytes = slice_of(rest.at, rest.left);
            continue;
        }
        const struct head head = read_head(&rest);
        const unsigned opcode = head.flags & OPCODE;
        if (!rest.failed && !is_allowed(&head, reader->is_in_message)) {
            return WEBSOCKET_MALFORMED;
        }
        if (rest.failed || (opcode >= WEBSOCKET_CLOSE && rest.left < head.size)) {
            break;
        }
        if (opcode >= WEBSOCKET_CLOSE) {
            reader->control_size = (size_t)head.size;
            (void)unmask(reader_bytes(&rest, reader->control_size), head.mask, reader->control);
        } else {
            reader->left = head.size;
            reader->mask = head.mask;
            reader->is_in_message = (head.flags & FINAL) == 0;
        }
        *bytes = slice_of(rest.at, rest.left);
        if (opcode == WEBSOCKET_CLOSE || opcode == WEBSOCKET_PING) {
            return opcode == WEBSOCKET_CLOSE ? WEBSOCKET_CLOSED : WEBSOCKET_PINGED;
        }
    }
    return WEBSOCKET_NEEDS_BYTES;
}

void websocket_put_frame(enum websocket_opcode opcode, bool is_final, struct slice payload,
                         struct buf *out)
{
    buf_put_u8(out, (uint8_t)(opcode | (is_final ? FINAL : 0)));
    if (payload.size < SIZE_IN_16_BITS) {
        buf_put_u8(out, (uint8_t)payload.size);
    } else if (payload.size <= UINT16_MAX) {
        buf_put_u8(out, SIZE_IN_16_BITS);
        buf_put_u16(out, __builtin_bswap16((uint16_t)payload.size));
    } else {
        buf_put_u8(out, SIZE_IN_64_BITS);
        buf_put_u64(out, __builtin_bswap64(payload.size));
    }
    buf_append_slice(out, payload);
}
