#include "server/process/config_reload.h"

#include "config/program/clock.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum verdict { VERDICT_NONE = 0, VERDICT_APPLIED = 'y', VERDICT_REFUSED = 'n' };

enum { WAIT_MS = 5000, NS_PER_MS = 1000000 };

/* The address is abstract: unix(7). Returns its size. */
static socklen_t address_of(pid_t server, struct sockaddr_un *ret_address)
{
    *ret_address = (struct sockaddr_un){.sun_family = AF_UNIX};
    const int size = snprintf(ret_address->sun_path + 1, sizeof ret_address->sun_path - 1,
                              "kvapp-reload-%d", (int)server);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)size);
}

void config_reload_answer(bool is_applied)
{
    struct sockaddr_un address;
    const socklen_t size = address_of(getpid(), &address);
    const char verdict = is_applied ? VERDICT_APPLIED : VERDICT_REFUSED;
    const int file = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (file >= 0) {
        (void)sendto(file, &verdict, 1, MSG_NOSIGNAL | MSG_DONTWAIT,
                     (const struct sockaddr *)&address, size);
        (void)close(file);
    }
}

/* Returns the socket at which the verdict arrives, or -1. */
static int listen_for(pid_t server)
{
    struct sockaddr_un address;
    const socklen_t size = address_of(server, &address);
    const int on = 1;
    const int file = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (file >= 0 && (setsockopt(file, SOL_SOCKET, SO_PASSCRED, &on, sizeof on) != 0 ||
                      bind(file, (const struct sockaddr *)&address, size) != 0)) {
        (void)close(file);
        return -1;
    }
    return file;
}

/* Takes one datagram. Returns VERDICT_NONE if another process has sent it. */
static enum verdict receive(int file, pid_t server)
{
    char verdict = VERDICT_NONE;
    struct ucred sender = {0};
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof sender)];
    } control = {0};
    struct iovec data = {.iov_base = &verdict, .iov_len = 1};
    struct msghdr message = {.msg_iov = &data,
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = sizeof control};
    if (recvmsg(file, &message, MSG_DONTWAIT) == 1 && control.header.cmsg_type == SCM_CREDENTIALS) {
        memcpy(&sender, CMSG_DATA(&control.header), sizeof sender);
    }
    return sender.pid == server ? (enum verdict)verdict : VERDICT_NONE;
}

static enum verdict wait_for_verdict(int file, pid_t server)
{
    const uint64_t until_ms = clock_now_ns() / NS_PER_MS + WAIT_MS;
    enum verdict verdict = VERDICT_NONE;
    uint64_t now_ms = 0;
    while (verdict == VERDICT_NONE && (now_ms = clock_now_ns() / NS_PER_MS) < until_ms) {
        struct pollfd waiting = {.fd = file, .events = POLLIN};
        if (poll(&waiting, 1, (int)(until_ms - now_ms)) == 1) {
            verdict = receive(file, server);
        }
    }
    return verdict;
}

bool config_reload(pid_t server)
{
    const int file = listen_for(server);
    const int error = kill(server, SIGHUP) == 0 ? 0 : errno;
    const enum verdict verdict =
        error == 0 && file >= 0 ? wait_for_verdict(file, server) : VERDICT_NONE;
    if (file >= 0) {
        (void)close(file);
    }
    if (error != 0) {
        (void)fprintf(stderr, "kvapp config: cannot signal process %d: %s\n", (int)server,
                      strerror(error));
    } else if (verdict == VERDICT_REFUSED) {
        (void)fputs("kvapp config: the server rejected the new configuration; see its log\n",
                    stderr);
    } else if (verdict == VERDICT_NONE) {
        /* After an upgrade of the package, the old version runs on. That is no failure. */
        (void)fputs("kvapp config: sent SIGHUP, but the server did not report a result: it is "
                    "busy, or runs an older version; see its log\n",
                    stderr);
    } else {
        (void)puts("OK, the server has reloaded its configuration");
    }
    return error == 0 && verdict != VERDICT_REFUSED;
}
