/*
 * Records the requests of the etcd clients and their results in the log. Checks each response:
 *
 *   - A write gets the response that the model computed for its entry. It has at most one entry,
 *     and none if it was rejected.
 *   - A read gets the response that is correct at some moment (model.h). Unless the read is
 *     serializable, that moment is at least as new as every response and event that any client had
 *     received when the read was sent.
 *   - A keepalive gets the TTL that its lease had at such a moment.
 *   - A lease expires only after its TTL has passed, in both cluster time and true time.
 */
#ifndef SIM_ETCD_HISTORY_H
#define SIM_ETCD_HISTORY_H

#include "sim/etcd/model.h"
#include "sim/run.h"

struct command;

/* ---- requests.c ---- */

/* Random requests of etcd's API. All are well-formed, but many name a revision, a key or a lease
 * that is not there. */

struct etcd_request {
    enum api_call call;
    struct buf bytes;
    bool has_writes; /* If false, the request is served without a log entry. */
    bool is_serializable;
};

/* Fills an empty request. The model is used only to choose plausible numbers. */
void etcd_request_draw(struct simulation *simulation, const struct etcd_model *model,
                       struct etcd_request *request);

/* Appends the fields API_KEY and API_RANGE_END. */
void etcd_request_draw_keys(struct simulation *simulation, struct buf *out);
/* Returns a revision: often a recent one or the compacted one, sometimes one in the future. */
int64_t etcd_request_draw_revision(struct simulation *simulation, const struct etcd_model *model);

/* ---- history.c ---- */

struct etcd_note {
    uint64_t number; /* counts from 1 */
    struct etcd_request request;
    size_t known;      /* etcd_history.known when it was sent */
    size_t applied;    /* the moment that its entry created; 0: it has no entry */
    struct buf answer; /* the model's response to that entry */
    bool is_refused;
};

struct etcd_history {
    struct simulation *simulation;
    struct etcd_model model;
    size_t known; /* the newest moment that a client is known to have seen */
    struct etcd_note **notes;
    size_t note_count;
    size_t note_capacity;
    struct buf found; /* two texts that a check compares */
    struct buf expected;
};

void etcd_history_init(struct etcd_history *history, struct simulation *simulation);
void etcd_history_done(struct etcd_history *history);

/* Takes ownership of a request that is about to be sent, and adds its number to the encoding. */
struct etcd_note *etcd_history_add(struct etcd_history *history, struct etcd_request request);

/* Applies a committed entry with one of etcd's calls. */
void etcd_history_apply(struct etcd_history *history, const struct record *record,
                        const struct command *command);

void etcd_history_check_response(struct etcd_history *history, const struct etcd_note *note,
                                 struct slice response);
/* Checks a call that has ended with this gRPC status and no response. */
void etcd_history_check_error(struct etcd_history *history, struct etcd_note *note, int status,
                              const char *message);

/* Notes that a client has seen this revision. */
void etcd_history_note_revision(struct etcd_history *history, int64_t revision);

#endif
