/* The services of etcd's API, and what their calls share. */
#ifndef ETCD_SERVICES_H
#define ETCD_SERVICES_H

#include "etcd/call.h"
#include "etcd/keep_alive.h"
#include "etcd/submit.h"
#include "etcd/watch/watches.h"

struct etcd_services {
    struct etcd_submitter submitter;
    struct keep_alives keep_alives;
    struct etcd_watches watches;
    struct buf piece;    /* scratch space: a chunk of a response */
    uint64_t range_work; /* work that the first steps of Range calls have done in this turn */
};

struct etcd_services *etcd_services_of(const struct front *front);

/* Returns the method with this gRPC path, or NULL. */
const struct etcd_method *etcd_method_named(struct slice path);

extern const struct etcd_service etcd_auth_service;
extern const struct etcd_service etcd_kv_service;
extern const struct etcd_service etcd_lease_service;
extern const struct etcd_service etcd_watch_service;
extern const struct etcd_service etcd_lock_service;
extern const struct etcd_service etcd_election_service;

#endif
