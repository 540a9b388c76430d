/*
 * Requests for hashes, sets, sorted sets and lists, and their expected replies. Each request
 * becomes one log entry, which contains the request's number:
 *
 *     RPUSH queue-a 17                            the element is the number
 *     BLPOP queue-a mark:18 2.5                   a second key that never exists
 *     BLMOVE queue-a mark:19 LEFT LEFT 0          the target is a list for this request only
 *     BLMOVE queue-a marks LEFT LEFT 0e21         the target is a hash, which is an error
 *     MULTI, HSET marks client-1 20, ..., EXEC    the first command writes the number
 *
 * The model (model_collections.c) computes the reply to each entry, and the client must get exactly
 * that reply. So an element that was popped for one client never goes to another, and is never lost
 * while its client is still waiting. A request that ends with an UNKNOWN error or a lost connection
 * may be applied at most once.
 */
#ifndef SIM_TYPES_COLLECTION_REQUESTS_H
#define SIM_TYPES_COLLECTION_REQUESTS_H

#include "sim/clients/workload.h"
#include "store/encoding/command.h"

struct model_collection;

enum request_kind { REQUEST_PUSH, REQUEST_WAIT, REQUEST_TRANSACTION };

enum { QUEUES = 3 };

struct collection_request {
    uint64_t number; /* counts from 1 */
    size_t client;
    enum request_kind kind;
    size_t queue;        /* of a PUSH or WAIT */
    uint64_t timeout_ms; /* of a WAIT; 0: no timeout */
    struct buf bytes;
    size_t reply_count; /* a transaction has several replies, of which EXEC's is the last */
    size_t answered;
    bool has_failed; /* An earlier reply was an error. */
    uint64_t began_us;
    uint64_t term;       /* the highest term when the request was made */
    uint64_t index_min;  /* The entry has a higher index. */
    uint64_t logged;     /* index of the entry that has executed it; 0: none has */
    struct buf expected; /* the expected last reply, according to that entry */
    enum outcome outcome;
    bool has_met_hash; /* A BLMOVE found an element, but its destination is a hash. */
    unsigned pushed;   /* elements of a PUSH */
    bool is_owed; /* The server was asked to stop, and must first deliver any element it popped. */
    uint64_t silent_us; /* the wall time when the server began to hang; 0: it does not hang */
    const struct sim_host *silent_host; /* the host of the hanging server */
};

/* The elements of a queue after the committed entries so far. */
struct collection_queue {
    uint64_t count;
    uint64_t since; /* the entry since which the queue has been non-empty; 0: it is empty */
};

struct collection_requests {
    struct simulation *simulation;
    struct collection_request **all; /* request number n is all[n - 1] */
    size_t count;
    size_t capacity;
    struct collection_queue queues[QUEUES];
    bool has_marks;         /* A transaction has made the hash `marks`. */
    bool has_redis_version; /* The log has set redis-compatibility. */
};

void collection_requests_done(struct collection_requests *requests);

/* Makes a request. For a PUSH or WAIT, `queue` is below QUEUES. */
struct collection_request *collection_request_new(struct collection_requests *requests,
                                                  size_t client, enum request_kind kind,
                                                  size_t queue);

/* Checks the replies at the start of `bytes`, and returns their size. The request gets its outcome
 * once all of its replies have arrived. */
size_t collection_request_check(struct collection_requests *requests,
                                struct collection_request *request, struct slice bytes);

/* The connection was lost, or nothing was sent at all. */
void collection_request_lose(struct collection_requests *requests,
                             struct collection_request *request, bool was_sent);

/* Checks an applied entry. Returns false if it is not from these requests. */
bool collection_requests_applied(struct collection_requests *requests, uint64_t index,
                                 const struct command *command, const struct model_reply *reply);

/* ---- model_collections.c ---- */

struct model_collections {
    struct model_collection *all;
    size_t count;
    size_t capacity;
    struct buf reply;        /* of the newest command */
    uint64_t time_ms;        /* cluster time */
    uint64_t expired_fields; /* fields of hashes that were found to have expired */
};

void model_collections_done(struct model_collections *collections);

/* Executes a call and returns its value (store/encoding/reply_value.h), which is valid until the
 * next one. Returns false for an unknown command. */
bool model_collections_call(struct model_collections *collections, const struct command *command,
                            struct slice *ret_value);

#endif
