/*
 * The ports of a server: peer, client, optionally etcd, and HTTP. The server cannot start without
 * the first three. After a reboot, DNS or an address from a VPN, a bridge or DHCP may not be
 * available yet, and the server then waits for it. The default HTTP port is skipped, with a
 * warning, if another server on the same machine uses it or will need it, and is closed when such a
 * server becomes a member. If browsers block the HTTP port, as they do the default 10080, a second
 * port serves the same pages.
 */
#include "base/fixed_text.h"
#include "cluster/members/membership.h"
#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "io/address.h"
#include "io/process.h"
#include "server/connections/front.h"
#include "server/http_port/http.h"
#include "server/server.h"
#include "wire/http/http_server.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum {
    PORT_PAUSE_US = 20 * 1000,
    PORT_TRIES = 50, /* how often to try to listen: for a second in all */
    /* Two servers of a machine, such as 10.0.0.1:8080 and 10.0.0.2:8080, may want the same HTTP
     * port at 127.0.0.1. Neither should wait long for it. */
    DEFAULT_HTTP_PORT_TRIES = 5,
    BROWSER_PORT_STEP = 1000, /* from the HTTP port to the one for browsers, and to the next try */
    BROWSER_PORT_COUNT = 5,
    LATE_PAUSE_US = 500 * 1000, /* between two looks at whether an address exists */
    PORT_IS_LATE = 1,           /* Its address does not exist yet; errors are negative. */
};

/* A port to open. */
struct wanted_port {
    const char *name;
    const char *address;
    const char *port_option; /* chooses another port; NULL: the caller says so */
    const char *host_option; /* makes the server listen at another address */
    int tries;
    int (*listen)(struct kvapp_node *node, const struct io_addresses *addresses);
};

/*
 * Listens, and tries again for a moment if the port is taken: the kernel may release the socket of
 * a killed server only after its process is gone.
 */
static int listen_with_retries(struct kvapp_node *node, const struct wanted_port *port,
                               const struct io_addresses *addresses)
{
    int err = port->listen(node, addresses);
    /* A turn must not take long, and the simulator has no killed processes. */
    const int tries = node->server->in_step || !node->server->owns_io ? 0 : port->tries;
    for (int i = 0; i < tries && err == -EADDRINUSE; i++) {
        io_block_us(PORT_PAUSE_US); /* Not io_run: another thread may run the node later. */
        err = port->listen(node, addresses);
    }
    return err;
}

static void wait_for_address(struct kvapp_node *node, const struct wanted_port *port,
                             const char *why)
{
    char host[ADDRESS_SIZE_MAX];
    char number[PORT_TEXT_SIZE_MAX] = "";
    (void)address_split(port->address, host, number);
    const bool takes_port = strcmp(port->host_option, "--listen") == 0;
    TRACE(&node->trace, TRACE_WARN,
          "%s the %s address %s yet: waiting for it; check that this is the right machine, or to "
          "start without it, use %s %s%s%s",
          why, port->name, port->address, port->host_option,
          port->address[0] == '[' ? "[::]" : "0.0.0.0", takes_port ? ":" : "",
          takes_port ? number : "");
    io_timer_set(node->io, &node->server->listen_again, io_now_us(node->io) + LATE_PAUSE_US);
}

/* Does not suggest --listen if this machine has another member's address. It then probably has the
 * wrong configuration file, and that option would start the wrong server on it. */
static void wait_for_foreign_address(struct kvapp_node *node, const struct wanted_port *port)
{
    /* The simulator's addresses are unknown to the system. */
    const struct listed_member *other = node->server->owns_io ? own_name_other_member(node) : NULL;
    if (other == NULL) {
        wait_for_address(node, port, "this machine does not have");
        return;
    }
    TRACE(&node->trace, TRACE_WARN,
          "this machine does not have the %s address %s: waiting for it; but it has the address of "
          "node %" PRIu64 " (%s), so check whether it got another server's configuration file",
          port->name, port->address, other->id, other->address);
    io_timer_set(node->io, &node->server->listen_again, io_now_us(node->io) + LATE_PAUSE_US);
}

static void explain(const struct wanted_port *port, const struct io_addresses *addresses, int err,
                    char *error, size_t error_size)
{
    char owner[128];
    bool is_known = false;
    for (size_t i = 0; err == -EADDRINUSE && !is_known && i < addresses->count; i++) {
        is_known = io_port_owner(&addresses->at[i], owner, sizeof owner);
    }
    (void)snprintf(error, error_size, "cannot listen on the %s address %s: %s%s%s%s%s%s",
                   port->name, port->address, io_error_sentence(err), is_known ? " by " : "",
                   is_known ? owner : "", port->port_option == NULL ? "" : "; ",
                   port->port_option == NULL ? "" : port->port_option,
                   port->port_option == NULL ? "" : " chooses another port");
}

