/*
 * All input and output: sockets, files, time and signals. Nothing outside src/io makes a system
 * call for I/O or reads a clock. There are three backends: io_uring (production), libuv (where
 * io_uring is forbidden) and a simulated world for tests.
 *
 * The caller of an operation embeds the struct that describes it. From the start of the operation
 * to its completion, the struct must stay in place and must not be changed. Each operation
 * completes exactly once: io_run calls its `on_done`. The call that starts the operation never
 * does, even if the operation fails immediately. `on_done` may start further operations, even with
 * the same struct.
 *
 * A result is >= 0 or a negative errno. This is the only place where kvapp uses errno values,
 * because error messages must report the system's error (io_error_sentence). Resolver and TLS
 * errors have no errno, so they have their own IO_ERR_ codes.
 *
 * One thread runs an io, from its first io_run to io_settle or io_free. A process can have several
 * ios, in one thread or in several.
 */
#ifndef IO_IO_H
#define IO_IO_H

#include "base/bytes.h"
#include "base/heap.h"
#include "base/limits.h"

#include <sys/uio.h>

struct io;

/* ---- lifecycle ---- */

enum io_backend {
    IO_BACKEND_AUTO, /* io_uring if the kernel allows it, else libuv */
    IO_BACKEND_URING,
    IO_BACKEND_PORTABLE, /* libuv */
};

/*
 * Creates an io, which the caller owns. Writes one line to `reason` that says which backend was
 * chosen and why ("io_uring", "portable (libuv): io_uring_setup: Operation not permitted"). Returns
 * 0 or KV_ERR_IO, and writes the reason in both cases.
 */
int io_new(enum io_backend backend, char *reason, size_t reason_size, struct io **ret_io);

/* Frees the io. All its streams, listeners and files must be closed. `io` may be NULL. */
void io_free(struct io *io);

/* Waits until streams that were closed without a callback are gone, and stops the network threads,
 * whose streams and listeners must be closed. After that, and until something new is started,
 * another thread may free the io. */
void io_settle(struct io *io);

/* Returns how many files and connections this process may have open at once. */
uint64_t io_descriptors_max(void);

enum io_memory_kind {
    IO_MEMORY_MACHINE,
    IO_MEMORY_GROUP,   /* the control group of the process, or a parent of that group */
    IO_MEMORY_PROCESS, /* ulimit -v or -d */
};

/* A limit on memory, which the process may share with others. */
struct io_memory_limit {
    enum io_memory_kind kind;
    uint64_t size;
    uint64_t available; /* bytes that are left, including memory that the kernel can reclaim */
};

enum { IO_MEMORY_LIMITS_MAX = 8 };

struct io_memory {
    uint64_t used; /* bytes that this process uses */
    /* cgroup v2 charges for socket buffers. These are set if such a cgroup has a limit: */
    bool charges_sockets;
    uint64_t sockets; /* the bytes in all of its sockets */
    size_t limit_count;
    struct io_memory_limit limits[IO_MEMORY_LIMITS_MAX];
};

/* Returns the memory of the machine and the limits on it. There are no limits in the result if the
 * system does not report any. Takes a fraction of a millisecond, so call it at most once a second.
 * `io` may be NULL: the memory of this process. */
void io_memory(const struct io *io, struct io_memory *ret_memory);

/* Returns the size of the smallest limit, or UINT64_MAX if there is none. */
static inline uint64_t io_memory_smallest(const struct io_memory *memory)
{
    uint64_t smallest = UINT64_MAX;
    for (size_t i = 0; i < memory->limit_count; i++) {
        smallest = memory->limits[i].size < smallest ? memory->limits[i].size : smallest;
    }
    return smallest;
}

/* Returns the available memory under the tightest limit, or UINT64_MAX if there is no limit. */
static inline uint64_t io_memory_available(const struct io_memory *memory)
{
    uint64_t left = UINT64_MAX;
    for (size_t i = 0; i < memory->limit_count; i++) {
        left = memory->limits[i].available < left ? memory->limits[i].available : left;
    }
    return left;
}

/*
 * Opens /dev/null for each standard stream that is closed. Otherwise the next file or connection
 * would reuse that descriptor and receive the program's output, and libuv aborts when it closes
 * such a descriptor. io_new calls this, too.
 */
