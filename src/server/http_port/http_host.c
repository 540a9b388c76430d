#include "server/http_port/http_host.h"

#include "io/address.h"
#include "server/connections/front.h"
#include "wire/http/http_request.h"

#include <stdio.h>
#include <strings.h>

#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"
#define SEPARATORS ", \t\r\n"

/* Returns the size of the host in "host:port", "[::1]:port" or the same without a port. A dot at
 * its end does not count: "localhost." is the same name. */
static size_t host_size(struct slice text)
{
    size_t size = text.size;
    for (size_t i = text.size; i > 0 && text.data[i - 1] != ']'; i--) {
        if (text.data[i - 1] == ':') {
            size = i - 1;
            break;
        }
    }
    return size - (size > 1 && text.data[size - 1] == '.');
}

/* Returns the size of a name without Kubernetes' default cluster domain. No other domain is
 * ignored, because anybody can own a name such as kvapp.default.svc.example.com. */
static size_t size_in_cluster(const char *name, size_t size)
{
    static const char end[] = ".svc.cluster.local";
    const bool has_domain =
        size > strlen(end) && strncasecmp(name + size - strlen(end), end, strlen(end)) == 0;
    return has_domain ? size - strlen(".cluster.local") : size;
}

static bool is_same(const char *known, const char *name)
{
    size_t size = strlen(known);
    size = size_in_cluster(known, size - (size > 1 && known[size - 1] == '.'));
    return size == size_in_cluster(name, strlen(name)) && strncasecmp(known, name, size) == 0;
}

/* `pattern` is "*." and a domain. */
static bool is_in_domain(const char *pattern, const char *name)
{
    for (const char *dot = strchr(name, '.'); dot != NULL; dot = strchr(dot + 1, '.')) {
        if (is_same(pattern + 1, dot)) {
            return true;
        }
    }
    return false;
}

/* Copies the next name of a list, and advances `*list`. Returns false at the end of the list. A
 * name that is too long becomes empty. */
static bool next_name(const char **list, char ret_name[ADDRESS_SIZE_MAX])
{
    const char *name = *list + strspn(*list, SEPARATORS);
    const size_t size = strcspn(name, SEPARATORS);
    (void)snprintf(ret_name, ADDRESS_SIZE_MAX, "%.*s", size < ADDRESS_SIZE_MAX ? (int)size : 0,
                   name);
    *list = name + size;
    return size > 0;
}

static bool is_listed(const char *list, const char *name)
{
    for (char known[ADDRESS_SIZE_MAX]; next_name(&list, known);) {
        if (known[0] == '*' ? known[1] == '\0' || is_in_domain(known, name)
                            : is_same(known, name)) {
            return true;
        }
    }
    return false;
}

/* An IPv6 address may come with or without brackets. */
static bool is_ip_address(const char *host)
{
    char bare[ADDRESS_SIZE_MAX];
    char address[ADDRESS_SIZE_MAX + 4];
    struct io_address ignored;
    (void)snprintf(address, sizeof address, "[%s]:1", address_without_brackets(host, bare));
    return io_address_parse(address, &ignored) == 0;
}

static bool is_host_of(const char *address, const char *name)
{
    char host[ADDRESS_SIZE_MAX];
    char port[PORT_TEXT_SIZE_MAX];
    return address_split(address, host, port) && is_same(host, name);
}

static bool is_member(const struct front *front, const char *name)
{
    for (size_t i = 0; i < front->config->members.count; i++) {
        if (is_host_of(front->config->members.at[i].address, name)) {
            return true;
        }
    }
    const struct members members = view_members(front->node);
    for (size_t i = 0; i < members.count; i++) {
        if (is_host_of(members.at[i].address, name)) {
            return true;
        }
    }
    return false;
}

