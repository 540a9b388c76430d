/* An HTTP proxy that tunnels TLS connections, as HTTPS_PROXY and NO_PROXY describe it. Pure. */
#ifndef TOOLS_CONNECTION_PROXY_H
#define TOOLS_CONNECTION_PROXY_H

#include "base/bytes.h"
#include "base/limits.h"

enum { PROXY_LOGIN_SIZE_MAX = 1024 };

/* All zeros: there is no proxy. */
struct proxy {
    char address[ADDRESS_SIZE_MAX];               /* "host:port" */
    char login[PROXY_LOGIN_SIZE_MAX / 3 * 4 + 8]; /* "user:password" in Base64; empty: none */
    const char *exceptions;                       /* the value of NO_PROXY; borrowed */
};

/* Parses "[http://][USER:PASSWORD@]HOST[:PORT][/]". Returns false for any other text. */
bool proxy_init(struct proxy *proxy, const char *url, const char *exceptions);

/* Whether a value of NO_PROXY includes "host:port". An exception is "*", a domain with its
 * subdomains, an IP address, either of them with a port, or a range such as 10.0.0.0/8. */
bool proxy_is_exception(const char *exceptions, const char *address);

/* Whether a connection to "host:port" uses the proxy. */
bool proxy_is_for(const struct proxy *proxy, const char *address);

/* Appends the request for a tunnel to "host:port". */
void proxy_put_connect(const struct proxy *proxy, const char *address, struct buf *out);

#endif
