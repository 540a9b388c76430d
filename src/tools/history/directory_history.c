/*
 * The history in a data directory: its snapshots, or the empty state before entry 1, and its log. A
 * server may be running there. Nothing is locked or written, and data that the server removes or
 * recycles during the read fails its checksum and is reported as a gap.
 */
#include "tools/history/history_place.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "store/kv/kv.h"
#include "tools/data_reader/inspection.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

/* A running server saves its crash record once a second (io/crash.h). */
enum { MARK_WAIT_MS = 3000, MARK_POLL_MS = 20 };

struct directory_history {
    struct history history;
    const struct inspection *inspection;
    struct inspection *owned; /* the same, or NULL if it is borrowed */
    uint64_t decided_index;   /* Decisions up to this entry count. */
};

static struct directory_history *directory_of(struct history *history)
{
    return CONTAINER_OF(history, struct directory_history, history);
}

/* ---- reading ---- */

static bool load(struct history *history, const struct history_base *base,
                 struct history_state *ret_state)
{
    const struct inspection *inspection = directory_of(history)->inspection;
    if (base->at.index == 0) {
        ret_state->kv = kv_new(&kv_options_default);
        buf_append_slice(&ret_state->membership, buf_slice(&inspection->dir.initial_members));
        return true;
    }
    char *path = memory_format("%s/%s", inspection->path, base->name);
    const bool is_loaded = history_load_file(history, path, ret_state);
    free(path);
    return is_loaded;
}

struct reading {
    const struct directory_history *directory;
    struct history_visitor *visitor;
    uint64_t next;
    bool is_ended; /* by the visitor */
};

/* Each snapshot is a mark. */
static bool visit_marks(const struct reading *reading, uint64_t index)
{
    const struct data_dir *dir = &reading->directory->inspection->dir;
    for (size_t i = 0; i < dir->snapshot_count; i++) {
        const struct data_snapshot *snapshot = &dir->snapshots[i];
        if (snapshot->index == index && snapshot->walk.err == 0) {
            return reading->visitor->on_mark(reading->visitor, index, snapshot->walk.header.digest);
        }
    }
    return true;
}

static bool visit_entry(void *context, const struct entry *entry)
{
    struct reading *reading = context;
    const struct directory_history *directory = reading->directory;
    if (entry->index != reading->next) {
        return false;
    }
    reading->next++;
    const bool is_void = decisions_find_void(&directory->inspection->decisions, entry->index,
                                             directory->decided_index) != NULL;
    reading->is_ended = !reading->visitor->on_entry(reading->visitor, entry, is_void) ||
                        !visit_marks(reading, entry->index);
    return !reading->is_ended;
}

static bool read_entries(struct history *history, const struct history_range *range, uint64_t from,
                         struct history_visitor *visitor)
{
    struct reading reading = {.directory = directory_of(history), .visitor = visitor, .next = from};
    const struct inspection *inspection = reading.directory->inspection;
    if (inspection->has_unknown_decision) {
        return history_fail(
            history, "%s: the log has a quarantine decision that this version does not support",
            history->name);
    }
    inspection_entries(inspection, from, range->last.index, minus(range->last.index + 1, from),
                       visit_entry, &reading);
    return reading.is_ended || reading.next > range->last.index ||
           history_fail(history, "%s: entry %" PRIu64 " %s", history->name, reading.next,
                        inspection->server_running
                            ? "is damaged, or the running server has just compacted it away; try "
                              "another member's directory"
                            : "is damaged or missing; `kvapp verify` shows the details");
}

static void free_directory(struct history *history)
{
    struct directory_history *directory = directory_of(history);
    if (directory->owned != NULL) {
        inspection_done(directory->owned);
        free(directory->owned);
    }
    free(directory);
}

static const struct history_source source = {load, read_entries, free_directory};

/* ---- what is committed ---- */

/* Returns the last entry of the log that the mark proves to be committed, or 0. */
static uint64_t committed_by(const struct inspection *inspection, const struct replay_mark *mark)
{
    const struct log_terms *terms = &inspection->terms;
    /* The mark may be ahead of the log. An entry of the mark's term is then in the log of the same
     * leader, so it is committed too. */
    const uint64_t common = least(mark->commit_index, terms->last);
    if (common == 0 || log_terms_at(terms, common) != mark->commit_term) {
        return 0;
    }
    const bool is_of_witness = mark->applied_index == 0;
    return is_of_witness ? common : least(mark->applied_index, common);
}

