/*
 * The io_uring backend: setup and turns. A turn is one io_uring_enter, which submits everything
 * that was started since the last one and waits (uring_wait.c). io_submit makes an extra call that
 * does not wait. The kernel executes the requests one by one as it consumes them, but starts disk
 * writes only after it has consumed all of them.
 *
 * Invariants:
 *
 * - Only one thread submits, the thread of the first io_run. The ring is created disabled, and that
 *   thread enables it. The kernel does its deferred work only when this thread enters the ring.
 * - A turn handles the completions that were there when its wait ended, and no later ones, so
 *   every turn terminates.
 * - A receive buffer is borrowed for one callback. At the end of a turn, the kernel has all of
 *   them.
 * - Sockets are blocking: io_uring waits until they are ready.
 */
#include "io/uring.h"

#include "base/memory.h"
#include "io/posix.h"
#include "io/posix_file.h"
#include "io/resolver.h"
#include "kvapp/err.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
    SUBMISSIONS = 512,
    COMPLETIONS = 4096,
    WORKERS_MAX = 4, /* threads of the kernel for blocking operations: durable writes, open */
    END_TURNS_MAX = 500,
    END_TURN_US = 10000,
};

/* ---- requests ---- */

static bool submit_one(struct uring *uring, struct uring_request *request)
{
    struct io_uring_sqe *sqe = io_uring_get_sqe(&uring->ring);
    if (sqe == NULL && uring->enabled) {
        (void)io_uring_submit(&uring->ring);
        sqe = io_uring_get_sqe(&uring->ring);
    }
    if (sqe == NULL) {
        return false;
    }
    request->prepare(request, sqe);
    io_uring_sqe_set_data(sqe, request);
    return true;
}

void uring_start(struct uring *uring, struct uring_request *request)
{
    CHECK(!request->in_flight);
    request->in_flight = true;
    uring->in_flight++;
    if (!list_empty(&uring->waiting) || !submit_one(uring, request)) {
        list_push_new(&uring->waiting, &request->node);
    }
}

void uring_prepare_cancel(struct uring_request *request, struct io_uring_sqe *sqe)
{
    io_uring_prep_cancel(sqe, request->target, 0);
}

static void submit_waiting(struct uring *uring)
{
    while (!list_empty(&uring->waiting)) {
        struct list *node = uring->waiting.next;
        if (!submit_one(uring, CONTAINER_OF(node, struct uring_request, node))) {
            return;
        }
        list_remove(node);
    }
}

static void complete(struct uring *uring, struct uring_request *request, int result, unsigned flags)
{
    CHECK(request->in_flight);
    if ((flags & IORING_CQE_F_MORE) == 0) {
        CHECK(uring->in_flight > 0);
        request->in_flight = false;
        uring->in_flight--;
    }
    request->complete(request, result, flags);
}

/* ---- the turn ---- */

/* Enables the ring for the calling thread. */
static int enable(struct uring *uring)
{
    /* liburing 2.3 declares io_uring_enable_rings, but does not export it. */
    if (syscall(SYS_io_uring_register, uring->ring.ring_fd, IORING_REGISTER_ENABLE_RINGS, NULL,
                0) != 0) {
        return -errno;
    }
    uring->enabled = true;
    /* This only limits the number of threads. If it fails, the kernel's own limit applies. */
    unsigned workers[2] = {WORKERS_MAX, WORKERS_MAX};
    (void)io_uring_register_iowq_max_workers(&uring->ring, workers);
    uring_wait_init(uring);
    return 0;
}

static void take_completion(struct uring *uring, struct io_uring_cqe *cqe)
{
    struct uring_request *request = io_uring_cqe_get_data(cqe);
    int result = cqe->res;
    unsigned flags = cqe->flags;
    /* Free the entry first, because the callback may start requests that need the space. */
    io_uring_cqe_seen(&uring->ring, cqe);
    complete(uring, request, result, flags);
}

/* Sends mostly complete while io_submit hands them over. They would end the next wait at once. */
static void take_quiet_sends(struct uring *uring)
{
    struct io_uring_cqe *cqe = NULL;
    while (io_uring_cq_ready(&uring->ring) > 0 && io_uring_peek_cqe(&uring->ring, &cqe) == 0 &&
           uring_ends_quiet_send(io_uring_cqe_get_data(cqe), cqe->res)) {
        take_completion(uring, cqe);
    }
}

