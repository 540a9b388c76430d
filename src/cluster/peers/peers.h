/*
 * Connections to other servers, and everything that is sent on them: messages, forwarded writes and
 * snapshots. README.md has the invariants.
 */
#ifndef CLUSTER_PEERS_PEERS_H
#define CLUSTER_PEERS_PEERS_H

#include "base/address_list.h"
#include "base/limits.h"
#include "base/list.h"
#include "cluster/callbacks.h"
#include "cluster/peers/forwarding/forward.h"
#include "cluster/peers/messages.h"
#include "cluster/peers/reports.h"
#include "cluster/peers/snapshot_pace.h"
#include "io/io.h"
#include "io/send_buffer.h"
#include "log/snapshot.h"
#include "wire/native_frames/frame_reader.h"
#include "wire/peer_frames/peer.h"

struct histogram;
struct inbound;
struct kvapp_node;
struct peers;
struct strangers;

enum { REFUSAL_TEXT_SIZE = 400 };

enum {
    OUTBOUND_BACKOFF_MIN_US = 20 * 1000,
};

/* ---- outbound.c: a connection on which this server sends ---- */

/* See the diagram in outbound.c. */
enum outbound_state {
    OUTBOUND_DOWN,
    OUTBOUND_CONNECTING,
    OUTBOUND_HANDSHAKE,
    OUTBOUND_UP,
    OUTBOUND_CLOSING,
};

struct outbound {
    struct kvapp_node *node;
    uint64_t id; /* of the peer; 0: the slot is free */
    /* PEER_MESSAGES reconnects for ever, PEER_SNAPSHOT connects once, PEER_JOIN reconnects until it
     * has a reply. */
    enum peer_purpose purpose;
    enum outbound_state state;
    uint64_t state_since_us; /* when it began to connect, or was connected, or was accepted */
    uint64_t backoff_us;
    bool is_leaving;     /* The peer is no longer a member: free the slot once this is closed. */
    bool wants_tls;      /* The plain connection switches to TLS before the next send. */
    bool has_failed_tls; /* The last attempt failed in the TLS handshake. */
    char tls_error[400]; /* why; "" after TLS has worked */

    /* `address` is either `member_address` or `reported_address`. */
    char address[ADDRESS_SIZE_MAX];
    char member_address[ADDRESS_SIZE_MAX];   /* from the newest membership */
    char reported_address[ADDRESS_SIZE_MAX]; /* from the peer or --cluster, if different; or "" */

    struct large_responses large_responses;

    /* What the peer said. */
    bool is_failure_logged; /* Log no more failures until the connection is up again. */
    int refused;            /* the error of the last handshake; 0: none since it was up */
    uint64_t empty_us;      /* when it last reported an empty data directory; 0: never */
    uint32_t level;         /* the feature level that it understands; 0: not known */
    bool is_witness;
    bool is_of_other_shard;
    uint32_t protocol;         /* of this connection */
    uint64_t clock_sent_us;    /* when this server last sent its clock sample */
    uint64_t memory_sent_us;   /* when it made the memory report that it last sent */
    uint64_t introduced_index; /* of the membership that it last sent on this connection */

    struct io_timer retry; /* its meaning depends on the state: see on_timer */
    struct io_dial dial;
    struct io_stream *stream;
    struct io_receive receive;
    struct io_close close;
    struct frame_reader in;
    struct send_buffer out;
    uint64_t appended_index; /* the last entry of the newest append, even if that was dropped */

    /* For metrics. One append with entries is timed at a time. */
    uint64_t failures;    /* broken connections, failed attempts to connect, and dropped messages */
    uint64_t timed_index; /* the last entry of that append; 0: there is none */
    uint64_t timed_term;
    uint64_t timed_us;
    struct histogram *round_trips; /* microseconds; NULL until there is one */

