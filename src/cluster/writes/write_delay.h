/*
 * Decides when the next write batch begins.
 *
 * A batch costs each server nearly the same for few writes as for many: messages, turns, one write
 * to the disk. So writes that arrive while a batch is under way wait for the next one.
 *
 * Clients often write again as soon as they get their replies. If the next batch began without
 * them, they would have to wait for it to finish, and the clients would split into two alternating
 * groups. So the next batch waits for the clients of the last two batches, up to ENOUGH of them. It
 * waits no longer than the previous batch took, because a longer wait would cost more than an extra
 * batch, plus a little for each missing client, because replies are sent one by one. If some
 * clients do not return in time, the wait is skipped for the next batch, then for two, four, and so
 * on. That number is halved whenever all clients return.
 *
 *     begun ──► under way ──done──► waits for clients ──they are back, or time is up──► begun
 *               BATCH_WAIT_US at most       RETURN_WAIT_US at most
 *
 * Times are microseconds of one monotonic clock.
 */
#ifndef CLUSTER_WRITES_WRITE_DELAY_H
#define CLUSTER_WRITES_WRITE_DELAY_H

#include <stddef.h>
#include <stdint.h>

enum {
    /* the longest wait for the end of a batch; a batch within one data center takes a third as
     * long */
    BATCH_WAIT_US = 1000,
    RETURN_WAIT_US = 2000, /* the longest wait for clients to return, however many */
    ENOUGH = 64,           /* clients; larger batches barely lower the cost per client */
};

/* All zero: no batch yet. */
struct write_delay {
    unsigned doublings; /* of the longest waits, while cores are scarce: shards/cpu_contention.h */
    bool under_way;
    uint64_t begun_us; /* when the last batch began */
    uint64_t batch;    /* the number of the last batch, from 1 */

    /* Numbers of clients, each counted once: */
    size_t next; /* clients that have writes for the next batch */
    size_t last; /* other clients with writes in the last batches that were under way together */
    uint64_t last_from;    /* number of the first of those last batches */
    size_t earlier;        /* other clients that had writes in the batches before those */
    uint64_t earlier_from; /* number of the first of those earlier batches */

    bool expects_clients; /* The last batch is done, and its clients may return until due_us. */
    uint64_t due_us;      /* when the next batch stops waiting for clients */
    bool waited;          /* Queued writes have waited for these clients. */
    unsigned misses;      /* how often clients did not return, minus how often all of them did */
    unsigned skip;        /* the number of following batches that do not wait */

    uint64_t until_us; /* the time until which queued writes wait, set by write_delay_is_active; 0:
                          they do not wait */
};

/* Records a write from a client. `client_batch` is the client's own field, initially zero: the last
 * batch in which it had writes. */
void write_delay_add_client(struct write_delay *delay, uint64_t *client_batch);

/* A batch begins with all queued writes. Another one may still be under way. */
void write_delay_batch_begun(struct write_delay *delay, uint64_t now_us);

/* Records that no batch is in flight. Further calls do nothing until the next batch begins. */
void write_delay_batch_done(struct write_delay *delay, uint64_t now_us);

/* Returns whether the queued writes should wait, and sets until_us. */
bool write_delay_is_active(struct write_delay *delay, uint64_t now_us);

/* Clears until_us, for a turn that may not call write_delay_is_active. */
static inline void write_delay_clear_timer(struct write_delay *delay)
{
    delay->until_us = 0;
}

/* Returns how many clients the next batch waits for, or would wait for if it had a write. */
size_t write_delay_missing_clients(const struct write_delay *delay);

#endif
