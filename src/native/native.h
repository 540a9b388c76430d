/* The native protocol, for port_add_protocol. */
#ifndef NATIVE_NATIVE_H
#define NATIVE_NATIVE_H

#include "server/connections/connections.h"

extern const struct protocol native_protocol;

#endif