    /* append_send.c: appends that are queued while the first one's entries are read from disk. */
    struct raft_message *pending; /* a ring */
    size_t pending_first;
    size_t pending_count;
    struct buf read_entries; /* of the first pending append, */
    uint64_t read_count;     /* and how many these are */
    struct storage_read read;
    uint64_t read_last; /* the last entry that the read is for */
    bool is_reading;
    bool discards_read; /* The connection broke during the read. */
};

void outbound_init(struct outbound *outbound, struct kvapp_node *node, uint64_t id,
                   const char *address, enum peer_purpose purpose);
void outbound_done(struct outbound *outbound);
void outbound_connect(struct outbound *outbound);

/* Closes the connection, or stops connecting. Logs the reason, unless it is NULL. */
void outbound_close(struct outbound *outbound, const char *reason);
/* The same, and never connects again. */
void outbound_give_up(struct outbound *outbound, const char *reason);

/* Closes the connection after `us`, unless this is called again before. */
void outbound_set_timeout(struct outbound *outbound, uint64_t us);

/* ---- tls.c: TLS on both kinds of connections ---- */

/* Starts TLS on a new connection, if this server wants TLS. */
void outbound_connected(struct outbound *outbound);
/* TLS has failed: logs why, and closes the connection. */
void outbound_close_failed_tls(struct outbound *outbound);
/* The connection will be closed: notes whether the next one should try TLS. */
void outbound_note_end(struct outbound *outbound);
/* Call it if `wants_tls` is set. Starts TLS, unless bytes are still being sent. */
void outbound_switch_to_tls(struct outbound *outbound);
/* This server requires TLS now. Plain connections switch to it, or are closed after a while. */
void peers_require_tls(struct kvapp_node *node);

/* Whether the peer starts TLS in place of a frame. */
bool inbound_wants_tls(const struct inbound *inbound);
/* Whether this server has a certificate, and no plaintext is still being sent. */
bool inbound_may_use_tls(const struct inbound *inbound);
void inbound_accept_tls(struct inbound *inbound);
/* Called when an accepted peer uses TLS, so that the outbound connection can use TLS too. */
void inbound_uses_tls(const struct inbound *inbound);
/* Whether the peer may claim this address: its certificate, if any, is valid for the host. */
bool inbound_is_at(const struct inbound *inbound, const char *address);
/* Returns 0, or an error and its explanation if the peer's certificate is no longer trusted. */
int inbound_check_trust(const struct inbound *inbound, uint64_t from,
                        char ret_text[REFUSAL_TEXT_SIZE]);
/* As inbound_check_trust, but also refuses a plain connection if TLS is required. */
int inbound_check_tls(const struct inbound *inbound, const struct peer_hello *hello,
                      char ret_text[REFUSAL_TEXT_SIZE]);
/* Returns 0, or an error and its explanation if the peer's certificate names no member's host. */
int inbound_check_host(const struct inbound *inbound, const struct peer_hello *hello,
                       char ret_text[REFUSAL_TEXT_SIZE]);

/* ---- append_send.c: log entries to a follower ---- */

void append_send_init(struct outbound *outbound);
void append_send_done(struct outbound *outbound);
void append_send(struct outbound *outbound, const struct raft_message *message);
/* Continues with the pending appends, unless a read is in progress. */
void append_send_resume(struct outbound *outbound);
/* Handles the follower's response to an append. */
void append_send_answered(struct outbound *outbound, const struct raft_message *response);
/* The connection broke: drops all pending appends. */
void append_send_drop(struct outbound *outbound);

/* ---- snapshot_send.c: a snapshot to a follower ---- */

enum snapshot_send_state {
    SNAPSHOT_SEND_IDLE,
    SNAPSHOT_SEND_OPENING, /* the file */
    SNAPSHOT_SEND_CONNECTING,
    SNAPSHOT_SEND_OFFERED,
    SNAPSHOT_SEND_STREAMING,
    SNAPSHOT_SEND_ENDED, /* Raft does not know the result yet. */
};

