/* Parsing and formatting of socket addresses. Never waits; all backends use it. */
#ifndef IO_ADDRESS_H
#define IO_ADDRESS_H

#include "io/io.h"

#include <sys/socket.h>

enum { PORT_TEXT_SIZE_MAX = 6 };

/* Splits "host:port" or "[host]:port" at the last colon. Returns false if the text has another
 * form. */
bool address_split(const char *host_port, char ret_host[ADDRESS_SIZE_MAX],
                   char ret_port[PORT_TEXT_SIZE_MAX]);

/* Strips the brackets from a host such as "[::1]", using `room` for the result. Returns any other
 * host unchanged. */
const char *address_without_brackets(const char *host, char room[ADDRESS_SIZE_MAX]);

/* Resolves an IP address, or localhost (which has two addresses), without the resolver. Returns
 * false for other names. */
bool address_known(const char *host_port, struct io_addresses *ret_addresses);

/* Returns true for localhost and for loopback addresses: 127.x.y.z and ::1. */
bool address_is_loopback(const char *host_port);
/* The same for a host without a port. */
bool address_host_is_loopback(const char *host);

/* Whether all of the addresses are loopback addresses. */
bool addresses_are_loopback(const struct io_addresses *addresses);

void address_set_port(struct io_address *address, uint16_t port);

/* Writes "host:port", with brackets around an IPv6 host. */
void address_text(const struct io_address *address, char ret_text[ADDRESS_SIZE_MAX]);

/* Returns AF_INET or AF_INET6. */
sa_family_t address_family(const struct io_address *address);

#endif
