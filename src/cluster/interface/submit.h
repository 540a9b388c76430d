/*
 * How fronts submit requests to the replicated group, on any server.
 *
 *     request_accept ─► submit_anywhere ─┬─ the leader, or a read ─► this server's queue
 *            ▲                           └─ otherwise ─────────────► forwarded to the leader
 *            │                                                             │
 *            └── a pause ◄───── retry_after ◄── caller->on_done ◄────────┘
 *
 * The functions take requests that were accepted (request.h), and may end them immediately.
 */
#ifndef CLUSTER_INTERFACE_SUBMIT_H
#define CLUSTER_INTERFACE_SUBMIT_H

#include "cluster/requests/request.h"
#include "wire/native_frames/admin.h"

struct admin_request;
struct command_row;
struct front;
struct resp_request;

enum { NODE_WAITING_MAX = 64 * 1024 * 1024 /* bytes of all requests that are not finished */ };

/* Returns the client side of the server, for callbacks that get the node. */
struct front *front_of(const struct kvapp_node *node);

/* Schedules another turn immediately. */
void node_wake(struct kvapp_node *node);

/* Busy: unfinished requests exceed their limit in bytes. Has room: they use at most half of it. */
bool node_is_busy(const struct kvapp_node *node);
bool node_has_room(const struct kvapp_node *node);
/* Whether they also exceed the margin that is reserved for clients which renew leases. */
bool node_is_overloaded(const struct kvapp_node *node);

/* ---- commands ---- */

/* Submits a request at this server, or forwards it to the leader. It fails with KV_ERR_NO_LEADER if
 * it needs the leader and cannot be forwarded. The reads of a caller see its earlier writes. */
void submit_anywhere(struct request request, struct slice command);

/* Returns the value of request.user for the user with this name, which the log then records. */
uint64_t submit_user(struct kvapp_node *node, struct slice name);

/* Whether submit_anywhere can route the request now. */
bool submit_has_route(const struct request *request);

/* For clients that find the leader themselves: a follower fails writes with KV_ERR_NOT_LEADER. */
void submit_here(const struct request *request, struct slice command);

/* Encodes, accepts and submits a command of the server itself. */
void submit_own(struct request request, const struct command *command);

/*
 * For a feature's `stage` hook, while submit_now_has_room holds: submits a small write. It
 * skips the queue, so nothing can come between the decision to write and
 * the entry. Returns the index of the entry, or 0 if the write was refused.
 */
uint64_t submit_now(struct request request, const struct command *command);
bool submit_now_has_room(const struct kvapp_node *node);

/* Submits a linearizable read without a result. It ends with status 0 when this server has applied
 * every entry that is committed now. */
void submit_barrier(struct caller *caller, uint64_t id, bool fails_without_leader);

/* Serve a caller's held reads when it accepts replies again, or drop them when it has disconnected
 * (reads_reply.c). */
void reads_reply_held(struct caller *caller);
void reads_drop_held(struct caller *caller);

/* ---- retries ---- */

/* The attempts to submit one command. The front makes each attempt itself, because the client's
 * permissions may have changed meanwhile. */
struct retry {
    uint64_t patience_ms; /* how long to try; 0: as long as an election may take */
    bool is_idempotent;   /* The command may also be repeated if its outcome is unknown. */
    bool outlasts_outage; /* The time does not count while there is no leader. */
    bool outlasts_stall;  /* It is retried while no majority stores writes. */
    uint64_t due_ms;      /* of the next attempt */
    uint64_t deadline_ms;
    enum read_place read_place; /* for the next attempt, if the leader may answer the read */
};

/* Starts the deadline. */
void retry_begin(struct retry *retry, const struct kvapp_node *node);

enum retry_verdict {
    RETRY_AGAIN,    /* Make another attempt at `due_ms`. */
    RETRY_TOO_LATE, /* Another attempt would be safe, but the deadline has passed. */
    RETRY_BEHIND,   /* This server is too far behind for a read that must not go to the leader. */
    RETRY_NEVER,    /* The error is final, or the outcome of a write is unknown. */
};

/* An attempt has failed. This is the only place that decides whether a command may be resent. */
enum retry_verdict retry_after(struct retry *retry, const struct request *request, int status);

/* ---- commands that block, such as BLPOP: cluster/waits/waits.c ---- */

/* Submits a request whose command has ROW_BLOCKING. It ends with an element, or with a null after
 * `timeout_ms` (0: no timeout). It is parked while it waits: see request_park. */
void waits_add(const struct request *accepted, struct slice command, uint64_t timeout_ms);

/* Ends the wait of a disconnected caller in the next turn. */
void waits_give_up(const struct caller *caller);

/* Ends the caller's wait with `error` in the next turn, because it has lost permission. If its
 * command is in flight, the caller gets the error afterwards, unless that returns an element. */
void waits_forbid(const struct caller *caller, struct slice error);

/* Ends a blocked caller's wait with `error`, or as a timeout if `error` is empty. Returns false if
 * the caller is not blocked, or if `error` cannot be delivered because its command is in flight. */
bool waits_unblock(const struct caller *caller, struct slice error);

/* Whether the caller's request has found nothing and waits. */
bool waits_is_blocked(const struct caller *caller);

/* Returns the sized ids after which the caller's blocked XREAD waits, if they have replaced a "$".
 * Otherwise returns an empty slice. */
struct slice waits_fixed_ids(const struct caller *caller);

/* ---- reads, for the eviction of a cache: cluster/memory/key_uses.c ---- */

/* Whether the cluster is a cache, so that fronts must report the keys that clients read. */
bool key_uses_are_noted(const struct kvapp_node *node);

/* Notes the keys of a Redis request, while key_uses_are_noted. Writes are counted from the log.
 * `caller` is NULL for a command of a script. */
void key_uses_note_request(struct kvapp_node *node, struct caller *caller, unsigned database,
                           const struct command_row *row, const struct resp_request *request);

/* Notes the keys that an encoded command or batch reads. It has passed command_check. */
void key_uses_note_command(struct caller *caller, struct slice bytes);

/* ---- operators ---- */

/* Submits an admin request. Its result is in result->admin. With `at_leader`, a follower forwards
 * it: see forward_admin in cluster/peers/forwarding/forward.h. */
void submit_admin(const struct request *request, const struct admin_request *admin, bool at_leader);

/* Replies to a request to found a cluster (cluster/founding.h), which is also possible while the
 * data directory is empty. `refusal` says why the client may not found it, or is NULL. The text is
 * borrowed. */
struct found_response submit_found(struct kvapp_node *node, uint64_t cluster_id,
                                   const char *refusal);

/* Requests a snapshot. Returns an index that the snapshot will cover. */
uint64_t submit_snapshot(struct kvapp_node *node);

#endif
