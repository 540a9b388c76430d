#include "tools/connection/proxy.h"

#include "base/address_list.h"
#include "base/number.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { IP_SIZE_MAX = 16 };

/* ---- HTTPS_PROXY ---- */

/* Undoes the percent-encoding of the URL, and encodes the result for basic authentication. */
static bool parse_login(struct proxy *proxy, const char *at, const char *end)
{
    uint8_t login[PROXY_LOGIN_SIZE_MAX];
    size_t size = 0;
    if (end - at >= PROXY_LOGIN_SIZE_MAX) {
        return false;
    }
    while (at < end) {
        const bool is_encoded =
            at[0] == '%' && isxdigit((uint8_t)at[1]) && isxdigit((uint8_t)at[2]);
        login[size++] =
            is_encoded ? (uint8_t)strtoul((char[]){at[1], at[2], '\0'}, NULL, 16) : (uint8_t)at[0];
        at += is_encoded ? 3 : 1;
    }
    if (memchr(login, ':', size) == NULL) {
        login[size++] = ':';
    }
    (void)EVP_EncodeBlock((uint8_t *)proxy->login, login, (int)size);
    return true;
}

bool proxy_init(struct proxy *proxy, const char *url, const char *exceptions)
{
    static const char scheme[] = "http://";
    *proxy = (struct proxy){.exceptions = exceptions};
    url += strncasecmp(url, scheme, strlen(scheme)) == 0 ? strlen(scheme) : 0;
    const char *login_end = strrchr(url, '@');
    const char *host = login_end == NULL ? url : login_end + 1;
    const size_t size = strcspn(host, "/");
    if (strstr(url, "://") != NULL || size == 0 || size + sizeof ":80" > ADDRESS_SIZE_MAX ||
        strlen(host) > size + 1) {
        return false;
    }
    char address[ADDRESS_SIZE_MAX];
    const bool has_port = host[size - 1] != ']' && strchr(host, ':') != NULL;
    (void)snprintf(address, sizeof address, "%.*s%s", (int)size, host, has_port ? "" : ":80");
    return (login_end == NULL || parse_login(proxy, url, login_end)) &&
           address_add_port(address, 0, proxy->address) == 0;
}

void proxy_put_connect(const struct proxy *proxy, const char *address, struct buf *out)
{
    buf_print(out, "CONNECT %s HTTP/1.1\r\nHost: %s\r\n", address, address);
    if (proxy->login[0] != '\0') {
        buf_print(out, "Proxy-Authorization: Basic %s\r\n", proxy->login);
    }
    buf_print(out, "\r\n");
}

/* ---- NO_PROXY ---- */

/* An address or an exception, in its parts. */
struct pattern {
    char text[ADDRESS_SIZE_MAX];
    const char *host; /* without brackets */
    const char *port; /* NULL: any */
    uint8_t ip[IP_SIZE_MAX];
    size_t ip_size; /* 0: the host is a name */
    uint64_t bits;  /* how many bits of the IP address count */
};

static void parse_pattern(struct pattern *pattern, const char *text, size_t size)
{
    *pattern = (struct pattern){.bits = UINT64_MAX};
    (void)snprintf(pattern->text, sizeof pattern->text, "%.*s", (int)size, text);
    char *host = pattern->text + (pattern->text[0] == '[');
    char *slash = strchr(host, '/');
    if (slash != NULL && number_parse_digits(slice_of_string(slash + 1), &pattern->bits)) {
        *slash = '\0';
    }
    char *colon = strrchr(host, ':');
    if (colon != NULL && (colon == strchr(host, ':') || colon[-1] == ']')) {
        *colon = '\0';
        pattern->port = colon + 1;
    }
    host[strcspn(host, "]")] = '\0';
    pattern->host = host;
    if (inet_pton(AF_INET, host, pattern->ip) == 1) {
        pattern->ip_size = sizeof(struct in_addr);
    } else if (inet_pton(AF_INET6, host, pattern->ip) == 1) {
        pattern->ip_size = sizeof(struct in6_addr);
    }
}

static bool is_in_range(const struct pattern *server, const struct pattern *range)
{
    bool is_inside = server->ip_size == range->ip_size;
    for (size_t bit = 0; is_inside && bit < range->bits && bit < 8 * range->ip_size; bit++) {
        is_inside = ((server->ip[bit / 8] ^ range->ip[bit / 8]) & 0x80 >> bit % 8) == 0;
    }
    return is_inside;
}

static bool is_in_domain(const char *host, const char *domain)
{
    domain += strspn(domain, "*.");
    const size_t size = strlen(domain);
    const size_t host_size = strlen(host);
    return size > 0 && size <= host_size && strcasecmp(host + host_size - size, domain) == 0 &&
           (size == host_size || host[host_size - size - 1] == '.');
}

static bool matches(const struct pattern *server, const struct pattern *exception)
{
    if (exception->port != NULL &&
        (server->port == NULL || strcmp(exception->port, server->port) != 0)) {
        return false;
    }
    return strcmp(exception->host, "*") == 0 ||
           (server->ip_size > 0 ? is_in_range(server, exception)
                                : is_in_domain(server->host, exception->host));
}

bool proxy_is_exception(const char *exceptions, const char *address)
{
    static const char separators[] = ", \t\n";
    struct pattern server;
    parse_pattern(&server, address, strlen(address));
    for (const char *at = exceptions; *at != '\0'; at += strspn(at, separators)) {
        struct pattern exception;
        const size_t size = strcspn(at, separators);
        parse_pattern(&exception, at, size);
        if (matches(&server, &exception)) {
            return true;
        }
        at += size;
    }
    return false;
}

bool proxy_is_for(const struct proxy *proxy, const char *address)
{
    return proxy->address[0] != '\0' && !proxy_is_exception(proxy->exceptions, address);
}
