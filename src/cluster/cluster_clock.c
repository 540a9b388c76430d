/*
 * A quorum of the voters' clocks gives a lower and an upper bound for the time. With five voters:
 *
 *     times, latest first        5 min ahead │ right │ right │ right │ unknown
 *     a quorum has reached       ────────────────────── ▲ the third one
 *     a quorum has not passed    ── ▲ the third one from the right, with the unknown
 *
 * The cluster time jumps forward to the lower bound, and slows down while it is past the upper
 * bound. Unknown clocks count for neither bound, so without a quorum nothing is corrected. As long
 * as less than a quorum of the clocks is wrong, a correct clock has reached the lower bound, so the
 * time is never ahead of all correct clocks.
 *
 * A follower takes the time of its newest entry even if its own clock is ahead, and runs slightly
 * slow. Otherwise the fastest oscillator would make the cluster time drift, by minutes in an idle
 * month. The time never jumps back or stands still, because that would give keys wrong lifetimes.
 */
#include "cluster/cluster_clock.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/mutation.h"
#include "base/number.h"
#include "cluster/founding.h"
#include "cluster/interface/health.h"
#include "cluster/node.h"
#include "log/snapshot.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    /* A slow clock loses 1/1000 of the time. That is more than the error of a machine's clock, and
     * less than anybody notices in the life of a key. */
    SLOWER_PARTS = 1000,
    /* At that rate, a day would take three years to lose. So the time loses 1/10 while it is more
     * than FAR_AHEAD_US ahead. */
    MUCH_SLOWER_PARTS = 10,
    FAR_AHEAD_US = 60 * 1000 * 1000,
    DAY_MS = 24 * 3600 * 1000,
    FRESH_ELECTIONS = 2, /* How long a clock sample is used, in election timeouts: longer than an
                            election takes, and longer than a leader leads without replies */
};

/* Later than every clock, and small enough that sums of times do not overflow. */
static const uint64_t TIME_MS_MAX = UINT64_C(1) << 50;

static const uint64_t JUMP_US_MAX = UINT64_C(90) * DAY_MS * 1000;
/* The year 2020. An earlier time is from a clock that was never set. */
static const uint64_t PLAUSIBLE_US_MIN = UINT64_C(1577836800) * 1000 * 1000;

static uint64_t to_us(uint64_t time_ms)
{
    return 1000 * (time_ms < TIME_MS_MAX ? time_ms : TIME_MS_MAX);
}

uint64_t cluster_clock_time_us(const struct cluster_clock *clock, uint64_t now_us)
{
    CHECK(now_us >= clock->since_us);
    uint64_t passed_us = now_us - clock->since_us;
    const uint64_t parts = clock->is_far_ahead ? MUCH_SLOWER_PARTS : SLOWER_PARTS;
    uint64_t lost_us = clock->slow ? (passed_us + parts - 1) / parts : 0;
    return clock->time_us + passed_us - lost_us;
}

static void restart_at(struct cluster_clock *clock, uint64_t now_us, uint64_t time_us, bool slow)
{
    clock->time_us = time_us;
    clock->since_us = now_us;
    clock->slow = slow;
}

void cluster_clock_set(struct cluster_clock *clock, uint64_t now_us, uint64_t time_ms)
{
    restart_at(clock, now_us, to_us(time_ms), true);
    clock->is_far_ahead = false;
    clock->has_log_time = true;
}

void cluster_clock_reach(struct cluster_clock *clock, uint64_t now_us, uint64_t time_ms)
{
    if (to_us(time_ms) > cluster_clock_time_us(clock, now_us)) {
        restart_at(clock, now_us, to_us(time_ms), clock->slow);
    }
}

void cluster_clock_follow(struct cluster_clock *clock, uint64_t now_us)
{
    if (!clock->slow || clock->is_far_ahead) {
        restart_at(clock, now_us, cluster_clock_time_us(clock, now_us), true);
        clock->is_far_ahead = false;
    }
}