/* Returns 0, PORT_IS_LATE, or an error with a sentence. */
static int open_port(struct kvapp_node *node, const struct wanted_port *port, char *error,
                     size_t error_size)
{
    struct io_addresses resolved;
    if (io_resolve(node->io, port->address, &resolved) != 0) {
        wait_for_address(node, port, "cannot resolve");
        return PORT_IS_LATE;
    }
    if (port->listen == inbound_listen) {
        own_name_check(node, &resolved);
    }
    const bool is_http = port->listen == http_listen || port->listen == http_listen_for_browsers;
    if (!is_http && node->server->everywhere != NULL) {
        char number[PORT_TEXT_SIZE_MAX];
        char everywhere[ADDRESS_SIZE_MAX];
        CHECK(address_split(port->address, everywhere, number));
        (void)snprintf(everywhere, sizeof everywhere, "%s:%s", node->server->everywhere, number);
        CHECK(io_address_parse(everywhere, &resolved.at[0]) == 0);
        resolved.count = 1;
    }
    node->server->is_on_network |= !is_http && !addresses_are_loopback(&resolved);
    const int err = listen_with_retries(node, port, &resolved);
    if (err == -EADDRNOTAVAIL) {
        wait_for_foreign_address(node, port);
        return PORT_IS_LATE;
    }
    if (err != 0) {
        explain(port, &resolved, err, error, error_size);
        return KV_ERR_ADDRESS;
    }
    return 0;
}

/* ---- HTTP ---- */

/* "host:port", or "[host]:port" if the host is an IPv6 address without brackets. */
static void join_address(const char *host, uint32_t port, char *text, size_t size)
{
    const bool is_bare = host[0] != '[' && strchr(host, ':') != strrchr(host, ':');
    (void)snprintf(text, size, is_bare ? "[%s]:%" PRIu32 : "%s:%" PRIu32, host, port);
}

/* Whether both names are the same host, as far as that is known without a name server. */
static bool is_same_host(const char *one, const char *other)
{
    char text[ADDRESS_SIZE_MAX + 16];
    struct io_address one_address;
    struct io_address other_address;
    join_address(one, 1, text, sizeof text);
    bool is_known = io_address_parse(text, &one_address) == 0;
    join_address(other, 1, text, sizeof text);
    is_known = io_address_parse(text, &other_address) == 0 && is_known;
    return strcasecmp(one, other) == 0 ||
           (is_known && memcmp(one_address.bytes, other_address.bytes, one_address.size) == 0);
}

/* Returns the port of a raft address, or 0 if that is not on this machine. */
static uint32_t raft_port_here(const struct node_config *config, const char *address)
{
    char own[ADDRESS_SIZE_MAX];
    char host[ADDRESS_SIZE_MAX];
    char digits[PORT_TEXT_SIZE_MAX];
    if (!address_split(config->address, own, digits) || !address_split(address, host, digits)) {
        return 0;
    }
    const bool is_here = is_same_host(host, own) || is_same_host(host, config->monitoring_host);
    return is_here ? (uint32_t)strtoul(digits, NULL, 10) : 0;
}

/* Whether the server at this raft address, perhaps this one, is on this machine and uses the port
 * for members or clients. */
static bool uses_port(const struct node_config *config, const char *address, uint32_t port)
{
    const uint32_t raft_port = raft_port_here(config, address);
    return raft_port != 0 && (port == raft_port || port == raft_port + config->client_port_offset);
}

/* Returns the default HTTP port of a server. */
static uint32_t default_http_port(const struct node_config *config)
{
    char host[ADDRESS_SIZE_MAX];
    char digits[PORT_TEXT_SIZE_MAX];
    CHECK(address_split(config->listen, host, digits));
    return (uint32_t)strtoul(digits, NULL, 10) + HTTP_PORT_OFFSET;
}

static void warn_of_missing_port(struct kvapp_node *node, const char *reason)
{
    TRACE(
        &node->trace, TRACE_WARN,
        "there is no HTTP port for monitoring: %s; choose another with --http-port, or 0 for none",
        reason);
}

