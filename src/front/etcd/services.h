/* The services of etcd's API, and what their calls share. */
#ifndef FRONT_ETCD_SERVICES_H
#define FRONT_ETCD_SERVICES_H

#include "front/etcd/call.h"
#include "front/etcd/submit.h"
#include "front/etcd/watch/watches.h"

struct etcd_services {
    struct etcd_submitter submitter;
    struct etcd_watches watches;
    struct list lasting; /* struct etcd_lasting */
    struct buf piece;    /* a piece of a response, while it is made */
    uint64_t range_work; /* that Ranges have taken in this turn for their first steps */
};

struct etcd_services *etcd_services_new(struct front *front);
void etcd_services_free(struct etcd_services *services);
struct etcd_services *etcd_services_of(const struct front *front);

/* These do for the services what etcd_front.h says. */
void etcd_services_step(struct front *front);
uint64_t etcd_services_next_us(const struct front *front);
void etcd_services_stop(struct front *front);

/* Returns the method with this path of gRPC, or NULL. */
const struct etcd_method *etcd_method_named(struct slice path);

/* A call that waits for changes without a time limit, such as a stream of watches. It outlasts any
 * outage, unless its client requires a leader. The server ends it when it stops, and when its full
 * disk keeps it from getting the changes. A zeroed struct has not begun. */
struct etcd_lasting {
    struct list link;
    struct etcd_call *call;
};

/* Returns false if it has begun before. */
bool etcd_lasting_begin(struct etcd_lasting *lasting, struct etcd_call *call);
void etcd_lasting_end(struct etcd_lasting *lasting);

extern const struct etcd_service etcd_auth_service;
extern const struct etcd_service etcd_kv_service;
extern const struct etcd_service etcd_lease_service;
extern const struct etcd_service etcd_watch_service;
extern const struct etcd_service etcd_lock_service;
extern const struct etcd_service etcd_election_service;

#endif
