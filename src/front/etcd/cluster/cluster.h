/* The services that are about servers, and not about keys. */
#ifndef FRONT_ETCD_CLUSTER_CLUSTER_H
#define FRONT_ETCD_CLUSTER_CLUSTER_H

#include "front/etcd/call.h"

extern const struct etcd_service etcd_health_service;

#endif
