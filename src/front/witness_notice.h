/* What a witness tells the clients that it turns away. */
#ifndef FRONT_WITNESS_NOTICE_H
#define FRONT_WITNESS_NOTICE_H

#include "base/limits.h"

struct front;

struct witness_notice {
    char text[ADDRESS_SIZE_MAX + 128];
};

/* Names the leader's client address or, without a leader, that of a reachable data member. */
struct witness_notice witness_notice_of(const struct front *front);

#endif
