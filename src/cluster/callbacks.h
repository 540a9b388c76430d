/*
 * Services that the node needs from higher layers, such as src/cluster/peers and
 * src/server/connections. No layer calls a higher one by name: src/server registers these functions
 * when it creates a server.
 */
#ifndef CLUSTER_CALLBACKS_H
#define CLUSTER_CALLBACKS_H

#include "cluster/interface/view.h"
#include "cluster/memory/account.h"
#include "cluster/requests/request.h"
#include "io/send_buffer.h"
#include "kvapp/raft.h"
#include "store/encoding/command.h"

struct admin_request;
struct kvapp_node;
struct health;
struct peers;

struct node_callbacks {
    /* The node has failed: ends all requests and closes everything. */
    void (*close)(struct kvapp_node *node);

    /* ---- the upper layers of the node ---- */
    /* The effects of a Raft step. */
    void (*on_leadership_lost)(struct kvapp_node *node);
    void (*on_read_index)(struct kvapp_node *node, uint64_t tag, uint64_t index);
    void (*on_membership_changed)(struct kvapp_node *node);
    /* Their own headers describe these. */
    void (*submit_own)(struct request request, const struct command *command);
    void (*on_snapshot_failed)(struct kvapp_node *node, int err, const char *sentence);

    /* ---- peers ---- */
    /* Returns false and an all-zero view if nothing is known of the server. */
    bool (*find_peer)(const struct peers *peers, uint64_t id, struct peer_view *ret_view);
    /* Returns the payload of a server's newest Protections message, also for this server's own id.
     * Empty: there is none. It is valid until the next turn. */
    struct slice (*protections_of)(const struct peers *peers, uint64_t id);
    /* Reconnects to a server, so that it presents its current certificate. */
    void (*reconnect)(struct peers *peers, uint64_t id);
    void (*send)(struct kvapp_node *node, const struct raft_message *message);
    /* Returns the buffer for messages to a server. NULL: the server is not connected, or has not
     * read earlier messages. */
    struct send_buffer *(*send_buffer)(struct peers *peers, uint64_t id);
    /* The same for a small message that must not be dropped, however much is unread. */
    struct send_buffer *(*reply_buffer)(struct peers *peers, uint64_t id);
    bool (*is_receiving_snapshot)(const struct kvapp_node *node);
    /* For writes/submit.c. cluster/peers/forwarding/forward.h describes these three. */
    bool (*reaches_leader)(struct kvapp_node *node);
    bool (*forward)(const struct request *request, struct slice command, const uint64_t *users);
    bool (*forward_admin)(const struct request *request, const struct admin_request *admin);
    void (*release_scripts)(struct kvapp_node *node); /* forward_release_scripts */
    /* Whether this server has forwarded the request in an entry, and waits for its reply. */
    bool (*has_forwarded)(const struct kvapp_node *node, struct slice payload);
    /* Called when an ENTRY_FORWARDED is applied. Replies to the client if it is connected to this
     * server. Returns the request's caller, or NULL if it is not known here. */
    const struct caller *(*on_forwarded_applied)(struct kvapp_node *node, struct slice payload,
                                                 const struct reply *reply);

    /* ---- clients ---- */
    /* Adds up the memory that clients hold on this server. Changes nothing. */
    struct client_totals (*measure_clients)(const struct kvapp_node *node);
    /* False after a start, until the server has the current users and so can admit any client. */
    bool (*admits_clients)(const struct kvapp_node *node);
    /* Adds a finding if protected mode denies clients. Returns false if the server must therefore
     * not become ready. */
    bool (*check_protected_mode)(const struct kvapp_node *node, struct health *health);
};

#endif
