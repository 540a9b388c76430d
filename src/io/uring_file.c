/*
 * File operations with io_uring. Each operation has one record and one request at a time, until it
 * is complete:
 *
 *     READ, WRITE ──► short result ──► the rest ──► ... ──► done
 *     WRITE, durable, more parts than one request takes ──► all parts ──► fdatasync ──► done
 *     WRITE, whole sectors ──► directly (uring_direct.h) ──► done
 *                                  ├─ durable, and a large copy ──► fdatasync ──► done
 *                                  └─ not supported ──► as above
 *
 * SIZE and LIST are system calls, made immediately and completed through the ready queue. SIZE does
 * not wait, and io_uring has no operation for LIST, which is only used at startup.
 */
#include "io/uring.h"

#include "base/memory.h"
#include "io/posix.h"
#include "io/posix_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>

/* The largest size for one read or write of the system, rounded down to whole pages. */
enum { ONCE_SIZE_MAX = 1 << 30 };

struct uring_file {
    struct uring_file *next_idle; /* in uring.idle_files */
    struct uring *uring;
    struct io_file_op *op;
    struct io_file_task task;
    uint64_t transferred;
    bool durable_each;   /* every request writes durably */
    bool syncing;        /* the fdatasync after the writes is in flight */
    uint64_t started_us; /* of a durable write */
    bool direct;
    struct iovec direct_part; /* If `task` has this copy, plain_parts are the original ones. */
    struct iovec *plain_parts;
    size_t plain_count;
    struct uring_request request;
    struct io_ready ready;
};

static void finish(struct uring_file *own, int64_t result)
{
    struct io_file_op *op = own->op;
    if (own->durable_each && own->transferred <= URING_DIRECT_SMALL_MAX) {
        uring_direct_measured(&own->task.request.file->direct.pace, own->direct,
                              posix_now_us() - own->started_us);
    }
    if (own->direct) {
        uring_direct_release(&own->task.request.file->direct);
    }
    own->task.result = result;
    (void)io_file_task_finish(&own->task, op);
    own->next_idle = own->uring->idle_files;
    own->uring->idle_files = own;
    op->on_done(op, result);
}

/* ---- preparing ---- */

static void prepare_write(struct uring_file *own, struct io_uring_sqe *sqe)
{
    const struct io_file_request *work = &own->task.request;
    unsigned count = work->part_count < IOV_MAX ? (unsigned)work->part_count : IOV_MAX;
    int fd = own->direct ? work->file->direct.fd : work->file->fd;
    io_uring_prep_writev2(sqe, fd, work->parts, count, work->offset + own->transferred,
                          own->durable_each ? RWF_DSYNC : 0);
    /* A durable write has to wait for the disk, so give it to a thread of the kernel at once. */
    if (own->durable_each && !own->direct) {
        sqe->flags |= IOSQE_ASYNC;
    }
}

static void prepare_read(struct uring_file *own, struct io_uring_sqe *sqe)
{
    const struct io_file_request *work = &own->task.request;
    size_t left = work->size - own->transferred;
    unsigned size = left < ONCE_SIZE_MAX ? (unsigned)left : ONCE_SIZE_MAX;
    io_uring_prep_read(sqe, work->file->fd, (uint8_t *)work->bytes + own->transferred, size,
                       work->offset + own->transferred);
}

static void prepare_sync(struct uring_file *own, struct io_uring_sqe *sqe)
{
    const struct io_file *file = own->task.request.file;
    io_uring_prep_fsync(sqe, file->fd, file->directory ? 0 : IORING_FSYNC_DATASYNC);
}

static void prepare(struct uring_request *request, struct io_uring_sqe *sqe)
{
    struct uring_file *own = CONTAINER_OF(request, struct uring_file, request);
    const struct io_file_request *work = &own->task.request;
    if (own->syncing || work->kind == IO_FILE_SYNC) {
        prepare_sync(own, sqe);
    } else if (work->kind == IO_FILE_WRITE) {
        prepare_write(own, sqe);
    } else if (work->kind == IO_FILE_READ) {
        prepare_read(own, sqe);
    } else if (work->kind == IO_FILE_OPEN) {
        io_uring_prep_openat(sqe, AT_FDCWD, work->path, posix_file_open_flags(work->flags), 0600);
    } else if (work->kind == IO_FILE_RENAME) {
        io_uring_prep_renameat(sqe, AT_FDCWD, work->path, AT_FDCWD, work->path_to, 0);
    } else if (work->kind == IO_FILE_UNLINK) {
        io_uring_prep_unlinkat(sqe, AT_FDCWD, work->path, 0);
    } else {
        CHECK(work->kind == IO_FILE_MAKE_DIRECTORY);
        io_uring_prep_mkdirat(sqe, AT_FDCWD, work->path, 0700);
    }
}

/* ---- completing ---- */

/* Continues without direct writes, with the data that is not written yet. */
static void leave_direct(struct uring_file *own)
{
    struct io_file_request *work = &own->task.request;
    own->direct = false;
    uring_direct_release(&work->file->direct);
    if (own->plain_parts != NULL) {
        work->parts = own->plain_parts;
        work->part_count = own->plain_count;
        parts_advance(&work->parts, &work->part_count, own->transferred);
    }
}

