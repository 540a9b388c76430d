/* Watches a descriptor with io_uring: one multishot poll, which is started again if it ends. */
#include "io/uring.h"

#include "base/memory.h"

#include <poll.h>
#include <stdlib.h>

struct uring_watch {
    struct uring *uring;
    struct io_watch *watch; /* NULL: stopped */
    int fd;
    struct uring_request poll;
    struct uring_request cancel;
};

static void free_if_unused(struct uring_watch *own)
{
    if (!own->poll.in_flight && !own->cancel.in_flight) {
        free(own);
    }
}

static void prepare_poll(struct uring_request *request, struct io_uring_sqe *sqe)
{
    io_uring_prep_poll_multishot(sqe, CONTAINER_OF(request, struct uring_watch, poll)->fd, POLLIN);
}

static void on_poll(struct uring_request *request, int result, unsigned flags)
{
    (void)result;
    (void)flags;
    struct uring_watch *own = CONTAINER_OF(request, struct uring_watch, poll);
    if (own->watch == NULL) {
        free_if_unused(own);
        return;
    }
    if (!request->in_flight) {
        uring_start(own->uring, request);
    }
    own->watch->on_readable(own->watch);
}

static void on_cancel(struct uring_request *request, int result, unsigned flags)
{
    (void)result;
    (void)flags;
    free_if_unused(CONTAINER_OF(request, struct uring_watch, cancel));
}

void uring_watch_start(struct io *io, struct io_watch *watch, int fd)
{
    struct uring_watch *own = memory_new(1, sizeof *own);
    *own = (struct uring_watch){
        .uring = uring_of(io),
        .watch = watch,
        .fd = fd,
        .poll = {.prepare = prepare_poll, .complete = on_poll},
        .cancel = {.prepare = uring_prepare_cancel, .target = &own->poll, .complete = on_cancel}};
    watch->backend = own;
    uring_start(own->uring, &own->poll);
}

void uring_watch_stop(struct io *io, struct io_watch *watch)
{
    (void)io;
    struct uring_watch *own = watch->backend;
    watch->backend = NULL;
    own->watch = NULL;
    uring_start(own->uring, &own->cancel);
}
