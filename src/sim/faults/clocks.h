/*
 * Clock faults, and the checks of cluster time, which is the time in log entries that expires keys.
 *
 * The simulator knows the true time. Faults make a machine's clocks run fast or slow, and nothing
 * corrects them afterwards. The simulator therefore tracks how far ahead the fastest clock and how
 * far behind the slowest clock may be. Cluster time may be off by that much, which is zero in a run
 * without clock faults:
 *
 *   - Cluster time never goes back from one entry to the next.
 *   - While one leader writes, cluster time advances at least as fast as the slowest clock.
 *   - No entry's time is ahead of the true time by more than the fastest clock may be.
 *   - No committed entry's time is behind by more than the slowest clock may be, plus the
 *     time without a leader. If no wall clock has jumped, only the length of one election counts,
 *     because voters report their clocks to the candidate. If the wall clocks of a minority have
 *     jumped, a leader that hears only from a quorum cannot know how much time has passed.
 *   - At the end, when the leader hears from all members, cluster time is nearly right.
 *   - A key does not expire too early.
 *   - A read does not find a key that must have expired by the leader's time when the read was
 *     sent. But a follower may find a value that was written after that.
 *
 * All of this holds while only a minority of the wall clocks has jumped, in every membership. After
 * a majority has jumped, cluster time may be ahead, or run 10% slow. In half of the runs, only a
 * minority jumps.
 */
#ifndef SIM_FAULTS_CLOCKS_H
#define SIM_FAULTS_CLOCKS_H

#include "base/bytes.h"

struct clocks;
struct model_expired;
struct record;
struct server;
struct simulation;
struct version;

/* The time of an entry, and what the simulator knew when the leader created the entry. */
struct stamp {
    uint64_t time_ms;
    uint64_t true_us;   /* the true time */
    uint64_t ahead_us;  /* how far the fastest clock may be ahead */
    uint64_t behind_us; /* how far the slowest clock may be behind */
    /* The total time in this log between the last entry of one leader and the first entry of the
     * next. A new leader cannot know this time unless a quorum reports it. */
    uint64_t leaderless_us;
    bool is_begin; /* The time is when a script started, which may be long before it is logged. */
};

struct clocks *clocks_new(struct simulation *simulation);

/* Makes both clocks of the server's machine run faster by `ppm`. */
void clocks_set_rate(struct clocks *clocks, const struct server *server, int32_t ppm);
/* Makes the server's wall clock jump. Does nothing if this run limits jumps to a minority of the
 * clocks and this jump would exceed that limit. */
void clocks_jump(struct clocks *clocks, const struct server *server, int64_t ms);
/* Whether the wall clocks of a majority of some membership have jumped. */
bool clocks_majority_jumped(const struct clocks *clocks);
/* Checks the time of a new entry. `previous` is the entry before it, or NULL. */
void clocks_check_entry(struct clocks *clocks, struct record *record, const struct record *previous,
                        uint64_t time_ms, const char *who);
/* Checks the time of a committed entry. */
void clocks_check_commit(struct clocks *clocks, const struct record *record);
/* Returns the current true time and the error bounds of the clocks. `time_ms` is 0. */
struct stamp clocks_now(struct clocks *clocks);
/* Checks that a key which expired with entry `record` had lived long enough since entry
 * `written`. */
void clocks_check_expired(const struct clocks *clocks, const struct record *record,
                          const struct record *written, const struct model_expired *expired);
/* Checks that a key found by a read had not expired when the read was sent. `anywhere` means that
 * any server may have served the read. */
void clocks_check_read(const struct clocks *clocks, const struct stamp *asked, struct slice key,
                       const struct version *version, bool anywhere);
/* Returns the earliest simulated time at which a key can expire, if it was written at or after `us`
 * with a TTL of `ms`. */
uint64_t clocks_earliest_expiry(const struct clocks *clocks, uint64_t us, uint64_t ms);
/* Checks cluster time at the end, when the leader hears from all members that are not damaged. */
void clocks_check_end(struct clocks *clocks, const struct server *leader);

#endif
