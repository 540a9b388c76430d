/*
 * A witness is a member that votes and stores the log and snapshots, but never loads the state. Its
 * data directory is an ordinary one, and Raft does not know the role: a server chooses it at
 * startup (role_choose), and announces it in its handshake. The leader logs it in the membership,
 * so that the role of a server that is down is known too. Other members are called data members.
 *
 *   - It runs only the parts of a turn that need no state (server/parts.c). Its state machine stays
 *     empty, and no reply may depend on that.
 *   - It copies snapshots from the leader (copies.c), and never deletes its only one. Nothing loads
 *     them, so it verifies them and its log daily (scrub.c).
 *   - It campaigns like any voter, because it may be the only survivor with a committed entry. As
 *     leader it only replicates its log, and then hands over.
 *     Meanwhile `core.leader` is 0 on all servers, so requests wait as they do in an election.
 */
#ifndef CLUSTER_WITNESS_WITNESS_H
#define CLUSTER_WITNESS_WITNESS_H

#include "log/snapshot.h"
#include "wire/peer_frames/peer.h"

struct kvapp_node;

/* These keep a witness below 64 MiB. */
enum {
    WITNESS_BUFFER_SIZE = 4 * 1024 * 1024,    /* for the inbox, and for each send buffer */
    WITNESS_UNSYNCED_SIZE = 18 * 1024 * 1024, /* of entries; more than a usual window of appends */
    WITNESS_APPEND_WINDOW = 4,
};

struct snapshot_copies {
    struct copy_response leader; /* the newest one; zeroed until there is one */
    uint64_t request_ms;         /* when to send the next request */
    uint64_t renew_ms;           /* the earliest time to ask for a smaller snapshot */
    uint64_t response_index;     /* the log's last entry when `leader` arrived */
    uint64_t compacted_index;    /* of the snapshot after which the log was last compacted */
    uint64_t responder;          /* the id of the server that last responded; 0: none */
};

struct snapshot_scrub {
    struct storage_snapshot_read read;
    void (*on_started)(struct kvapp_node *node); /* set until startup has read the first chunk */
    uint64_t index;                              /* of the snapshot that is being read */
    uint64_t due_us;        /* of the next chunk or scrub; UINT64_MAX: a chunk is being read */
    uint64_t damaged_index; /* of the last snapshot that was found damaged; 0: none */
};

struct log_scrub {
    struct storage_read read;
    bool is_reading;
    uint64_t next;      /* the next entry to verify; 0: no pass is in progress */
    uint64_t last;      /* of this pass */
    uint64_t read_last; /* of the chunk that is being read */
    uint64_t read_us;   /* when that read began */
    uint64_t began_us;  /* of the last pass */
    uint64_t due_us;    /* of the next chunk, or when to consider another pass */
};

struct witness_role {
    bool lacks_memory; /* The server is a witness without the option. */
    uint64_t capacity; /* the largest state that it could hold */
    uint64_t save_ms;  /* the earliest time to save the leader's sizes again */
};

struct witness {
    struct kvapp_node *node;
    struct witness_role role;
    struct log_scrub log_scrub;
    struct snapshot_copies copies;
    struct snapshot_scrub scrub;
    size_t next_position; /* where in the membership to look for a successor first */
};

/* ---- witness.c ---- */

/* Witness: transfers leadership as soon as a data member has its whole log. */
void witness_hand_over_step(struct kvapp_node *node);
/* Returns the bytes that the state takes in memory. A witness learns that from the leader. */
uint64_t node_state_size(const struct kvapp_node *node);
/* Logs that the witness has started. */
void witness_log_start(struct kvapp_node *node);

/* ---- witness.c: the role ---- */

/* At startup, before the state is loaded: sets `config.is_witness`. */
void role_choose(struct kvapp_node *node, bool is_alone);
/* Witness: remembers how large the state is, for the next start. */
void role_note_sizes(struct kvapp_node *node, const struct copy_response *response);
/* Writes why this server is a witness without the option. Returns false if it is not. */
bool role_explain(const struct kvapp_node *node, char *text, size_t size);

/* ---- copies.c ---- */

/* Witness: requests a snapshot when one is due, and compacts the log when it has arrived. */
void copies_step(struct kvapp_node *node);
/* Returns the request for `log_size` bytes of log after the snapshot of entry `newest`, if a
 * regular copy is due after `due_size` bytes. */
struct copy_request copies_request_for_log(uint64_t newest, uint64_t log_size, uint64_t due_size);
/* Witness: whether a copy will arrive even if the log takes no more entries. */
bool copies_are_pending(const struct kvapp_node *node);
int copies_take_request(struct kvapp_node *node, uint64_t from, struct slice payload);
int copies_take_response(struct kvapp_node *node, uint64_t from, struct slice payload);

/* ---- scrub.c: the snapshot ---- */

/* At startup: reads the cluster time from the newest snapshot, and then calls `on_started`. */
void scrub_start(struct kvapp_node *node, void (*on_started)(struct kvapp_node *node));
void scrub_step(struct kvapp_node *node);
uint64_t scrub_next_us(struct kvapp_node *node);
/* Whether the newest snapshot is known to be damaged. */
bool scrub_found_damage(const struct kvapp_node *node);

/* ---- scrub.c: the log ---- */

void log_scrub_step(struct kvapp_node *node);
uint64_t log_scrub_next_us(struct kvapp_node *node);

static inline bool witness_leader_is_cache(const struct witness *witness)
{
    return witness->copies.leader.is_cache;
}

#endif
