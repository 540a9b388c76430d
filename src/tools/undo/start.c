#include "tools/undo/start.h"

#include "base/amounts.h"

struct search {
    struct history_visitor visitor;
    struct logged_writes writes;
    const struct mistake *mistake;
    uint64_t found; /* 0: nothing so far */
};

static bool on_write(struct logged_writes *writes, const struct logged_write *write)
{
    struct search *search = CONTAINER_OF(writes, struct search, writes);
    const struct mistake *mistake = search->mistake;
    /* The replay decides about a write that may match. */
    if (mistake_spans(mistake, write->entry, write->entry->index) &&
        write_search_match(&mistake->filter, write, logged_writes_origin(writes, write)) !=
            WRITE_DIFFERS) {
        search->found = write->entry->index;
    }
    return search->found == 0;
}

static bool on_entry(struct history_visitor *visitor, const struct entry *entry, bool is_void)
{
    struct search *search = CONTAINER_OF(visitor, struct search, visitor);
    if (!is_void) {
        logged_writes_add(&search->writes, entry);
    }
    return search->found == 0 && entry->index < search->mistake->last;
}

/* Returns the entry of the first match, or 0. */
static uint64_t search_range(struct history *history, size_t at, const struct mistake *mistake)
{
    const struct history_range *range = &history->ranges[at];
    struct search search = {
        .visitor = {on_entry, history_skip_mark}, .writes.on_write = on_write, .mistake = mistake};
    uint64_t from = larger(range->first.index + 1, mistake->first);
    for (size_t i = 0; i < history->base_count; i++) {
        const struct history_base *base = &history->bases[i];
        if (base->range == at && base->at.time_ms < mistake->since_ms) {
            from = larger(from, base->at.index + 1);
        }
    }
    search.writes.level = history_level_before(history, range, from);
    if (from <= least(range->last.index, mistake->last)) {
        (void)history->source->read(history, range, from, &search.visitor);
    }
    logged_writes_done(&search.writes);
    return search.found;
}

/* Whether a range of the chain has this revision or time. */
static bool has_moment(const struct history *history, uint64_t chain, struct moment_target target)
{
    const bool is_time = target.kind == MOMENT_TIME;
    for (size_t i = 0; i < history->range_count; i++) {
        const struct history_range *range = &history->ranges[i];
        if ((chain == 0 || chain == range->chain) &&
            (is_time ? range->first.time_ms : range->first.index) <= target.value &&
            target.value <= (is_time ? range->last.time_ms : range->last.index)) {
            return true;
        }
    }
    return false;
}

struct undo_start undo_start_find(struct history *history, const struct undo_request *request)
{
    const struct mistake *mistake = &request->mistake;
    struct undo_start start = {.target = request->target, .chain = request->chain};
    if (!mistake->is_search) {
        start.is_covered = start.target.kind == MOMENT_ETCD_REVISION ||
                           has_moment(history, start.chain, start.target);
        return start;
    }
    /* The newest chain with a match counts, and its oldest match. */
    uint64_t first = 0;
    for (size_t i = history->range_count; i-- > 0;) {
        const uint64_t chain = history->ranges[i].chain;
        const uint64_t found =
            start.chain == 0 || start.chain == chain ? search_range(history, i, mistake) : 0;
        first = found != 0 ? found : first;
        start.chain = found != 0 ? chain : start.chain;
    }
    start.target.kind = first == 0 ? MOMENT_END : MOMENT_REVISION;
    start.target.value = minus(first, 1);
    const struct moment_target before_from = {.kind = MOMENT_REVISION, .value = mistake->first - 1};
    start.is_covered = first != 0 && (mistake->first == 1 || mistake->first == first ||
                                      has_moment(history, start.chain, before_from));
    return start;
}