static void written(struct uring_file *own, int result)
{
    struct io_file_request *work = &own->task.request;
    if (result == -EINVAL && own->direct) {
        leave_direct(own);
        uring_direct_refuse(&work->file->direct);
        uring_start(own->uring, &own->request);
        return;
    }
    if (result < 0 && own->durable_each && result == -EOPNOTSUPP) {
        own->durable_each = false;
    } else if (result < 0) {
        finish(own, result);
        return;
    } else if (own->syncing) {
        finish(own, (int64_t)own->transferred);
        return;
    } else if (result == 0 && work->part_count > 0) {
        finish(own, -EIO);
        return;
    }
    own->transferred += result > 0 ? (uint64_t)result : 0;
    parts_advance(&work->parts, &work->part_count, result > 0 ? (size_t)result : 0);
    if (work->part_count == 0) {
        own->syncing = (work->flags & IO_WRITE_DURABLE) != 0 && !own->durable_each;
        if (!own->syncing) {
            finish(own, (int64_t)own->transferred);
            return;
        }
    }
    uring_start(own->uring, &own->request);
}

static void was_read(struct uring_file *own, int result)
{
    if (result < 0) {
        finish(own, result);
        return;
    }
    own->transferred += (uint64_t)result;
    if (result == 0 || own->transferred == own->task.request.size) {
        finish(own, (int64_t)own->transferred);
    } else {
        uring_start(own->uring, &own->request);
    }
}

static void on_request(struct uring_request *request, int result, unsigned)
{
    struct uring_file *own = CONTAINER_OF(request, struct uring_file, request);
    enum io_file_kind kind = own->task.request.kind;
    if (result == -EINTR || result == -EAGAIN) {
        uring_start(own->uring, request);
    } else if (kind == IO_FILE_WRITE) {
        written(own, result);
    } else if (kind == IO_FILE_READ) {
        was_read(own, result);
    } else if (kind == IO_FILE_OPEN && result >= 0) {
        own->task.opened = posix_file_new(result, own->task.request.flags);
        finish(own, 0);
    } else if (kind == IO_FILE_MAKE_DIRECTORY) {
        finish(own, posix_file_directory_made(own->task.request.path, result));
    } else {
        finish(own, result);
    }
}

static void on_ready(struct io_ready *ready)
{
    struct uring_file *own = CONTAINER_OF(ready, struct uring_file, ready);
    finish(own, own->task.result);
}

/* ---- starting ---- */

static struct uring_file *record_new(struct uring *uring)
{
    struct uring_file *own = uring->idle_files;
    if (own == NULL) {
        own = memory_new(1, sizeof *own);
    } else {
        uring->idle_files = own->next_idle;
    }
    *own = (struct uring_file){.uring = uring};
    return own;
}

void uring_file_release(struct uring *uring)
{
    while (uring->idle_files != NULL) {
        struct uring_file *own = uring->idle_files;
        uring->idle_files = own->next_idle;
        free(own);
    }
}

/* Completes operations that need no request: reads and writes of 0 bytes, SIZE and LIST. */
static bool finished_at_once(struct uring_file *own)
{
    struct io_file_request *work = &own->task.request;
    if (work->kind == IO_FILE_WRITE) {
        parts_advance(&work->parts, &work->part_count, 0);
        return work->part_count == 0;
    }
    if (work->kind == IO_FILE_READ) {
        return work->size == 0;
    }
    if (work->kind == IO_FILE_SIZE || work->kind == IO_FILE_LIST) {
        posix_file_task_run(&own->task);
        return true;
    }
    return false;
}

/* Writes directly if this write fits the rules. */
static void enter_direct(struct uring_file *own)
{
    struct io_file_request *work = &own->task.request;
    struct io_file *file = work->file;
    if (!uring_direct_take(&file->direct, file->fd, work, &own->direct_part)) {
        return;
    }
    own->direct = true;
    if (own->direct_part.iov_len > 0) {
        own->plain_parts = work->parts;
        own->plain_count = work->part_count;
        work->parts = &own->direct_part;
        work->part_count = 1;
    }
}

void uring_file_start(struct io *io, struct io_file_op *op, const struct io_file_request *request)
{
    struct uring_file *own = record_new(uring_of(io));
    own->op = op;
    own->request = (struct uring_request){.prepare = prepare, .complete = on_request};
    io_file_task_init(&own->task, request);
    if (finished_at_once(own)) {
        io_ready_push(io, &own->ready, on_ready);
        return;
    }
    if (request->kind == IO_FILE_WRITE && own->task.request.part_count <= IOV_MAX) {
        own->started_us = posix_now_us();
        enter_direct(own);
        /* A large copy gets its own fdatasync, which does not wait for the kernel thread that
         * completes direct durable writes while the CPUs are busy (uring_direct.h). */
        own->durable_each = (request->flags & IO_WRITE_DURABLE) != 0 &&
                            own->direct_part.iov_len <= URING_DIRECT_SMALL_MAX;
    }
    uring_start(own->uring, &own->request);
}
