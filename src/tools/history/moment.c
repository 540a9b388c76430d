#include "tools/history/moment.h"

#include "base/assert.h"
#include "base/mutation.h"
#include "store/kv/kv.h"

#include <inttypes.h>

static uint64_t etcd_revision_of(const struct moment *moment, struct moment_target target)
{
    return (uint64_t)target.etcd_revision(kv_map(moment->state.kv));
}

/* ---- replaying ---- */

struct replaying {
    struct history_visitor visitor;
    struct moment *moment;
    struct moment_target target;
    bool is_reached;
    bool has_failed;
};

/* Whether the state has the target. Only the next entry can tell that for a time. */
static bool has_target(const struct moment *moment, struct moment_target target)
{
    if (target.kind == MOMENT_REVISION) {
        return kv_applied_index(moment->state.kv) >= target.value;
    }
    return target.kind == MOMENT_ETCD_REVISION && etcd_revision_of(moment, target) >= target.value;
}

static bool apply(struct moment *moment, const struct entry *entry, bool is_void)
{
    struct history_state *state = &moment->state;
    const struct slice command =
        is_void ? slice_of(NULL, 0) : entry_command(entry->kind, entry->payload);
    struct reply unused;
    if (moment->apply == NULL) {
        kv_apply(state->kv, entry->index, entry->time_ms, command, &unused);
    } else if (!moment->apply(moment, entry, command)) {
        return false;
    }
    /* An entry may drop far more nodes than it frees. A server frees them between its turns. */
    (void)kv_lazy_free_step(state->kv, SIZE_MAX);
    state->term = entry->term;
    if (entry->kind == ENTRY_MEMBERSHIP) {
        buf_set(&state->membership, entry->payload);
    }
    if (!kv_is_in_series(state->kv)) {
        moment->whole_index = entry->index;
    }
    return true;
}

/* Stops at the entry after the target, so that a mark at the target is checked too. */
static bool on_entry(struct history_visitor *visitor, const struct entry *entry, bool is_void)
{
    struct replaying *replaying = CONTAINER_OF(visitor, struct replaying, visitor);
    struct moment *moment = replaying->moment;
    const struct moment_target target = replaying->target;
    if (replaying->is_reached || (target.kind == MOMENT_TIME && entry->time_ms > target.value)) {
        replaying->is_reached = true;
        return false;
    }
    const uint64_t next = kv_applied_index(moment->state.kv) + 1;
    replaying->has_failed = entry->index == next
                                ? !apply(moment, entry, is_void)
                                : !history_fail(moment->history, "%s: entry %" PRIu64 " is missing",
                                                moment->history->name, next);
    replaying->is_reached = !replaying->has_failed && has_target(moment, target);
    return !replaying->has_failed;
}

static bool on_mark(struct history_visitor *visitor, uint64_t index, uint64_t digest)
{
    struct replaying *replaying = CONTAINER_OF(visitor, struct replaying, visitor);
    const struct moment *moment = replaying->moment;
    const struct kv *kv = moment->state.kv;
    if (!moment->is_altered && index == kv_applied_index(kv) && digest != kv_digest(kv)) {
        replaying->has_failed = true;
        return history_fail(moment->history,
                            "%s: after entry %" PRIu64 ", the replayed state has the digest "
                            "%016" PRIx64 ", but the cluster had %016" PRIx64,
                            moment->history->name, index, kv_digest(kv), digest);
    }
    return !replaying->is_reached;
}

/* Checks the state after the last entry of the range, which has not reached the target. */
static bool ends_at_target(struct moment *moment, struct moment_target target)
{
    struct history *history = moment->history;
    const struct history_point last = moment->range->last;
    const uint64_t applied = kv_applied_index(moment->state.kv);
    if (applied < last.index) {
        return history_fail(history, "%s: entry %" PRIu64 " is missing", history->name,
                            applied + 1);
    }
    if (target.kind == MOMENT_ETCD_REVISION) {
        return history_fail(history,
                            "%s: etcd revision %" PRIu64 " cannot be restored: the history ends "
                            "at etcd revision %" PRIu64,
                            history->name, target.value, etcd_revision_of(moment, target));
    }
    return target.kind == MOMENT_END ||
           (target.kind == MOMENT_TIME && target.value <= last.time_ms) ||
           history_fail(history, "%s: that moment is after the end of the history", history->name);
}

