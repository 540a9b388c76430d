/* The native protocol, for port_add_protocol. */
#ifndef FRONT_NATIVE_NATIVE_H
#define FRONT_NATIVE_NATIVE_H

#include "front/connections.h"

extern const struct protocol native_protocol;

#endif