/* Warns if the server at this address uses the default HTTP port. */
static bool gives_way(struct kvapp_node *node, const char *address)
{
    char reason[ADDRESS_SIZE_MAX + 64];
    const uint32_t port = default_http_port(&node->config);
    if (!uses_port(&node->config, address, port)) {
        return false;
    }
    (void)snprintf(reason, sizeof reason, "the server at %s needs port %" PRIu32, address, port);
    warn_of_missing_port(node, reason);
    return true;
}

/* Notes the address for links to this server. */
static void note_http_address(struct kvapp_node *node, uint32_t port)
{
    const char *host = node->config.monitoring_host;
    char own[ADDRESS_SIZE_MAX];
    char digits[PORT_TEXT_SIZE_MAX];
    const bool is_everywhere = is_same_host(host, "0.0.0.0") || is_same_host(host, "::");
    if (is_everywhere && address_split(node->config.address, own, digits)) {
        host = own;
    }
    join_address(host, port, node->front->http_address, sizeof node->front->http_address);
}

/* Whether the server at this raft address is on this machine and has the port by default, also as
 * its HTTP port or its direct port. */
static bool may_use_port(const struct node_config *config, const char *address, uint32_t port)
{
    const uint32_t raft_port = raft_port_here(config, address);
    return uses_port(config, address, port) ||
           (raft_port != 0 &&
            (port == raft_port + HTTP_PORT_OFFSET ||
             port == raft_port + config->client_port_offset + DIRECT_PORT_OFFSET_DEFAULT));
}

/* Whether a server that the options or the log name may need the port. */
static bool is_needed_by_member(const struct kvapp_node *node, uint32_t port)
{
    const struct node_config *config = &node->config;
    bool is_needed =
        may_use_port(config, config->address, port) || may_use_port(config, config->join, port);
    for (size_t i = 0; i < config->members.count; i++) {
        is_needed = is_needed || may_use_port(config, config->members.at[i].address, port);
    }
    if (node->core.raft != NULL) {
        const struct raft_membership *membership = newest_members(node);
        for (size_t i = 0; i < membership->count; i++) {
            is_needed = is_needed || may_use_port(config, membership->members[i].address, port);
        }
    }
    return is_needed;
}

/* Returns the port that it has opened, or 0 if none is free. */
static uint32_t open_browser_port(struct kvapp_node *node, uint32_t http_port)
{
    char address[ADDRESS_SIZE_MAX + 16];
    char ignored[512];
    const struct wanted_port port = {
        "HTTP", address, NULL, "--http-host", DEFAULT_HTTP_PORT_TRIES, http_listen_for_browsers};
    for (uint32_t i = 1; i <= BROWSER_PORT_COUNT; i++) {
        const uint32_t number = http_port + i * BROWSER_PORT_STEP;
        join_address(node->config.monitoring_host, number, address, sizeof address);
        if (!browsers_refuse_port(number) && !is_needed_by_member(node, number) &&
            open_port(node, &port, ignored, sizeof ignored) == 0) {
            return number;
        }
    }
    return 0;
}

/* Makes sure that browsers reach the open HTTP port, and logs the address for them. */
static void welcome_browsers(struct kvapp_node *node, uint32_t http_port)
{
    const char *secure = node->tls->mode == KVAPP_TLS_REQUIRE ? "s" : "";
    const char *address = node->front->http_address;
    const bool is_refused = browsers_refuse_port(http_port);
    const uint32_t second = is_refused ? open_browser_port(node, http_port) : 0;
    node->server->browser_port = second;
    node->server->lacks_browser_port = is_refused && second == 0;
    note_http_address(node, second != 0 ? second : http_port);
    if (!is_refused) {
        TRACE(&node->trace, TRACE_INFO, "monitoring at http%s://%s/", secure, address);
    } else if (second != 0) {
        TRACE(&node->trace, TRACE_INFO,
              "monitoring at http%s://%s/, and also at port %" PRIu32 ", which browsers block",
              secure, address, http_port);
    } else {
        TRACE(&node->trace, TRACE_WARN,
              "monitoring at %s does not work in browsers: they block this port, and the "
              "alternative ports from %" PRIu32 " on are in use; choose another with --http-port",
              address, http_port + BROWSER_PORT_STEP);
    }
}

static int open_http_port(struct kvapp_node *node, uint32_t number, const char *port_option,
                          int tries, char *error, size_t error_size)
{
    char address[ADDRESS_SIZE_MAX + 16];
    join_address(node->config.monitoring_host, number, address, sizeof address);
    const struct wanted_port port = {"HTTP",        address, port_option,
                                     "--http-host", tries,   http_listen};
    int err = open_port(node, &port, error, error_size);
    if (err == 0) {
        welcome_browsers(node, number);
    }
    return err;
}

