/*
 * How a cluster begins. An empty disk looks like a first start, so founding needs every listed
 * server, and a permission that is not stored on that disk:
 *
 *     empty ──all are empty──► prepared ──all vote──► members logged ──all store them──► serving
 *
 * 1. Each server creates its data directory, with a random cluster id (cluster/peers/admission.c).
 *    A server that has voted proves that a cluster may exist, so no other directory gets that id
 *    afterwards.
 * 2. The first leader needs every vote (raft_config.first_leader_needs_all).
 * 3. It logs a membership with the incarnations and the feature level.
 * 4. Once all voters have stored that, it logs the setting redis-compatibility, and accepts writes.
 *    So every member can recognize a wrong data directory before the first write is acknowledged.
 *
 * Steps 3 and 4 are visible in the log, so a later leader completes them. No snapshot is taken and
 * no other write is logged in between.
 *
 * With automatic founding, a server always has the permission. With manual founding, a client gives
 * it in two requests: one allows step 1, and the next names the cluster id and allows step 2. The
 * client stores that id in between, so its ticket never founds a second cluster
 * (tools/connection/found.h). A restart withdraws the permission, and the client repeats it.
 */
#ifndef CLUSTER_FOUNDING_H
#define CLUSTER_FOUNDING_H

#include "base/bytes.h"

struct kvapp_node;
struct raft_message;

enum { FOUNDING_SENTENCE_SIZE = 900 };

struct founding {
    /* What this server waits for while its data directory is empty; "": it has not waited long. */
    char waiting[FOUNDING_SENTENCE_SIZE];
    bool is_asked;         /* A client has allowed step 1. */
    uint64_t permitted_id; /* the cluster for which a client has allowed step 2; 0: none */

    bool is_logged;       /* The log has the membership of step 3. */
    uint64_t level_term;  /* the term of that membership */
    uint64_t staged_term; /* the last term in which this server has logged the setting */
    bool prefers_redis_7; /* This server's option asks for 7.0, so it logs that instead. */
    bool is_skipped;      /* The simulator's scenes show only the entries that Raft needs. */
    bool was_redis_8;     /* when this server dropped its state for a snapshot */
};

/* ---- permission ---- */

/* Whether this server may create the data directory of a new cluster. */
bool founding_may_prepare(const struct kvapp_node *node);

/* Whether this server has the data directory of a new cluster, and no log entry yet. */
bool founding_is_prepared(const struct kvapp_node *node);

/* Whether this server must not campaign, because it lacks the permission. */
bool founding_abstains(const struct kvapp_node *node);

/* Whether this server must ignore the message, because it must not vote with its empty log. */
bool founding_ignores(const struct kvapp_node *node, const struct raft_message *message);

/* ---- the first entries ---- */

/* Whether this server is an initial member, and its log has no membership yet. */
bool founding_lacks_members(const struct kvapp_node *node);

/* Whether step 3 or 4 is still to come, as far as this server knows. */
bool founding_is_unfinished(const struct kvapp_node *node);

/* Returns a voter that the leader waits for in step 4, or 0. */
uint64_t founding_awaited_voter(const struct kvapp_node *node);

/* Call it at the start, and whenever the newest membership changes. */
void founding_note_members(struct kvapp_node *node);

/* Leader: whether a step still has to be logged. Until then, no write may be staged. */
bool founding_is_due(const struct kvapp_node *node);

/* Leader: encodes the command of step 4, which the caller must stage. Returns false if it has to
 * wait for other members, or for the entries of earlier leaders, which may have the setting. */
bool founding_take_command(struct kvapp_node *node, struct buf *ret_command);

/* ---- the Redis version ---- */

/* Call it before the state is dropped, so that clients see the same version until it is back. */
void founding_keep_version(struct kvapp_node *node);

/* Whether clients get the replies of Redis 8.4. A state without the setting means 7.0, as in
 * released versions. In a new cluster, 8.4 starts before the setting is applied, because client
 * libraries ask for the version only once. */
bool founding_is_redis_8(const struct kvapp_node *node);

#endif
