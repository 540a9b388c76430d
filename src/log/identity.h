/*
 * IDENTITY: records the node and the cluster that the directory belongs to. It is written once.
 *
 *      0        8     12      16         24      32          40
 *      ├────────┼─────┼───────┼──────────┼───────┼───────────┼───────────────┐
 *      │checksum│magic│version│cluster id│node id│incarnation│initial members│
 *      └────────┴─────┴───────┴──────────┴───────┴───────────┴───────────────┘
 *
 * The incarnation is a random number, chosen when the file is created. It lets the other servers
 * detect that a node has started with a new directory, and has therefore forgotten what it
 * acknowledged.
 *
 * The initial members are in an encoding that storage does not read. They are the cluster's members
 * until the log has a membership. A server that joins an existing cluster has no initial members.
 */
#ifndef LOG_IDENTITY_H
#define LOG_IDENTITY_H

#include "base/bytes.h"
#include "log/storage.h"

enum {
    IDENTITY_HEADER_SIZE = 40,
    IDENTITY_SIZE_MAX = IDENTITY_HEADER_SIZE + STORAGE_MEMBERSHIP_SIZE_MAX,
};

struct identity {
    uint64_t cluster_id;
    uint64_t node_id;
    uint64_t incarnation; /* not 0 */
};

/* Appends the complete content of the file. */
void identity_encode(const struct identity *identity, struct slice initial_members,
                     struct buf *out);

/* Returns 0, KV_ERR_DAMAGED or KV_ERR_VERSION. The initial members are borrowed from `bytes`. */
int identity_decode(struct slice bytes, struct identity *ret_identity,
                    struct slice *ret_initial_members);

#endif