struct snapshot_send {
    struct outbound outbound;
    enum snapshot_send_state state;
    uint64_t term;  /* in which this server leads */
    uint64_t index; /* the index that Raft asked for; the snapshot may be newer */
    struct storage_snapshot_file file;
    bool is_reading;        /* or opening the file */
    uint64_t offset;        /* of the next block */
    uint64_t offset_max;    /* the highest offset that any transfer of this file has reached, */
    uint64_t progress_us;   /* and when it did */
    uint64_t asked_us;      /* when it began to connect, or sent the offer */
    uint64_t round_trip_us; /* an upper bound, from these two exchanges */
    uint64_t activity;      /* changes with each client request */
    struct snapshot_pace pace;
    struct io_timer rate_timer;
    bool is_delivered;  /* The member has the file, or does not want it. */
    bool was_refused;   /* The member refused the last offer, so repetitions are not logged. */
    bool ok;            /* the result, once it has ended, */
    uint64_t report_us; /* and when to report it to Raft */
};

void snapshot_send_init(struct snapshot_send *transfer);

/* Starts a transfer that Raft asked for. If the member is not reachable, the transfer fails
 * immediately. */
void snapshot_send_start(struct snapshot_send *transfer, const struct raft_message *message,
                         bool is_reachable);

/* Returns the last entry of the snapshot that the member is being sent, or will be sent when it is
 * reachable again; 0: none. */
uint64_t snapshot_send_index(const struct snapshot_send *transfer);
unsigned snapshot_send_percent(const struct snapshot_send *transfer);

/* The transfer's connection is up, has received a frame, has sent everything, or is down. */
void snapshot_send_up(struct outbound *outbound);
int snapshot_send_frame(struct outbound *outbound, const struct frame *frame);
void snapshot_send_sent(struct outbound *outbound);
void snapshot_send_down(struct outbound *outbound);

/* The member has reconnected. Ends a transfer whose reply would never come. */
void snapshot_send_renew(struct snapshot_send *transfer);

/* The member has left the cluster. */
void snapshot_send_leave(struct snapshot_send *transfer);

/* Ends transfers that are outdated, and reports results to Raft. `client_bytes` is the total that
 * this server has received from clients. */
void snapshot_sends_step(struct kvapp_node *node, uint64_t client_bytes);
void snapshot_sends_stop(struct peers *peers);

/* ---- inbound.c: a connection on which a peer sends ---- */

struct inbound {
    struct list link; /* in peers.inbound */
    struct kvapp_node *node;
    struct io_stream *stream;
    struct io_receive receive;
    struct io_close close;
    struct frame_reader in;
    struct send_buffer out;   /* for replies to the handshake and to snapshot offers */
    struct io_timer deadline; /* of the handshake, or of a snapshot's next block */
    bool is_answered;         /* The handshake reply has been sent. */
    bool may_ask;             /* The peer has no data, and may ask to be admitted: admission.c. */
    uint64_t received_us;     /* when bytes last arrived */
    uint64_t frame_us;        /* when a whole frame last arrived */
    bool paused;
    bool closing;
    bool is_unverified; /* A joining server has accepted it from an unknown host: strangers.h. */
    bool is_link;       /* It comes from another shard, and waits to be handed over. */
    bool is_agent;      /* It comes from a machine's agent: assignment_reply.c. */

    /* From the handshake. */
    uint64_t from;             /* the peer's id; 0: not accepted yet, or refused */
    uint64_t incarnation;      /* of its data directory */
    uint64_t membership_index; /* of the newest membership with the peer, as the peer reports */
    uint32_t priority;         /* the peer's --priority */
    uint32_t shard;            /* its --shard */
    uint32_t level;            /* the feature level that it understands */
    bool is_witness;
    enum peer_purpose purpose;

    struct buf protections; /* the payload of the newest Protections message; empty: none */
    /* From the newest Introduction. */
    uint64_t introduced_index;
    struct buf introduced;
};

/* Answers a machine's agent. Returns false if this server cannot, or does not trust it. */
bool assignment_reply(struct inbound *inbound, struct slice payload);

int inbound_listen(struct kvapp_node *node, const struct io_addresses *addresses);

