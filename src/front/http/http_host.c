#include "front/http/http_host.h"

#include "io/address.h"
#include "node/node.h"

#include <stdio.h>
#include <strings.h>

#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"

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

static bool is_host_of(const char *address, const char *name)
{
    char host[ADDRESS_SIZE_MAX];
    char port[PORT_TEXT_SIZE_MAX];
    return address_split(address, host, port) && strcasecmp(host, name) == 0;
}

static bool is_member(const struct kvapp_node *node, const char *name)
{
    for (size_t i = 0; i < node->config.members.count; i++) {
        if (is_host_of(node->config.members.at[i].address, name)) {
            return true;
        }
    }
    if (node->core.raft == NULL) {
        return false;
    }
    const struct raft_membership *membership = &raft_membership(node->core.raft)->membership;
    for (size_t i = 0; i < membership->count; i++) {
        if (is_host_of(membership->members[i].address, name)) {
            return true;
        }
    }
    return false;
}

bool http_host_is_known(const struct kvapp_node *node, struct slice host)
{
    char name[ADDRESS_SIZE_MAX];
    char address[ADDRESS_SIZE_MAX + 2];
    struct io_address ignored;
    const size_t size = host_size(host);
    if (size == 0 || size >= sizeof name || memchr(host.data, 0, size) != NULL) {
        return false;
    }
    memcpy(name, host.data, size);
    name[size] = 0;
    (void)snprintf(address, sizeof address, "%s:1", name);
    return io_address_parse(address, &ignored) == 0 || strcasecmp(name, "localhost") == 0 ||
           strcasecmp(name, node->config.monitoring_host) == 0 ||
           strcasecmp(name, node->config.proxy_host) == 0 ||
           is_host_of(node->config.address, name) || is_host_of(node->config.listen, name) ||
           is_host_of(node->config.join, name) || is_member(node, name);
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