/* Returns whether the time must wait before it jumps to `wall_us`. The wait begins with the first
 * such call, and ends early if the clock is corrected. */
static bool jump_waits(struct cluster_clock *clock, uint64_t now_us, uint64_t wall_us)
{
    const uint64_t time_us = cluster_clock_time_us(clock, now_us);
    const bool is_large =
        clock->has_log_time && time_us >= PLAUSIBLE_US_MIN && wall_us > time_us + JUMP_US_MAX;
    if (is_large && clock->jump_us == 0) {
        clock->jump_due_us = now_us + clock->jump_wait_us;
    }
    clock->jump_us = is_large ? wall_us - time_us : 0;
    return is_large && now_us < clock->jump_due_us;
}

/* ---- clock samples ---- */

/* NULL: there is none. */
static const struct clock_sample *sample_of(const struct cluster_clock *clock, uint64_t id)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (clock->samples[i].id == id) {
            return &clock->samples[i];
        }
    }
    return NULL;
}

void cluster_clock_add_sample(struct cluster_clock *clock, uint64_t now_us, uint64_t id,
                              uint64_t wall_ms)
{
    struct clock_sample *place = &clock->samples[0];
    for (size_t i = 0; i < MEMBERS_MAX && place->id != id; i++) {
        struct clock_sample *sample = &clock->samples[i];
        /* If the server has no sample yet, replace the oldest one, whose server is no member any
         * more. */
        if (sample->id == id || sample->heard_us < place->heard_us) {
            place = sample;
        }
    }
    *place = (struct clock_sample){.id = id, .wall_us = to_us(wall_ms), .heard_us = now_us};
}

/* The clocks of one set of voters. */
struct voter_clocks {
    size_t voters;
    size_t heard;
    uint64_t times_us[MEMBERS_MAX]; /* what the known clocks show now, latest first */
};

static void count(struct voter_clocks *clocks, const struct clock_sample *sample, uint64_t now_us,
                  uint64_t fresh_us)
{
    clocks->voters++;
    if (sample == NULL || minus(now_us, sample->heard_us) > fresh_us) {
        return;
    }
    uint64_t time_us = minus(sample->wall_us + now_us, sample->heard_us);
    size_t at = clocks->heard++;
    while (at > 0 && clocks->times_us[at - 1] < time_us) {
        clocks->times_us[at] = clocks->times_us[at - 1];
        at--;
    }
    clocks->times_us[at] = time_us;
}

static uint64_t reached_us(const struct voter_clocks *clocks)
{
    size_t majority = clocks->voters / 2 + 1;
    return clocks->heard < majority ? 0 : clocks->times_us[majority - 1];
}

static uint64_t not_passed_us(const struct voter_clocks *clocks)
{
    size_t majority = clocks->voters / 2 + 1;
    return clocks->heard < majority ? UINT64_MAX : clocks->times_us[clocks->heard - majority];
}

void cluster_clock_correct(struct cluster_clock *clock, uint64_t now_us, uint64_t fresh_us,
                           const struct raft_membership *membership)
{
    struct voter_clocks clocks = {0};
    struct voter_clocks clocks_old = {0};
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        const struct clock_sample *sample = sample_of(clock, member->id);
        if (member->voter) {
            count(&clocks, sample, now_us, fresh_us);
        }
        if (member->voter_old) {
            count(&clocks_old, sample, now_us, fresh_us);
        }
    }
    CHECK(clocks.voters > 0);
    uint64_t up_us = reached_us(&clocks);
    uint64_t wait_us = not_passed_us(&clocks);
    if (clocks_old.voters > 0) {
        uint64_t up_old_us = reached_us(&clocks_old);
        uint64_t wait_old_us = not_passed_us(&clocks_old);
        up_us = up_old_us < up_us ? up_old_us : up_us;
        wait_us = wait_old_us > wait_us ? wait_old_us : wait_us;
    }
    CHECK(up_us <= wait_us);
    if (up_us != 0 && jump_waits(clock, now_us, up_us)) {
        up_us = 0;
    }
    const uint64_t time_us = cluster_clock_time_us(clock, now_us);
    clock->ahead_us = minus(time_us, wait_us);
    const bool slow = time_us > wait_us;
    const bool is_far_ahead = clock->ahead_us > FAR_AHEAD_US;
    if (up_us > time_us || slow != clock->slow || is_far_ahead != clock->is_far_ahead) {
        restart_at(clock, now_us, up_us > time_us ? up_us : time_us, slow);
        clock->is_far_ahead = is_far_ahead;
    }
    clock->has_log_time = clock->has_log_time || up_us != 0;
}

