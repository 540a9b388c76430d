/*
 * How fronts hand requests to the replicated group, at any server.
 *
 *     request_accept ─► submit_anywhere ─┬─ the leader, or a read ─► this server's queue
 *            ▲                           └─ otherwise ─────────────► forwarded to the leader
 *            │                                                             │
 *            └── a pause ◄───── retry_after ◄── caller->on_done ◄────────┘
 *
 * The functions take requests that were accepted (request.h), and may end them immediately.
 */
#ifndef NODE_INTERFACE_SUBMIT_H
#define NODE_INTERFACE_SUBMIT_H

#include "node/request.h"

struct admin_request;
struct front;

enum { NODE_WAITING_MAX = 64 * 1024 * 1024 /* bytes of all requests that are not finished */ };

/* Returns the client side of the server, for callbacks that get the node. */
struct front *front_of(const struct kvapp_node *node);

/* Lets another turn follow immediately. */
void node_wake(struct kvapp_node *node);

/* Whether the node holds as many bytes of requests as it may, or at most half of that. */
bool node_is_busy(const struct kvapp_node *node);
bool node_has_room(const struct kvapp_node *node);

/* ---- commands ---- */

/* Submits a request at this server, or forwards it to the leader. It fails with KV_ERR_NO_LEADER if
 * it has to go there, and cannot. The reads of a caller see its earlier writes. */
void submit_anywhere(struct request request, struct slice command);

/* Whether submit_anywhere has a way for the request now. */
bool submit_has_route(const struct request *request);

/* For clients that find the leader themselves: a follower fails writes with KV_ERR_NOT_LEADER. */
void submit_here(const struct request *request, struct slice command);

/* Encodes, accepts and submits a command of the server itself. */
void submit_own(struct request request, const struct command *command);

/* Submits a linearizable read without a result. It ends with status 0 when this server has applied
 * every entry that is committed now. */
void submit_barrier(struct caller *caller, uint64_t id, bool fails_without_leader);

/* From now on, the leader refuses forwarded requests with KV_ERR_BUSY if its users are newer than
 * those with this users_digest, by which the fronts check permissions: node/user_changes.h. */
void submit_check_users(struct kvapp_node *node, const uint64_t *digest);

/* The caller takes replies again, or is gone: answers or drops its held reads (reads_reply.c). */
void reads_reply_held(struct caller *caller);
void reads_drop_held(struct caller *caller);

/* ---- retries ---- */

/* The attempts to submit one command. The front makes each attempt itself, because the client's
 * permissions may have changed meanwhile. */
struct retry {
    uint64_t patience_ms; /* how long to try; 0: as long as an election may take */
    bool is_idempotent;   /* The command may also be repeated if its outcome is unknown. */
    uint64_t due_ms;      /* of the next attempt */
    uint64_t deadline_ms;
    enum read_place read_place; /* for the next attempt, if the leader may answer the read */
};

/* Whether a request that ended with this status was certainly not logged, and may succeed later. */
static inline bool retry_is_safe(int status)
{
    return status == KV_ERR_NOT_LEADER || status == KV_ERR_NO_LEADER || status == KV_ERR_BUSY;
}

/* Starts the deadline. */
void retry_begin(struct retry *retry, const struct kvapp_node *node);

/* An attempt has failed. Returns whether another one follows at `due_ms`. */
bool retry_after(struct retry *retry, const struct request *request, int status);

/* ---- commands that block, such as BLPOP: node/waits/waits.c ---- */

/* Takes a request whose command has ROW_BLOCKING. It ends when it has an element or after
 * `timeout_ms`, then with a null; 0: it waits for ever. */
void waits_add(const struct request *request, struct slice command, uint64_t timeout_ms);

/* Whether the reply to such a command is the null which means that it has found nothing. */
bool waits_is_nothing(const struct reply *reply);

/* The caller is gone: ends its wait in the next turn. */
void waits_give_up(const struct caller *caller);

/* The caller may not have the element any more: ends its wait in the next turn with this error,
 * unless its command is on the way. Returns whether it does. */
bool waits_refuse(const struct caller *caller, struct slice error);

/* The same, but a command that is on the way only delays the error, unless it brings an element. */
void waits_forbid(const struct caller *caller, struct slice error);

/* Ends the caller's wait as if its time were up. */
void waits_time_out(const struct caller *caller);

/* Whether the caller's request has found nothing and waits. */
bool waits_is_blocked(const struct caller *caller);
/* Returns for how many callers that holds. */
size_t waits_blocked_count(const struct kvapp_node *node);

/* ---- operators ---- */

/* Submits the request of an operator. Its result is in result->admin. With `at_leader`, a follower
 * forwards it: see forward_admin in peers/forward.h. */
void submit_admin(const struct request *request, const struct admin_request *admin, bool at_leader);

/* Begins a snapshot. Returns the entry that it will contain at least. */
uint64_t submit_snapshot(struct kvapp_node *node);

/* Stops the server cleanly. */
void submit_stop(struct kvapp_node *node);

#endif