static void wait_for_mark(struct inspection *inspection)
{
    const struct timespec pause = {.tv_nsec = MARK_POLL_MS * 1000L * 1000};
    uint64_t committed = committed_by(inspection, &inspection->mark);
    for (int ms = 0; ms < MARK_WAIT_MS && committed < inspection->last_index; ms += MARK_POLL_MS) {
        (void)nanosleep(&pause, NULL);
        const struct replay_mark mark = inspection_read_mark(inspection);
        if (committed_by(inspection, &mark) > committed) {
            inspection->mark = mark;
            committed = committed_by(inspection, &mark);
        }
    }
}

/* Ends the history before an entry that may still be voided. `base_index`: the newest base. */
static uint64_t last_committed(struct directory_history *directory, uint64_t base_index)
{
    const struct inspection *inspection = directory->inspection;
    const uint64_t marked = committed_by(inspection, &inspection->mark);
    directory->decided_index = larger(base_index, marked > 0 ? inspection->mark.commit_index : 0);
    const struct logged_decision *hold =
        decisions_open_hold(&inspection->decisions, base_index, directory->decided_index);
    return larger(base_index, hold == NULL ? marked : least(marked, decision_subject(hold) - 1));
}

/* ---- the ranges ---- */

static bool note_time(void *context, const struct entry *entry)
{
    *(uint64_t *)context = entry->time_ms;
    return false;
}

/* Returns the time of the entry, or of the next one that can be read; 0 if there is none. */
static uint64_t time_of_entry(const struct inspection *inspection, uint64_t index)
{
    uint64_t time_ms = 0;
    inspection_entries(inspection, index, UINT64_MAX, 1, note_time, &time_ms);
    return time_ms;
}

/* Whether the log leads from the snapshot to its own end. */
static bool log_continues(const struct inspection *inspection, const struct data_snapshot *snapshot)
{
    const struct log_terms *terms = &inspection->terms;
    /* The terms before damage are unknown. */
    return inspection->first_index != 0 && snapshot->index + 1 >= inspection->first_index &&
           (snapshot->index < terms->base.index ||
            log_terms_at(terms, snapshot->index) == snapshot->walk.header.term);
}

static void add_ranges(struct directory_history *directory, enum directory_end end)
{
    struct history *history = &directory->history;
    const struct inspection *inspection = directory->inspection;
    const struct data_dir *dir = &inspection->dir;
    struct history_range range = {.cluster_id = dir->identity.cluster_id};
    size_t log_range = SIZE_MAX;
    if (inspection->first_index == 1 && inspection->last_index > 0) {
        range.last = (struct history_point){.time_ms = time_of_entry(inspection, 1)};
        log_range = 0;
        history_add_range(history, &range);
        history_add_base(history, range.last, "");
        history->bases[0].level = membership_level(buf_slice(&dir->initial_members));
    }
    for (size_t i = 0; i < dir->snapshot_count; i++) {
        const struct data_snapshot *snapshot = &dir->snapshots[i];
        if (snapshot->walk.err != 0) {
            continue;
        }
        range.last = (struct history_point){snapshot->index, inspection->snapshot_times_ms[i]};
        const bool continues = log_continues(inspection, snapshot);
        if (!continues || log_range == SIZE_MAX || log_range + 1 != history->range_count) {
            history_add_range(history, &range);
        }
        log_range = continues ? history->range_count - 1 : log_range;
        history->ranges[history->range_count - 1].last = range.last;
        history_add_base(history, range.last, snapshot_name(snapshot->index).text);
        history->bases[history->base_count - 1].level =
            membership_level(buf_slice(&snapshot->walk.membership));
    }
    if (log_range == SIZE_MAX) {
        return;
    }
    struct history_point *last = &history->ranges[log_range].last;
    const uint64_t index = end == DIRECTORY_WHOLE_LOG ? inspection->last_index
                                                      : last_committed(directory, last->index);
    if (index > last->index) {
        *last =
            (struct history_point){index, larger(last->time_ms, time_of_entry(inspection, index))};
    }
    history->omitted_count =
        minus(inspection->last_index, history->ranges[history->range_count - 1].last.index);
}

struct history *directory_history_new(const struct inspection *inspection, enum directory_end end)
{
    struct directory_history *directory = memory_new(1, sizeof *directory);
    directory->history.source = &source;
    directory->history.name = inspection->path;
    directory->inspection = inspection;
    directory->decided_index = UINT64_MAX;
    add_ranges(directory, end);
    return &directory->history;
}

struct history *directory_history_read(struct inspection *opened, enum directory_end end)
{
    struct inspection *inspection = memory_new(1, sizeof *inspection);
    *inspection = *opened;
    inspection_read_with_progress(inspection);
    if (end == DIRECTORY_COMMITTED && inspection->server_running) {
        wait_for_mark(inspection);
    }
    struct history *history = directory_history_new(inspection, end);
    directory_of(history)->owned = inspection;
    return history;
}
