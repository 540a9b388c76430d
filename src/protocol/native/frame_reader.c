#include "protocol/native/frame_reader.h"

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

int frame_reader_push(struct frame_reader *reader, struct slice bytes, frame_reader_fn handle,
                      void *context)
{
    size_t used = 0;
    int result = 0;
    if (reader->unread.size == 0) {
        result = handle_frames(bytes, handle, context, &used);
        if (used < bytes.size) {
            buf_append(&reader->unread, bytes.data + used, bytes.size - used);
        }
        return result;
    }
    buf_append_slice(&reader->unread, bytes);
    result = handle_frames(buf_slice(&reader->unread), handle, context, &used);
    buf_consume(&reader->unread, used);
    buf_shrink(&reader->unread, IDLE_CAPACITY_MAX);
    return result;
}
