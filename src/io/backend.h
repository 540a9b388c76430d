/*
 * The interface between io.c and the backends. Only src/io includes it.
 *
 * io.c owns the timers, the completions that are ready without waiting, and the order of steps in
 * io_run. A backend owns everything else, including the clock, so a simulated world can be a
 * backend, too. The struct of a backend starts with a `struct io`, and its streams and listeners
 * start with `struct io_stream` and `struct io_listener`.
 *
 *     io_run ──► calls->run(until)      waits, sets now_us once, calls completions
 *            ──► the ready queue        completions that needed no waiting
 *            ──► timers due at now_us
 */
#ifndef IO_BACKEND_H
#define IO_BACKEND_H

#include "base/list.h"
#include "io/io.h"
#include "io/share.h"

struct io_calls;
struct io_mapping;
struct io_query;
struct io_threads;
struct ossl_lib_ctx_st;
struct tls_facts;
struct tls_stream;

struct io {
    const struct io_calls *calls;
    uint64_t now_us;
    struct heap timers;
    struct list ready; /* of io_ready.node */
    struct list names; /* of cached_name.node in name_cache.c, ordered by their last use */
    size_t name_count;
    bool running;               /* inside io_run */
    struct io_threads *threads; /* NULL: there are no network threads */

    size_t expected; /* io_expect: how many completions to wait for */
    uint64_t expected_us;

    struct io_share share;
};

/* Adds the share to the limits that the system has reported (share.c). */
void io_add_memory_share(const struct io_share *share, struct io_memory *memory);

/* A completion that needs no waiting, embedded in a struct of the backend. */
struct io_ready {
    struct list node;
    void (*run)(struct io_ready *ready);
};

/* The functions of a stream: those of its backend, of TLS or of a proxy. Each follows the contract
 * of its namesake in io.h. */
struct io_stream_calls {
    void (*receive_start)(struct io_stream *stream, struct io_receive *receive);
    void (*receive_pause)(struct io_stream *stream);
    void (*send_start)(struct io_stream *stream, struct io_send *send);
    void (*close)(struct io_stream *stream, struct io_close *close);
};

struct io_stream {
    const struct io_stream_calls *calls;
    int fd; /* the socket; -1: none */
    struct io_address peer;
    bool is_proxy;          /* represents a stream of a network thread (threads/proxy.c) */
    struct tls_stream *tls; /* NULL: a plain stream, or a proxy */
    const struct tls_facts *tls_facts; /* NULL: no TLS, neither here nor on a network thread */
};

struct io_listener {
    uint16_t port;
    void (*close)(struct io_listener *listener);
};

/* Waits for a descriptor that is not a stream. */
struct io_watch {
    void (*on_readable)(struct io_watch *watch);
    void *backend;
};

/* One request to the resolver. */
struct io_query {
    /* `addresses` are borrowed; NULL if `result` is negative. */
    void (*on_done)(struct io_query *query, const struct io_addresses *addresses, int64_t result);
    void *backend;
};

enum io_file_kind {
    IO_FILE_OPEN,
    IO_FILE_READ,
    IO_FILE_WRITE,
    IO_FILE_SYNC,
    IO_FILE_SIZE,
    IO_FILE_RENAME,
    IO_FILE_UNLINK,
    IO_FILE_MAKE_DIRECTORY,
    IO_FILE_LIST,
};

/* The arguments of a file operation. Each kind uses those of its function in io.h. */
struct io_file_request {
    enum io_file_kind kind;
    struct io_file *file;
    const char *path;    /* borrowed for the call */
    const char *path_to; /* the new path of a rename; borrowed for the call */
    unsigned flags;      /* io_open_flags or io_write_flags */
    uint64_t offset;
    void *bytes; /* where a read puts the bytes */
    size_t size;
    struct iovec *parts;
    size_t part_count;
};

/* A file operation in flight: a request with copies of its paths, and its results. */
struct io_file_task {
    struct io_file_request request;
    struct io_file *opened; /* the result of IO_FILE_OPEN */
    struct buf names;       /* the result of IO_FILE_LIST */
    int64_t result;
};

void io_file_task_init(struct io_file_task *task, const struct io_file_request *request);
/* Moves the results to `op`, frees the rest and returns the result of the operation. */
int64_t io_file_task_finish(struct io_file_task *task, struct io_file_op *op);

