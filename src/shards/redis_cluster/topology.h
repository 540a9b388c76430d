/*
 * The shards and their servers, as Redis Cluster clients see them. A cluster without shards looks
 * like one shard that has all slots. Witnesses are never listed.
 */
#ifndef SHARDS_REDIS_CLUSTER_TOPOLOGY_H
#define SHARDS_REDIS_CLUSTER_TOPOLOGY_H

#include "redis/members.h"
#include "store/encoding/shard_directory.h"

struct topology_node {
    struct member_address address;
    char id[MEMBER_ID_SIZE];
    bool is_self;
    bool is_reachable;
};

struct topology_shard {
    char id[MEMBER_ID_SIZE];
    uint32_t client_port_offset;
    uint64_t epoch;
    uint64_t commit_index;
    /* The index of the master in `nodes`; `count`: there is none. With shards there always is one,
     * because some clients do not start unless every slot has an address. */
    size_t primary;
    size_t count;
    struct topology_node nodes[MEMBERS_MAX];
};

size_t topology_count(const struct front *front);
void topology_describe(const struct front *front, unsigned number,
                       struct topology_shard *ret_shard);

/* As shard_directory_next_range. */
bool topology_next_range(const struct front *front, struct slot_range *range);

#endif
