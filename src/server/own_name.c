/*
 * Debian's installer writes "127.0.1.1 db1" into /etc/hosts of the machine db1. A server whose
 * address is db1:8080 would then listen where only its own machine reaches it, and the other
 * members could not connect. So it listens on all addresses instead.
 *
 * That is impossible if another member on this machine uses the same port at another address. Then
 * the log names the cause and the remedy.
 */
#include "cluster/node.h"
#include "io/address.h"
#include "server/server.h"

static bool has_same_port(const char *one, const char *other)
{
    char host[ADDRESS_SIZE_MAX];
    char one_port[PORT_TEXT_SIZE_MAX];
    char other_port[PORT_TEXT_SIZE_MAX];
    return address_split(one, host, one_port) && address_split(other, host, other_port) &&
           strcmp(one_port, other_port) == 0;
}

/* What another member means for a server that listens at a loopback address. */
enum neighbour {
    NEIGHBOUR_NEAR,     /* It is at such an address, too, or its address is not known. */
    NEIGHBOUR_FAR,      /* It is on another machine. */
    NEIGHBOUR_FAR_IPV6, /* The same, and it has only IPv6 addresses. */
    NEIGHBOUR_RIVAL,    /* It is at another address of this machine, with the same port. */
};

static enum neighbour look_at(struct kvapp_node *node, const char *member)
{
    struct io_addresses addresses;
    if (member[0] == '\0' || strcmp(member, node->config.address) == 0 ||
        io_resolve(node->io, member, &addresses) != 0 || addresses_are_loopback(&addresses)) {
        return NEIGHBOUR_NEAR;
    }
    if (has_same_port(member, node->config.address) && io_is_own_address(&addresses.at[0])) {
        return NEIGHBOUR_RIVAL;
    }
    for (size_t i = 0; i < addresses.count; i++) {
        if (address_family(&addresses.at[i]) == AF_INET) {
            return NEIGHBOUR_FAR;
        }
    }
    return NEIGHBOUR_FAR_IPV6;
}

static enum neighbour look_at_all(struct kvapp_node *node)
{
    enum neighbour found = look_at(node, node->config.join);
    for (size_t i = 0; i < node->config.members.count; i++) {
        const enum neighbour one = look_at(node, node->config.members.at[i].address);
        found = one > found ? one : found;
    }
    return found;
}

void own_name_check(struct kvapp_node *node, const struct io_addresses *addresses)
{
    struct io_addresses known;
    char own[ADDRESS_SIZE_MAX];
    char host[ADDRESS_SIZE_MAX];
    char port[PORT_TEXT_SIZE_MAX];
    if (node->options.listen != NULL || address_known(node->config.address, &known) ||
        !addresses_are_loopback(addresses)) {
        return;
    }
    const enum neighbour found = look_at_all(node);
    address_text(&addresses->at[0], own);
    CHECK(address_split(node->config.address, host, port));
    if (found == NEIGHBOUR_RIVAL) {
        TRACE(&node->trace, TRACE_WARN,
              "/etc/hosts maps %s to %s, which the other members cannot reach: remove that line, "
              "or use --listen with an address that they can reach",
              host, own);
    } else if (found != NEIGHBOUR_NEAR) {
        node->server->everywhere = found == NEIGHBOUR_FAR ? "0.0.0.0" : "[::]";
        TRACE(&node->trace, TRACE_WARN,
              "/etc/hosts maps %s to %s, which the other members cannot reach: listening on all "
              "addresses (%s:%s) instead; use --listen to choose one",
              host, own, node->server->everywhere, port);
    }
}

const struct listed_member *own_name_other_member(struct kvapp_node *node)
{
    for (size_t i = 0; i < node->config.members.count; i++) {
        const struct listed_member *member = &node->config.members.at[i];
        struct io_addresses addresses;
        if (strcmp(member->address, node->config.address) != 0 &&
            io_resolve(node->io, member->address, &addresses) == 0 &&
            io_is_own_address(&addresses.at[0])) {
            return member;
        }
    }
    return NULL;
}
