/* The feature level says which messages, formats and commands every server of the cluster
 * understands. It lets operators upgrade servers one by one, and go back to the older version.
 *
 *     hello: "I understand 3" ─► known of each peer ─► the leader logs a membership of level 3
 *                                                   ─► committed: new messages, formats, commands
 *
 * A level is a version of the peer protocol, and stands for all that servers of that version write
 * to the log, to snapshots and to the disk. It rises when a new cluster begins, when an operator
 * asks for it, or, up to LEVEL_AUTOMATIC_MAX, when a client first uses a command that needs it. It
 * never falls: from then on older servers are refused.
 */
#ifndef NODE_LEVEL_H
#define NODE_LEVEL_H

#include "protocol/peer/peer.h"

struct core;
struct kvapp_node;
struct request;
struct shared;

enum feature_level {
    LEVEL_FIRST = PEER_PROTOCOL_MIN, /* the first release */
    LEVEL_SECTORS = 3,               /* log batches do not share a physical sector of the disk */
    LEVEL_MEMORY = 3,                /* members tell the leader what memory they have left */
    LEVEL_PUBSUB = 3,                /* messages about subscriptions, and published messages */
    LEVEL_FORWARDED = 5,  /* The log says which commands were forwarded: ENTRY_FORWARDED. */
    LEVEL_OFFERS = 6,     /* The leader offers elements to waiting clients: waits.h. */
    LEVEL_FULL_DISKS = 6, /* A server whose disk is full forwards reads to the leader. */
    LEVEL_REPLICAS = 6, /* A leader tells which entries its followers have: forward_ask_replicas. */
    LEVEL_REPORTS = 6,  /* Servers tell each other how they are, for the web page. */
    LEVEL_ADMISSION = 6,     /* A server without data asks to be admitted in place of a lost one. */
    LEVEL_LARGE_ANSWERS = 7, /* The answer to a forwarded script may come in parts. */
    LEVEL_MESSAGES = 7,      /* The log has the messages of scripts: ENTRY_PUBLISHING. */
    LEVEL_RIGHTS = 7,        /* Servers tell the leader which users they know: user_changes.h. */
    LEVEL_STEPS = 7,         /* The leader tells its steps for a forwarded write that is traced. */
    LEVEL_ADMIN = 7,         /* The leader takes requests of operators from other servers. */
    LEVEL_SMALL_DISKS = 8,   /* A member reports that its disk limits a cache. */
    LEVEL_QUARANTINE = 8,    /* ENTRY_DECISION, and the reports of quarantine/quarantine.h */
    LEVEL_AUTOMATIC_MAX = 7, /* Released versions let requests raise the level this far. */
    LEVEL_NEWEST = PEER_PROTOCOL_MAX,
};

struct level {
    const struct shared *shared;
    const struct core *core;
    uint32_t understood; /* the newest level that this server understands: LEVEL_NEWEST, except in
                            the simulator */
    uint32_t used;       /* the level that the cluster uses, which is committed */
    bool stale;          /* The membership has changed, and with it perhaps the level. */
    bool founding;       /* The cluster is new, so it has no older version to go back to. */
};

/* Returns the level of a membership, whether it is committed or not. */
uint32_t level_of(const struct raft_membership *membership);

/* Returns the level that a server named in its last handshake; 0: it has not connected since this
 * server started. */
uint32_t level_of_peer(const struct level *level, uint64_t id);

/* Whether messages of this level may be sent on the present connection to the server. */
bool level_is_spoken_by(const struct shared *shared, uint64_t id, uint32_t level);

/* Returns the highest level that all members understand; 0 if one member's level is not known. */
uint32_t level_understood(const struct level *level, const struct raft_membership *membership);

/*
 * Leader: proposes a membership of this level. Returns 0; KV_ERR_REFUSED with a sentence that names
 * a member to upgrade; or the error of step_change_members.
 */
int level_raise(struct kvapp_node *node, uint32_t level, char *sentence, size_t sentence_size);

/* As level_raise, but not for `upgrade finish`: also refuses if the option hold_feature_level is
 * set. */
int level_raise_unless_held(struct kvapp_node *node, uint32_t level, char *sentence,
                            size_t sentence_size);

/*
 * An older server stops at a command that it does not know. So a command may only be logged after
 * an entry that raises the cluster to the command's level.
 */

/* Returns the level that servers must understand for a write; 0 if all do. */
uint32_t level_needed(struct slice command);

/* Whether the log already has the level that a write needs. */
bool level_allows(const struct level *level, struct slice command);

/*
 * Leader: logs a level that a write needs, unless the log has it. If that is not possible or not
 * allowed, answers the write with an error that says what to do, and returns true.
 */
bool level_rejects(struct kvapp_node *node, const struct request *request, uint32_t level);

/* The same for a write that the log's level does not allow. The note of a backup is always
 * rejected: a backup during an upgrade must not close the way back to the older version. */
bool level_rejects_write(struct kvapp_node *node, const struct request *request,
                         struct slice command);

/* Says why a member keeps the cluster below the level `needed`; returns false if it does not. */
bool level_explain(const struct level *level, const struct raft_member *member, uint32_t needed,
                   char *sentence, size_t sentence_size);

/* Puts a level into use once it is committed. */
void level_step(struct kvapp_node *node);

#endif