uint64_t cluster_clock_recovery_ms(const struct cluster_clock *clock)
{
    const uint64_t far_us = minus(clock->ahead_us, FAR_AHEAD_US);
    return far_us / 1000 * MUCH_SLOWER_PARTS + (clock->ahead_us - far_us) / 1000 * SLOWER_PARTS;
}

/* ---- of a node ---- */

static uint64_t fresh_us(const struct kvapp_node *node)
{
    return FRESH_ELECTIONS * 1000 * (uint64_t)node->config.timing.election_max_ms;
}

/* Reads the monotonic clock after the wall clock. With io_now_us, a stall since the turn began
 * would make the wall clock seem ahead, and the cluster time would jump forward by that much. */
static void sample_own_clock(struct kvapp_node *node)
{
    const uint64_t wall_ms = io_wall_ms(node->io);
    cluster_clock_add_sample(node->clock, io_clock_us(node->io), node->config.id, wall_ms);
}

static bool has_daily_entries(const struct kvapp_node *node)
{
    return level_of(newest_members(node)) >= LEVEL_DAILY_ENTRY || founding_lacks_members(node);
}

static void choose_jump_wait(struct kvapp_node *node)
{
    node->clock->jump_wait_us =
        has_daily_entries(node) ? 1000 * (uint64_t)node->options.clock_jump_wait_ms : 0;
}

/* A server that does not lead knows only its own clock. */
static void follow(struct kvapp_node *node)
{
    const uint64_t now_us = io_now_us(node->io);
    cluster_clock_follow(node->clock, now_us);
    (void)jump_waits(node->clock, now_us, to_us(io_wall_ms(node->io)));
}

/* Reads the role from the Raft core, because a new leader creates its first entry before
 * core->role is set. */
uint64_t cluster_clock_now_ms(struct kvapp_node *node)
{
    struct cluster_clock *clock = node->clock;
    const uint64_t now_us = io_now_us(node->io);
    if (MUTATION(raw_clock)) {
        return io_wall_ms(node->io);
    }
    if (core_role(&node->core) == RAFT_LEADER) {
        cluster_clock_reach(clock, now_us, kv_time_ms(node_kv(node)));
        /* This function runs for many replies of a turn; one correction is enough for all of
         * them. */
        if (clock->asked_us != now_us) {
            clock->asked_us = now_us;
            sample_own_clock(node);
            cluster_clock_correct(clock, now_us, fresh_us(node), newest_members(node));
        }
    }
    return cluster_clock_time_us(clock, now_us) / 1000;
}

void cluster_clock_start(struct kvapp_node *node)
{
    const uint64_t now_us = io_now_us(node->io);
    struct slice newest;
    if (!node->config.is_witness || storage_snapshot_newest(node->core.storage) == 0) {
        cluster_clock_set(node->clock, now_us, kv_time_ms(node_kv(node)));
    }
    if (storage_get(node->core.storage, storage_last_index(node->core.storage), &newest) == 0) {
        cluster_clock_reach(node->clock, now_us, get_u64(newest.data + ENTRY_TIME_OFFSET));
    }
    const struct raft *raft = node->core.raft;
    node->clock->has_log_time = raft_last_index(raft) > raft_base_index(raft);
    choose_jump_wait(node);
    follow(node);
    char text[HEALTH_SENTENCE_SIZE];
    if (cluster_clock_explain(node, text, sizeof text)) {
        TRACE(&node->trace, TRACE_WARN, "%s", text);
    }
}

