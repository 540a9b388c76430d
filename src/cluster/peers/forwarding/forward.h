/*
 * Forwards writes to the leader.
 */
#ifndef CLUSTER_PEERS_FORWARDING_FORWARD_H
#define CLUSTER_PEERS_FORWARDING_FORWARD_H

#include "cluster/peers/forwarding/replies_ahead.h"
#include "cluster/peers/messages.h"
#include "cluster/requests/request.h"
#include "io/send_buffer.h"
#include "wire/native_frames/frame.h"
#include "wire/peer_frames/forward.h"

struct admin_request;

/* A request that was sent to the leader and has no response yet. */
struct forwarded {
    uint64_t tag; /* 0: the slot is free */
    struct request client;
    uint64_t to;      /* the leader at that time */
    uint64_t term;    /* the only term in which the leader may log it; 0: any term */
    uint64_t skips;   /* node->core.skip_count at that time */
    bool is_given_up; /* The leader is unlikely to respond. */
    bool is_applied;  /* Known to be applied, but the client has no reply yet. */
    bool has_loans;   /* `reply` is the leader's, and this server prefers its own. */
    /* The leader has responded, but the reply is held until this revision is applied here; 0: it is
     * not held. */
    uint64_t held_revision;
    struct buf reply;          /* encoded, from the log or the leader; empty: not known yet */
    struct buf parts;          /* of the data of a response that is larger than a frame */
    size_t response_size;      /* bytes of `parts` that the response has had so far */
    struct reply_ahead *ahead; /* of a script; or NULL */
    uint64_t deadline_ms;
    uint32_t level; /* not 0: not sent, since the leader does not understand this feature level */
};

/*
 * A broken connection may lose requests even though the leader is still up. The leader processes
 * this server's writes in the order in which they were sent, and likewise its scripts. So this
 * server forwards a marker, which is a no-op request. Once the marker is applied, any earlier
 * request that was not applied never reached the leader, and may be resent.
 */
struct forward_marker {
    uint64_t lost_tag; /* Requests with smaller tags may be lost; 0: none are. */
    uint64_t tag;      /* the smallest possible tag of a request after the newest marker */
    uint64_t term;     /* in which the marker was sent */
    uint64_t revision; /* of the marker's entry; 0: not known yet */
    bool is_sent;      /* It has no response yet. */
};

enum { KEPT_SCRIPTS_MAX = 256 };

struct forwards {
    struct caller caller;       /* of requests that other servers forward to this one */
    struct caller admin_caller; /* the same for admin requests */
    struct forwarded *slots;
    size_t capacity;
    uint32_t *free_slots;
    size_t free_count;
    /* for the upper bits of tags. It starts at a random value, so that a response to an earlier
     * process cannot match. */
    uint64_t next_count;
    uint64_t check_ms;     /* when to check deadlines next */
    uint64_t keepalive_ms; /* when forward_keep_alive may send next */
    uint64_t term;         /* Requests for earlier terms have ended. */
    struct caller markers_caller;
    struct forward_marker markers[2]; /* for writes, and for scripts */
    /* The tags of the newest scripts whose replies this server has kept, as a ring. */
    uint64_t kept_scripts[KEPT_SCRIPTS_MAX];
    size_t kept_script_count;
};

void forwards_start(struct kvapp_node *node, uint64_t random);
void forwards_done(struct forwards *forwards);
bool forwards_none(const struct kvapp_node *node);

/* While responses are delayed by a script or a large response, sends a response with tag 0 once per
 * second, so that forwarded requests do not time out. */
void forward_keep_alive(struct kvapp_node *node);

/* Returns when a request times out if the leader gives no further sign of life. */
uint64_t forward_deadline_ms(struct kvapp_node *node);

/* Handles a keepalive. A request whose response may be lost, or has arrived, keeps its deadline. */
void forward_extend(struct kvapp_node *node, uint64_t from);

/* On a slow link, keepalives wait behind a large frame, so its bytes count as keepalives. */
struct inbound;
void forward_note_partial_frame(const struct inbound *inbound);

/* Extends the deadlines of the writes that wait for the log, while a large reply arrives in it. */
void forward_extend_logged(struct kvapp_node *node);

/* Returns the feature level that the leader lacks for this command, or 0. An older leader would
 * treat the request as malformed. */
uint32_t forward_missing_level(const struct kvapp_node *node, struct slice command, bool is_script);

/* Whether the leader that has the request will soon answer it. */
bool forward_leader_answers(struct kvapp_node *node, const struct forwarded *forwarded);