/* Opens the default port, unless another server of this machine needs it, perhaps later. */
static int open_default_http_port(struct kvapp_node *node)
{
    const struct node_config *config = &node->config;
    char reason[512];
    for (size_t i = 0; i < config->members.count; i++) {
        if (gives_way(node, config->members.at[i].address)) {
            return 0;
        }
    }
    if (gives_way(node, config->join)) {
        return 0;
    }
    const uint32_t port = default_http_port(config);
    if (port > UINT16_MAX) {
        warn_of_missing_port(node, "the --bind port plus 2000 is above 65535");
        return 0;
    }
    const int err =
        open_http_port(node, port, NULL, DEFAULT_HTTP_PORT_TRIES, reason, sizeof reason);
    if (err < 0) {
        warn_of_missing_port(node, reason);
    }
    return err < 0 ? 0 : err;
}

/* Closes the default HTTP port if a member needs it. */
static void check_default_http_port(struct kvapp_node *node)
{
    const struct raft_membership *membership = newest_members(node);
    for (size_t i = 0; i < membership->count; i++) {
        if (gives_way(node, membership->members[i].address)) {
            front_close_http(node->front);
            node->front->http_address[0] = '\0';
            return;
        }
    }
}

void server_check_http_port(struct kvapp_node *node)
{
    struct port *http = node->front->http;
    if (!node->membership->has_changed || http == NULL || http->listeners.count == 0) {
        return;
    }
    const uint32_t chosen = node->options.http_port;
    if (chosen == 0) {
        check_default_http_port(node);
    }
    if (http->browser_listeners.count > 0 &&
        is_needed_by_member(node, node->server->browser_port)) {
        io_listeners_close(node->io, &http->browser_listeners);
        welcome_browsers(node, chosen != 0 ? chosen : default_http_port(&node->config));
    }
}

/* ---- all of them ---- */

/* Returns the option by which the user chose the raft port. */
static const char *address_option(const struct kvapp_node_options *options)
{
    if (options->listen != NULL) {
        return "--listen";
    }
    return options->bind == NULL && options->cluster != NULL ? "--cluster" : "--bind";
}

/* Opens the ports that are not open yet. Returns 0, PORT_IS_LATE or an error. */
static int open_ports(struct kvapp_node *node, char *error, size_t error_size)
{
    const char *option = address_option(&node->options);
    char host[ADDRESS_SIZE_MAX];
    char digits[PORT_TEXT_SIZE_MAX];
    char etcd_address[ADDRESS_SIZE_MAX + 16];
    CHECK(address_split(node->config.client_listen, host, digits));
    join_address(host, node->options.etcd_port, etcd_address, sizeof etcd_address);
    const struct wanted_port ports[] = {
        {"raft", node->config.listen, option, "--listen", PORT_TRIES, inbound_listen},
        {"client", node->config.client_listen, "--client-port-offset", "--listen", PORT_TRIES,
         front_listen},
        {"etcd", etcd_address, "--etcd-port", "--listen", PORT_TRIES, front_listen_for_etcd},
    };
    if (node->options.etcd_port != 0 && node->front->clients->gateway == NULL) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "this server was built without etcd's API: remove --etcd-port");
    }
    const size_t count = sizeof ports / sizeof ports[0] - (node->options.etcd_port == 0);
    struct server_state *server = node->server;
    for (; server->ports_open < count; server->ports_open++) {
        const int err = open_port(node, &ports[server->ports_open], error, error_size);
        if (err != 0) {
            return err;
        }
    }
    if (node->config.monitoring_host[0] == 0) {
        return 0;
    }
    return node->options.http_port != 0
               ? open_http_port(node, node->options.http_port, "--http-port", PORT_TRIES, error,
                                error_size)
               : open_default_http_port(node);
}

static void on_listen_again(struct io_timer *timer)
{
    struct server_state *server = CONTAINER_OF(timer, struct server_state, listen_again);
    struct kvapp_node *node = server->embedder.node;
    char error[sizeof node->shared.stopped_by];
    const int err = open_ports(node, error, sizeof error);
    if (err == 0) {
        server_open_storage(node);
    } else if (err < 0) {
        shared_stop(&node->shared, err, "%s", error);
    }
}

int server_listen(struct kvapp_node *node, char *error, size_t error_size)
{
    io_timer_init(&node->server->listen_again, on_listen_again);
    const int err = open_ports(node, error, error_size);
    return err < 0 ? err : 0;
}
