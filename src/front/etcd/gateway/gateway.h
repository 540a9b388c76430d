/* HTTP/1.1 at the etcd port: the JSON gateway, and the pages about version and health. */
#ifndef FRONT_ETCD_GATEWAY_GATEWAY_H
#define FRONT_ETCD_GATEWAY_GATEWAY_H

#include "front/connections.h"

extern const struct protocol gateway_protocol;

#endif