/* Whether the leader is connected in both directions, so that it can take requests and respond. */
bool forward_has_way(struct kvapp_node *node);

/*
 * Forwards a client's request, which then ends like any other one. Returns false if it was not
 * sent, since there is no such leader or too many requests wait for a response.
 *
 * If this server has checked the client's permissions, `users` is the users_digest at that time.
 * The leader responds with KV_ERR_BUSY if that is outdated: cluster/propose/user_changes.h.
 */
bool forward_send_checked(const struct request *client, struct slice command,
                          const uint64_t *users);

static inline bool forward_send(const struct request *client, struct slice command)
{
    return forward_send_checked(client, command, NULL);
}

/* Returns the request with this tag. NULL: it has ended already, or an earlier process sent it. */
struct forwarded *forward_find(const struct kvapp_node *node, uint64_t tag);

int forward_take_response(struct kvapp_node *node, uint64_t from, struct slice payload);

/* See has_forwarded in cluster/callbacks.h. */
bool forward_is_pending(const struct kvapp_node *node, struct slice payload);

/* Called when an ENTRY_FORWARDED is applied. Replies to the client if it is connected to this
 * server. See on_forwarded_applied in cluster/callbacks.h. */
const struct caller *forward_applied(struct kvapp_node *node, struct slice payload,
                                     const struct reply *reply);

/* Replies to scripts that are applied here and are waiting only for the leader, which may be
 * holding their replies: see held_replies_release_scripts. */
void forward_release_scripts(struct kvapp_node *node);

/* Called when a connection from or to the peer is lost, possibly along with responses. */
void forward_lost(struct kvapp_node *node, uint64_t id);

/* Ends requests that were certainly not logged, and those whose deadline has passed. */
void forward_expire(struct kvapp_node *node);
void forward_stop(struct kvapp_node *node);

/* ---- forward_respond.c ---- */

int forward_take_request(struct kvapp_node *node, uint64_t from, struct slice payload);

/* Ends a forwarded request. Its context is the id of the server that forwarded it. */
void forward_respond(struct caller *caller, const struct request *request,
                     const struct result *result);

/*
 * Responses to forwarded requests that exceed a frame, such as the large reply of a script. They
 * share a connection with heartbeats, so only one part at a time enters its send buffer.
 */

/* The responses that wait for one connection, oldest first. A zeroed struct is empty. */
struct large_responses {
    struct large_response *first;
    size_t size; /* bytes of their data */
};

/* Queues a response without a sentence. Takes ownership of `data`, which holds the data of its
 * reply. */
void large_responses_add(struct large_responses *responses, const struct forward_response *response,
                         struct buf *data);

/* Appends the next part if the previous one has been sent. */
void large_responses_send(struct large_responses *responses, struct send_buffer *out);

void large_responses_clear(struct large_responses *responses);

/* ---- forward_loans.c ---- */

/* Returns true if the leader's reply has loans, and the client is to get this server's reply
 * instead. That is in forwarded->reply, or not known yet if forwarded->has_loans is set. */
bool forward_prefers_own_reply(struct kvapp_node *node, struct forwarded *forwarded,
                               const struct reply *of_leader);

/* The entry is applied here: replaces the kept reply of the leader if that has loans. */
void forward_take_own_reply(struct kvapp_node *node, struct forwarded *forwarded,
                            const struct reply *own);

/* Whether the leader's reply to a script has loans whose strings this server will soon get from its
 * log. */
bool forward_expects_loans(struct kvapp_node *node, const struct forwarded *forwarded,
                           const struct reply *of_leader);

/* Releases a loan of another server. */
void forward_end_loan(struct kvapp_node *node, const struct loan *loan);

/* ---- forward_control.c ---- */

void forward_admin_start(struct kvapp_node *node);

/*
 * Forwards an admin request to the leader. Returns false if no connected leader supports that. A
 * result with status 0 has the payload of the admin_response as its data. `request` must have
 * is_read set, because the log does not show its outcome: even after KV_ERR_NOT_LEADER it may have
 * taken effect.
 */
bool forward_admin(const struct request *request, const struct admin_request *admin);

/* Handles an admin request that another server has forwarded. Returns an error if it is
 * malformed. */
int forward_take_admin(struct kvapp_node *node, uint64_t from, uint64_t tag, struct slice command);

/* Responds to another server's ask_for_replicas request with this tag. */
void forward_tell_replicas(struct kvapp_node *node, uint64_t to, uint64_t tag);

#endif
