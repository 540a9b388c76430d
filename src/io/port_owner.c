/*
 * Finds the process that listens on a port: looks up the socket's inode in the kernel's socket
 * table, then searches the open files of all processes for it. Only root can see other users'
 * processes.
 */
#include "io/process.h"

#include "io/posix_groups.h"

#include <dirent.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>

enum { STATE_LISTENS = 0x0A, PATH_SIZE = 600, LINE_SIZE = 512, NAME_SIZE = 64, HOST_SIZE = 33 };

/* Writes the host as the tables do: four bytes at a time as a number of this machine. Returns the
 * port. */
static uint16_t write_host(const struct io_address *address, char ret_host[HOST_SIZE])
{
    struct sockaddr_in ipv4;
    struct sockaddr_in6 ipv6;
    uint32_t words[4];
    if (address->size == sizeof ipv4) {
        memcpy(&ipv4, address->bytes, sizeof ipv4);
        (void)snprintf(ret_host, HOST_SIZE, "%08" PRIX32, ipv4.sin_addr.s_addr);
        return ntohs(ipv4.sin_port);
    }
    memcpy(&ipv6, address->bytes, sizeof ipv6);
    memcpy(words, &ipv6.sin6_addr, sizeof words);
    (void)snprintf(ret_host, HOST_SIZE, "%08" PRIX32 "%08" PRIX32 "%08" PRIX32 "%08" PRIX32,
                   words[0], words[1], words[2], words[3]);
    return ntohs(ipv6.sin6_port);
}

static bool is_everywhere(const char *host)
{
    return host[strspn(host, "0")] == '\0';
}

/* Returns the inode of the socket that prevents others from listening at the address, or 0. Servers
 * at 127.0.0.1 and 127.0.0.2 can have the same port. */
static uint64_t find_socket(const char *table, const struct io_address *address)
{
    char wanted[HOST_SIZE];
    char line[LINE_SIZE];
    const uint16_t port = write_host(address, wanted);
    uint64_t found = 0;
    FILE *file = fopen(table, "re");
    while (file != NULL && found == 0 && fgets(line, sizeof line, file) != NULL) {
        char host[HOST_SIZE] = "";
        unsigned local_port = 0;
        unsigned state = 0;
        uint64_t inode = 0;
        /* sl, local address:port, remote address:port, state, queues, timer, retries, user,
         * timeout, inode */
        if (sscanf(line, " %*d: %32[0-9A-F]:%x %*[0-9A-F]:%*x %x %*s %*s %*s %*s %*s %" SCNu64,
                   host, &local_port, &state, &inode) == 4 &&
            local_port == port && state == STATE_LISTENS &&
            (strcmp(host, wanted) == 0 || is_everywhere(host) || is_everywhere(wanted))) {
            found = inode;
        }
    }
    if (file != NULL) {
        (void)fclose(file);
    }
    return found;
}

static bool has_socket(const char *process, uint64_t inode)
{
    char path[PATH_SIZE];
    char wanted[NAME_SIZE];
    char target[NAME_SIZE];
    bool found = false;
    (void)snprintf(path, sizeof path, "/proc/%s/fd", process);
    (void)snprintf(wanted, sizeof wanted, "socket:[%" PRIu64 "]", inode);
    DIR *files = opendir(path);
    const struct dirent *file = NULL;
    while (files != NULL && !found && (file = readdir(files)) != NULL) {
        (void)snprintf(path, sizeof path, "/proc/%s/fd/%s", process, file->d_name);
        const ssize_t size = readlink(path, target, sizeof target - 1);
        target[size < 0 ? 0 : size] = '\0';
        found = strcmp(target, wanted) == 0;
    }
    if (files != NULL) {
        (void)closedir(files);
    }
    return found;
}

bool io_port_owner(const struct io_address *address, char *ret_text, size_t size)
{
    uint64_t inode = find_socket("/proc/net/tcp", address);
    inode = inode == 0 ? find_socket("/proc/net/tcp6", address) : inode;
    DIR *processes = inode == 0 ? NULL : opendir("/proc");
    const struct dirent *process = NULL;
    bool found = false;
    while (processes != NULL && !found && (process = readdir(processes)) != NULL) {
        found = process->d_name[0] >= '1' && process->d_name[0] <= '9' &&
                has_socket(process->d_name, inode);
    }
    if (found) {
        char path[PATH_SIZE];
        char text[FILE_TEXT_MAX];
        (void)snprintf(path, sizeof path, "/proc/%s", process->d_name);
        const char *name = posix_read_text(path, "comm", text) ? text : "?";
        (void)snprintf(ret_text, size, "%.*s (process %s)", (int)strcspn(name, "\n"), name,
                       process->d_name);
    }
    if (processes != NULL) {
        (void)closedir(processes);
    }
    return found;
}
