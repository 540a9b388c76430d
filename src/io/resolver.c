#include "io/resolver.h"

#include "base/memory.h"
#include "io/address.h"
#include "io/background_thread.h"
#include "io/posix.h"
#include "kvapp/err.h"

#include <errno.h>
#include <limits.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

/* The largest number of resolver threads in a process. While the name server is silent, a program
 * that makes a new client for each of its requests would otherwise start more and more threads. */
enum { THREADS_MAX = 64 };

/*
 * The number of threads. The upper bits hold the process id, because a fork copies the number but
 * not the threads. This is the only variable that the ios of a process share.
 */
static _Atomic uint64_t threads;

struct request {
    int fd; /* the socket to which the result is sent */
    char host[ADDRESS_SIZE_MAX];
    char port[PORT_TEXT_SIZE_MAX];
};

struct answer {
    int64_t result;
    struct io_addresses addresses;
};

/* ---- getaddrinfo ---- */

static int64_t result_of(int error)
{
    switch (error) {
    case EAI_AGAIN:
        return IO_ERR_NAME_SILENT;
    case EAI_MEMORY:
        return -ENOMEM;
    case EAI_SYSTEM:
        return errno == 0 ? IO_ERR_NAME_UNKNOWN : -errno;
    default:
        return IO_ERR_NAME_UNKNOWN;
    }
}

/* /etc/hosts can list an address twice, and the resolver returns both. But a server can listen only
 * once on an address. */
static void add(struct io_addresses *addresses, const struct addrinfo *found)
{
    for (size_t i = 0; i < addresses->count; i++) {
        const struct io_address *known = &addresses->at[i];
        if (known->size == found->ai_addrlen &&
            memcmp(known->bytes, found->ai_addr, known->size) == 0) {
            return;
        }
    }
    struct io_address *address = &addresses->at[addresses->count++];
    address->size = found->ai_addrlen;
    memcpy(address->bytes, found->ai_addr, found->ai_addrlen);
}

static int64_t ask(const struct request *request, struct io_addresses *ret_addresses)
{
    const struct addrinfo hints = {
        .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    int error = getaddrinfo(request->host, request->port, &hints, &found);
    if (error != 0) {
        return result_of(error);
    }
    struct io_addresses addresses = {.count = 0};
    for (const struct addrinfo *at = found; at != NULL && addresses.count < IO_ADDRESSES_MAX;
         at = at->ai_next) {
        if (at->ai_family == AF_INET || at->ai_family == AF_INET6) {
            add(&addresses, at);
        }
    }
    freeaddrinfo(found);
    if (addresses.count == 0) {
        return IO_ERR_NAME_UNKNOWN;
    }
    *ret_addresses = addresses;
    return 0;
}

int resolver_resolve(struct io *, const char *host_port, struct io_addresses *ret_addresses)
{
    struct request request;
    bool valid = address_split(host_port, request.host, request.port);
    return valid && ask(&request, ret_addresses) == 0 ? 0 : KV_ERR_ADDRESS;
}

/* ---- threads ---- */

static uint64_t count_of(uint64_t counted, uint64_t process)
{
    return counted >> 32 == process ? counted & UINT32_MAX : 0;
}

/* Returns false if there are too many threads. */
static bool count_thread(void)
{
    uint64_t process = (uint64_t)getpid();
    uint64_t before = atomic_load(&threads);
    uint64_t count;
    do {
        count = count_of(before, process);
        if (count == THREADS_MAX) {
            return false;
        }
    } while (!atomic_compare_exchange_weak(&threads, &before, process << 32 | (count + 1)));
    return true;
}

static void uncount_thread(void)
{
    (void)atomic_fetch_sub(&threads, 1);
}

/* Resolves a name and sends the result. Copies the request to the stack, so that a process that
 * ends now leaves no leaked memory. */
static void *run(void *context)
{
    const struct request request = *(struct request *)context;
    free(context);
    struct answer answer = {.result = 0};
    answer.result = ask(&request, &answer.addresses);
    (void)send(request.fd, &answer, sizeof answer, MSG_NOSIGNAL);
    (void)close(request.fd);
    uncount_thread();
    return NULL;
}

static int start_thread(struct request *request)
{
    if (!count_thread()) {
        return -EAGAIN;
    }
    const int err = background_thread_detach(THREAD_STACK_NORMAL, run, request);
    if (err != 0) {
        uncount_thread();
    }
    return err;
}

/* Starts a thread that resolves the name. Returns the descriptor that will receive the result, or
 * an error. */
static int resolve_in_thread(const char *host_port)
{
    struct request *request = memory_new(1, sizeof *request);
    int ends[2];
    int err = 0;
    if (!address_split(host_port, request->host, request->port)) {
        err = IO_ERR_NAME_UNKNOWN;
    } else if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        err = -errno;
    } else {
        request->fd = ends[1];
        err = start_thread(request);
        if (err == 0) {
            return ends[0];
        }
        (void)close(ends[0]);
        (void)close(ends[1]);
    }
    free(request);
    return err;
}

