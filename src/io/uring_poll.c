/* Waits for readable descriptors with io_uring: for listeners, signals and watches. */
#include "io/uring.h"

#include "base/memory.h"

#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

static void free_if_unused(struct uring_poll *poll)
{
    if (poll->request.in_flight || poll->cancel.in_flight) {
        return;
    }
    if (poll->owns_fd) {
        (void)close(poll->fd);
    }
    free(poll);
}

static void prepare_poll(struct uring_request *request, struct io_uring_sqe *sqe)
{
    const struct uring_poll *poll = CONTAINER_OF(request, struct uring_poll, request);
    if (poll->is_multishot) {
        io_uring_prep_poll_multishot(sqe, poll->fd, POLLIN);
    } else {
        io_uring_prep_poll_add(sqe, poll->fd, POLLIN);
    }
}

static void on_poll(struct uring_request *request, int, unsigned)
{
    struct uring_poll *poll = CONTAINER_OF(request, struct uring_poll, request);
    const bool continues = !poll->is_stopped && poll->on_readable(poll);
    if (poll->is_stopped) {
        free_if_unused(poll);
    } else if (continues && !request->in_flight) {
        uring_start(poll->uring, request);
    }
}

static void on_cancel(struct uring_request *request, int, unsigned)
{
    free_if_unused(CONTAINER_OF(request, struct uring_poll, cancel));
}

void uring_poll_start(struct io *io, struct uring_poll *poll, int fd)
{
    poll->uring = uring_of(io);
    poll->fd = fd;
    poll->request = (struct uring_request){.prepare = prepare_poll, .complete = on_poll};
    poll->cancel = (struct uring_request){
        .prepare = uring_prepare_cancel, .target = &poll->request, .complete = on_cancel};
    uring_start(poll->uring, &poll->request);
}

void uring_poll_stop(struct uring_poll *poll)
{
    poll->is_stopped = true;
    uring_start(poll->uring, &poll->cancel);
}

/* ---- watches ---- */

struct uring_watch {
    struct uring_poll poll;
    struct io_watch *watch;
};

static bool on_watched(struct uring_poll *poll)
{
    struct io_watch *watch = CONTAINER_OF(poll, struct uring_watch, poll)->watch;
    watch->on_readable(watch);
    return true;
}

void uring_watch_start(struct io *io, struct io_watch *watch, int fd)
{
    struct uring_watch *own = memory_new(1, sizeof *own);
    own->poll = (struct uring_poll){.is_multishot = true, .on_readable = on_watched};
    own->watch = watch;
    watch->backend = &own->poll;
    uring_poll_start(io, &own->poll, fd);
}

void uring_watch_stop(struct io *, struct io_watch *watch)
{
    uring_poll_stop(watch->backend);
    watch->backend = NULL;
}
