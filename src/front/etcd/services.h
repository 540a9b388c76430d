/* The services of etcd's API, and what their calls share. */
#ifndef FRONT_ETCD_SERVICES_H
#define FRONT_ETCD_SERVICES_H

#include "front/etcd/call.h"

struct etcd_services; /* node->front->etcd->services */

struct etcd_services *etcd_services_new(struct kvapp_node *node);
void etcd_services_free(struct etcd_services *services);

/* These do for the services what etcd_front.h says. */
void etcd_services_step(struct kvapp_node *node);
uint64_t etcd_services_next_us(const struct kvapp_node *node);
void etcd_services_stop(struct kvapp_node *node);

/* Returns the method with this path of gRPC, or NULL. */
const struct etcd_method *etcd_method_named(struct slice path);

#endif
