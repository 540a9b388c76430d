/*
 * A request, and the caller that made it.
 *
 *     caller ──request_accept──► node: queue → propose → raft + disk → apply
 *     caller->on_done ◄──request_finish──┘
 *
 * A caller is anything that submits requests: a client connection, an embedding application, or
 * another server. The node treats them all alike, and calls `on_done` exactly once for each
 * accepted request.
 */
#ifndef CLUSTER_REQUESTS_REQUEST_H
#define CLUSTER_REQUESTS_REQUEST_H

#include "base/bytes.h"
#include "base/list.h"
#include "cluster/reads/read_delay.h"
#include "kvapp/err.h"
#include "kvapp/reads.h"
#include "store/encoding/command.h"
#include "wire/native_frames/timeline.h"

struct admin_response;
struct caller;
struct kvapp_node;
struct search_parts;

enum { REQUEST_COST = 128 /* bytes that each request counts for, besides its command */ };

/* Which server answers a read: submit_anywhere. */
enum read_place {
    READ_HERE,
    READ_ANYWHERE,  /* this one, or the leader if this one is far behind */
    READ_AT_LEADER, /* the leader, since this one was far behind at the last attempt */
};

/* The command's bytes are not part of the struct. They are passed as a separate argument, or stored
 * after the struct (request_append). */
struct request {
    struct caller *caller;
    uint64_t id;      /* The caller chooses it, to recognize the request in `on_done`. */
    uint64_t context; /* a second number that the caller chooses */
    uint64_t tag;  /* a forwarded request: the number by which the server that sent it recognizes it
                      in the log; 0: not forwarded. See also cluster/interface/receipts.h. */
    uint64_t term; /* the Raft term in which its entry was proposed; 0: not proposed yet */
    uint64_t index;      /* of its log entry; 0: it has none, or not yet */
    uint64_t user;       /* who has sent a write: see submit_user; 0: the default user */
    uint64_t started_us; /* when the caller submitted the request */
    uint64_t deadline_ms;
    struct buf *prepared; /* the reply of a script, which is known before its entry is committed;
                             NULL: no script */
    struct timeline *timeline; /* for request_note; NULL: the caller has none */
    /* What a SEARCH_MERGE reads, until the request ends; otherwise NULL. */
    const struct search_parts *search_parts;
    uint32_t size; /* size of the command in bytes */
    enum kvapp_reads reads;
    enum read_place read_place;
    bool is_read;
    bool is_forwarded; /* submit_anywhere has sent it to the leader. */
    bool is_script;
    bool is_traced; /* Its timeline also gets the steps of the leader, if it is forwarded. */
    bool waits_for_outcome; /* a write that waits for its outcome if this server loses leadership */
    /* A forwarded write whose result is held until this server has applied it too, for at most a
     * second. It is not held if this server is far behind. */
    bool waits_until_applied;
    bool fails_without_leader; /* a read that fails if there is no leader for a few seconds: see
                                  leader_deadline_ms */
    bool fails_if_behind;      /* a read that fails with KV_ERR_NOT_LEADER if this server is so far
                                   behind that the leader should answer it: reads_need_leader */
    bool has_large_reply; /* The reply may be larger than a frame, because it is not sent in one. */
    bool takes_loans;     /* a read whose reply may have loans: store/large_values/loans.h */
    bool takes_stream;    /* The reply may be continued: store/executor/continuation.h. */
    bool is_behind;       /* It was forwarded by a server too far behind to stream its reply. */
    bool needs_leader;    /* a failed read that only the leader can answer for now */
    bool is_parked;       /* see request_park */
};

/* How a request ended. */
struct result {
    struct reply reply;
    /* human-readable explanation of an error; NULL: the status says it all */
    const char *sentence;
    bool is_out_of_memory; /* With KV_ERR_FULL: memory is short, not disk space. */
    bool is_shard_down;    /* With KV_ERR_REFUSED: this shard serves no keys (shards/shards.h). */
    bool is_stale;         /* the result of a stale read */
    uint64_t age_ms;       /* age of the state that a stale read saw; UINT64_MAX: not known */
    const struct admin_response *admin; /* the result of an operator's request, which uses no other
                                           field; NULL: another request */
};

/* Returns the result's sentence, which may be NULL. If `is_out_of_memory`, returns a copy in
 * `ret_text` that begins with the text of Redis's OOM error, by which clients recognize it. */
enum { OUT_OF_MEMORY_SIZE = 256 };
const char *result_sentence(const struct result *result, char ret_text[OUT_OF_MEMORY_SIZE]);

typedef void request_done(struct caller *caller, const struct request *request,
                          const struct result *result);