void io_occupy_standard_streams(void);

/* "io_uring" or "portable". */
const char *io_backend_name(const struct io *io);

/*
 * Runs one turn: waits until an operation completes, a timer fires or `deadline_us` is reached,
 * then calls each `on_done` that is due. `deadline_us` is a time of io_now_us; UINT64_MAX: no
 * limit; 0 or a time in the past: do not wait. Operations that were started since the last wait are
 * submitted together. Returns 0, or KV_ERR_IO if the backend does not work any more.
 */
int io_run(struct io *io, uint64_t deadline_us);

/*
 * Submits all operations that were started so far, without waiting. Use it when urgent operations
 * should not wait for those that are started later in the turn. The next io_run would submit them,
 * too.
 */
void io_submit(struct io *io);

/*
 * Hints that `count` completions are expected soon. The next io_run, and only that one, waits so
 * that it can handle them together. Once it has a completion, it waits only until `until_us`. With
 * network threads it may return at that time without any completion. This is only an optimization.
 */
void io_expect(struct io *io, size_t count, uint64_t until_us);

/* Returns the error message for a negative result. Never returns NULL. */
const char *io_error_sentence(int64_t result);

/*
 * Explains a permission error on `path`, which is `directory` or a file in it. Writes the file's
 * owner and the fix, such as "; data/VOTE belongs to root, and this process runs as kvapp: ...".
 * For a read-only file system it writes the usual causes. Writes an empty text if `result` is
 * another error.
 */
void io_explain_refusal(int64_t result, const char *directory, const char *path, char *text,
                        size_t size);

/* ---- network threads ---- */

/*
 * Starts network threads, which accept, receive, decrypt, encrypt and send for listeners that are
 * created later with `uses_threads` (struct io_accept). Their streams are used like all others, and
 * io_run still calls every `on_done`. The threads block all signals, and exit in io_settle or
 * io_free. Returns how many were started; if fewer than `count`, `reason` says why.
 */
size_t io_threads_start(struct io *io, size_t count, char *reason, size_t reason_size);
/* Returns half of the cores that this process may use, at most 8, and 0 with one or two cores.
 * Takes cgroup CPU quotas and `ulimit` into account. */
size_t io_threads_default(void);
size_t io_threads_count(const struct io *io);
/* Returns the total CPU time of all network threads. */
uint64_t io_threads_busy_us(const struct io *io);

enum { IO_THREAD_DESCRIPTORS_MAX = 8 }; /* descriptors that a network thread itself needs */

/* ---- time ---- */

/*
 * Returns the monotonic time in microseconds. The clock only moves in io_run: before it calls the
 * first `on_done`, and once more after the last one. So between two calls of io_run, this time is
 * no earlier than the arrival of any event delivered so far, even if the process was stopped
 * meanwhile.
 */
uint64_t io_now_us(const struct io *io);
/* Reads the same clock now, for a program that has not called io_run for a while. */
uint64_t io_clock_us(const struct io *io);
/* Returns the wall clock, in milliseconds since 1970, read now. */
uint64_t io_wall_ms(const struct io *io);
/* Returns the CPU time of the calling thread in microseconds. It differs from run to run, so code
 * that the simulator has to repeat must not depend on it. */
uint64_t io_busy_us(void);
/* Returns unpredictable bits for seeds and ids. */
uint64_t io_random(struct io *io);

struct io_timer {
    struct heap_node node;
    void (*on_done)(struct io_timer *timer);
};

static inline void io_timer_init(struct io_timer *timer, void (*on_done)(struct io_timer *timer))
{
    *timer = (struct io_timer){.on_done = on_done};
}

/* Sets the timer to fire once, in the first io_run at or after `at_us`. Replaces an earlier
 * time. */
void io_timer_set(struct io *io, struct io_timer *timer, uint64_t at_us);
static inline bool io_timer_is_set(const struct io_timer *timer)
{
    return heap_holds(&timer->node);
}
/* Stops the timer, so that its `on_done` is not called. The timer need not be set. */
void io_timer_cancel(struct io *io, struct io_timer *timer);

/* ---- signals ---- */

