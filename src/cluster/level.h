/* The feature level says which messages, formats and commands every server of the cluster
 * understands. It lets operators upgrade servers one by one, and roll back to the older version.
 *
 *     hello: "I understand 12" ─► known of each peer ─► the leader logs a membership of level 12
 *                                                    ─► committed: new messages, formats, commands
 *
 * A level is a version of the peer protocol, and stands for all that servers of that version write
 * to the log, to snapshots and to the disk. It is set when a new cluster begins, and rises when an
 * operator asks for it. It never falls: from then on older servers are refused.
 *
 * A server serves no clients below LEVEL_FLOOR, and refuses peers that do not support that level.
 * So a leader needs only a quorum to raise an older cluster to the floor, and it does that before
 * it logs any command. A leader of the last release does not. Its followers vote and store entries,
 * but are not ready until an operator has finished the previous upgrade.
 */
#ifndef CLUSTER_LEVEL_H
#define CLUSTER_LEVEL_H

#include "base/feature_level.h"
#include "kvapp/raft.h"

struct kvapp_node;
struct shared;

struct level {
    /* the newest level that this server supports: LEVEL_NEWEST, except in the simulator */
    uint32_t understood;
    uint32_t used; /* the level that the cluster uses, which is committed */
    bool stale;    /* The membership has changed, and with it perhaps the level. */
};

/* Returns the level of a membership, whether it is committed or not. */
uint32_t level_of(const struct raft_membership *membership);

/* Whether this server's log has a membership below LEVEL_FLOOR as its newest. That of a new cluster
 * or of a joining server has none yet. */
bool level_is_below_floor(const struct kvapp_node *node);

/* Says why such a server refuses clients, and names the remedy. */
extern const char level_floor_sentence[];

/* Returns the level that a leader logs after this membership, which is below LEVEL_FLOOR. */
uint32_t level_toward_floor(const struct raft_membership *membership);

/* Returns the level that a server named in its last handshake; 0: it has not connected since this
 * server started. */
uint32_t level_of_peer(const struct kvapp_node *node, uint64_t id);

/* Whether messages of this level may be sent on the present connection to the server. */
bool level_is_spoken_by(const struct shared *shared, uint64_t id, uint32_t level);

/* Returns the highest level that all members understand, except those whose level is not known. */
uint32_t level_of_known_members(const struct kvapp_node *node);

/*
 * Leader: proposes a membership of this level. Returns 0; KV_ERR_REFUSED with a sentence that names
 * a member to upgrade; or the error of step_change_members.
 */
int level_raise(struct kvapp_node *node, uint32_t level, char *sentence, size_t sentence_size);

/* Whether the log has a level that is not in use yet. Writes wait until it is, because their
 * budgets would otherwise have the rules of the older level. */
bool level_is_rising(const struct kvapp_node *node);

enum { LEVEL_SENTENCE_SIZE = 512 };

/* Says why a member keeps the cluster below the level `needed`; returns false if it does not. */
bool level_explain(const struct kvapp_node *node, const struct raft_member *member, uint32_t needed,
                   char *sentence, size_t sentence_size);

/* Activates a level once it is committed. */
void level_step(struct kvapp_node *node);

#endif
