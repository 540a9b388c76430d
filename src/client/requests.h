/*
 * Requests from their submission to the call of `done`.
 *
 *     requests_add ──► unsent ──► sent ──► requests_remove
 *                    to_retry ◄──┘ └◄── to_retry
 *
 * A request is always in the list `all`, which is sorted by deadline, and in one other list:
 * `unsent` if it was never sent, `to_retry` (sorted by number) if it must be sent again, or the
 * `sent` of an endpoint.
 *
 * A sent request has a slot. Its id consists of the slot and a counter of sends. The client finds
 * the request of a reply in one step, and a late reply to an earlier send finds nothing.
 */
#ifndef CLIENT_REQUESTS_H
#define CLIENT_REQUESTS_H

#include "base/list.h"
#include "client/session.h"
#include "kvapp/client.h"
#include "wire/native_frames/activity.h"
#include "wire/native_frames/admin.h"
#include "wire/native_frames/backup.h"
#include "wire/native_frames/log.h"
#include "wire/native_frames/native.h"

enum { IN_FLIGHT_MAX = 4096 };

/* Some requests need the leader. Reads may go to any server if their consistency allows it. */
enum route_kind { ROUTE_LEADER, ROUTE_ANY, ROUTES };

struct endpoint;

/* Called after the request was removed. The reply is borrowed. */
typedef void (*request_done_fn)(void *context, const struct kvapp_reply *reply);

/* One request of a backup and its response; owned by backup.c. */
struct backup_exchange {
    struct backup_request request;   /* the client sets request_id when it sends the request */
    struct backup_response response; /* the bytes in it are borrowed and valid only in `done` */
    bool answered;                   /* `response` is set */
};

struct pending_request {
    struct list all_link;
    struct list queue_link;
    struct session_write write;
    uint64_t number;          /* rises with each submission */
    uint64_t deadline_us;     /* 0: not set yet, see loop.h */
    uint64_t request_id;      /* 0: not sent */
    struct endpoint *sent_to; /* NULL: not sent */
    enum route_kind route;
    enum kvapp_reads reads;              /* KVAPP_READS_DEFAULT: the server decides */
    struct command command;              /* borrows from the caller */
    const struct admin_request *admin;   /* sent instead of `command`; borrowed, NULL: none */
    const struct config_request *config; /* the same */
    const struct log_request *log;       /* the same */
    bool asks_activity;                  /* sent instead of `command` */
    bool waited_for_session; /* the request's timeout started again when the session was open */
    bool maybe_applied;      /* a write that a server may have applied when it was sent before */
    bool is_routed;          /* The library has chosen its shard: shards.h. */
    struct backup_exchange *backup; /* sent instead of `command`; NULL: none */
    request_done_fn done;
    void *context;
};

/* Returns true if the request is not safe to send twice. A write that already has a session and
 * sequence number (kvapp_cancel) can be sent any number of times. */
bool request_is_write(const struct pending_request *pending);

struct requests_chunk;

struct requests {
    struct requests_chunk *chunks;
    struct list free;
    struct list all;
    struct list unsent[ROUTES];
    struct list to_retry[ROUTES];
    uint64_t last_number;
    struct pending_request **slots; /* the requests by slot; NULL: the slot is free */
    uint16_t *free_slots;           /* a stack with the numbers of the free slots */
    size_t free_slot_count;
    uint64_t send_count;
};

void requests_init(struct requests *requests);
void requests_done(struct requests *requests);

/* Adds a request at the end of `unsent`. Its route depends on `reads`. */
struct pending_request *requests_add(struct requests *requests, const struct command *command,
                                     enum kvapp_reads reads, request_done_fn done, void *context);
/* Removes the request from all lists and frees it. */
void requests_remove(struct requests *requests, struct pending_request *pending);

/* Returns the next request to send on the route, or NULL. It stays in its list. */
struct pending_request *requests_next(const struct requests *requests, enum route_kind route);
/* Returns the request with the earliest deadline, or NULL. */
struct pending_request *requests_oldest(const struct requests *requests);

static inline bool requests_has_slot(const struct requests *requests)
{
    return requests->free_slot_count > 0;
}

/* Moves the request to the end of `sent` and gives it a slot and a new id. There must be a free
 * slot. */
void requests_mark_sent(struct requests *requests, struct pending_request *pending,
                        struct endpoint *to, struct list *sent);
/* Moves the request from its queue to its place in a list that is sorted by number. */
void requests_sort_into(struct list *list, struct pending_request *pending);
/* Moves a sent request to its place in `to_retry`. */
void requests_requeue(struct requests *requests, struct pending_request *pending);
/* Returns the request that was sent with this id and still waits for its reply, or NULL. */
struct pending_request *requests_find(const struct requests *requests, uint64_t request_id);

#endif
