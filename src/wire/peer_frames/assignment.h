/*
 * A machine's agent asks one server of each shard what the machine should run, and reports what it
 * has (tools/machine/README.md). The request takes the place of a hello at the peer port, and can
 * be repeated on the same connection.
 */
#ifndef WIRE_PEER_FRAMES_ASSIGNMENT_H
#define WIRE_PEER_FRAMES_ASSIGNMENT_H

#include "store/encoding/description.h"

struct assignment_request {
    char machine[ADDRESS_SIZE_MAX];
    /* What the machine has. The response leaves out what is not newer. */
    uint64_t certificate_version;
    uint64_t authorities_version;
    uint64_t revoked_count;
    struct slice certificate; /* empty: the operator provides it */
    struct slice options;
    size_t member_count;
    struct placement members[SHARDS_MAX];
    uint32_t converted; /* a bit for each shard whose member's role was edited in the file */
};

struct assigned_member {
    struct placement placement; /* `machine` is empty if the member has none */
    bool has_run;               /* The cluster knows its data directory. */
};

struct assignment_response {
    uint32_t shard;
    uint32_t shard_count; /* 0 or 1: the cluster has no shards */
    uint64_t cluster_id;
    /* The applied index of a leader whose membership is committed. Otherwise 0: then `members` says
     * only whom else to ask. */
    uint64_t index;
    uint64_t leader; /* 0: unknown */
    size_t member_count;
    struct assigned_member members[MEMBERS_MAX]; /* including the new servers of a split */
    struct slice lists; /* the members of all shards, as for --cluster; empty: unknown */

    uint64_t certificate_version;
    struct slice certificate;
    struct authorities authorities;
    struct slice machine_keys; /* a set of base/key_hash.h */
    struct slice revoked;      /* the same */
};

/* These follow the rules of native.h. */
void assignment_request_encode(const struct assignment_request *request, struct buf *out);
int assignment_request_decode(struct slice payload, struct assignment_request *ret_request);
void assignment_response_encode(const struct assignment_response *response, struct buf *out);
int assignment_response_decode(struct slice payload, struct assignment_response *ret_response);

#endif
