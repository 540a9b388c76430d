/*
 * The frames of a WebSocket (RFC 6455), as a server reads and writes them. There are no sockets
 * here, so tests and the fuzzer give it bytes directly.
 *
 *     u8: final 0x80, opcode │ u8: masked 0x80, size │ [size u16 or u64] │ [mask] │ payload
 */
#ifndef WIRE_HTTP_WEBSOCKET_FRAMES_H
#define WIRE_HTTP_WEBSOCKET_FRAMES_H

#include "base/bytes.h"

enum websocket_opcode {
    WEBSOCKET_CONTINUATION,
    WEBSOCKET_TEXT,
    WEBSOCKET_BINARY,
    WEBSOCKET_CLOSE = 8,
    WEBSOCKET_PING,
    WEBSOCKET_PONG,
};

enum { WEBSOCKET_CONTROL_SIZE_MAX = 125 };

/* A zeroed struct is at the start of a connection. */
struct websocket_reader {
    uint64_t left; /* bytes of the present data frame */
    uint32_t mask; /* its lowest byte is for the next byte */
    bool is_in_message;
    uint8_t control[WEBSOCKET_CONTROL_SIZE_MAX]; /* the payload of the last control frame */
    size_t control_size;
};

enum websocket_event {
    WEBSOCKET_NEEDS_BYTES,
    WEBSOCKET_PINGED,
    WEBSOCKET_CLOSED,
    WEBSOCKET_MALFORMED,
};

/* Reads up to the next event, and removes what it has read from *bytes. Appends the payloads of
 * data frames to `data` as they arrive, without the boundaries of their messages. */
enum websocket_event websocket_read(struct websocket_reader *reader, struct slice *bytes,
                                    struct buf *data);

/* Appends a frame without a mask. */
void websocket_put_frame(enum websocket_opcode opcode, bool is_final, struct slice payload,
                         struct buf *out);

#endif
