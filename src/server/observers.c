/* The observers of applied entries (cluster/interface/observe.h), in the order of their calls. */
#include "cluster/interface/observe.h"
#include "server/server.h"

#define OBSERVERS(OBSERVER)                                                                        \
    OBSERVER(keyspace_events_observer) /* keyspace notifications */                                \
    OBSERVER(script_messages_observer) /* what scripts have published */                           \
    OBSERVER(tracking_observer)        /* client-side caches */                                    \
    OBSERVER(watched_keys_observer)    /* WATCH of absent keys */                                  \
    OBSERVER(replication_observer)     /* the stream for Redis replicas */                         \
    OBSERVER(etcd_observer)            /* etcd's users, and keepalives that are applied late */

#define DECLARE(name) extern const struct observer name;
#define ADD(name) observe_entries(node, &(name));

OBSERVERS(DECLARE)

void observers_add_all(struct kvapp_node *node)
{
    OBSERVERS(ADD)
}
