/*
 * Decides when a snapshot transfer sends its next block, and how large the block is. A numeric
 * --snapshot-rate is the only limit. With `auto` there are two limits instead:
 *
 *   - The network. TCP would fill the queue of a slow link, and heartbeats and appends would wait
 *     in it. So the unacknowledged bytes are limited to a window: what the link delivers in
 *     slightly more than two round trips.
 *   - Clients. While requests arrive, a pause follows each block. The pauses are bounded, because
 *     the transfer has to outrun the log.
 */
#ifndef CLUSTER_PEERS_SNAPSHOT_PACE_H
#define CLUSTER_PEERS_SNAPSHOT_PACE_H

#include <stddef.h>
#include <stdint.h>

struct snapshot_pace_input {
    uint64_t now_us;
    uint64_t rate;     /* --snapshot-rate; UINT64_MAX: auto */
    uint64_t offset;   /* of the next block */
    uint64_t queued;   /* bytes before `offset` that the other host has not acknowledged */
    uint64_t activity; /* any number that changes with each client request */
};

struct snapshot_pace {
    struct snapshot_pace_input start; /* when the rate was set; auto: when the round began */
    uint64_t round_us;                /* how long the round is known to have lasted */
    uint64_t target_us;               /* how long it should last */
    uint64_t window;
    uint64_t block_size; /* of the block that is being sent; 0: none */
    uint64_t block_us;   /* when that block began */
    uint64_t activity;   /* the input's value when the previous block ended */
    uint64_t busy_until_us;
    uint64_t resume_us;
};

void snapshot_pace_init(struct snapshot_pace *pace, uint64_t round_trip_us);

/* Returns the size of the block to send now; call it again when the socket has taken the block.
 * Returns 0 if the transfer must wait; call it again at pace->resume_us. */
size_t snapshot_pace_next(struct snapshot_pace *pace, const struct snapshot_pace_input *input);

#endif