static int uring_run(struct io *io, uint64_t until_us)
{
    struct uring *uring = uring_of(io);
    if (!uring->enabled && enable(uring) != 0) {
        return KV_ERR_IO;
    }
    take_quiet_sends(uring);
    submit_waiting(uring);
    /* Do not wait if requests still need space in the submission queue. */
    if (uring_wait(uring, list_empty(&uring->waiting) ? until_us : 0) != 0) {
        return KV_ERR_IO;
    }
    io->now_us = posix_now_us();
    for (unsigned left = io_uring_cq_ready(&uring->ring); left > 0; left--) {
        struct io_uring_cqe *cqe = NULL;
        int err = io_uring_peek_cqe(&uring->ring, &cqe);
        CHECK(err == 0);
        take_completion(uring, cqe);
    }
    return 0;
}

/* If this fails, the next turn submits again and reports the error. */
static void uring_submit(struct io *io)
{
    struct uring *uring = uring_of(io);
    if (uring->enabled && io_uring_sq_ready(&uring->ring) > 0) {
        (void)io_uring_submit(&uring->ring);
    }
}

/* ---- the receive buffers ---- */

static unsigned buffer_index(unsigned flags)
{
    CHECK((flags & IORING_CQE_F_BUFFER) != 0);
    unsigned index = flags >> IORING_CQE_BUFFER_SHIFT;
    CHECK(index < URING_BUFFERS);
    return index;
}

uint8_t *uring_buffer(struct uring *uring, unsigned flags)
{
    return uring->buffers + (size_t)buffer_index(flags) * URING_BUFFER_SIZE;
}

void uring_buffer_return(struct uring *uring, unsigned flags)
{
    io_uring_buf_ring_add(uring->buffer_ring, uring_buffer(uring, flags), URING_BUFFER_SIZE,
                          (unsigned short)buffer_index(flags),
                          io_uring_buf_ring_mask(URING_BUFFERS), 0);
    io_uring_buf_ring_advance(uring->buffer_ring, 1);
}

void uring_provide_buffers(struct uring *uring, unsigned count)
{
    while (uring->buffer_count < count) {
        const unsigned index = uring->buffer_count++;
        uring_buffer_return(uring, IORING_CQE_F_BUFFER | index << IORING_CQE_BUFFER_SHIFT);
    }
}

static const size_t buffer_ring_size = URING_BUFFERS * sizeof(struct io_uring_buf);
static const size_t buffers_size = (size_t)URING_BUFFERS * URING_BUFFER_SIZE;

/* Allocates pages, which take no memory until they are used. */
static void *pages_new(size_t size)
{
    void *pages = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return pages == MAP_FAILED ? NULL : pages;
}

static void pages_free(void *pages, size_t size)
{
    if (pages != NULL) {
        int err = munmap(pages, size);
        CHECK(err == 0);
    }
}

/* ---- life ---- */

/* The operations that this backend needs. */
static const uint8_t needed[] = {
    IORING_OP_CONNECT,
    IORING_OP_RECV,
    IORING_OP_SENDMSG,
    IORING_OP_SEND,
    IORING_OP_READ,
    IORING_OP_WRITEV,
    IORING_OP_WRITE,
    IORING_OP_FSYNC,
    IORING_OP_OPENAT,
    IORING_OP_RENAMEAT,
    IORING_OP_UNLINKAT,
    IORING_OP_MKDIRAT,
    IORING_OP_POLL_ADD,
    IORING_OP_ASYNC_CANCEL,
    /* Not used. It shows that the kernel has multishot receives, since both came with Linux 6.0. */
    IORING_OP_SEND_ZC,
};

static int probe(struct uring *uring, const char **ret_failed)
{
    struct io_uring_probe *known = io_uring_get_probe_ring(&uring->ring);
    *ret_failed = "io_uring_register (probe)";
    if (known == NULL) {
        return -EOPNOTSUPP;
    }
    int err = (uring->ring.features & IORING_FEAT_EXT_ARG) != 0 ? 0 : -EOPNOTSUPP;
    for (size_t i = 0; i < sizeof needed; i++) {
        if (!io_uring_opcode_supported(known, needed[i])) {
            err = -EOPNOTSUPP;
        }
    }
    io_uring_free_probe(known);
    *ret_failed = "io_uring before Linux 6.0";
    return err;
}

