#include "front/etcd/services.h"

#include "base/memory.h"
#include "front/etcd/cluster/cluster.h"

#include <stdlib.h>

struct etcd_services {
    struct kvapp_node *node;
};

static const struct etcd_service *const all_services[] = {
    &etcd_health_service,
    NULL,
};

struct etcd_services *etcd_services_new(struct kvapp_node *node)
{
    struct etcd_services *services = memory_new(1, sizeof *services);
    services->node = node;
    return services;
}

void etcd_services_free(struct etcd_services *services)
{
    free(services);
}

void etcd_services_step(struct kvapp_node *node)
{
    (void)node;
}

uint64_t etcd_services_next_us(const struct kvapp_node *node)
{
    (void)node;
    return UINT64_MAX;
}

void etcd_services_stop(struct kvapp_node *node)
{
    (void)node;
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
