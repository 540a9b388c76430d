/* Browsers block the ports of some other protocols. One of these is 10080, a server's default HTTP
 * port. */
#ifndef WIRE_HTTP_BROWSER_PORTS_H
#define WIRE_HTTP_BROWSER_PORTS_H

#include <stdint.h>

bool browsers_refuse_port(uint32_t port);

#endif
