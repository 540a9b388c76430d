/*
 * What etcd's clients have asked, and what the log has made of it. Checks each answer:
 *
 *   - A write gets the answer that the model has given to its entry. It has one entry at most, and
 *     none if it was refused.
 *   - A read gets the answer of some moment. Unless it is serializable, that moment is not older
 *     than any answer or event that a client had got when the read was sent.
 *   - A keepalive gets the TTL that its lease had at such a moment.
 *   - A lease ends only after its time, by cluster time and by the true time.
 */
#ifndef SIM_ETCD_HISTORY_H
#define SIM_ETCD_HISTORY_H

#include "sim/etcd/requests.h"

struct command;

struct etcd_note {
    uint64_t number; /* counts from 1 */
    struct etcd_request request;
    size_t known;      /* etcd_history.known when it was sent */
    size_t applied;    /* the moment that its entry has begun; 0: it has none */
    struct buf answer; /* of the model, to this entry */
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

/* Takes over a request that is about to be sent, and adds its number to its bytes. */
struct etcd_note *etcd_history_add(struct etcd_history *history, struct etcd_request request);

/* Applies a committed entry with one of etcd's calls. */
void etcd_history_apply(struct etcd_history *history, const struct record *record,
                        const struct command *command);

void etcd_history_check_response(struct etcd_history *history, const struct etcd_note *note,
                                 struct slice response);
/* Checks a call that has ended with this status of gRPC, and without a response. */
void etcd_history_check_error(struct etcd_history *history, struct etcd_note *note, int status,
                              const char *message);

/* Notes that a client has seen this revision. */
void etcd_history_note_revision(struct etcd_history *history, int64_t revision);

#endif
