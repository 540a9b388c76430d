/* The internal interface of the io_uring backend. */
#ifndef IO_URING_H
#define IO_URING_H

#include "io/backend.h"

#include <liburing.h>

enum {
    URING_BUFFERS = 256, /* the kernel puts received bytes into them; a power of two */
    URING_BUFFERS_AT_FIRST = 64,
    URING_BUFFER_SIZE = 16 * 1024,
    URING_BUFFER_GROUP = 0,
};

struct uring_file;

struct uring {
    struct io io;
    struct io_uring ring;
    struct list waiting;           /* uring_request.node: the submission queue was full */
    size_t in_flight;              /* requests that have completions to come */
    bool enabled;                  /* the first io_run has bound the ring to its thread */
    struct uring_file *idle_files; /* unused records of file operations */
    struct io_uring_buf_ring *buffer_ring;
    uint8_t *buffers;
    unsigned buffer_count; /* how many of them the kernel may use */
    int event;             /* before Linux 6.15: an eventfd that completions signal; -1: none */
};

/*
 * One request to the kernel, embedded in the struct of its operation. `prepare` fills in the entry
 * of the submission queue when there is space for it. `complete` is called for each completion. If
 * others follow, `flags` contains IORING_CQE_F_MORE. After the last completion, the request can be
 * started again.
 */
struct uring_request {
    struct list node; /* in uring.waiting */
    bool in_flight;
    void (*prepare)(struct uring_request *request, struct io_uring_sqe *sqe);
    struct uring_request *target; /* for uring_prepare_cancel: the request to cancel */
    void (*complete)(struct uring_request *request, int result, unsigned flags);
};

static inline struct uring *uring_of(struct io *io)
{
    return CONTAINER_OF(io, struct uring, io);
}

/* Queues a request that is not in flight. The next io_run submits all of them in order. */
void uring_start(struct uring *uring, struct uring_request *request);

/* The `prepare` of a request that cancels another one, its `target`. */
void uring_prepare_cancel(struct uring_request *request, struct io_uring_sqe *sqe);

/* Returns the buffer that a completion with IORING_CQE_F_BUFFER names. */
uint8_t *uring_buffer(struct uring *uring, unsigned flags);
/* Returns that buffer to the kernel. */
void uring_buffer_return(struct uring *uring, unsigned flags);
/* Lets the kernel use `count` buffers. It uses them in turn, so all of them take memory, even under
 * light load. Most are therefore withheld until it runs out. */
void uring_provide_buffers(struct uring *uring, unsigned count);

/* uring_wait.c */
void uring_wait_init(struct uring *uring);
void uring_wait_done(struct uring *uring);
/* Submits, and waits for a completion or until this time; 0: does not wait. Returns 0 or a negative
 * errno. */
int uring_wait(struct uring *uring, uint64_t until_us);

/* uring_poll.c */

/*
 * Waits until a descriptor is readable. It is the first member of an allocated record, which is
 * freed after uring_poll_stop, when the kernel has completed both requests.
 */
struct uring_poll {
    struct uring *uring;
    int fd;
    bool owns_fd;      /* `fd` is closed together with the record */
    bool is_multishot; /* reports only new arrivals, with one request for many of them */
    bool is_stopped;
    /* May stop the poll. Returns false to pause it until the owner starts `request` again. */
    bool (*on_readable)(struct uring_poll *poll);
    struct uring_request request;
    struct uring_request cancel;
};

/* The caller has set `on_readable` and the flags. */
void uring_poll_start(struct io *io, struct uring_poll *poll, int fd);
void uring_poll_stop(struct uring_poll *poll);
void uring_watch_start(struct io *io, struct io_watch *watch, int fd);
void uring_watch_stop(struct io *io, struct io_watch *watch);

/* uring_signal.c */
int uring_signal_start(struct io *io, struct io_signal *signal);
void uring_signal_stop(struct io *io, struct io_signal *signal);

/* uring_file.c */
void uring_file_release(struct uring *uring);
void uring_file_start(struct io *io, struct io_file_op *op, const struct io_file_request *request);

/* uring_listen.c */
int uring_listen(struct io *io, const struct io_address *address, struct io_accept *accept,
                 struct io_listener **ret_listener);
void uring_connect_start(struct io *io, struct io_connect *connect,
                         const struct io_address *address);
void uring_connect_cancel(struct io *io, struct io_connect *connect);

/* uring_stream.c */
/* Makes a stream from a connected socket, which it then owns. */
struct io_stream *uring_stream_new(struct uring *uring, int fd, const struct io_address *peer);
int uring_adopt(struct io *io, int fd, struct io_stream **ret_stream);
/* Whether this completion finishes a quiet send (io_send.is_quiet). */
bool uring_ends_quiet_send(struct uring_request *request, int result);

#endif
