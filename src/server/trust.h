/*
 * Keeps the cluster's record of whom it trusts (store/records/trust.h) and this server in
 * step, in both directions:
 *
 *     the state ──► revoked keys, users to disconnect ──► connections are closed
 *     the leader ──► its protections, and revoked keys that the state lacks ──► the state
 *     a machine's agent ──► the leader ──► the description of the machines
 *
 * The state lacks a revoked key after a restore from an earlier backup.
 */
#ifndef SERVER_TRUST_H
#define SERVER_TRUST_H

#include "cluster/requests/request.h"

struct trust {
    uint64_t digest;          /* trust_digest of the state that was last read */
    uint64_t revision;        /* and its revision */
    uint64_t users_digest;    /* of the users that were last examined */
    uint64_t revoked_version; /* of the revoked keys with which connections were last checked */
    uint64_t tls_version;     /* the same for the CAs */
    uint64_t looked_ms;       /* when it last looked for problems */
    bool has_news;            /* The state or the users have changed since. */
    struct caller caller;
    bool is_submitting;
};

void trust_init(struct kvapp_node *node);

/* Closes the connections of keys that are no longer trusted. A witness runs only this step. */
void trust_enforce_step(struct kvapp_node *node);
/* Call it before that one. */
void trust_step(struct kvapp_node *node);

#endif
