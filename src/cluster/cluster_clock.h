/*
 * The cluster time. Log entries carry it, and keys expire by it.
 *
 *     a leader      counts with its monotonic clock, and the voters' wall clocks correct it
 *     a follower    takes the time of each received entry, and counts on from there
 *     at a start    the time of the newest entry or of the snapshot
 *
 * Only a quorum corrects the time; during a joint membership, a quorum of both voter sets. If a
 * quorum's clocks are ahead, the time jumps to the latest moment that a quorum has reached. If a
 * quorum's clocks are behind, the time runs slower until a quorum has reached it; it never
 * goes back. So a jump of any one server's wall clock has no effect while most clocks are correct.
 * After an outage of all servers the time continues from the wall clocks.
 *
 * Because a jump cannot be undone, one of more than 90 days waits for --clock-jump-wait. A leader
 * keeps counting meanwhile. A server that starts with such a clock cannot tell it from a long
 * outage, and would expire keys too early or too late, so it does not campaign. An idle leader logs
 * an entry each day, so that an old log does mean an outage. Older feature levels have no such
 * entries, and a new or restored cluster has no log: there, the time jumps immediately.
 *
 * Each vote carries the voter's wall clock. So a leader knows the clocks of a quorum before it
 * creates its first entry, and a new cluster begins with the right time.
 *
 * All timestamps are microseconds of a monotonic clock. The functions that take `now_us` use no
 * other part of the node.
 */
#ifndef CLUSTER_CLUSTER_CLOCK_H
#define CLUSTER_CLUSTER_CLOCK_H

#include "base/bytes.h"
#include "base/limits.h"
#include "kvapp/raft.h"

#include <stdint.h>

struct send_buffer;
struct kvapp_node;
struct shared;

/* What a server's wall clock showed. */
struct clock_sample {
    uint64_t id; /* 0: this slot is free */
    uint64_t wall_us;
    uint64_t heard_us; /* when the server reported it; may be later than the turn's io_now_us */
};

/* The time is zero until the first cluster_clock_set. */
struct cluster_clock {
    uint64_t time_us;  /* the cluster time at the moment `since_us` */
    uint64_t since_us; /* on the monotonic clock */
    bool slow; /* Since `since_us`, the cluster time runs slower than the monotonic clock. */
    bool is_far_ahead;     /* leader: with `slow`, by more than a minute, so it runs much slower */
    bool has_log_time;     /* The time continues that of a log entry. */
    uint64_t jump_wait_us; /* how long a large jump waits; 0: not at all */
    uint64_t jump_us;      /* the size of the jump that waits; 0: none */
    uint64_t jump_due_us;  /* when that jump is accepted, on the monotonic clock */
    uint64_t asked_us;     /* leader: the moment of the last correction */
    uint64_t ahead_us;     /* leader: how far the time was then ahead of a quorum's clocks */
    struct clock_sample samples[MEMBERS_MAX];
};

/* Returns the cluster time at `now_us`, which must not be before `since_us`. */
uint64_t cluster_clock_time_us(const struct cluster_clock *clock, uint64_t now_us);

/*
 * Sets the time. A follower does so for each received entry; until the next one its clock runs
 * slower than the leader's, so that it is never ahead. A server that starts takes the newest time
 * that its disk holds, or 0.
 */
void cluster_clock_set(struct cluster_clock *clock, uint64_t now_us, uint64_t time_ms);

/* Moves the cluster time forward to `time_ms`, unless it is already later. */
void cluster_clock_reach(struct cluster_clock *clock, uint64_t now_us, uint64_t time_ms);

/* Call it on a server that does not lead. Makes its cluster clock run slower than the monotonic
 * clock from now on. */
void cluster_clock_follow(struct cluster_clock *clock, uint64_t now_us);

/* Records a sample of a server's wall clock, which may be this server's own. */
void cluster_clock_add_sample(struct cluster_clock *clock, uint64_t now_us, uint64_t id,
                              uint64_t wall_ms);

/* Returns how long the cluster time must run slow until it is no longer ahead. */
uint64_t cluster_clock_recovery_ms(const struct cluster_clock *clock);

/* Leader: corrects the time by the voters' clock samples that are not older than fresh_us. */
void cluster_clock_correct(struct cluster_clock *clock, uint64_t now_us, uint64_t fresh_us,
                           const struct raft_membership *membership);

/* ---- of a node ---- */

/*
 * Returns the cluster time. On a leader it never goes back, and is never before the time of an
 * earlier entry. On a follower it lags by the time that messages take, and is only for display.
 */
uint64_t cluster_clock_now_ms(struct kvapp_node *node);

/* Initializes the time from the recovered log and state machine. */
void cluster_clock_start(struct kvapp_node *node);

/* Call it once a turn. */
void cluster_clock_step(struct kvapp_node *node);

/* Whether this server's clock is so far ahead of the log that it must not lead yet. */
bool cluster_clock_forbids_leading(const struct kvapp_node *node);

/* Leader: returns the cluster time at which an idle log needs its next entry; UINT64_MAX: never. */
uint64_t cluster_clock_entry_due_ms(const struct kvapp_node *node);

/* Leader: returns how far the time is ahead of a quorum's clocks, or 0 if that is less than a
 * minute. */
uint64_t cluster_clock_far_ahead_ms(const struct kvapp_node *node);

/* Writes how cluster time differs from the clocks, and the remedy. Returns false if they are close.
 */
bool cluster_clock_explain(const struct kvapp_node *node, char *text, size_t size);

/* Call it before a message to a member is encoded. Prefixes some messages with this server's wall
 * clock. *told_us is when the member was last sent the wall clock. */
void cluster_clock_tell(struct shared *shared, const struct raft_message *message,
                        uint64_t *told_us, struct send_buffer *out);

/* Handles the wall clock that a peer has sent. Returns 0 or KV_ERR_MALFORMED. */
int cluster_clock_received(struct kvapp_node *node, uint64_t from, struct slice payload);

#endif
