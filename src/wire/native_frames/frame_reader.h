/*
 * Splits the bytes that arrive on a connection into frames. Whole frames are decoded in place; only
 * an incomplete frame is copied, to wait for the rest of its bytes. The result does not depend on
 * how the bytes were split on their way.
 */
#ifndef WIRE_NATIVE_FRAMES_FRAME_READER_H
#define WIRE_NATIVE_FRAMES_FRAME_READER_H

#include "wire/native_frames/frame.h"

/* All zero: a reader for a new connection. */
struct frame_reader {
    struct buf unread; /* an incomplete frame, or everything after a pause */
    bool is_trusted;   /* The sender may make the reader allocate a whole frame in advance. */
};

/*
 * Handles one frame, which is borrowed for the call. Returns 0 to continue with the next frame, or
 *
 *     FRAME_READER_PAUSE   the frame was handled, but the next one has to wait
 *     FRAME_READER_RETRY   the frame has to wait: the next push passes it again
 *     a negative KV_ERR_*  the connection is no longer usable
 */
typedef int (*frame_reader_fn)(void *context, const struct frame *frame);
enum { FRAME_READER_PAUSE = 1, FRAME_READER_RETRY = 2 };

/* Frees the memory. The reader can then be used for a new connection. */
void frame_reader_done(struct frame_reader *reader);

/*
 * Adds `bytes` and calls `handle` for each whole frame. Without bytes it continues after a pause.
 * Returns 0, FRAME_READER_PAUSE for either kind of pause, or the error of frame_decode or `handle`.
 * After an error, only frame_reader_done may be called, and `unread` begins with the bad frame.
 */
int frame_reader_push(struct frame_reader *reader, struct slice bytes, frame_reader_fn handle,
                      void *context);

/* While a frame is handled: if the reader has collected it in a large buffer of its own, moves that
 * buffer to *ret_bytes and returns true. The handler must then return 0. */
bool frame_reader_take(struct frame_reader *reader, const struct frame *frame,
                       struct buf *ret_bytes);

#endif