bool moment_advance(struct moment *moment, struct moment_target target)
{
    if (has_target(moment, target)) {
        return true;
    }
    struct replaying replaying = {
        .visitor = {.on_entry = on_entry, .on_mark = on_mark}, .moment = moment, .target = target};
    struct history *history = moment->history;
    const uint64_t loss_count = history->loss_count;
    /* Damage has shortened the range, whose new end may still be the target. */
    const bool is_read =
        history->source->read(history, moment->range, kv_applied_index(moment->state.kv) + 1,
                              &replaying.visitor) ||
        history->loss_count != loss_count;
    if (replaying.has_failed || replaying.is_reached || !is_read) {
        return !replaying.has_failed && replaying.is_reached;
    }
    if (ends_at_target(moment, target)) {
        return true;
    }
    if (moment->range->ends_at_gap && history->substitute.read != NULL) {
        (void)history_fail(history,
                           "%s: that moment is after a gap, and the cluster cannot supply the "
                           "missing entries",
                           history->name);
        history->substitute.read(history->substitute.context, moment->range->cluster_id,
                                 &moment->state, &replaying.visitor);
    }
    return replaying.is_reached;
}

/* ---- choosing the base ---- */

static bool load_base(struct moment *moment, const struct history_base *base)
{
    struct history *history = moment->history;
    history_state_done(&moment->state);
    moment->range = &history->ranges[base->range];
    moment->base_index = moment->whole_index = base->at.index;
    return history->source->load(history, base, &moment->state);
}

static bool may_use(const struct moment *moment, const struct history_range *range)
{
    return moment->chain == 0 || moment->chain == range->chain;
}

/* Returns the number by which a revision or a time is compared with a point. */
static uint64_t position_of(struct history_point point, enum moment_kind kind)
{
    return kind == MOMENT_TIME ? point.time_ms : point.index;
}

/* Returns the newest base from which the target can be reached, or NULL after history_fail. */
static const struct history_base *find_base(struct moment *moment, struct moment_target target)
{
    struct history *history = moment->history;
    const char *noun = target.kind == MOMENT_TIME ? "time" : "revision";
    const struct history_base *found = NULL;
    const struct history_base *before = NULL; /* the newest one whose range ends too early */
    for (size_t i = 0; i < history->base_count; i++) {
        const struct history_base *base = &history->bases[i];
        const struct history_range *range = &history->ranges[base->range];
        const bool reaches =
            target.kind == MOMENT_END || (position_of(base->at, target.kind) <= target.value &&
                                          target.value <= position_of(range->last, target.kind));
        if (!may_use(moment, range)) {
            continue;
        }
        if (!reaches) {
            before = position_of(base->at, target.kind) <= target.value ? base : before;
            continue;
        }
        if (found != NULL && target.kind != MOMENT_END &&
            history->ranges[found->range].chain != range->chain) {
            (void)history_fail(history,
                               "%s: several chains contain that %s; choose one with --chain",
                               history->name, noun);
            return NULL;
        }
        found = base;
    }
    if (found == NULL && before != NULL && history->ranges[before->range].ends_at_gap &&
        history->substitute.read != NULL) {
        return before;
    }
    if (found == NULL) {
        (void)history_fail(history, "%s: that %s is not in a restorable range%s", history->name,
                           noun, moment->chain != 0 ? " of that chain" : "");
    }
    return found;
}

/* Returns the chain that is searched for an etcd revision: by default, the newest. */
static uint64_t chain_for_etcd(const struct moment *moment)
{
    const struct history *history = moment->history;
    return moment->chain != 0 ? moment->chain : history->ranges[history->range_count - 1].chain;
}

