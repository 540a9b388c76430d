/*
 * The direct port, at which a server serves only its own shard and redirects other keys, as a node
 * of Redis Cluster does. It is the client port plus the setting direct-port-offset.
 *
 * A server listens as soon as it has the setting, which a first split stores before it begins. But
 * the port is advertised only once there are several shards, and is therefore open by then.
 */
#ifndef SHARDS_DIRECT_PORT_H
#define SHARDS_DIRECT_PORT_H

#include "redis/members.h"
#include "store/encoding/shard_directory.h"

struct health;

struct direct_port {
    uint32_t offset;   /* the setting; 0: there is no direct port */
    int error;         /* why the port is not open: 0 or a negative errno */
    uint64_t retry_ms; /* after an error */
};

/* Opens, moves or closes the port according to the setting, and updates `has_direct_port`. */
void direct_port_step(struct front *front);

void direct_port_check_health(const struct front *front, struct health *health);

/* Whether a member of a shard has said that it can serve reads. It may be down by now. */
bool direct_port_member_serves(const struct front *front, unsigned shard, uint64_t id);

/* Returns the address at which cluster clients reach a member of a shard. That is its client port
 * if it serves without a direct port, which another process may have. */
struct member_address direct_port_address(const struct front *front, unsigned shard,
                                          const struct shard_member *member);

#endif