/* ---- questions without an io ---- */

/* Reads the results that have arrived. Returns true if one of them has an address. */
static bool read_results(struct pollfd *asked, size_t count, size_t *left)
{
    bool found = false;
    for (size_t i = 0; i < count; i++) {
        struct answer answer;
        if (asked[i].fd >= 0 && asked[i].revents != 0) {
            found = found || (read(asked[i].fd, &answer, sizeof answer) == sizeof answer &&
                              answer.result == 0);
            (void)close(asked[i].fd);
            asked[i].fd = -1;
            (*left)--;
        }
    }
    return found;
}

bool io_none_resolves(const char *const *host_ports, size_t count, uint64_t wait_us)
{
    struct pollfd *asked = memory_new(count, sizeof *asked);
    uint64_t until_us = posix_clock_us(NULL) + wait_us;
    size_t left = count;
    bool may_resolve = false; /* a name has an address, or it is not known whether one has */
    for (size_t i = 0; i < count; i++) {
        struct io_addresses known;
        may_resolve = may_resolve || address_known(host_ports[i], &known);
        asked[i] = (struct pollfd){.fd = may_resolve ? -1 : resolve_in_thread(host_ports[i]),
                                   .events = POLLIN};
        may_resolve = may_resolve || asked[i].fd < 0;
    }
    while (!may_resolve && left > 0) {
        uint64_t now_us = posix_clock_us(NULL);
        uint64_t wait_ms = now_us < until_us ? (until_us - now_us) / 1000 + 1 : 0;
        int ready = poll(asked, count, wait_ms < INT_MAX ? (int)wait_ms : INT_MAX);
        may_resolve = ready == 0 || (ready < 0 && errno != EINTR) ||
                      (ready > 0 && read_results(asked, count, &left));
    }
    for (size_t i = 0; i < count; i++) {
        if (asked[i].fd >= 0) {
            (void)close(asked[i].fd);
        }
    }
    free(asked);
    return !may_resolve;
}

/* ---- questions of an io ---- */

struct waiting {
    struct io *io;
    struct io_query *query;
    struct io_stream *stream;
    struct io_receive receive;
};

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct waiting *own = CONTAINER_OF(receive, struct waiting, receive);
    struct answer answer = {.result = result < 0 ? result : -EIO};
    if (bytes.size == sizeof answer) {
        memcpy(&answer, bytes.data, sizeof answer);
    }
    struct io_query *query = own->query;
    resolver_cancel(own->io, query);
    query->on_done(query, answer.result == 0 ? &answer.addresses : NULL, answer.result);
}

int64_t resolver_start(struct io *io, struct io_query *query, const char *host_port)
{
    int fd = resolve_in_thread(host_port);
    if (fd < 0) {
        return fd;
    }
    struct io_stream *stream = NULL;
    int err = io->calls->adopt(io, fd, &stream);
    if (err != 0) {
        return err;
    }
    struct waiting *own = memory_new(1, sizeof *own);
    *own = (struct waiting){
        .io = io, .query = query, .stream = stream, .receive.on_done = on_received};
    query->backend = own;
    io_receive_start(io, stream, &own->receive);
    return 0;
}

void resolver_cancel(struct io *io, struct io_query *query)
{
    struct waiting *own = query->backend;
    query->backend = NULL;
    io_stream_close(io, own->stream, NULL);
    free(own);
}
