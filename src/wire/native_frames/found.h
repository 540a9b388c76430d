/*
 * A client's permission to found a new cluster (cluster/founding.h). The request has its own login,
 * because an empty server has no users, and serves nothing else.
 */
#ifndef WIRE_NATIVE_FRAMES_FOUND_H
#define WIRE_NATIVE_FRAMES_FOUND_H

#include "wire/native_frames/frame.h"

struct found_request {
    uint64_t request_id;
    /* 0 allows the server to create its data directory. Another value also allows it to vote for
     * the first leader of the cluster with this id. */
    uint64_t cluster_id;
    uint32_t shard_count; /* in the client's list of servers */
    struct slice user;    /* empty: `default` */
    struct slice password;
};

enum found_state {
    FOUND_EMPTY = 0,    /* The data directory is empty. */
    FOUND_PREPARED = 1, /* It belongs to the new cluster `cluster_id`, which has no log here yet. */
    FOUND_DONE = 2,     /* The server has data, or never founds a cluster. */
    FOUND_REFUSED = 3,  /* for example, because the login is wrong */
    FOUND_STATE_COUNT,
};

struct found_response {
    uint64_t request_id;
    enum found_state state;
    uint64_t cluster_id; /* 0 unless the state is FOUND_PREPARED */
    struct slice text;   /* what the server waits for, or why it refuses */
};

/* These follow the rules of native.h. */
void found_request_encode(const struct found_request *request, struct buf *out);
int found_request_decode(struct slice payload, struct found_request *ret_request);
void found_response_encode(const struct found_response *response, struct buf *out);
int found_response_decode(struct slice payload, struct found_response *ret_response);

#endif