struct io_signal {
    void (*on_done)(struct io_signal *signal, int number);
    bool takes_hangup; /* `on_done` gets SIGHUP, too */
    void *backend;
};

/*
 * Calls `on_done` from io_run for each SIGTERM and SIGINT, and for each SIGHUP if `takes_hangup` is
 * set. Only one io of a process can do this at a time. io_new ignores SIGPIPE for the whole
 * process, unless the program handles it. Returns 0 or a negative errno.
 */
int io_signal_start(struct io *io, struct io_signal *signal);
void io_signal_stop(struct io *io, struct io_signal *signal);

/* ---- sockets: TCP streams ---- */

struct io_address {
    uint8_t bytes[28]; /* a sockaddr_in or sockaddr_in6 */
    uint32_t size;
};

enum { IO_ADDRESSES_MAX = 16 };

/* The addresses of a host name, best first, at most IO_ADDRESSES_MAX. */
struct io_addresses {
    struct io_address at[IO_ADDRESSES_MAX];
    size_t count;
};

enum {
    IO_ERR_NAME_UNKNOWN = -5001, /* the resolver says that the name does not exist */
    IO_ERR_NAME_SILENT = -5002,  /* the resolver got no reply */
    IO_ERR_TLS = -5003,          /* TLS failed; io_tls_error says why */
};

/* Parses "host:port" ("[::1]:80" for IPv6) if the host is an IP address or localhost. Never waits.
 * Returns 0, or KV_ERR_ADDRESS for any other text, including other host names. */
int io_address_parse(const char *host_port, struct io_address *ret_address);

/*
 * Resolves "host:port". Waits for the system's resolver, which can take half a minute. Servers use
 * it for the addresses on which they listen; io_dial_start connects to a name without waiting here.
 * Returns 0 or KV_ERR_ADDRESS.
 */
int io_resolve(struct io *io, const char *host_port, struct io_addresses *ret_addresses);

/*
 * Returns true if the system's resolver reports that none of the "host:port" names has an address.
 * Returns false as soon as one name resolves, or after `wait_us`.
 */
bool io_none_resolves(const char *const *host_ports, size_t count, uint64_t wait_us);

/* Whether the address belongs to this machine. */
bool io_is_own_address(const struct io_address *address);

struct io_stream; /* a connection; owned by the backend and freed by io_stream_close */
struct io_listener;

struct io_accept {
    /* `stream` is a new connection, which the callee owns. Or it is NULL and `error` is a negative
     * errno such as -EMFILE. In both cases the listener continues, after a short pause if there was
     * an error. */
    void (*on_done)(struct io_accept *accept, struct io_stream *stream, int64_t error);
    bool uses_threads; /* Network threads serve the connections, if the io has any. */
    /* Roughly how many unsent and how many unread bytes the kernel may keep for each connection.
     * 0: its default, which grows to several MiB. */
    size_t buffer_size;
};

/*
 * Listens on `address` with SO_REUSEADDR and calls `accept` for each connection until
 * io_listener_close. Returns 0 or a negative errno such as -EADDRINUSE.
 */
int io_listen(struct io *io, const struct io_address *address, struct io_accept *accept,
              struct io_listener **ret_listener);
/* Returns the port. Useful after listening on port 0. */
uint16_t io_listener_port(const struct io_listener *listener);
/* Stops listening. `accept` is not called any more. */
void io_listener_close(struct io *io, struct io_listener *listener);

/* The listeners of a host name: one for each address. */
struct io_listeners {
    struct io_listener *at[IO_ADDRESSES_MAX];
    size_t count;
};

/*
 * Listens on all `addresses` that this machine has. Ignores all other addresses, because a name may
 * have the address ::1 where IPv6 is off. Returns 0, or a negative errno if no address belongs to
 * this machine or if listening fails for another reason. After an error, no listener remains open.
 */
int io_listen_all(struct io *io, const struct io_addresses *addresses, struct io_accept *accept,
                  struct io_listeners *ret_listeners);
void io_listeners_close(struct io *io, struct io_listeners *listeners);

struct io_connect {
    /* The callee owns `stream`. It is NULL if `result` is a negative errno. */
    void (*on_done)(struct io_connect *connect, struct io_stream *stream, int64_t result);
    void *backend; /* internal */
};

