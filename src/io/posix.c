#include "io/posix.h"

#include "base/assert.h"
#include "io/address.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#ifndef TCP_RTO_MIN_US
#define TCP_RTO_MIN_US 45 /* missing in headers older than Linux 6.15 */
#endif

enum {
    LISTEN_BACKLOG = 1024,
    RESEND_US = 20 * 1000,
    ACCEPT_PAUSE_US = 100 * 1000,
    ACCEPTS_PER_TURN_MAX = 64, /* lets other work continue while many clients connect */
};

const char *io_error_sentence(int64_t result)
{
    if (result >= 0) {
        return "success";
    }
    if (result == IO_ERR_NAME_UNKNOWN) {
        return "its host name does not resolve";
    }
    if (result == IO_ERR_NAME_SILENT) {
        return "its host name does not resolve: no name server responds";
    }
    if (result == IO_ERR_TLS) {
        return "TLS failed";
    }
    const char *sentence = result < -4095 ? NULL : strerrordesc_np((int)-result);
    return sentence == NULL ? "unknown error" : sentence;
}

uint64_t io_descriptors_max(void)
{
    struct rlimit files;
    int err = getrlimit(RLIMIT_NOFILE, &files);
    CHECK(err == 0);
    return files.rlim_cur; /* RLIM_INFINITY is the largest number */
}

void io_occupy_standard_streams(void)
{
    for (int file = STDIN_FILENO; file <= STDERR_FILENO; file++) {
        if (fcntl(file, F_GETFD) == -1) {
            (void)open("/dev/null", file == STDIN_FILENO ? O_WRONLY : O_RDONLY);
        }
    }
}

/* ---- clocks and chance ---- */

static uint64_t read_clock_us(clockid_t clock)
{
    struct timespec time;
    const int err = clock_gettime(clock, &time);
    CHECK(err == 0);
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_nsec / 1000;
}

/* CLOCK_BOOTTIME also counts the time in which the machine sleeps, unlike CLOCK_MONOTONIC. The
 * other servers continue meanwhile, so everything that this server knows becomes older. */
uint64_t posix_now_us(void)
{
    return read_clock_us(CLOCK_BOOTTIME);
}

uint64_t io_busy_us(void)
{
    return read_clock_us(CLOCK_THREAD_CPUTIME_ID);
}

uint64_t posix_clock_us(const struct io *)
{
    return posix_now_us();
}

uint64_t posix_wall_ms(const struct io *)
{
    return read_clock_us(CLOCK_REALTIME) / 1000;
}

uint64_t posix_random(struct io *)
{
    uint64_t bits;
    ssize_t size;
    do {
        size = getrandom(&bits, sizeof bits, 0);
    } while (size < 0 && errno == EINTR);
    CHECK(size == (ssize_t)sizeof bits);
    return bits;
}

void posix_ignore_sigpipe(void)
{
    struct sigaction action;
    int err = sigaction(SIGPIPE, NULL, &action);
    CHECK(err == 0);
    if ((action.sa_flags & SA_SIGINFO) == 0 && action.sa_handler == SIG_DFL) {
        action.sa_handler = SIG_IGN;
        err = sigaction(SIGPIPE, &action, NULL);
        CHECK(err == 0);
    }
}

/* ---- sockets ---- */

/*
 * Sets the options of a connection. Accepted connections inherit them from their listener. An
 * option that the system does not support is skipped.
 *
 * The keepalive packets reach firewalls that forget idle connections every minute, and they detect
 * a failed machine or network after five minutes. A stopped process keeps its connections, because
 * its system still replies. TCP_USER_TIMEOUT would close those once the receive buffer is full.
 * Without it, the system gives up unacknowledged data after some 15 minutes (tcp_retries2).
 */