bool http_host_is_known(const struct front *front, struct slice host)
{
    char name[ADDRESS_SIZE_MAX];
    const size_t size = host_size(host);
    if (size == 0 || size >= sizeof name || memchr(host.data, 0, size) != NULL) {
        return false;
    }
    memcpy(name, host.data, size);
    name[size] = 0;
    return is_ip_address(name) || strcasecmp(name, "localhost") == 0 ||
           is_same(front->config->monitoring_host, name) ||
           is_same(front->config->proxy_host, name) || is_host_of(front->config->address, name) ||
           is_host_of(front->config->listen, name) || is_host_of(front->config->join, name) ||
           is_member(front, name) || is_listed(front->config->http_names, name) ||
           (front->tls->tls != NULL && io_tls_has_name(front->tls->tls, name));
}

bool http_host_is_loopback(struct slice host)
{
    char address[ADDRESS_SIZE_MAX + 4];
    const size_t size = host_size(host);
    if (size == 0 || size >= ADDRESS_SIZE_MAX || memchr(host.data, 0, size) != NULL) {
        return false;
    }
    (void)snprintf(address, sizeof address, "%.*s:1", (int)size, (const char *)host.data);
    return address_is_loopback(address);
}

struct slice http_host_of_origin(struct slice origin)
{
    const char *scheme =
        slice_has_prefix(origin, slice_of_string("https:")) ? "https://" : "http://";
    return slice_has_prefix(origin, slice_of_string(scheme))
               ? slice_of(origin.data + strlen(scheme), origin.size - strlen(scheme))
               : slice_of(NULL, 0);
}

static bool is_same_text(struct slice one, struct slice other)
{
    return one.size > 0 && one.size == other.size &&
           strncasecmp((const char *)one.data, (const char *)other.data, one.size) == 0;
}

bool http_host_is_own_origin(const struct front *front, const struct http_request *request)
{
    const struct slice host = http_host_of_origin(request->origin);
    return host.size > 0 && (is_same_text(host, request->host) ||
                             is_same_text(slice_of(host.data, host_size(host)),
                                          slice_of_string(front->config->proxy_host)));
}

struct slice http_host_port(struct slice host)
{
    const size_t size = host_size(host);
    return slice_of(host.data + size, host.size - size);
}

bool http_host_take_names(const char *list, struct node_config *config)
{
    const char *rest = list;
    for (char name[ADDRESS_SIZE_MAX]; next_name(&rest, name);) {
        const char *domain = strncmp(name, "*.", 2) == 0 ? name + 2 : name;
        const bool is_name =
            domain[0] != '\0' && domain[0] != '.' && strpbrk(domain, ":/*") == NULL;
        if (!is_name && strcmp(name, "*") != 0 && !is_ip_address(name)) {
            return false;
        }
    }
    if (strlen(list) >= sizeof config->http_names) {
        return false;
    }
    memcpy(config->http_names, list, strlen(list) + 1);
    return true;
}

bool http_host_take_url(const char *url, struct node_config *config)
{
    const char *host = strncasecmp(url, "https://", 8) == 0  ? url + 8
                       : strncasecmp(url, "http://", 7) == 0 ? url + 7
                                                             : url;
    const char *path = host + strspn(host, NAME_BYTES ":[]");
    const size_t name_size = host_size(slice_of(host, (size_t)(path - host)));
    size_t path_size = strspn(path, NAME_BYTES "/~%");
    if (path[path_size] != '\0' || (path_size > 0 && path[0] != '/') ||
        strstr(path, "//") != NULL) {
        return false;
    }
    path_size -= path_size > 0 && path[path_size - 1] == '/';
    if (name_size == 0 || name_size >= sizeof config->proxy_host ||
        path_size >= sizeof config->proxy_path) {
        return false;
    }
    (void)snprintf(config->proxy_host, sizeof config->proxy_host, "%.*s", (int)name_size, host);
    (void)snprintf(config->proxy_path, sizeof config->proxy_path, "%.*s", (int)path_size, path);
    return true;
}