/* Connects to `address`; completes once. */
void io_connect_start(struct io *io, struct io_connect *connect, const struct io_address *address);
/* Cancels the attempt. `on_done` is called once, with -ECANCELED unless the connection was made
 * before. */
void io_connect_cancel(struct io *io, struct io_connect *connect);

struct io_dial {
    /* Like the `on_done` of io_connect. */
    void (*on_done)(struct io_dial *dial, struct io_stream *stream, int64_t result);
    void *backend; /* internal */
};

/*
 * Connects to "host:port", with any address of the host, without blocking the loop. Resolves the
 * name each time, because addresses change; while the resolver does not respond, uses its last
 * result. If an address does not respond within a quarter of a second, the next one is tried as
 * well. There is no timeout besides the system's; use io_dial_cancel.
 */
void io_dial_start(struct io *io, struct io_dial *dial, const char *host_port);
/* Like io_connect_cancel. */
void io_dial_cancel(struct io *io, struct io_dial *dial);
/* Returns true while the resolver has not replied and no address is known. */
bool io_dial_is_resolving(const struct io_dial *dial);

struct io_receive {
    /*
     * Called for each part that arrives. The bytes are borrowed for the call, so idle connections
     * need no buffer. Size 0 and result 0: the peer closed its side. A negative `result` is an
     * errno. After the end or an error, `on_done` is not called again.
     */
    void (*on_done)(struct io_receive *receive, struct slice bytes, int64_t result);
    /* Set this before io_receive_start to limit read-ahead to about 100 KiB, at some cost in
     * throughput. Otherwise io_uring and network threads may keep megabytes for each stream. */
    bool is_frugal;
};

/* Receives until io_receive_pause, io_stream_close, an error or the end of the stream. */
void io_receive_start(struct io *io, struct io_stream *stream, struct io_receive *receive);
/*
 * Stops reading from the socket, for backpressure. Up to 64 KiB that were already read can still be
 * delivered. io_receive_start continues.
 */
void io_receive_pause(struct io *io, struct io_stream *stream);

enum { IO_SEND_PARTS_MAX = 8 };

struct io_send {
    /* `result` is the number of bytes, which is always all of them, or a negative errno. */
    void (*on_done)(struct io_send *send, int64_t result);
    struct iovec parts[IO_SEND_PARTS_MAX]; /* set by the caller; the io may change them */
    size_t part_count;
    /* The caller is not waiting for this send, so a successful completion need not wake io_run:
     * `on_done` may be delayed until the next event. The caller may clear this flag later, and must
     * then call io_run without a wait. */
    bool is_quiet;
};

/* Sends all parts in order. A stream can have one send in flight. The bytes must stay in place. */
void io_send_start(struct io *io, struct io_stream *stream, struct io_send *send);

struct io_close {
    void (*on_done)(struct io_close *close);
};

/*
 * Closes the stream. Its receive callback is not called any more. A send in flight completes first,
 * with its result or -ECANCELED. Then `close->on_done` is called and the stream is freed. `close`
 * may be NULL if no send is in flight and the caller need not know when the stream is closed.
 */
void io_stream_close(struct io *io, struct io_stream *stream, struct io_close *close);

/* Makes io_stream_close reset the connection. Otherwise the kernel keeps unsent bytes for minutes.
 */
void io_stream_discard_on_close(struct io *io, struct io_stream *stream);

/*
 * Returns true if the peer's host has not acknowledged sent data, even after a TCP retransmission,
 * and nothing has arrived from it for `us`. This means that the machine or the network has failed.
 * A peer process that is stopped or not reading does not cause it.
 */
bool io_stream_is_cut_off(const struct io *io, const struct io_stream *stream, uint64_t us);

/*
 * Lowers TCP's minimum retransmission timeout to 20 ms. The system's minimum is 200 ms, which is
 * longer than an election timeout. Needs Linux 6.15 and does nothing on older kernels.
 */
void io_stream_resend_soon(struct io *io, struct io_stream *stream);

/* Returns the current size of the stream's kernel socket buffers. */
size_t io_stream_memory(struct io *io, struct io_stream *stream);

