/*
 * Keepalives of etcd's leases that are acknowledged before they are committed.
 * etcd/leader/renewals.h explains the protocol.
 */
#ifndef WIRE_PEER_FRAMES_LEASES_H
#define WIRE_PEER_FRAMES_LEASES_H

#include "wire/native_frames/frame.h"

/* Asks the leader to renew a lease without waiting for the log. */
struct renew_request {
    uint64_t tag;
    uint64_t asked_ms; /* by the sender's monotonic clock */
    uint64_t lease;
    struct slice caller; /* the etcd user, as in an internal call; empty: auth is disabled */
};

/* The lease is renewed. A request that the leader cannot grant gets no response. */
struct renew_response {
    uint64_t tag; /* This field and the next one repeat the request's. */
    uint64_t asked_ms;
    uint64_t ttl;      /* seconds */
    uint64_t revision; /* of etcd's keyspace */
};

/* A version of the set of leases whose renewals may not be committed. The leader sends its newest
 * one, or asks for the follower's with a `version_term` of 0. */
struct renewal_set {
    uint64_t term;         /* the sender's present one */
    uint64_t version_term; /* 0 in a reply: the follower has no version */
    uint64_t version_round;
    bool is_reply;
    bool has_all;        /* The set stands for all leases. */
    struct slice leases; /* ids, u64 each; a reply has them only if the leader has asked */
};

/* These follow the rules of native.h. */
void renew_request_encode(const struct renew_request *request, struct buf *out);
int renew_request_decode(struct slice payload, struct renew_request *ret_request);
void renew_response_encode(const struct renew_response *response, struct buf *out);
int renew_response_decode(struct slice payload, struct renew_response *ret_response);
void renewal_set_encode(const struct renewal_set *set, struct buf *out);
int renewal_set_decode(struct slice payload, struct renewal_set *ret_set);

#endif
