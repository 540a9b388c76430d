/*
 * What the io_uring and the libuv backend share: clocks, randomness and sockets. Unless a comment
 * says otherwise, a function that returns an int returns 0, a descriptor or a negative errno.
 */
#ifndef IO_POSIX_H
#define IO_POSIX_H

#include "io/backend.h"

#include <pthread.h>

uint64_t posix_now_us(void);
uint64_t posix_clock_us(const struct io *io); /* the same, as a function of io_calls */
uint64_t posix_wall_ms(const struct io *io);
uint64_t posix_random(struct io *io);

void posix_memory(const struct io *io,
                  struct io_memory *ret_memory); /* as a function of io_calls */
/* Does the same with the files below `root`, which tests set (posix_memory.c). */
void posix_memory_below(const char *root, struct io_memory *ret_memory);

/* Returns the default number of network threads for a process that may run on `cores` cores, given
 * the cgroup files under `root` (threads/threads_default.c). */
size_t posix_threads_for(const char *root, uint64_t cores);
/* Returns the CPU time that this process may use, in thousandths of a core. */
uint64_t posix_millicores(void);

/* Ignores SIGPIPE, so that a closed connection does not kill the process. An existing handler is
 * left in place. */
void posix_ignore_sigpipe(void);

/*
 * The sockets below are closed on exec. They are blocking: io_uring waits for them without blocking
 * anything, and libuv makes its sockets non-blocking itself.
 */

/* Returns a TCP socket for the family of the address, not connected. */
int socket_new(const struct io_address *address);

/* See io_stream_memory and io_stream_discard_on_close. */
size_t socket_memory(int fd);
void socket_discard_on_close(int fd);

/* A listening socket. The backend waits until connections arrive, and then calls socket_accept. */
struct socket_listener {
    struct io_listener base;
    struct io *io;
    int fd;
    struct io_accept *accept; /* NULL: closed */
    struct io_timer pause;    /* after an error; the backend's `on_done` resumes waiting */
};

/* Sets all fields except pause.on_done. Sets SO_REUSEADDR, but never SO_REUSEPORT. */
int socket_listen(struct socket_listener *listener, struct io *io, const struct io_address *address,
                  struct io_accept *accept);

/*
 * Accepts the connections that have arrived, but not too many in one turn. Returns false after an
 * error. The backend must then stop waiting for connections until the pause is over, or the loop
 * would spin while the process is out of descriptors. `accept` may have closed the listener.
 */
bool socket_accept(struct socket_listener *listener);

/* Accepts one connection of a listening socket. Returns -EAGAIN if none is pending. */
int socket_accept_next(int listening);
/* Starts the `pause` timer, and reports the error to the listener's owner. */
void socket_accept_failed(struct socket_listener *listener, int64_t err);

/* Returns the peer's address; size 0 if it is not known. */
void socket_peer(int fd, struct io_address *ret_peer);
/* See io_stream_is_cut_off. */
bool socket_is_cut_off(int fd, uint64_t us);

/* See io_stream_resend_soon. */
void socket_resend_soon(int fd);

/*
 * Removes `size` bytes from the front of the parts, and skips leading empty parts. *parts then
 * points to the first part that is left.
 */
void parts_advance(struct iovec **parts, size_t *count, size_t size);

#endif
