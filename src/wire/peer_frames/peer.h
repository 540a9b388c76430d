/*
 * The peer protocol: Raft's messages and others between servers, in frames
 * (wire/native_frames/frame.h).
 *
 * Each server opens a connection to every other server and sends its messages on it. The other side
 * only sends its reply to the handshake on that connection. The connecting side starts with a
 * PeerHello. The accepting side replies with a PeerWelcome and closes the connection if the status
 * in it is not 0.
 *
 * A snapshot transfer uses a connection of its own, so that heartbeats do not wait behind it:
 *
 *     leader    hello (PEER_SNAPSHOT) ──► offer ──► bytes ──► bytes ... ──►
 *     follower            ◄── welcome  ◄── status: from this offset on   ◄── status: installed
 */
#ifndef WIRE_PEER_FRAMES_PEER_H
#define WIRE_PEER_FRAMES_PEER_H

#include "base/feature_level.h"
#include "kvapp/raft.h"
#include "wire/native_frames/frame.h"

enum peer_purpose {
    PEER_MESSAGES = 0,
    PEER_SNAPSHOT = 1, /* one snapshot transfer; both sides send */
    PEER_JOIN = 2,     /* a new server, which sends cluster id 0, asks for the cluster's id */
    PEER_PURPOSE_COUNT,
};

#define PEER_NO_MEMBERSHIP UINT64_MAX /* the sender knows of no membership that contains it */

struct peer_hello {
    uint16_t protocol_min;
    uint16_t protocol_max;
    enum peer_purpose purpose;
    uint64_t cluster_id;
    uint64_t from;             /* id of the sender */
    uint64_t to;               /* id of the receiver; 0: any server (PEER_JOIN) */
    uint64_t incarnation;      /* the sender's incarnation; 0: it has no data directory yet */
    uint64_t membership_index; /* index of the newest membership in the sender's log that contains
                                  the sender */
    uint32_t priority;         /* the sender's priority for leadership: see kvapp_node_options */
    bool unheard;              /* the receiver is not connected to the sender */
    bool lost;                 /* the sender lost its log and has not repaired it yet */
    bool witness;              /* the sender is a witness */
    uint32_t shard;            /* its option --shard, or 0 */
    uint64_t term;             /* the sender's term */
    uint64_t last_index;       /* the last index in the sender's log */
    struct slice address;      /* the sender's address, in case the receiver does not know it */
};

struct peer_welcome {
    int status;        /* 0 or KV_ERR_VERSION, _FOREIGN, _REMOVED, _OUTDATED or _WRONG_SHARD */
    uint16_t protocol; /* the highest feature level that both sides support */
    uint64_t cluster_id;
    uint64_t id;
    struct slice text; /* the reason for an error */
};

void peer_hello_encode(const struct peer_hello *hello, struct buf *out);
int peer_hello_decode(struct slice payload, struct peer_hello *ret_hello);
void peer_welcome_encode(const struct peer_welcome *welcome, struct buf *out);
int peer_welcome_decode(struct slice payload, struct peer_welcome *ret_welcome);

/*
 * Appends a frame with `message`. An append with entries needs three steps: peer_message_begin,
 * then the encodings of exactly entry_count entries appended to `out`, then frame_end.
 * peer_message_encode does everything for a message without entries.
 */
size_t peer_message_begin(const struct raft_message *message, struct buf *out);
void peer_message_encode(const struct raft_message *message, struct buf *out);

/* Offers a snapshot to a follower whose next entry is no longer in the leader's log. */
struct snapshot_offer {
    uint64_t from;
    uint64_t to;
    uint64_t term;
    uint64_t index; /* index of the last entry that the snapshot covers */
    uint64_t index_term;
    uint64_t size;    /* size of the file */
    uint64_t salt;    /* identifies the file, so that a broken transfer can be continued */
    uint64_t time_ms; /* cluster time; no entry that the snapshot covers has a later one */
};

/* A block of the snapshot file. */
struct snapshot_bytes {
    uint64_t offset;
    struct slice bytes; /* not empty */
};

enum snapshot_state {
    SNAPSHOT_WANTED = 0, /* send the file from `offset` on; the follower has the bytes before it */
    SNAPSHOT_INSTALLED = 1, /* the snapshot is durable and applied */
    SNAPSHOT_UNWANTED = 2,  /* the follower does not need the snapshot, or cannot accept it yet */
    SNAPSHOT_FAILED = 3,    /* `text` says why */
    SNAPSHOT_DAMAGED = 4,   /* the received file is damaged; perhaps the leader's copy is, too */
    SNAPSHOT_STATE_COUNT,
};

