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
/* Whether it has also used up the margin that is reserved for clients which renew leases. */
bool node_is_overloaded(const struct kvapp_node *node);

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

/*
 * For callbacks->stage_duties, while submit_now_has_room holds: submits a small write that needs no
 * new feature level. It skips the queue, so nothing can come between the decision to write and the
 * entry. Returns the index of the entry, or 0 if the write was refused.
 */
uint64_t submit_now(struct request request, const struct command *command);
bool submit_now_has_room(const struct kvapp_node *node);

/* Submits a linearizable read without a result. It ends with status 0 when this server has applied
 * every entry that is committed now. */
void submit_barrier(struct caller *caller, uint64_t id, bool fails_without_leader);

/* The caller takes replies again, or is gone: answers or drops its held reads (reads_reply.c). */
void reads_reply_held(struct caller *caller);
void reads_drop_held(struct caller *caller);

/* ---- retries ---- */

/* The attempts to submit one command. The front makes each attempt itself, because the client's
 * permissions may have changed meanwhile. */
struct retry {
    uint64_t patience_ms; /* how long to try; 0: as long as an election may take */
    bool is_idempotent;   /* The command may also be repeated if its outcome is unknown. */
    bool outlasts_outage; /* The time does not count while there is no leader. */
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

/* ---- commands that block, such as BLPOP: node/waits/waits.c ---- */

/* Takes a request whose command has ROW_BLOCKING. It ends when it has an element or after
 * `timeout_ms`, then with a null; 0: it waits for ever. Meanwhile it is parked: request_park. */
void waits_add(const struct request *accepted, struct slice command, uint64_t timeout_ms);

/* The caller is gone: ends its wait in the next turn. */
void waits_give_up(const struct caller *caller);

/* The caller may not have the element any more: ends its wait in the next turn with this error. A
 * command that is on the way delays the error, unless it brings an element. */
void waits_forbid(const struct caller *caller, struct slice error);

/* Ends the wait of a blocked caller with this error, or as if its time were up if `error` is empty.
 * Returns false if the caller is not blocked, or if its command is on the way despite the error. */
bool waits_unblock(const struct caller *caller, struct slice error);

/* Whether the caller's request has found nothing and waits. */
bool waits_is_blocked(const struct caller *caller);

/* ---- reads, for the eviction of a cache: node/memory/key_uses.c ---- */

/* Whether the cluster is a cache, so that fronts must report the keys that clients read. */
bool key_uses_are_noted(const struct kvapp_node *node);

/* Notes a key of a client's command, while key_uses_are_noted. The log will count a write.
 * `caller` is NULL for a command of a script. */
void key_uses_note(struct kvapp_node *node, struct caller *caller, unsigned database,
                   struct slice key, bool is_write);

/* Notes the keys that an encoded command or batch reads. It has passed command_check. */
void key_uses_note_command(struct caller *caller, struct slice bytes);

/* ---- operators ---- */

/* Submits the request of an operator. Its result is in result->admin. With `at_leader`, a follower
 * forwards it: see forward_admin in peers/forward.h. */
void submit_admin(const struct request *request, const struct admin_request *admin, bool at_leader);

/* Begins a snapshot. Returns the entry that it will contain at least. */
uint64_t submit_snapshot(struct kvapp_node *node);

#endif
