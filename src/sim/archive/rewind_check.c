/* Rewinds an archive with the production replay, and compares each state with the reference log. */
#include "sim/archive/archive_client.h"

#include "sim/checks/reference_log.h"
#include "sim/clients/client_kinds.h"
#include "store/kv/kv.h"
#include "tools/history/moment.h"

#include <inttypes.h>

struct range_check {
    struct simulation *simulation;
    struct history *history;
    const struct history_range *range;
    const struct committed *committed; /* by index */
    struct moment moment;
};

/* Returns false after history_fail, unless the state is the cluster's state at `index`. */
static bool has_state_of(struct range_check *check, uint64_t index)
{
    const struct kv *kv = check->moment.state.kv;
    const uint64_t digest = check->committed[index].digest;
    if (kv_applied_index(kv) != index || kv_digest(kv) != digest) {
        return history_fail(check->history,
                            "the state is at entry %" PRIu64 " with the digest %016" PRIx64
                            ", instead of entry %" PRIu64 " with %016" PRIx64,
                            kv_applied_index(kv), kv_digest(kv), index, digest);
    }
    simulation_reached(check->simulation, REACHED_REWOUND);
    return true;
}

/* The same for everything else that a backup of the moment contains. */
static bool is_moment_of(struct range_check *check, uint64_t index)
{
    const struct history_state *state = &check->moment.state;
    const struct slice membership =
        reference_log_membership_at(check->simulation->reference_log, index);
    if (!has_state_of(check, index)) {
        return false;
    }
    return (state->term == check->committed[index].record->term &&
            slice_equal(buf_slice(&state->membership), membership)) ||
           history_fail(check->history, "the term or the membership at entry %" PRIu64 " is wrong",
                        index);
}

static void end_moment(struct range_check *check, bool is_right, struct moment_target target)
{
    if (!is_right) {
        simulation_fail(check->simulation, "rewind",
                        "rewinding chain %" PRIu64 " to %s %" PRIu64 ": %s", check->range->chain,
                        target.kind == MOMENT_TIME ? "time" : "revision", target.value,
                        check->history->error);
    }
    moment_done(&check->moment);
}

/* ---- every index ---- */

static bool apply(struct moment *moment, const struct entry *entry, struct slice command)
{
    struct reply unused;
    kv_apply(moment->state.kv, entry->index, entry->time_ms, command, &unused);
    return has_state_of(CONTAINER_OF(moment, struct range_check, moment), entry->index);
}

static void check_every_index(struct range_check *check)
{
    const struct moment_target first = {.kind = MOMENT_REVISION,
                                        .value = check->range->first.index};
    const struct moment_target last = {.kind = MOMENT_REVISION, .value = check->range->last.index};
    check->moment = (struct moment){.apply = apply, .chain = check->range->chain};
    const bool is_right = moment_load(&check->moment, check->history, first) &&
                          is_moment_of(check, first.value) &&
                          moment_advance(&check->moment, last) && is_moment_of(check, last.value);
    if (is_right) {
        clients_rewound(check->simulation, check->moment.state.kv);
    }
    end_moment(check, is_right, last);
}

static void count_range(const struct range_check *check)
{
    bool has_void = false;
    bool has_upload = false;
    bool has_series = false;
    for (uint64_t i = check->range->first.index + 1; i <= check->range->last.index; i++) {
        has_void = has_void || check->committed[i].is_void;
        has_upload = has_upload || check->committed[i].has_uploads;
        has_series = has_series || check->committed[i].is_in_series;
    }
    uint64_t *reached = check->simulation->result->reached;
    reached[REACHED_REWOUND_RANGE]++;
    reached[REACHED_REWOUND_VOID] += has_void;
    reached[REACHED_REWOUND_UPLOAD] += has_upload;
    reached[REACHED_REWOUND_SERIES] += has_series;
}

/* ---- single moments ---- */

/* `index` is the last entry that is not after the target. */
static void check_target(struct range_check *check, struct moment_target target, uint64_t index)
{
    if (check->committed[index].is_in_series) {
        simulation_reached(check->simulation, REACHED_REWOUND_ROUNDED);
    }
    while (check->committed[index].is_in_series) {
        index--;
    }
    check->moment = (struct moment){.chain = check->range->chain};
    const bool is_right =
        moment_load(&check->moment, check->history, target) && is_moment_of(check, index);
    end_moment(check, is_right, target);
}

static void check_revision(struct range_check *check, uint64_t index)
{
    check_target(check, (struct moment_target){.kind = MOMENT_REVISION, .value = index}, index);
}

static void check_time(struct range_check *check, uint64_t time_ms)
{
    uint64_t index = check->range->last.index;
    while (check->committed[index].time_ms > time_ms) {
        index--;
    }
    check_target(check, (struct moment_target){.kind = MOMENT_TIME, .value = time_ms}, index);
}

/* Loads a random moment. If the range has them, it also loads a voided entry, whose VOID is after
 * the target, and an entry inside a series. */
static void check_moments(struct range_check *check, struct prng *chance)
{
    const uint64_t first = check->range->first.index;
    const uint64_t count = check->range->last.index - first + 1;
    const uint64_t drawn = prng_between(chance, 0, count - 1);
    check_revision(check, first + drawn);
    /* Either exactly the time of an entry, or just before it. */
    const uint64_t time_ms = check->committed[first + prng_between(chance, 0, count - 1)].time_ms;
    check_time(check, time_ms - (time_ms > check->range->first.time_ms && drawn % 2 == 0));
    bool has_void = false;
    bool has_series = false;
    for (uint64_t i = 0; i < count; i++) {
        const uint64_t index = first + (drawn + i) % count;
        const struct committed *committed = &check->committed[index];
        if ((committed->is_void && !has_void) || (committed->is_in_series && !has_series)) {
            check_revision(check, index);
            check_time(check, committed->time_ms);
        }
        has_void = has_void || committed->is_void;
        has_series = has_series || committed->is_in_series;
    }
}

void rewind_check(struct simulation *simulation, struct history *history, struct prng *chance)
{
    for (size_t i = 0; i < history->range_count && !simulation_failed(simulation); i++) {
        struct range_check check = {.simulation = simulation,
                                    .history = history,
                                    .range = &history->ranges[i],
                                    .committed = simulation->reference_log->committed};
        check_every_index(&check);
        count_range(&check);
        check_moments(&check, chance);
    }
}