/* Returns a peer's open connection for one purpose, or NULL. */
struct inbound *inbound_of(const struct peers *peers, uint64_t from, enum peer_purpose purpose);

/* Reads again from connections that were paused. */
void inbound_resume(struct kvapp_node *node);

/* Closes a peer's connections for one purpose. The peer then makes a new one. */
void inbound_close(struct peers *peers, uint64_t from, enum peer_purpose purpose);

/* Closes a peer's message connections after a malformed or disallowed message. */
void inbound_reject(struct kvapp_node *node, uint64_t from, const char *reason);

/* The membership or the trust has changed: closes connections that the handshake would refuse now.
 * The peers learn the reason when they connect again. */
void inbound_recheck_members(struct kvapp_node *node);

/* Closes connections that have been idle for a long time. */
void inbound_expire(struct kvapp_node *node);
void inbound_stop(struct peers *peers);

/* ---- handshake.c: which servers are accepted ---- */

/* A server that was refused. */
struct refusal {
    uint64_t cluster_id;
    uint64_t from; /* its id in that cluster; 0: the slot is free */
    int err;
};

/* Replies to the first frame of an inbound connection, and accepts or refuses the peer. */
int handshake_receive(struct inbound *inbound, const struct frame *frame);

/* Checks that a peer is a member that was not removed, with the same data directory as before.
 * Returns 0, or an error with its explanation. */
int handshake_check_member(const struct kvapp_node *node, const struct peer_hello *hello,
                           char ret_text[REFUSAL_TEXT_SIZE]);

/* Whether the member was added, and its server has not connected yet. */
bool handshake_awaits_first(const struct kvapp_node *node, uint64_t id);

/* ---- inbox.c: received messages ---- */

/* Whether a peer may send this type of frame on a connection for messages. */
bool inbox_accepts(uint8_t type);
/* Adds the frame that the connection's reader is handling. */
void inbox_put(struct inbound *inbound, const struct frame *frame);
/* Drops all messages. Keeps at most `capacity_max` bytes of memory. */
void inbox_clear(struct peers *peers, size_t capacity_max);
/* Dispatches all received messages to their handlers. */
void inbox_step(struct kvapp_node *node);
void inbox_drop_waits(struct kvapp_node *node, uint64_t from);

/* ---- security_messages.c: the security options of the servers ---- */

/* Sends this server's protections to all peers if they may have changed. */
void protections_step(struct kvapp_node *node);
void protections_connected(struct outbound *outbound);
/* Returns an error if the message is malformed. */
int protections_received(struct inbound *inbound, struct slice payload);
/* See cluster/callbacks.h. */
struct slice protections_of(const struct peers *peers, uint64_t id);

/* ---- security_messages.c: members that a server does not know yet ---- */

/* Sends the newest membership's addresses, unless this connection has carried them. */
void introductions_send(struct outbound *outbound);
int introductions_received(struct inbound *inbound, struct slice payload);
/* Whether a peer with a newer membership has named a host in the stranger's certificate. */
bool introductions_include(const struct inbound *stranger);

/* ---- security_messages.c: keys that are no longer trusted ---- */

void revocations_send(struct outbound *outbound);
int revocations_received(struct kvapp_node *node, uint64_t from, struct slice payload);
/* The revoked keys or the CAs have changed: closes the connections that are no longer trusted. */
void revocations_apply(struct kvapp_node *node, bool has_new_keys);

/* ---- snapshot_receive.c: a snapshot from the leader ---- */

enum snapshot_receive_state {
    SNAPSHOT_RECEIVE_IDLE,
    SNAPSHOT_RECEIVE_STARTING,
    SNAPSHOT_RECEIVE_READY, /* for the next block */
    SNAPSHOT_RECEIVE_WRITING,
    SNAPSHOT_RECEIVE_FINISHING,
    SNAPSHOT_RECEIVE_DURABLE, /* Raft does not know it yet. */
};

struct snapshot_receive {
    enum snapshot_receive_state state;
    struct inbound *inbound; /* NULL: the connection is closed */
    struct snapshot_offer offer;
    struct storage_receive receive;
    struct raft_membership membership; /* of the snapshot, once it is durable */
};