static void set_options(int fd)
{
    static const struct {
        int level;
        int name;
        int value;
    } options[] = {
        {IPPROTO_TCP, TCP_NODELAY, 1},   {SOL_SOCKET, SO_KEEPALIVE, 1},
        {IPPROTO_TCP, TCP_KEEPIDLE, 60}, {IPPROTO_TCP, TCP_KEEPINTVL, 60},
        {IPPROTO_TCP, TCP_KEEPCNT, 4},
    };
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        (void)setsockopt(fd, options[i].level, options[i].name, &options[i].value, sizeof(int));
    }
}

static int socket_of_family(const struct io_address *address, int flags)
{
    int fd = socket(address_family(address), SOCK_STREAM | SOCK_CLOEXEC | flags, 0);
    if (fd < 0) {
        return -errno;
    }
    set_options(fd);
    return fd;
}

int socket_new(const struct io_address *address)
{
    return socket_of_family(address, 0);
}

bool socket_is_cut_off(int fd, uint64_t us)
{
    struct tcp_info info = {.tcpi_unacked = 0};
    socklen_t size = sizeof info;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) {
        return false;
    }
    /* Data that was sent a moment ago need not be acknowledged yet, however long the connection was
     * quiet before. So count only retransmissions. If this machine's firewall drops the packets,
     * they do not count as sent, and the system probes the peer, as it does while the peer's buffer
     * is full. A working peer replies to each probe. */
    bool is_unacknowledged =
        (info.tcpi_unacked > 0 && info.tcpi_retransmits > 0) || info.tcpi_probes > 1;
    return is_unacknowledged && (uint64_t)info.tcpi_last_ack_recv * 1000 >= us;
}

size_t socket_memory(int fd)
{
    uint32_t figures[SK_MEMINFO_VARS] = {0};
    socklen_t size = sizeof figures;
    (void)getsockopt(fd, SOL_SOCKET, SO_MEMINFO, figures, &size);
    return (size_t)figures[SK_MEMINFO_RMEM_ALLOC] + figures[SK_MEMINFO_WMEM_QUEUED];
}

void socket_discard_on_close(int fd)
{
    const struct linger linger = {.l_onoff = 1, .l_linger = 0};
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger);
}

/* Connections inherit this from their listener. Bytes in flight do not count as unsent, so sending
 * stays as fast as before. The kernel doubles SO_RCVBUF, but caps it at net.core.rmem_max, which is
 * usually 208 KiB; so larger receive buffers are left to its autotuning. */
static void limit_buffers(int fd, size_t size)
{
    enum { FIXED_MAX = 512 * 1024 };
    const int half = size < INT32_MAX ? (int)size / 2 : INT32_MAX;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &half, sizeof half);
    if (size <= FIXED_MAX) {
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &half, sizeof half);
    }
}

static int bind_and_listen(int fd, const struct io_address *address, struct io_address *ret_bound)
{
    const int on = 1;
    socklen_t size = sizeof ret_bound->bytes;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        bind(fd, (const struct sockaddr *)address->bytes, address->size) != 0 ||
        listen(fd, LISTEN_BACKLOG) != 0 ||
        getsockname(fd, (struct sockaddr *)ret_bound->bytes, &size) != 0) {
        return -errno;
    }
    ret_bound->size = size;
    return 0;
}

/* The address :: means all addresses of both families, whatever net.ipv6.bindv6only says. On a
 * kernel without IPv6, `address` becomes 0.0.0.0. */
static int socket_for_listening(struct io_address *address)
{
    const int fd = socket_of_family(address, SOCK_NONBLOCK);
    struct sockaddr_in6 in6;
    memcpy(&in6, address->bytes, sizeof in6);
    if (in6.sin6_family != AF_INET6 || !IN6_IS_ADDR_UNSPECIFIED(&in6.sin6_addr)) {
        return fd;
    }
    if (fd == -EAFNOSUPPORT) {
        const struct sockaddr_in in = {.sin_family = AF_INET, .sin_port = in6.sin6_port};
        *address = (struct io_address){.size = sizeof in};
        memcpy(address->bytes, &in, sizeof in);
        return socket_of_family(address, SOCK_NONBLOCK);
    }
    if (fd >= 0) {
        const int off = 0;
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    }
    return fd;
}

