/*
 * Faults that target leases, because random faults rarely combine in these ways:
 *
 *   - The disks of all followers stall, often while an expiry is being logged. A script then
 *     keeps the leader from logging anything, and the leader may hang when the disks recover.
 *   - Leadership moves every few seconds.
 */
#ifndef SIM_ETCD_LEASE_FAULTS_H
#define SIM_ETCD_LEASE_FAULTS_H

#include "sim/etcd/grpc_link.h"

struct lease_faults {
    struct tcp_link scripts; /* Its ticks begin and end the stalls. */
    uint64_t stall_end_us;   /* 0: the disks are not stalled */
    uint64_t script_us;      /* when to send the script; UINT64_MAX: never */
    uint64_t rest_us;        /* No stall begins before this time. */

    struct grpc_link transfers;
    struct grpc_call transfer;
    bool has_transfers; /* The run has transfers instead of stalls. */
};

void lease_faults_init(struct lease_faults *faults, struct client_group *group);

#endif
