/*
 * The URLs at which clients reach the members. Patroni and Go's Sync connect to them, so a client
 * gets URLs of the kind that it connected to: the etcd port or the client port, with or without
 * TLS. The membership does not include etcd ports, so members announce them in their reports.
 */
#ifndef ETCD_MAINTENANCE_CLIENT_URLS_H
#define ETCD_MAINTENANCE_CLIENT_URLS_H

#include "base/limits.h"
#include "etcd/call.h"

struct member_view;

/* The etcd port that each member last reported. It is kept while the member is unreachable. */
struct etcd_ports {
    struct {
        uint64_t id;
        uint32_t port; /* 0: it has none */
    } of[MEMBERS_MAX];
};

/* Asks the members for their ports, if the call needs them. Returns false while replies are
 * missing; then call it again in a later turn. */
bool client_urls_learn(const struct etcd_call *call);

/* Appends the member's URL as this field, unless the call's client cannot use the member. */
void client_urls_put(const struct etcd_call *call, const struct member_view *member, uint32_t field,
                     struct buf *out);

#endif