int socket_listen(struct socket_listener *listener, struct io *io, const struct io_address *address,
                  struct io_accept *accept)
{
    struct io_address local = *address;
    int fd = socket_for_listening(&local);
    if (fd < 0) {
        return fd;
    }
    if (accept->buffer_size != 0) {
        limit_buffers(fd, accept->buffer_size);
    }
    struct io_address bound = {.size = 0};
    int err = bind_and_listen(fd, &local, &bound);
    if (err != 0) {
        (void)close(fd);
        return err;
    }
    /* The port is at the same offset for IPv4 and IPv6. */
    struct sockaddr_in in;
    memcpy(&in, bound.bytes, sizeof in);
    *listener = (struct socket_listener){
        .base = {.port = ntohs(in.sin_port)}, .io = io, .fd = fd, .accept = accept};
    return 0;
}

int socket_accept_next(int listening)
{
    for (;;) {
        const int fd = accept4(listening, NULL, NULL, SOCK_CLOEXEC);
        if (fd >= 0 || (errno != EINTR && errno != ECONNABORTED)) {
            return fd >= 0 ? fd : -errno;
        }
    }
}

void socket_accept_failed(struct socket_listener *listener, int64_t err)
{
    io_timer_set(listener->io, &listener->pause, io_now_us(listener->io) + ACCEPT_PAUSE_US);
    listener->accept->on_done(listener->accept, NULL, err);
}

/* Accepts one connection. Returns 0 or a negative errno, which is -EAGAIN if none waits. */
static int accept_one(struct socket_listener *listener)
{
    struct io *io = listener->io;
    struct io_stream *stream = NULL;
    const int fd = socket_accept_next(listener->fd);
    const int err = fd < 0 ? fd : io->calls->adopt(io, fd, &stream);
    if (err == 0) {
        listener->accept->on_done(listener->accept, stream, 0);
    } else if (err != -EAGAIN) {
        socket_accept_failed(listener, err);
    }
    return err;
}

bool socket_accept(struct socket_listener *listener)
{
    int err = 0;
    for (int i = 0; i < ACCEPTS_PER_TURN_MAX && listener->accept != NULL && err == 0; i++) {
        err = accept_one(listener);
    }
    return err == 0 || err == -EAGAIN;
}

bool io_is_own_address(const struct io_address *address)
{
    struct io_address any_port = *address;
    struct sockaddr_in in; /* The port is at the same offset for IPv4 and IPv6. */
    memcpy(&in, any_port.bytes, sizeof in);
    in.sin_port = 0;
    memcpy(any_port.bytes, &in, sizeof in);
    const int fd = socket(address_family(address), SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const bool is_own =
        fd >= 0 && bind(fd, (const struct sockaddr *)any_port.bytes, any_port.size) == 0;
    if (fd >= 0) {
        (void)close(fd);
    }
    return is_own;
}

void socket_peer(int fd, struct io_address *ret_peer)
{
    *ret_peer = (struct io_address){.size = 0};
    socklen_t size = sizeof ret_peer->bytes;
    if (getpeername(fd, (struct sockaddr *)ret_peer->bytes, &size) == 0) {
        ret_peer->size = size;
    }
}

void socket_resend_soon(int fd)
{
    int us = RESEND_US;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_RTO_MIN_US, &us, sizeof us);
}

void parts_advance(struct iovec **parts, size_t *count, size_t size)
{
    while (*count > 0 && size >= (*parts)->iov_len) {
        size -= (*parts)->iov_len;
        (*parts)++;
        (*count)--;
    }
    if (size > 0) {
        CHECK(*count > 0);
        (*parts)->iov_base = (uint8_t *)(*parts)->iov_base + size;
        (*parts)->iov_len -= size;
    }
}
