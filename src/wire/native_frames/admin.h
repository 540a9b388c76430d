/*
 * Requests of operators on the client port: list or change the members, transfer leadership, take a
 * snapshot, raise the feature level, void an entry, ask for problems. The byte format is in admin.c
 * and docs/reference/native-admin.md.
 */
#ifndef WIRE_NATIVE_FRAMES_ADMIN_H
#define WIRE_NATIVE_FRAMES_ADMIN_H

#include "kvapp/raft.h"
#include "wire/native_frames/frame.h"

enum { ADMIN_EDITS_MAX = 16, ADMIN_FINDINGS_MAX = 32 };

enum admin_verb {
    ADMIN_LIST = 0,     /* for any server */
    ADMIN_CHANGE = 1,   /* for the leader, which replies when the whole change is committed */
    ADMIN_TRANSFER = 2, /* for the leader, which replies when another server leads */
    ADMIN_SNAPSHOT = 3, /* for any server, which replies when a snapshot of its state is durable */
    ADMIN_UPGRADE = 4,  /* for the leader, which replies when the higher level is committed */
    ADMIN_HEALTH = 5,   /* for any server: what is wrong, as it sees it */
    ADMIN_VOID = 6,     /* for the leader, which replies when the held entry is void */
    ADMIN_VERB_COUNT,
};

enum edit_operation {
    EDIT_ADD_LEARNER = 0, /* adds a learner that becomes a voter once it has caught up */
    EDIT_ADD_KEPT = 1,    /* adds a permanent learner, which is never promoted */
    EDIT_PROMOTE = 2,     /* makes a learner a voter */
    EDIT_REMOVE = 3,
    EDIT_MOVE = 4, /* gives a member another address */
    EDIT_OPERATIONS,
};

struct membership_edit {
    enum edit_operation operation;
    uint64_t id;                    /* not 0 */
    char address[ADDRESS_SIZE_MAX]; /* for connections between servers, "host:port"; empty if the
                                       operation needs none */
};

struct admin_request {
    uint64_t request_id;
    enum admin_verb verb;
    bool dry_run;    /* for a change, an upgrade or a void: only report what it would do */
    bool force;      /* for a change: accept that the cluster may lose its quorum; for a void: that
                        a member has applied the entry; for a snapshot: drop the undo log */
    uint64_t target; /* for a transfer: the next leader; 0: the leader chooses. For a void: the
                        entry; 0, only in a dry run: the held one */
    size_t edit_count;
    struct membership_edit edits[ADMIN_EDITS_MAX]; /* for a change, which has at least one edit */
    bool may_see_protections; /* for health; not encoded, but set by the server that receives it */
    bool is_anonymous;        /* The same. The findings must not name keys. */
};

/* One voter set of a membership change. */
struct admin_voters {
    uint32_t count;
    uint32_t quorum;
    uint32_t ready; /* how many of them the leader reaches and considers caught up */
};

/* What a membership change will do. */
struct admin_plan {
    bool joint; /* the change goes through a joint membership, which needs a quorum of both sets */
    struct admin_voters before;
    struct admin_voters after;
    struct raft_membership wanted; /* the final membership, which is not joint */
};

/* A member, as seen by the server that replies. */
struct admin_member {
    bool connected;
    uint32_t priority; /* the member's priority for leadership; 0 if it is unknown */
    /* In the reply to an upgrade: the highest feature level that the member supports, or 0 if
     * unknown. In other replies: its match index, or 0 if the server that replies does not lead. */
    uint64_t match;
};

/* A problem of the cluster or of one member. */
struct admin_finding {
    uint64_t member;       /* the member that has the problem */
    struct slice problem;  /* a machine-readable name, such as "disk_full"; borrowed */
    struct slice sentence; /* the cause and the remedy; borrowed */
};

struct admin_health {
    bool serves_reads;
    bool serves_writes;
    size_t finding_count;
    struct admin_finding findings[ADMIN_FINDINGS_MAX];
};

struct admin_response {
    uint64_t request_id;
    uint64_t id;    /* id of the server that replies */
    int status;     /* 0 or KV_ERR_* */
    uint64_t index; /* Of the membership's log entry (0: the initial membership) or of the snapshot.
                       For an upgrade: the cluster's feature level. For health: the age of the
                       newest backup in milliseconds. For a void: the held entry. */
    uint64_t leader;   /* 0: unknown */
    struct slice text; /* the reason for an error; for health: who took the newest backup, if there
                          is one; for a void: the plan; borrowed */
    bool has_membership;
    struct raft_membership membership;             /* the newest one, which is in force */
    struct admin_member members[RAFT_MEMBERS_MAX]; /* in the order of `membership` */
    bool has_plan;
    struct admin_plan plan;
    bool has_health;
    struct admin_health health;
};

/* Released clients reject new flags. So if a member is a witness, a successful response with a
 * membership has one of these letters for each member in `text`. */
enum { ADMIN_DATA_MEMBER = 'd', ADMIN_WITNESS = 'w' };

static inline bool admin_lists_witness(const struct admin_response *response, size_t position)
{
    return response->status == 0 && position < response->text.size &&
           response->text.data[position] == ADMIN_WITNESS;
}

/* These follow the rules of native.h. Decoding a membership of a newer version also returns
 * KV_ERR_MALFORMED. */
void admin_request_encode(const struct admin_request *request, struct buf *out);
int admin_request_decode(struct slice payload, struct admin_request *ret_request);
void admin_response_encode(const struct admin_response *response, struct buf *out);
int admin_response_decode(struct slice payload, struct admin_response *ret_response);

/* ---- options ---- */

/* Options of a running server: clients list, change and save them. */

enum {
    CONFIG_SETTINGS_MAX = 64, /* in a change, and in the reply to CONFIG_LIST */
    CONFIG_ALL_MAX = 256,     /* in the reply to CONFIG_LIST_ALL */
};

enum config_verb {
    CONFIG_LIST = 0,
    CONFIG_CHANGE = 1,   /* all of the settings, or none */
    CONFIG_SAVE = 2,     /* writes the changes into the server's configuration file */
    CONFIG_LIST_ALL = 3, /* for a server whose reply to CONFIG_LIST was full */
    CONFIG_VERB_COUNT,
};

struct config_entry {
    struct slice name;
    struct slice value;
    bool at_run_time; /* the option may change while the server runs; false in a request */
};

struct config_request {
    uint64_t request_id;
    enum config_verb verb;
    size_t setting_count; /* for a change at least one, otherwise 0 */
    struct config_entry settings[CONFIG_SETTINGS_MAX];
};

struct config_response {
    uint64_t request_id;
    uint64_t id; /* of the server that replies */
    int status;
    struct slice text; /* the reason for an error */
    size_t setting_count;
    struct config_entry settings[CONFIG_ALL_MAX]; /* of a list, sorted by name */
};

/* As in wire/native_frames/native.h. */
void config_request_encode(const struct config_request *request, struct buf *out);
int config_request_decode(struct slice payload, struct config_request *ret_request);
void config_response_encode(const struct config_response *response, struct buf *out);
int config_response_decode(struct slice payload, struct config_response *ret_response);

/* ---- founding ---- */

/*
 * A client's permission to found a new cluster (cluster/founding.h). The request has its own login,
 * because an empty server has no users, and serves nothing else.
 */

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