/*
 * Loads a base from before an etcd revision. Only a loaded base tells its revision. Most targets
 * are recent, so the search goes back in steps that double, and then replays from the first base
 * that fits. A base that already has the revision may have later writes to Redis keys and leases,
 * so it only fits if its range has no earlier one, and the log has reached it.
 */
static const struct history_base *load_etcd_base(struct moment *moment, struct moment_target target)
{
    const uint64_t revision = target.value;
    struct history *history = moment->history;
    const uint64_t chain = chain_for_etcd(moment);
    uint64_t oldest = 0;
    size_t step = 1;
    size_t skipped = 0;
    for (size_t i = history->base_count; i-- > 0;) {
        const struct history_base *base = &history->bases[i];
        const bool begins_range = i == 0 || base[-1].range != base->range;
        if (history->ranges[base->range].chain != chain || (++skipped < step && !begins_range)) {
            continue;
        }
        if (!load_base(moment, base)) {
            return NULL;
        }
        oldest = etcd_revision_of(moment, target);
        const bool is_alone = moment->range->last.index == base->at.index && i > 0 &&
                              history->ranges[base[-1].range].chain == chain &&
                              !history->ranges[base[-1].range].ends_at_gap;
        if (oldest < revision || (oldest == revision && begins_range && !is_alone)) {
            return base;
        }
        step *= 2;
        skipped = 0;
    }
    if (oldest == 0) {
        (void)history_fail(history, "%s: there is no such chain", history->name);
    } else {
        (void)history_fail(history,
                           "%s: etcd revision %" PRIu64 " cannot be restored: the history begins "
                           "at etcd revision %" PRIu64,
                           history->name, revision, oldest);
    }
    return NULL;
}

static bool load_once(struct moment *moment, struct moment_target target)
{
    struct history *history = moment->history;
    const bool is_etcd = target.kind == MOMENT_ETCD_REVISION;
    const struct history_base *base =
        is_etcd ? load_etcd_base(moment, target) : find_base(moment, target);
    if (base == NULL || (!is_etcd && !load_base(moment, base)) || !moment_advance(moment, target)) {
        return false;
    }
    if (is_etcd && etcd_revision_of(moment, target) != target.value) {
        return history_fail(history,
                            "%s: etcd revision %" PRIu64
                            " has no state of its own, because entry %" PRIu64
                            " advanced to etcd revision %" PRIu64 "; use --to-revision",
                            history->name, target.value, kv_applied_index(moment->state.kv),
                            etcd_revision_of(moment, target));
    }
    if (!kv_is_in_series(moment->state.kv) || MUTATION(rewind_into_series)) {
        return true;
    }
    /* Entries cannot be taken back, and this is too rare for a lookahead. */
    const struct moment_target before = {.kind = MOMENT_REVISION, .value = moment->whole_index};
    return load_base(moment, base) && moment_advance(moment, before);
}

bool moment_load(struct moment *moment, struct history *history, struct moment_target target)
{
    CHECK(history->base_count > 0);
    moment->history = history;
    bool is_loaded;
    uint64_t loss_count;
    do { /* Each loss takes something from the lists, so this ends. */
        loss_count = history->loss_count;
        is_loaded = load_once(moment, target);
    } while (history->loss_count != loss_count && history->base_count > 0 &&
             (!is_loaded || (target.kind == MOMENT_END &&
                             moment->range != &history->ranges[history->range_count - 1])));
    if (is_loaded && target.kind == MOMENT_END && moment->range->ends_at_gap) {
        return history_fail(history,
                            "%s: the end cannot be restored, because of a gap; to restore "
                            "everything before the gap, use --to-revision %" PRIu64,
                            history->name, moment->range->last.index);
    }
    if (is_loaded && target.kind == MOMENT_TIME && history->on_time_found != NULL) {
        history->on_time_found(history);
    }
    return is_loaded;
}

void moment_done(struct moment *moment)
{
    history_state_done(&moment->state);
}
