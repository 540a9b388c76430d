#include "wire/native_frames/frame_reader.h"

#include "base/amounts.h"
#include "base/memory.h"

/* An empty buffer that is larger than this is freed, so that idle connections need little memory.
 */
enum { IDLE_CAPACITY_MAX = 16 * 1024 };

void frame_reader_done(struct frame_reader *reader)
{
    buf_done(&reader->unread);
}

/* Passes each whole frame of `bytes` to `handle`. *ret_used is the size of all handled frames. */
static int handle_frames(struct slice bytes, frame_reader_fn handle, void *context,
                         size_t *ret_used)
{
    size_t used = 0;
    int result = 0;
    while (result == 0 && used < bytes.size) {
        struct frame frame;
        size_t size = 0;
        int err = frame_decode(slice_of(bytes.data + used, bytes.size - used), &frame, &size);
        if (err == KV_ERR_INCOMPLETE) {
            break;
        }
        if (err != 0) {
            result = err;
            break;
        }
        result = handle(context, &frame);
        if (result == FRAME_READER_RETRY) {
            result = FRAME_READER_PAUSE;
            break;
        }
        used += size;
    }
    *ret_used = used;
    return result;
}

/* Returns the size, with the header, that the first frame claims to have, or 0 if the header is
 * incomplete or the size is too large. Only frame_decode checks the header. */
static size_t frame_size(struct slice bytes)
{
    enum { AT_SIZE = 4 }; /* frame.h */
    const size_t size = bytes.size < FRAME_HEADER_SIZE ? SIZE_MAX : get_u32(bytes.data + AT_SIZE);
    return size > FRAME_SIZE_MAX ? 0 : FRAME_HEADER_SIZE + size;
}

/* Appends bytes of an incomplete frame. Growing the buffer in steps would copy them again. */
static void collect(struct frame_reader *reader, struct slice bytes, size_t whole_size)
{
    struct buf *unread = &reader->unread;
    if (reader->is_trusted && whole_size > larger(unread->capacity, IDLE_CAPACITY_MAX)) {
        unread->data = memory_grow(unread->data, whole_size);
        unread->capacity = whole_size;
    }
    buf_append_slice(unread, bytes);
}

int frame_reader_push(struct frame_reader *reader, struct slice bytes, frame_reader_fn handle,
                      void *context)
{
    struct buf *unread = &reader->unread;
    size_t used = 0;
    int result = 0;
    if (unread->size > 0) {
        /* Copy only what completes the frame, so that the next ones are decoded in place. */
        const size_t size = frame_size(buf_slice(unread));
        const size_t taken =
            size > unread->size ? least(size - unread->size, bytes.size) : bytes.size;
        collect(reader, slice_of(bytes.data, taken), size);
        bytes = taken < bytes.size ? slice_of(bytes.data + taken, bytes.size - taken)
                                   : slice_of(NULL, 0);
        result = handle_frames(buf_slice(unread), handle, context, &used);
        buf_consume(unread, unread->size == 0 ? 0 : used); /* See frame_reader_take. */
        buf_shrink(unread, IDLE_CAPACITY_MAX);
        used = 0;
    }
    if (result == 0 && unread->size == 0) {
        result = handle_frames(bytes, handle, context, &used);
    }
    if (used < bytes.size) {
        const struct slice rest = slice_of(bytes.data + used, bytes.size - used);
        collect(reader, rest, unread->size == 0 ? frame_size(rest) : 0);
    }
    return result;
}

bool frame_reader_take(struct frame_reader *reader, const struct frame *frame,
                       struct buf *ret_bytes)
{
    struct buf *unread = &reader->unread;
    if (unread->size <= IDLE_CAPACITY_MAX ||
        unread->size != FRAME_HEADER_SIZE + frame->payload.size ||
        frame->payload.data != unread->data + FRAME_HEADER_SIZE) {
        return false;
    }
    *ret_bytes = *unread;
    *unread = (struct buf){0};
    return true;
}