/* is_wanted: whether Raft needs the snapshot that the leader offers. */
void snapshot_receive_offer(struct kvapp_node *node, const struct snapshot_offer *offer,
                            bool is_wanted);
int snapshot_receive_frame(struct inbound *inbound, const struct frame *frame);

/* Whether the connection must not receive more now, since its last frame is still processed. */
bool snapshot_receive_is_busy(const struct kvapp_node *node, const struct inbound *inbound);

/* Tells Raft of a snapshot that has become durable. */
void snapshot_receive_step(struct kvapp_node *node);
void snapshot_receive_lost(struct kvapp_node *node, const struct inbound *inbound);
void snapshot_receive_stop(struct kvapp_node *node);

/* ---- join.c: the first start with --join ---- */

/* Asks a member for the cluster's id, and then calls `on_joined`. */
void join_start(struct kvapp_node *node, void (*on_joined)(struct kvapp_node *node));
/* If this server is its own cluster despite --join, asks the --join server for its cluster id. */
void join_verify(struct kvapp_node *node);
/* A server has connected before this one has a data directory. If the --join server does not reply,
 * this one joins the cluster that expects it. */
void join_greeted(struct inbound *inbound, const struct peer_hello *hello);
void join_welcomed(struct kvapp_node *node, const struct peer_welcome *welcome);

/* ---- admission.c and admission_reply.c: a server with an empty data directory ---- */

/* The leader replies when a majority has stored the change. */
enum { ADMISSION_REPLY_US = 8 * 1000 * 1000 };

/* Another server's reply to this server's admission request. */
struct admission_answer {
    uint64_t heard_us; /* 0: it has not replied to the latest request */
    enum admission_state state;
    uint64_t cluster_id;
    char text[REFUSAL_TEXT_SIZE]; /* why it does not reply, or does not admit this server */
};

struct admission {
    /* The side that asks. */
    bool is_asking;
    bool was_permitted;            /* A client's permission has been noticed. */
    uint64_t since_us;             /* when it began to ask, or got that permission */
    uint64_t found_us;             /* It founds no cluster before this time, */
    char caller[ADDRESS_SIZE_MAX]; /* nor after this server with data has called it as a member. */
    struct io_timer wake;
    /* While it awaits a split: the latest servers of other shards that have connected. */
    struct address_list foreign;
    size_t next_caller; /* the position in `foreign` for the next server that connects */
    size_t asked;  /* the server that is asked now: its position in --cluster, then in `foreign` */
    bool is_plain; /* TLS has failed, so the request is retried without it. */
    struct admission_answer answers[2 * MEMBERS_MAX]; /* by the same position */
    uint64_t report_us;                               /* when to log what this server waits for */

    /* The side that is asked. A leader admits one server at a time. */
    struct inbound *inbound; /* the connection of that server; NULL: there is none */
    char address[ADDRESS_SIZE_MAX];
    uint64_t id;          /* the id that it gets; 0: that is not decided yet */
    uint64_t index;       /* of the membership with this id */
    uint64_t term;        /* in which it was proposed */
    uint64_t replace_ms;  /* when to check whether a new server has caught up: replace_lost_step */
    uint64_t warned_term; /* 1 + the term of the last warning that too many members have no data */
};

/* Asks the other servers, and calls `on_joined` when node->cluster_id and node->config.id are
 * known. */
void admission_start(struct kvapp_node *node, void (*on_joined)(struct kvapp_node *node));
/* Call it in each turn while the server starts. Decides whether to found a cluster. */
void admission_wait_step(struct kvapp_node *node);
/* Ends the questions, and makes a data directory for this cluster. */
void admission_finish(struct kvapp_node *node, uint64_t cluster_id);
void admission_stop(struct kvapp_node *node);
/* Takes a hello that arrives before this server has a data directory. */
void admission_greeted(struct inbound *inbound, const struct peer_hello *hello);
/* The server that is asked cannot be reached. Returns false if this server asks nobody. */
bool admission_failed(struct kvapp_node *node, const char *reason);
/* The connection to the server that was asked is closed. Chooses the next one. */
void admission_next(struct kvapp_node *node);
void admission_welcomed(struct kvapp_node *node, const struct peer_welcome *welcome);
int admission_answered(struct kvapp_node *node, struct slice payload);

