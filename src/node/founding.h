/*
 * A new cluster is compatible with Redis 8.4, but a state without the setting redis-compatibility
 * means 7.0, as in released versions. So the leader of a new cluster logs the setting as an
 * ordinary command, directly after the membership that gives the cluster its feature level:
 *
 *     level 2, a member has never connected ─► level 11 or later ─► KV.CONFIG ... 8.4
 *
 * Every server can see the first step in its log, so a later leader completes the second. No other
 * write comes in between, or the default could overwrite an operator's choice. An upgraded
 * cluster never takes the first step, because its members have connected at an older level, and a
 * restored cluster has the setting of its backup.
 */
#ifndef NODE_FOUNDING_H
#define NODE_FOUNDING_H

#include "base/bytes.h"

struct kvapp_node;

struct founding {
    bool is_logged;       /* The log has the first step. */
    uint64_t level_term;  /* the term of that membership */
    uint64_t staged_term; /* the last term in which this server has logged the setting */
    bool prefers_redis_7; /* This server's option asks for 7.0, so it logs that instead. */
    bool is_skipped;      /* The simulator's scenes show only the entries that Raft needs. */
    bool was_redis_8;     /* when this server dropped its state for a snapshot */
};

/* Call it at the start, and whenever the newest membership changes. */
void founding_note_members(struct kvapp_node *node);

/* Call it before the state is dropped, so that clients see the same version until it is back. */
void founding_keep_version(struct kvapp_node *node);

/* Whether clients get the replies of Redis 8.4. In a new cluster, that starts before the setting is
 * applied, because client libraries ask for the version only once. */
bool founding_is_redis_8(const struct kvapp_node *node);

/* Leader: whether the setting may still have to be logged. Until then, no write may be staged. */
bool founding_is_due(const struct kvapp_node *node);

/* Leader: encodes the command that is due, which the caller must stage. Returns false until the
 * entries of earlier leaders are applied, because they may have the setting. */
bool founding_take_command(struct kvapp_node *node, struct buf *ret_command);

#endif
