/*
 * What the node needs from the folders above it, such as src/peers and src/front. It calls nothing
 * there by name: src/server registers these functions when it creates a server.
 */
#ifndef NODE_CALLBACKS_H
#define NODE_CALLBACKS_H

#include "commands/command.h"
#include "io/send_buffer.h"
#include "kvapp/raft.h"
#include "node/memory/client_memory.h"

struct caller;
struct entry;
struct kvapp_node;
struct peers;
struct request;

/* What is known of another server. */
struct peer_view {
    bool is_reached;      /* This server has a connection to the peer. */
    bool is_connected;    /* The peer has a connection to this server. The fields up to heard_us are
                             known from it. */
    uint64_t incarnation; /* the id of the peer's data directory */
    uint32_t priority;    /* --priority of the peer: the highest one should lead */
    uint64_t heard_us;    /* when the peer last sent something */
    uint32_t level;       /* the newest feature level that the peer understands, 0: not known */
    uint32_t protocol;    /* version of the peer protocol on the connection to the peer */
    uint64_t snapshot_index; /* the last entry of the snapshot that this server is sending to the
                                peer, 0: none */
    const char *tls_error;   /* why TLS with the peer fails; NULL: it does not */
    const struct io_stream *stream; /* the connection to the peer; NULL: is_reached is false */
};

struct node_callbacks {
    /* Ends the node cleanly: kvapp_node_stop. */
    void (*stop)(struct kvapp_node *node);
    /* The node has failed: ends all requests and closes everything. */
    void (*close)(struct kvapp_node *node);

    /* ---- peers ---- */
    /* Returns false and an all-zero view if nothing is known of the server. */
    bool (*find_peer)(const struct peers *peers, uint64_t id, struct peer_view *ret_view);
    /* Connects to the server again, which then shows the certificate that it has now. */
    void (*reconnect)(struct peers *peers, uint64_t id);
    void (*send)(struct kvapp_node *node, const struct raft_message *message);
    /* Returns the buffer for messages to a server. NULL: the server is not connected, or has not
     * read earlier messages. */
    struct send_buffer *(*send_buffer)(struct peers *peers, uint64_t id);
    /* Whether this server must not campaign now, and whether it must ignore the message, because it
     * would help to begin a new cluster beside one that has data. */
    bool (*must_abstain)(struct kvapp_node *node);
    bool (*must_ignore)(struct kvapp_node *node, const struct raft_message *message);
    bool (*is_receiving_snapshot)(const struct kvapp_node *node);
    /* Sends a write to the leader; the request then ends like any other one. Returns false if there
     * is no leader that can take it. */
    bool (*forward)(const struct request *request, struct slice command);
    /* An entry of kind ENTRY_FORWARDED is applied: answers the client if it is connected to this
     * server. Returns who has made the request, or NULL if that is not known here. */
    const struct caller *(*on_forwarded_applied)(struct kvapp_node *node, struct slice payload,
                                                 const struct reply *reply);

    /* ---- clients ---- */
    /* Adds up the memory that clients hold on this server. Changes nothing. */
    struct client_totals (*measure_clients)(const struct kvapp_node *node);
    /* Tells clients what happened to keys: kv_last_events. */
    void (*notify)(struct kvapp_node *node, struct slice events);
    /* An entry of kind ENTRY_PUBLISHING is applied: hands its messages to subscribers. */
    void (*publish)(struct kvapp_node *node, const struct entry *entry);
    /* Tells clients with copies which keys an entry has written (WRITES_FOR_COPIES). `writer`: who
     * has made the request, only to be compared; NULL: not known. */
    void (*on_written)(struct kvapp_node *node, uint64_t index, const struct caller *writer);

    /* ---- scripts ---- */
    /* Leader, when everything in the log is applied: runs queued scripts and stages their entries
     * from `first` on, at most `room`. Returns the number of staged entries. A script that takes
     * long goes on with the next call. Until it ends, nothing else is proposed. */
    uint64_t (*run_scripts)(struct kvapp_node *node, uint64_t first, uint64_t time_ms,
                            uint64_t room);
    /* Leader: if the request is a SCRIPT KILL, ends the script that runs, answers the request, and
     * returns true. */
    bool (*kill_script)(const struct request *request, struct slice command);
    /* Stops a script that has not ended with the last call (proposer.is_script_running). */
    void (*cancel_scripts)(struct kvapp_node *node);
};

#endif
