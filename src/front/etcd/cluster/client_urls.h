/*
 * The URLs at which clients reach the members. Patroni and Go's Sync connect to them, so a client
 * gets URLs like the one by which it came: of the etcd port or the clients' port, with or without
 * TLS. The membership does not have etcd ports; members tell them in their reports.
 */
#ifndef FRONT_ETCD_CLUSTER_CLIENT_URLS_H
#define FRONT_ETCD_CLUSTER_CLIENT_URLS_H

#include "base/limits.h"
#include "front/etcd/call.h"

struct member_view;

/* What other members have said last. It stays while they are away. */
struct etcd_ports {
    struct {
        uint64_t id;
        uint32_t port; /* 0: it has none */
    } of[MEMBERS_MAX];
};

/* Asks the members for their ports, if the call needs them. Returns false while answers are
 * missing; then call it again in a later turn. */
bool client_urls_learn(const struct etcd_call *call);

/* Appends the member's URL as this field, unless the call's client cannot use the member. */
void client_urls_put(const struct etcd_call *call, const struct member_view *member, uint32_t field,
                     struct buf *out);

#endif