struct snapshot_status {
    enum snapshot_state state;
    uint64_t offset;
    struct slice text;
};

/* A follower asks the leader for the read index of its reads. The leader replies on its own
 * connection to the follower. */
struct read_index_request {
    uint64_t tag;  /* tag of the newest read; never used twice, even after a restart */
    uint64_t term; /* see raft_read_term; 0: none, as before version 9 */
};

struct read_index_response {
    uint64_t tag;   /* the request's tag; the reply holds for all reads with tags up to it */
    uint64_t index; /* the read index; 0: the server does not lead */
};

void read_index_request_encode(const struct read_index_request *request, struct buf *out);
int read_index_request_decode(struct slice payload, struct read_index_request *ret_request);
void read_index_response_encode(const struct read_index_response *response, struct buf *out);
int read_index_response_decode(struct slice payload, struct read_index_response *ret_response);

void snapshot_offer_encode(const struct snapshot_offer *offer, struct buf *out);
int snapshot_offer_decode(struct slice payload, struct snapshot_offer *ret_offer);
void snapshot_bytes_encode(const struct snapshot_bytes *piece, struct buf *out);
int snapshot_bytes_decode(struct slice payload, struct snapshot_bytes *ret_piece);
void snapshot_status_encode(const struct snapshot_status *status, struct buf *out);
int snapshot_status_decode(struct slice payload, struct snapshot_status *ret_status);

/* A member asks the leader for a snapshot. See cluster/witness/copies.c and
 * cluster/snapshots/catch_up.h. */
struct copy_request {
    uint64_t index; /* an entry that the snapshot must cover; 0: it needs no snapshot */
    bool is_urgent; /* The leader takes a snapshot if it has none with that entry. */
    /* From LEVEL_ROOM on, if the member shares its machine with other data members: */
    uint64_t share_size; /* its part of the memory; else 0 */
    bool limits_cache;   /* A cache must fit that part, even before the member has caught up. */
};

struct copy_response {
    uint64_t state_size;    /* in the leader's memory; its next snapshot is no larger */
    bool is_cache;          /* The cluster has an eviction policy. */
    bool is_blocked;        /* The urgent snapshot has failed, or needs a further commit. */
    bool has_limits;        /* The following fields are present. Servers always send them. */
    bool is_learner;        /* The member does not vote. */
    uint64_t snapshot_size; /* an estimate for the leader's next snapshot */
    uint64_t peak_size;     /* the largest state_size since the leader's older snapshot */
    uint64_t state_max;     /* the largest state that the other data voters allow */
    uint64_t stored_index;  /* Every other voter has stored the log up to here. */
    /* From LEVEL_ROOM on: */
    uint64_t index_size; /* of the search indexes, which the other sizes do not include */
    uint64_t share_size; /* the smallest share of a machine that a data voter has; 0: none */
};

void copy_request_encode(const struct copy_request *request, struct buf *out);
int copy_request_decode(struct slice payload, struct copy_request *ret_request);
void copy_response_encode(const struct copy_response *response, struct buf *out);
int copy_response_decode(struct slice payload, struct copy_response *ret_response);

/* Why the leader refuses writes or cannot commit them: cluster/health/write_obstacle.h. */
struct obstacle_notice {
    bool is_stall;     /* see cluster/writes/commit_stall.h */
    struct slice text; /* empty: the obstacle is gone */
};

void obstacle_notice_encode(const struct obstacle_notice *notice, struct buf *out);
int obstacle_notice_decode(struct slice payload, struct obstacle_notice *ret_notice);

/* All revoked keys that the sender knows: cluster/peers/security_messages.c. */
struct revoked_keys {
    struct slice hashes; /* KEY_HASH_SIZE bytes each */
};

void revoked_keys_encode(const struct revoked_keys *keys, struct buf *out);
int revoked_keys_decode(struct slice payload, struct revoked_keys *ret_keys);

/* The sender's newest membership: cluster/peers/security_messages.c. */
struct introduction {
    uint64_t index;
    struct slice addresses; /* separated by commas */
};

void introduction_encode(const struct introduction *introduction, struct buf *out);
int introduction_decode(struct slice payload, struct introduction *ret_introduction);

/* The digest of the leader's state (kv.h) after a committed entry. A follower whose digest differs
 * at that index has diverged. */
struct state_digest {
    uint64_t index; /* not 0 */
    uint64_t digest;
};

void state_digest_encode(const struct state_digest *digest, struct buf *out);
int state_digest_decode(struct slice payload, struct state_digest *ret_digest);

