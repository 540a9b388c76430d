#include "log/read_retry.h"

#include "base/assert.h"
#include "base/memory.h"

#include <errno.h>
#include <stdlib.h>

/* the pauses between tries; two seconds in total */
static const uint32_t pauses_us[] = {100 * 1000, 400 * 1000, 1500 * 1000};

enum { PAUSES = sizeof pauses_us / sizeof pauses_us[0] };

static void salvage_next(struct read_retry *retry);

bool read_error_is_damage(int64_t result)
{
    static const int errors[] = {EIO, ENODATA, EILSEQ, EBADMSG, EUCLEAN};
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        if (result == -errors[i]) {
            return true;
        }
    }
    return false;
}

static void note_error(struct read_retry *retry, int64_t error, uint64_t offset)
{
    if (retry->error == 0) {
        retry->error = error;
        retry->error_offset = offset;
    }
}

/* ---- page by page ---- */

static size_t page_left(const struct read_retry *retry)
{
    size_t left = retry->size - retry->salvaged;
    size_t page = READ_PAGE_SIZE - (size_t)((retry->offset + retry->salvaged) % READ_PAGE_SIZE);
    return page < left ? page : left;
}

static void on_page_read(struct io_file_op *op, int64_t result)
{
    struct read_retry *retry = CONTAINER_OF(op, struct read_retry, op);
    size_t size = page_left(retry);
    if (result < 0) {
        note_error(retry, result, retry->offset + retry->salvaged);
        memset(retry->bytes + retry->salvaged, READ_FILLER, size);
        result = (int64_t)size;
    }
    retry->salvaged += (size_t)result;
    if (retry->salvaged == retry->size || (size_t)result < size) {
        retry->on_done(retry, (int64_t)retry->salvaged);
        return;
    }
    salvage_next(retry);
}

static void salvage_next(struct read_retry *retry)
{
    retry->op = (struct io_file_op){.on_done = on_page_read};
    io_read(retry->io, &retry->op, retry->file, retry->offset + retry->salvaged,
            retry->bytes + retry->salvaged, page_left(retry));
}

/* A page behind the end of the file must not count as a damaged part of it. */
static void on_sized(struct io_file_op *op, int64_t result)
{
    struct read_retry *retry = CONTAINER_OF(op, struct read_retry, op);
    const uint64_t end = result < 0 ? UINT64_MAX : (uint64_t)result;
    const uint64_t left = end > retry->offset ? end - retry->offset : 0;
    retry->size = left < retry->size ? (size_t)left : retry->size;
    if (retry->size == 0) {
        retry->on_done(retry, 0);
    } else {
        salvage_next(retry);
    }
}

static void salvage(struct read_retry *retry)
{
    retry->op = (struct io_file_op){.on_done = on_sized};
    io_size(retry->io, &retry->op, retry->file);
}

/* ---- tries ---- */

/* Starts a pause before the next try. Returns false when there are no more tries. */
static bool try_again(struct read_retry *retry)
{
    if (retry->tries == PAUSES || retry->once) {
        return false;
    }
    io_timer_set(retry->io, &retry->timer, io_now_us(retry->io) + pauses_us[retry->tries++]);
    return true;
}

static void on_opened(struct io_file_op *op, int64_t result)
{
    struct read_retry *retry = CONTAINER_OF(op, struct read_retry, op);
    retry->file = result < 0 ? NULL : op->file;
    /* A missing file, or a lack of descriptors, is not the fault of the disk. */
    if (result >= 0 || !read_error_is_damage(result) || !try_again(retry)) {
        free(retry->path);
        retry->path = NULL;
        retry->on_done(retry, result);
    }
}

static void on_all_read(struct io_file_op *op, int64_t result)
{
    struct read_retry *retry = CONTAINER_OF(op, struct read_retry, op);
    if (result >= 0) {
        retry->on_done(retry, result);
    } else if (try_again(retry)) {
        return;
    } else if (retry->salvages && read_error_is_damage(result)) {
        salvage(retry);
    } else {
        note_error(retry, result, retry->offset);
        retry->on_done(retry, result);
    }
}

static void begin(struct read_retry *retry)
{
    if (retry->path != NULL) {
        retry->op = (struct io_file_op){.on_done = on_opened};
        io_open(retry->io, &retry->op, retry->path, retry->flags);
        return;
    }
    retry->op = (struct io_file_op){.on_done = on_all_read};
    io_read(retry->io, &retry->op, retry->file, retry->offset, retry->bytes, retry->size);
}

static void on_pause_over(struct io_timer *timer)
{
    begin(CONTAINER_OF(timer, struct read_retry, timer));
}

static void first_try(struct read_retry *retry)
{
    retry->error = 0;
    retry->tries = 0;
    io_timer_init(&retry->timer, on_pause_over);
    begin(retry);
}

void read_retry_open(struct read_retry *retry, const char *path, unsigned flags)
{
    retry->path = memory_copy_string(path);
    retry->flags = flags;
    first_try(retry);
}

void read_retry_start(struct read_retry *retry, struct io_file *file, uint64_t offset, void *bytes,
                      size_t size)
{
    CHECK(size > 0);
    retry->path = NULL;
    retry->file = file;
    retry->offset = offset;
    retry->bytes = bytes;
    retry->size = size;
    retry->salvaged = 0;
    first_try(retry);
}