/* Another server asks this one. */
int admission_receive(struct inbound *inbound, const struct frame *frame);
/* Whether the peer has recently reported an empty data directory. */
bool admission_is_empty(const struct outbound *outbound);
/* The connection of a server that asks is being closed. */
void admission_lost(struct kvapp_node *node, const struct inbound *inbound);
/* Leader: decides, and replies when the change is committed. */
void admission_step(struct kvapp_node *node);

/* ---- peers.c: all connections ---- */

struct peers {
    struct kvapp_node *node;
    struct strangers *strangers;
    struct outbound outbounds[OUTBOUNDS_MAX];
    struct snapshot_send snapshot_sends[OUTBOUNDS_MAX]; /* to the same servers */
    size_t outbound_count;                              /* slots that are or were in use */
    bool needs_update;                                  /* A connection has ended: peers_update */

    struct io_listeners listeners;
    struct io_accept accept;
    struct list inbound;
    size_t inbound_count;
    size_t agent_count; /* of these connections */
    /* The arguments of a KV.MACHINE that records what an agent has reported, or empty. The server
     * takes them. */
    struct buf machine_change;
    struct refusal refusals[MEMBERS_MAX]; /* the newest ones */
    size_t refusal_next;                  /* the slot for the next one */
    struct buf inbox;                     /* records: see inbox.c */
    size_t inbox_taken_size;              /* bytes of the buffers that these records own */
    struct snapshot_receive snapshot_receive;

    struct outbound join;
    uint64_t join_began_us; /* when this server began to ask; 0: it does not ask */
    void (*on_joined)(struct kvapp_node *node);
    struct admission admission;
    struct forwards forwards;
    struct reports reports;
    struct reports histories;
    struct reports witness_metrics;
    struct buf protections;       /* a frame with this server's protections */
    uint64_t protections_version; /* the `tls.version` that the frame describes */
};

struct peers *peers_new(struct kvapp_node *node);
void peers_free(struct peers *peers);

/* Connects to new members, and closes the connections to former ones. */
void peers_update(struct kvapp_node *node);

/* A peer has connected to this server: it is reachable now. If the peer says that it has no
 * connection from this server, this server reconnects to it. */
void peers_note_hello(const struct inbound *inbound, const struct peer_hello *hello,
                      const char *address);

/* Reconnects to peers that have not connected to this server within `timeout_us`. */
void peers_reconnect_silent(struct peers *peers, uint64_t timeout_us);

/* Connects again to every peer, so that it learns from the handshake what has changed here. */
void peers_reconnect(struct peers *peers);

/* See cluster/callbacks.h. */
void peers_reconnect_to(struct peers *peers, uint64_t id);

/* Uses node->config.timing.network_delay_ms for messages from now on. */
void peers_change_delay(struct peers *peers);

/* Drops the message if the peer cannot be reached or does not read fast enough. */
void peers_send(struct kvapp_node *node, const struct raft_message *message);

/* Returns the bytes by which responses to forwarded requests exceed the send buffers' limit. */
uint64_t peers_response_backlog(const struct peers *peers);

/* Returns the connection for messages to a peer, or NULL. */
struct outbound *peers_outbound(struct peers *peers, uint64_t id);

void peers_flush(struct peers *peers);
/* Returns when the next delayed message may be sent. */
uint64_t peers_next_us(struct kvapp_node *node);
void peers_stop(struct peers *peers);
bool peers_closed(const struct peers *peers);

/* See cluster/callbacks.h. */
bool peers_find(const struct peers *peers, uint64_t id, struct peer_view *ret_view);
bool peers_receive_snapshot(const struct kvapp_node *node);

#endif