/* A clock sample: the sender's wall clock in milliseconds since 1970, right or wrong. Voters send
 * it to the leader, and with their vote to a candidate. */
void peer_clock_encode(uint64_t wall_ms, struct buf *out);
int peer_clock_decode(struct slice payload, uint64_t *ret_wall_ms);

/* A follower tells the leader the index of an entry that it has applied, and that changed a user.
 */
void users_applied_encode(uint64_t index, struct buf *out);
int users_applied_decode(struct slice payload, uint64_t *ret_index);

/* The key usage statistics that the servers of a cache exchange: cluster/memory/key_uses.h. */
struct peer_key_uses {
    uint64_t table; /* not 0 */
    uint64_t held;
    struct slice entries; /* 8 bytes each */
};

void peer_key_uses_encode(const struct peer_key_uses *uses, struct buf *out);
int peer_key_uses_decode(struct slice payload, struct peer_key_uses *ret_uses);

/* The limit on a server's memory that it will reach first. */
enum peer_memory_kind {
    PEER_MEMORY_MACHINE = 0,
    PEER_MEMORY_GROUP = 1,   /* a control group */
    PEER_MEMORY_PROCESS = 2, /* ulimit */
    PEER_MEMORY_OPTION = 3,  /* --memory-max */
    PEER_MEMORY_DISK = 4,    /* the disk space for a cache's snapshots */
    PEER_MEMORY_KIND_COUNT,
};

/* Whether the disk of a server has space for its log. */
enum peer_disk {
    PEER_DISK_HAS_SPACE = 0,
    PEER_DISK_FULL = 1,   /* Only the present segment has room left, for writes that free space. */
    PEER_DISK_PACKED = 2, /* The present segment is full too. */
    PEER_DISK_COUNT,
};

/* The memory of a server, in bytes, and its disk. Every member reports them to the leader about
 * once a second. */
struct peer_memory {
    enum peer_memory_kind kind;
    uint64_t size;      /* size of the limit */
    uint64_t available; /* how much of `size` is left */
    uint64_t state_max; /* the largest state that fits; the leader rejects puts when its own state
                           is larger */
    enum peer_disk disk;
    uint64_t system_free; /* what the limits of the system leave; 0: not reported */
    bool is_compacting;   /* only with `system_free`: more room is coming */
    bool is_rebuilding;   /* likewise: its search indexes or its state are not ready */
};

void peer_memory_encode(const struct peer_memory *memory, struct buf *out);
int peer_memory_decode(struct slice payload, struct peer_memory *ret_memory);

/*
 * Decodes a frame of type 0...3 or 14. *ret_entries borrows the encoded entries of an append; the
 * caller decodes them (log/entry.h) and checks them against the runs of the message. Returns 0
 * or KV_ERR_MALFORMED, also if a run is empty, the terms fall or the counts do not add up.
 */
int peer_message_decode(const struct frame *frame, struct raft_message *ret_message,
                        struct slice *ret_entries);

/* ---- admission ---- */

/*
 * A server with an empty data directory asks a peer whether the peer has data, and may request
 * admission in place of the member that lost its data. docs/reference/peer-protocol.md has the
 * layouts.
 */

struct admission_request {
    uint64_t list_hash;   /* membership_hash of the sender's --cluster; not 0 */
    struct slice address; /* the sender's; it replaces the member with this address */
    bool only_asks;       /* It must not be admitted. This needs LEVEL_FOUNDING. */
};

/* What the responding server's data directory contains. */
enum admission_state {
    ADMISSION_EMPTY = 0,   /* an empty data directory, too; any `text` says why it founds nothing */
    ADMISSION_NEW = 1,     /* the directory of a new cluster with this list; it has never voted */
    ADMISSION_REFUSED = 2, /* data; `text` says why it does not admit the sender */
    ADMISSION_ADMITTED = 3, /* data, and the sender is a member now, with the id `id` */
    ADMISSION_STATE_COUNT,
};

struct admission_response {
    enum admission_state state;
    uint64_t cluster_id; /* of the responder's cluster; its list_hash if it is empty */
    uint64_t id;         /* 0 unless the sender is admitted */
    struct slice text;
};

/* These follow the rules of native.h. */
void admission_request_encode(const struct admission_request *request, struct buf *out);
int admission_request_decode(struct slice payload, struct admission_request *ret_request);
void admission_response_encode(const struct admission_response *response, struct buf *out);
int admission_response_decode(struct slice payload, struct admission_response *ret_response);

#endif