/* The functions of a backend. Each follows the contract of its namesake in io.h. */
struct io_calls {
    const char *name;
    bool has_exact_waits; /* `run` does not round its wait up to milliseconds. */
    int (*make)(char *reason, size_t reason_size, struct io **ret_io); /* as uring_new below */
    void (*free)(struct io *io);
    void (*settle)(struct io *io); /* NULL: any thread may free the io at any time */
    /*
     * Submits all started operations and waits until one completes or `until_us` is reached. Sets
     * io->now_us once, before the first completion, then calls the completions. Does not wait if
     * `until_us` is not in the future. Returns 0 or KV_ERR_IO.
     */
    int (*run)(struct io *io, uint64_t until_us);
    void (*submit)(struct io *io); /* NULL: operations are submitted when they start, or by `run` */
    uint64_t (*clock_us)(const struct io *io); /* monotonic, read now */
    uint64_t (*wall_ms)(const struct io *io);
    uint64_t (*random)(struct io *io);
    void (*memory)(const struct io *io, struct io_memory *ret_memory);
    int (*signal_start)(struct io *io, struct io_signal *signal);
    void (*signal_stop)(struct io *io, struct io_signal *signal);
    int (*resolve)(struct io *io, const char *host_port, struct io_addresses *ret_addresses);
    /* Starts a request to the resolver; io_run calls its `on_done` once. After an error it is not
     * called. */
    int64_t (*query_start)(struct io *io, struct io_query *query, const char *host_port);
    void (*query_cancel)(struct io *io,
                         struct io_query *query); /* `on_done` is not called any more */
    /* Makes a stream from a connected socket and owns the socket, even after an error. Only
     * resolver.c needs it, so simulated worlds do not have it. */
    int (*adopt)(struct io *io, int fd, struct io_stream **ret_stream);
    /* Calls `on_readable` from io_run if `fd` is readable, and whenever more arrives. After
     * watch_stop, `fd` may be closed. Only real network threads need these two, and `make`. */
    void (*watch_start)(struct io *io, struct io_watch *watch, int fd);
    void (*watch_stop)(struct io *io, struct io_watch *watch);
    int (*listen)(struct io *io, const struct io_address *address, struct io_accept *accept,
                  struct io_listener **ret_listener);
    void (*connect_start)(struct io *io, struct io_connect *connect,
                          const struct io_address *address);
    void (*connect_cancel)(struct io *io, struct io_connect *connect);
    /* NULL: io.c queries the socket. */
    bool (*stream_is_cut_off)(const struct io_stream *stream, uint64_t us);
    void (*file_start)(struct io *io, struct io_file_op *op, const struct io_file_request *request);
    int (*lock)(struct io *io, struct io_file *file);
    void (*forget)(struct io *io, struct io_file *file);
    uint32_t (*sector_size)(struct io *io, struct io_file *file);
    struct io_file_id (*file_id)(struct io *io, struct io_file *file);
    void (*file_close)(struct io *io, struct io_file *file);
    int (*map)(struct io *io, const char *path, size_t size, struct io_mapping *ret_mapping);
    void (*unmap)(struct io *io, struct io_mapping *mapping);
    /* Returns the OpenSSL library context for TLS. NULL: the process's default context. */
    struct ossl_lib_ctx_st *(*tls_library)(struct io *io);
};

static inline size_t parts_size(const struct iovec *parts, size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        size += parts[i].iov_len;
    }
    return size;
}

/* For the constructor and the destructor of a backend. Before io_base_done, nothing may be in
 * flight. */
void io_base_init(struct io *io, const struct io_calls *calls, uint64_t now_us);
void io_base_done(struct io *io);

/* Queues a completion for this turn, or for the next turn if the ready queue is already being
 * run. */
void io_ready_push(struct io *io, struct io_ready *ready, void (*run)(struct io_ready *ready));
/* Calls the ready completions. Those that are added meanwhile wait for the next call. */
void io_ready_run(struct io *io);

/*
 * Create an io with the libuv or the io_uring backend. Return 0, or KV_ERR_IO with a line in
 * `reason` that says what failed ("io_uring_setup: Operation not permitted").
 */
int libuv_new(char *reason, size_t reason_size, struct io **ret_io);
int uring_new(char *reason, size_t reason_size, struct io **ret_io);

#endif
