/*
 * For how long a server may rely on its users and their rules after the leader has last confirmed
 * its state. The leader waits that long for a server that does not report a change
 * (cluster/propose/user_changes.h), and the server holds its clients' commands from then on
 * (server/logins/current_rules.h).
 */
#ifndef BASE_RULES_LEASE_H
#define BASE_RULES_LEASE_H

#include "base/amounts.h"

enum { RULES_LEASE_RENEWALS = 4 }; /* in the time of one lease */

static inline uint64_t rules_lease_ms(uint64_t heartbeat_ms)
{
    return larger(1000, 20 * heartbeat_ms);
}

#endif