/* Returns the address of the peer; size 0 if it is not known. */
const struct io_address *io_stream_address(const struct io_stream *stream);
/* Returns the stream's file descriptor, for display only; -1 if it has none. */
int io_stream_descriptor(struct io *io, struct io_stream *stream);
/* Writes the peer's address as "host:port". */
void io_stream_peer(const struct io_stream *stream, char ret_text[ADDRESS_SIZE_MAX]);

/* ---- files ---- */

struct io_file; /* owned by the backend and freed by io_file_close */

/* One operation on a file or directory. A file can have several in flight. Paths are only needed
 * during the call that starts the operation. */
struct io_file_op {
    void (*on_done)(struct io_file_op *op, int64_t result);
    struct io_file *file; /* set by io_open */
    struct buf *names;    /* set by io_list */
};

enum io_open_flags {
    IO_OPEN_CREATE = 1 << 0,    /* create the file with mode 0600 if it does not exist */
    IO_OPEN_EXCLUSIVE = 1 << 1, /* with IO_OPEN_CREATE: fail with -EEXIST if the file exists */
    IO_OPEN_READ_ONLY = 1 << 2,
    IO_OPEN_DIRECTORY = 1 << 3, /* for io_sync and io_list */
};

/* Opens a file. Result 0: op->file is the open file. */
void io_open(struct io *io, struct io_file_op *op, const char *path, unsigned flags);

/* Result: the number of bytes, which is less than `size` only at the end of the file. */
void io_read(struct io *io, struct io_file_op *op, struct io_file *file, uint64_t offset,
             void *bytes, size_t size);

enum io_write_flags {
    IO_WRITE_DURABLE = 1 << 0, /* completes when the data is on the disk, like RWF_DSYNC */
    IO_WRITE_CACHED = 1 << 1,  /* never bypasses the page cache (uring_direct.h) */
};

/*
 * Writes `count` parts at `offset`. The bytes and the parts must stay in place, and the io may
 * change the parts. Result: the number of bytes, which is always all of them, or a negative errno.
 * If the system writes only a part, the io writes the rest.
 */
void io_write(struct io *io, struct io_file_op *op, struct io_file *file, uint64_t offset,
              struct iovec *parts, size_t count, unsigned flags);

/* Makes the data of a file durable (fdatasync), or the names in a directory (fsync). */
void io_sync(struct io *io, struct io_file_op *op, struct io_file *file);

/* Result: the size in bytes. */
void io_size(struct io *io, struct io_file_op *op, struct io_file *file);

void io_rename(struct io *io, struct io_file_op *op, const char *from, const char *to);
void io_unlink(struct io *io, struct io_file_op *op, const char *path);
/* Creates a directory with mode 0700. Result -EEXIST: the name exists. The parent must exist. */
void io_make_directory(struct io *io, struct io_file_op *op, const char *path);

/* Appends the sorted names of a directory to *names, each with its NUL. Result: the number of
 * names. */
void io_list(struct io *io, struct io_file_op *op, const char *path, struct buf *names);

/*
 * Locks an open file exclusively, without waiting. Returns 0, or -EWOULDBLOCK if another process,
 * or another open file of this process, holds the lock. Closing the file releases it.
 */
int io_lock(struct io *io, struct io_file *file);

/*
 * Drops the synced pages of the file from the page cache, so that the next read shows what is on
 * the disk. After a failed sync, the cache and the disk can differ. Call it after io_sync. Does
 * nothing on systems without a page cache.
 */
void io_forget(struct io *io, struct io_file *file);

/*
 * Returns the physical sector size of the file's device in bytes. A power loss can destroy a whole
 * sector while a part of it is written. Returns 0 if the size is unknown, for example if the file
 * system has more than one device.
 */
uint32_t io_sector_size(struct io *io, struct io_file *file);

/* Tells a file from its copies. It survives a rename, a reboot and a new device number. A copy of
 * a whole file system has the same values. */
struct io_file_id {
    uint64_t inode;    /* 0: unknown */
    uint64_t birth_ns; /* when the file was created; 0: the file system does not record that */
};

struct io_file_id io_file_id(struct io *io, struct io_file *file);

/* Closes the file. It must have no operation in flight. `file` may be NULL. */
void io_file_close(struct io *io, struct io_file *file);

#endif
