#include "etcd/services.h"

#include "etcd/etcd_front.h"
#include "etcd/maintenance/cluster.h"
#include "server/connections/front.h"

static const struct etcd_service *const all_services[] = {
    &etcd_kv_service,
    &etcd_lease_service,
    &etcd_watch_service,
    &etcd_lock_service,
    &etcd_election_service,
    &etcd_auth_service,
    &etcd_cluster_service,
    &etcd_maintenance_service,
    &etcd_snapshot_service,
    &etcd_health_service,
    NULL,
};

struct etcd_services *etcd_services_of(const struct front *front)
{
    return front->etcd->services;
}

const struct etcd_method *etcd_method_named(struct slice path)
{
    for (const struct etcd_service *const *service = all_services; *service != NULL; service++) {
        for (size_t i = 0; i < (*service)->count; i++) {
            if (slice_equal(path, slice_of_string((*service)->methods[i].path))) {
                return &(*service)->methods[i];
            }
        }
    }
    return NULL;
}