void cluster_clock_step(struct kvapp_node *node)
{
    choose_jump_wait(node);
    if (core_role(&node->core) == RAFT_LEADER) {
        (void)cluster_clock_now_ms(node); /* Corrects the time even when nothing is written. */
    } else {
        follow(node);
    }
}

/* Returns how much longer a jump waits; 0: none does. */
static uint64_t jump_wait_left_us(const struct kvapp_node *node)
{
    return node->clock->jump_us == 0 ? 0 : minus(node->clock->jump_due_us, io_now_us(node->io));
}

bool cluster_clock_forbids_leading(const struct kvapp_node *node)
{
    return jump_wait_left_us(node) > 0;
}

uint64_t cluster_clock_entry_due_ms(const struct kvapp_node *node)
{
    const struct kv *kv = node_kv(node);
    const bool is_idle = kv_applied_index(kv) == raft_last_index(node->core.raft);
    return is_idle && has_daily_entries(node) ? kv_time_ms(kv) + DAY_MS : UINT64_MAX;
}

uint64_t cluster_clock_far_ahead_ms(const struct kvapp_node *node)
{
    return node->clock->is_far_ahead ? node->clock->ahead_us / 1000 : 0;
}

bool cluster_clock_explain(const struct kvapp_node *node, char *text, size_t size)
{
    char gap[DURATION_TEXT_SIZE];
    char left[DURATION_TEXT_SIZE];
    const bool leads = core_role(&node->core) == RAFT_LEADER;
    if (jump_wait_left_us(node) > 0) {
        (void)snprintf(text, size,
                       "%s %s ahead of the log of node %" PRIu64 ", which %s for another %s. Check "
                       "the date now, because cluster time never goes back. If the date is right, "
                       "wait, or restart with --clock-jump-wait 0",
                       leads ? "most servers' clocks are" : "this machine's clock is",
                       number_describe_duration(node->clock->jump_us / 1000, gap), node->config.id,
                       leads ? "ignores them" : "does not become the leader",
                       number_describe_duration(jump_wait_left_us(node) / 1000, left));
        return true;
    }
    if (cluster_clock_far_ahead_ms(node) > 0) {
        (void)snprintf(
            text, size,
            "cluster time is %s ahead of most servers' clocks, so TTLs last 11%% longer, "
            "and writes with an absolute expiry time may be refused. Check NTP. If the "
            "clocks are right, cluster time needs %s to match them",
            number_describe_duration(cluster_clock_far_ahead_ms(node), gap),
            number_describe_duration(cluster_clock_recovery_ms(node->clock), left));
        return true;
    }
    return false;
}

void cluster_clock_tell(struct shared *shared, const struct raft_message *message,
                        uint64_t *told_us, struct send_buffer *out)
{
    const uint64_t now_us = io_now_us(shared->io);
    const uint64_t pause_us = 1000 * (uint64_t)shared->config->timing.heartbeat_ms;
    bool elects = message->type == RAFT_VOTE_RESPONSE && message->vote_response.granted &&
                  !message->vote_response.pre;
    bool is_due = message->type == RAFT_APPEND_RESPONSE && now_us >= *told_us + pause_us;
    if (elects || is_due) {
        *told_us = now_us;
        peer_clock_encode(io_wall_ms(shared->io), send_buffer_begin(out));
        send_buffer_end(out);
    }
}

int cluster_clock_received(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    uint64_t wall_ms = 0;
    int err = peer_clock_decode(payload, &wall_ms);
    if (err == 0) {
        cluster_clock_add_sample(node->clock, io_now_us(node->io), from, wall_ms);
    }
    return err;
}