struct caller {
    struct kvapp_node *node;
    request_done *on_done;
    /* Whether the caller accepts more replies to reads now. NULL: always */
    bool (*takes_replies)(const struct caller *caller);
    /* The bytes of the caller's writes remain valid until `on_done`, so the queue does not copy
     * them. */
    bool keeps_writes;
    bool needs_no_login;   /* The server itself has authorized the requests. */
    bool has_many_clients; /* The caller submits writes of many clients, so batch delays do not
                              count it as a client. */
    bool is_maintenance;   /* The server submits these requests itself, as for lease expiry. */

    bool is_parked;      /* request_park sets it, and the caller clears it. */
    size_t counted_size; /* see caller_count */

    /* For the node alone: */
    struct list link;     /* in node->callers */
    uint64_t write_index; /* log index of the caller's newest proposed write, which its later reads
                             have to see */
    uint64_t write_batch; /* see write_delay.h */
    /* number of the caller's newest queued write, as in struct write_queue */
    uint64_t write_queued;
    uint64_t wait; /* the id of the caller's wait for an element (waits.h); 0: there is none */
    struct read_delay_client read_delay;
    struct buf held;        /* reads that wait until the caller takes their replies (reads.c) */
    struct buf missed_keys; /* a follower's cache misses: see key_uses_note_missed */
};

void caller_init(struct caller *caller, struct kvapp_node *node, request_done *on_done);
/* Call it when the caller has no open request. */
void caller_done(struct caller *caller);

/* Sets how many bytes of the caller's own buffers count for backpressure, besides its requests. */
void caller_count(struct caller *caller, size_t size);

/* Bytes that the request counts for backpressure until it is finished. */
static inline size_t request_cost(const struct request *request)
{
    return request->is_parked ? 0 : request->size + REQUEST_COST;
}

/* Whether a request that ended with this status was certainly not logged, and may succeed later. */
static inline bool retry_is_safe(int status)
{
    return status == KV_ERR_NOT_LEADER || status == KV_ERR_NO_LEADER || status == KV_ERR_BUSY;
}

/* Counts a request for backpressure, until it is finished or released. */
void request_accept(const struct request *request);
/* Stops counting a request for backpressure. request_finish does the same, and calls the caller's
 * `on_done`. */
void request_release(const struct request *request);
/* Returns a copy that replaces an accepted request. Neither the copy nor its caller's buffers count
 * for backpressure: a request that may block for a long time must not stop the server from
 * reading. */
struct request request_park(const struct request *request);
void request_finish(const struct request *request, const struct result *result);
/* Ends the request with an error. `sentence` explains it; NULL: kvapp_err_sentence(err). */
void request_fail(const struct request *request, int err, const char *sentence);

/*
 * A timeline tells the caller what happened to its request. Few timelines are ever read, so they
 * must add no cost to ordinary requests. Only rare steps, such as forwarding, are recorded as they
 * happen. The times of the other steps are already kept per batch (write_phases.h, reads.h).
 */

/* Notes a step of the request now, unless its caller has no timeline. */
void request_note(const struct request *request, enum step_kind kind, uint64_t server);
/* Adds the steps that were recorded for the request's batch. Call it in `on_done`, while the batch
 * still exists. `timeline` may belong to another request, on whose behalf this one was made. */
void request_look_up(const struct request *request, uint64_t now_us, struct timeline *timeline);

/* Appends a record: the request, then the bytes of its command. */
void request_append(struct buf *records, const struct request *request, struct slice command);
/* Reads the next record; false at the end. */
bool request_next(struct reader *records, struct request *ret_request, struct slice *ret_command);
/* Ends the requests in all records with an error. */
void request_fail_all(const struct buf *records, int err);

/* ---- queues ---- */

/*
 * Requests that wait for the next batch of writes or for memory, in one buffer. The bytes of a
 * command follow its request, unless the caller keeps them.
 */

/* A zeroed queue is empty. */
struct request_queue {
    struct buf records;
    size_t first; /* offset of the first request that is still queued */
    size_t size;  /* bytes of the queued requests and of their commands */
};

static inline size_t request_queue_size(const struct request_queue *queue)
{
    return queue->size;
}

/* `is_kept`: the command's bytes remain valid until the request ends. */
void request_queue_put(struct request_queue *queue, const struct request *request,
                       struct slice command, bool is_kept);

/* Returns the first request without removing it; false: the queue is empty. */
bool request_queue_peek(const struct request_queue *queue, struct request *ret_request,
                        struct slice *ret_command);

/* Removes the first request. Its command's bytes stay valid until request_queue_tidy, or as long as
 * the caller keeps them. */
void request_queue_take(struct request_queue *queue);

/* Frees memory when the queue is empty or mostly read. */
void request_queue_tidy(struct request_queue *queue);

#endif
