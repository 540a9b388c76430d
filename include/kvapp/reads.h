/*
 * Read modes:
 *
 *     mode          served by                                            cost
 *     leader        the leader, after a quorum has confirmed that it is  one heartbeat round
 *                   still the leader
 *     linearizable  any server, after it has fetched the read index      one heartbeat round and
 *                   from the leader and applied that entry               one request to the leader
 *     lease         the leader, immediately, while it holds a lease      none, but relies on the
 *                   (raft_config.lease)                                  servers' clock rates
 *     stale         any server, immediately, from its local state; the   none
 *                   reply says how stale that state may be
 *
 * Every mode except `stale` is linearizable: a read sees all writes that were acknowledged before
 * it began. If the leader's lease has expired or leases are disabled, `lease` falls back to
 * `leader`. The enum values are part of the protocol.
 */
#ifndef KVAPP_READS_H
#define KVAPP_READS_H

enum kvapp_reads {
    KVAPP_READS_DEFAULT = 0, /* the mode configured on the server or the client */
    KVAPP_READS_LEADER = 1,
    KVAPP_READS_LINEARIZABLE = 2,
    KVAPP_READS_LEASE = 3,
    KVAPP_READS_STALE = 4,
    KVAPP_READS_COUNT,
};

#endif
