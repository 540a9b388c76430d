#include "front/etcd/etcd_front.h"

#include "base/memory.h"
#include "front/etcd/services.h"
#include "front/front.h"
#include "node/node.h"

#include <stdlib.h>

void etcd_front_init(struct kvapp_node *node)
{
    struct etcd_front *etcd = memory_new(1, sizeof *etcd);
    node->front->etcd = etcd;
    etcd->services = etcd_services_new(node);
}

void etcd_front_done(struct kvapp_node *node)
{
    etcd_services_free(node->front->etcd->services);
    free(node->front->etcd);
}

void etcd_front_step(struct kvapp_node *node)
{
    etcd_services_step(node);
}

uint64_t etcd_front_next_us(const struct kvapp_node *node)
{
    return etcd_services_next_us(node);
}

void etcd_front_stop(struct kvapp_node *node)
{
    etcd_services_stop(node);
}
