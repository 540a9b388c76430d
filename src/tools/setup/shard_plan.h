/*
 * Places the members of a new sharded cluster on its machines. `kvapp init db1 db2 --witness db3
 * --shards 3` gives:
 *
 *                db1        db2        db3
 *     shard 0    leader     data       witness     port 8080
 *     shard 1    data       witness    leader      port 8081
 *     shard 2    witness    leader     data        port 8082
 *
 * No machine has two members of one shard. The numbers of data members on any two machines differ
 * by at most one. A machine may have no member. A machine's id is the node id of all its members.
 */
#ifndef TOOLS_SETUP_SHARD_PLAN_H
#define TOOLS_SETUP_SHARD_PLAN_H

#include "tools/setup/host_list.h"

enum { SHARD_PLAN_MEMBERS = 3 }; /* of each shard, unless there are fewer machines */

enum planned_role { PLANNED_DATA, PLANNED_LEADER, PLANNED_WITNESS };

struct planned_member {
    size_t machine; /* its index in `machines` */
    char address[ADDRESS_SIZE_MAX];
    enum planned_role role;
};

struct shard_plan {
    unsigned shard_count;
    size_t member_count; /* of each shard */
    bool has_witnesses;
    struct server_list machines; /* each with the address of its first member */
    struct planned_member members[SHARDS_MAX][SHARD_PLAN_MEMBERS]; /* A witness comes last. */
};

/* Plans `shard_count` shards for the arguments of `kvapp init`. `offset` is --client-port-offset.
 * Returns 0, or KV_ERR_INVALID with a message. */
int shard_plan_make(struct shard_plan *plan, unsigned shard_count, const struct slice *words,
                    size_t word_count, uint32_t offset, char *error, size_t error_size);

/* Returns the shard's member on a machine, or NULL. */
const struct planned_member *shard_plan_find(const struct shard_plan *plan, unsigned shard,
                                             size_t machine);

/* Appends the members of all shards as --cluster takes them, and a zero byte. */
void shard_plan_write_list(const struct shard_plan *plan, struct buf *out);

#endif
