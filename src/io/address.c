#include "io/address.h"

#include "base/assert.h"
#include "kvapp/err.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>

STATIC_CHECK(sizeof(struct sockaddr_in6) <= sizeof((struct io_address *)0)->bytes,
             "an address holds either kind of socket address");

enum { MAPPED_PREFIX_SIZE = 12 };

static bool port_in_range(const char *digits)
{
    unsigned value = 0;
    for (; *digits != 0; digits++) {
        value = value * 10 + (unsigned)(*digits - '0');
    }
    return value <= UINT16_MAX;
}

bool address_split(const char *host_port, char ret_host[ADDRESS_SIZE_MAX],
                   char ret_port[PORT_TEXT_SIZE_MAX])
{
    const char *colon = strrchr(host_port, ':');
    if (colon == NULL) {
        return false;
    }
    const char *host = host_port;
    size_t length = (size_t)(colon - host_port);
    if (length >= 2 && host[0] == '[' && host[length - 1] == ']') {
        host++;
        length -= 2;
    } else if (memchr(host, ':', length) != NULL) {
        return false;
    }
    const char *port = colon + 1;
    while (port[0] == '0' && port[1] != '\0') {
        port++;
    }
    size_t digits = strspn(port, "0123456789");
    if (length == 0 || length >= ADDRESS_SIZE_MAX || digits == 0 || digits >= PORT_TEXT_SIZE_MAX ||
        port[digits] != 0 || !port_in_range(port)) {
        return false;
    }
    memcpy(ret_host, host, length);
    ret_host[length] = 0;
    memcpy(ret_port, port, digits + 1);
    return true;
}

const char *address_without_brackets(const char *host, char room[ADDRESS_SIZE_MAX])
{
    const size_t size = strlen(host);
    if (size <= 2 || size >= ADDRESS_SIZE_MAX || host[0] != '[' || host[size - 1] != ']') {
        return host;
    }
    memcpy(room, host + 1, size - 2);
    room[size - 2] = '\0';
    return room;
}

static bool add_number(const char *host, const char *port, struct io_addresses *addresses)
{
    const struct addrinfo hints = {.ai_family = AF_UNSPEC,
                                   .ai_socktype = SOCK_STREAM,
                                   .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    if (getaddrinfo(host, port, &hints, &found) != 0) {
        return false;
    }
    struct io_address *address = &addresses->at[addresses->count++];
    *address = (struct io_address){.size = found->ai_addrlen};
    memcpy(address->bytes, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    return true;
}

bool address_known(const char *host_port, struct io_addresses *ret_addresses)
{
    char host[ADDRESS_SIZE_MAX];
    char port[PORT_TEXT_SIZE_MAX];
    if (!address_split(host_port, host, port)) {
        return false;
    }
    struct io_addresses addresses = {.count = 0};
    /* localhost always means this machine (RFC 6761), even if no file and no name server says
     * so. */
    bool known = strcmp(host, "localhost") == 0 ? add_number("127.0.0.1", port, &addresses) &&
                                                      add_number("::1", port, &addresses)
                                                : add_number(host, port, &addresses);
    if (known) {
        *ret_addresses = addresses;
    }
    return known;
}

int io_address_parse(const char *host_port, struct io_address *ret_address)
{
    struct io_addresses addresses;
    if (!address_known(host_port, &addresses)) {
        return KV_ERR_ADDRESS;
    }
    *ret_address = addresses.at[0];
    return 0;
}

sa_family_t address_family(const struct io_address *address)
{
    sa_family_t family;
    CHECK(address->size >= sizeof(struct sockaddr_in));
    memcpy(&family, address->bytes, sizeof family);
    return family;
}

void address_set_port(struct io_address *address, uint16_t port)
{
    const in_port_t number = htons(port);
    const size_t at = address_family(address) == AF_INET ? offsetof(struct sockaddr_in, sin_port)
                                                         : offsetof(struct sockaddr_in6, sin6_port);
    memcpy(address->bytes + at, &number, sizeof number);
}

static bool is_loopback(const struct io_address *address)
{
    if (address_family(address) == AF_INET) {
        struct sockaddr_in in;
        memcpy(&in, address->bytes, sizeof in);
        return ntohl(in.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
    }
    struct sockaddr_in6 in6;
    memcpy(&in6, address->bytes, sizeof in6);
    return IN6_IS_ADDR_LOOPBACK(&in6.sin6_addr);
}

bool address_is_loopback(const char *host_port)
{
    struct io_addresses addresses;
    return address_known(host_port, &addresses) && is_loopback(&addresses.at[0]);
}

bool address_host_is_loopback(const char *host)
{
    char address[ADDRESS_SIZE_MAX + 4];
    const bool needs_brackets = host[0] != '[' && strchr(host, ':') != NULL;
    (void)snprintf(address, sizeof address, needs_brackets ? "[%s]:1" : "%s:1", host);
    return address_is_loopback(address);
}

bool addresses_are_loopback(const struct io_addresses *addresses)
{
    for (size_t i = 0; i < addresses->count; i++) {
        if (!is_loopback(&addresses->at[i])) {
            return false;
        }
    }
    return true;
}

void address_text(const struct io_address *address, char ret_text[ADDRESS_SIZE_MAX])
{
    char host[INET6_ADDRSTRLEN] = "?";
    if (address->size >= sizeof(struct sockaddr_in) && address_family(address) == AF_INET) {
        struct sockaddr_in in;
        memcpy(&in, address->bytes, sizeof in);
        (void)inet_ntop(AF_INET, &in.sin_addr, host, sizeof host);
        (void)snprintf(ret_text, ADDRESS_SIZE_MAX, "%s:%u", host, ntohs(in.sin_port));
    } else if (address->size >= sizeof(struct sockaddr_in6)) {
        struct sockaddr_in6 in6;
        memcpy(&in6, address->bytes, sizeof in6);
        /* A socket that listens at :: sees IPv4 clients as ::ffff:a.b.c.d. */
        const bool is_mapped = IN6_IS_ADDR_V4MAPPED(&in6.sin6_addr);
        const uint8_t *bytes = in6.sin6_addr.s6_addr + (is_mapped ? MAPPED_PREFIX_SIZE : 0);
        (void)inet_ntop(is_mapped ? AF_INET : AF_INET6, bytes, host, sizeof host);
        (void)snprintf(ret_text, ADDRESS_SIZE_MAX, is_mapped ? "%s:%u" : "[%s]:%u", host,
                       ntohs(in6.sin6_port));
    } else {
        (void)snprintf(ret_text, ADDRESS_SIZE_MAX, "unknown");
    }
}
