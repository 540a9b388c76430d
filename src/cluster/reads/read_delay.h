/*
 * Decides when the leader starts the next heartbeat round for reads. A round writes nothing and is
 * short, so it could start as soon as the previous one ends. But with many staggered clients, each
 * round would serve only a few, and the servers would do nothing else. So a round waits until
 * nearly half of the clients seen in the last millisecond have a read, or for a third of a
 * millisecond. Up to seven clients never wait for each other; with fifty, about two dozen share a
 * round.
 *
 * Times are microseconds of one monotonic clock.
 */
#ifndef CLUSTER_READS_READ_DELAY_H
#define CLUSTER_READS_READ_DELAY_H

#include <stddef.h>
#include <stdint.h>

/* All zero: no round yet. */
struct read_delay {
    unsigned doublings; /* of all times, while cores are scarce: shards/cpu_contention.h */
    bool under_way;
    uint64_t begun_us; /* when the last round began */
    uint64_t done_us;  /* when the last round was done */
    uint64_t round;    /* the number of the last round, from 1 */
    size_t ready;      /* clients with a read for the next round */

    uint64_t window;    /* the number of the current 1 ms window, from 1 */
    uint64_t window_us; /* when the present window began */
    size_t seen_now;    /* clients that had a read in the present window */
    size_t seen;        /* clients that had a read in the window before */

    uint64_t until_us; /* the time until which the reads wait, set by read_delay_is_active; 0: they
                          do not wait */
};

/* When a client had its last read. All zero: never. */
struct read_delay_client {
    uint64_t round;
    uint64_t window;
};

/* Records a read from a client. */
void read_delay_add_client(struct read_delay *delay, uint64_t now_us,
                           struct read_delay_client *client);

/* A round begins for all reads that wait. */
void read_delay_batch_begun(struct read_delay *delay, uint64_t now_us);

/* Records that no round is in flight. Further calls do nothing until the next round begins. */
void read_delay_batch_done(struct read_delay *delay, uint64_t now_us);

/* Returns how many more clients the next round waits for. */
size_t read_delay_missing_clients(const struct read_delay *delay);

/* Returns whether the reads should wait for more clients, and sets until_us. */
bool read_delay_is_active(struct read_delay *delay, uint64_t now_us);

#endif
