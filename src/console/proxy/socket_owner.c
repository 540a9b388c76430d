/*
 * The kernel lists each end of a connection, with its addresses in hexadecimal:
 *
 *     sl  local_address rem_address   st tx_queue:rx_queue tr:when retrnsmt uid
 *     12: 0100007F:D431 0100007F:1BA8 01 00000000:00000000 00:00000000 00000000 1000
 *
 * In the table for IPv6, a mapped address ends with the same digits.
 */
#include "console/proxy/socket_owner.h"

#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>

enum { FIELD_SIZE = 64 };

static bool ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

static bool has_own_socket(const char *path, const char *source, const char *destination)
{
    FILE *table = fopen(path, "re");
    char own[FIELD_SIZE];
    char line[512];
    bool is_found = false;
    (void)snprintf(own, sizeof own, "%u", geteuid());
    while (table != NULL && !is_found && fgets(line, sizeof line, table) != NULL) {
        char local[FIELD_SIZE];
        char remote[FIELD_SIZE];
        char state[FIELD_SIZE];
        char user[FIELD_SIZE];
        is_found =
            sscanf(line, "%*s %63s %63s %63s %*s %*s %*s %63s", local, remote, state, user) == 4 &&
            ends_with(local, source) && ends_with(remote, destination) &&
            strcmp(state, "01") == 0 && strcmp(user, own) == 0;
    }
    if (table != NULL) {
        (void)fclose(table);
    }
    return is_found;
}

bool socket_owner_is_self(const struct io_address *peer, uint16_t port)
{
    struct sockaddr_in address;
    char source[FIELD_SIZE];
    char destination[FIELD_SIZE];
    memcpy(&address, peer->bytes, sizeof address);
    (void)snprintf(source, sizeof source, "%08X:%04X", address.sin_addr.s_addr,
                   ntohs(address.sin_port));
    (void)snprintf(destination, sizeof destination, "%08X:%04X", htonl(INADDR_LOOPBACK), port);
    return has_own_socket("/proc/net/tcp", source, destination) ||
           has_own_socket("/proc/net/tcp6", source, destination);
}