static int ring_init(struct uring *uring)
{
    const unsigned always = IORING_SETUP_CQSIZE | IORING_SETUP_CLAMP | IORING_SETUP_R_DISABLED;
    const unsigned wishes[] = {
        IORING_SETUP_SUBMIT_ALL | IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN,
        IORING_SETUP_SUBMIT_ALL | IORING_SETUP_COOP_TASKRUN,
        0,
    };
    int err = -EINVAL;
    for (size_t i = 0; i < sizeof wishes / sizeof wishes[0] && err == -EINVAL; i++) {
        struct io_uring_params params = {.flags = always | wishes[i], .cq_entries = COMPLETIONS};
        err = io_uring_queue_init_params(SUBMISSIONS, &uring->ring, &params);
    }
    return err;
}

static int buffers_init(struct uring *uring)
{
    uring->buffer_ring = pages_new(buffer_ring_size);
    uring->buffers = pages_new(buffers_size);
    if (uring->buffer_ring == NULL || uring->buffers == NULL) {
        return -ENOMEM;
    }
    struct io_uring_buf_reg registration = {.ring_addr = (uintptr_t)uring->buffer_ring,
                                            .ring_entries = URING_BUFFERS,
                                            .bgid = URING_BUFFER_GROUP};
    int err = io_uring_register_buf_ring(&uring->ring, &registration, 0);
    if (err != 0) {
        return err;
    }
    io_uring_buf_ring_init(uring->buffer_ring);
    uring_provide_buffers(uring, URING_BUFFERS_AT_FIRST);
    return 0;
}

static void uring_release(struct uring *uring)
{
    uring_wait_done(uring);
    io_uring_queue_exit(&uring->ring);
    pages_free(uring->buffer_ring, buffer_ring_size);
    pages_free(uring->buffers, buffers_size);
    free(uring);
}

static void uring_settle(struct io *io)
{
    struct uring *uring = uring_of(io);
    for (int i = 0; i < END_TURNS_MAX && uring->in_flight > 0; i++) {
        int err = uring_run(io, posix_now_us() + END_TURN_US);
        CHECK(err == 0);
    }
}

/* Waits until streams that were closed without a callback are gone. Any other request in flight is
 * a bug of the caller. */
static void uring_free(struct io *io)
{
    struct uring *uring = uring_of(io);
    uring_settle(io);
    CHECK(uring->in_flight == 0);
    io_base_done(io);
    uring_file_release(uring);
    uring_release(uring);
}

static const struct io_calls uring_calls = {
    .name = "io_uring",
    .has_exact_waits = true,
    .make = uring_new,
    .free = uring_free,
    .settle = uring_settle,
    .run = uring_run,
    .submit = uring_submit,
    .clock_us = posix_clock_us,
    .wall_ms = posix_wall_ms,
    .random = posix_random,
    .memory = posix_memory,
    .signal_start = uring_signal_start,
    .signal_stop = uring_signal_stop,
    .resolve = resolver_resolve,
    .query_start = resolver_start,
    .query_cancel = resolver_cancel,
    .adopt = uring_adopt,
    .watch_start = uring_watch_start,
    .watch_stop = uring_watch_stop,
    .listen = uring_listen,
    .connect_start = uring_connect_start,
    .connect_cancel = uring_connect_cancel,
    .file_start = uring_file_start,
    .lock = posix_file_lock,
    .map = posix_map,
    .unmap = posix_unmap,
    .forget = posix_file_forget,
    .sector_size = posix_file_sector_size,
    .file_id = posix_file_id,
    .file_close = posix_file_close,
};

int uring_new(char *reason, size_t reason_size, struct io **ret_io)
{
    struct uring *uring = memory_new(1, sizeof *uring);
    uring->event = -1;
    const char *failed = "io_uring_setup";
    int err = ring_init(uring);
    if (err != 0) {
        (void)snprintf(reason, reason_size, "%s: %s", failed, io_error_sentence(err));
        free(uring);
        return KV_ERR_IO;
    }
    err = probe(uring, &failed);
    if (err == 0) {
        failed = "io_uring_register (receive buffers)";
        err = buffers_init(uring);
    }
    if (err != 0) {
        (void)snprintf(reason, reason_size, "%s: %s", failed, io_error_sentence(err));
        uring_release(uring);
        return KV_ERR_IO;
    }
    posix_ignore_sigpipe();
    list_init(&uring->waiting);
    io_base_init(&uring->io, &uring_calls, posix_now_us());
    *ret_io = &uring->io;
    return 0;
}
