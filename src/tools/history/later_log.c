#include "tools/history/later_log.h"

#include "base/memory.h"
#include "program/clock.h"
#include "tools/backup/place.h"
#include "tools/common/shell_quote.h"
#include "tools/common/time_text.h"
#include "tools/history/archive_history.h"
#include "tools/inspection/logged_writes.h"

#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>

/* The cluster is down while restore runs, so a very long log is not counted to its end. */
static const uint64_t COUNT_NS_MAX = 10ULL * 1000 * 1000 * 1000;

/* ---- counting the revisions that have writes ---- */

struct counting {
    struct history_visitor visitor;
    struct logged_writes writes;
    uint64_t until_ns;
    uint64_t count;
    bool is_cut_short;
};

static bool on_write(struct logged_writes *writes, const struct logged_write *write)
{
    const bool is_note = logged_write_is_backup_note(write) || logged_write_is_sweep(write);
    CONTAINER_OF(writes, struct counting, writes)->count += is_note ? 0 : 1;
    return is_note;
}

static bool on_entry(struct history_visitor *visitor, const struct entry *entry, bool is_void)
{
    struct counting *counting = CONTAINER_OF(visitor, struct counting, visitor);
    if (!is_void) {
        logged_writes_add(&counting->writes, entry);
    }
    return true;
}

static bool on_mark(struct history_visitor *visitor, uint64_t index, uint64_t digest)
{
    struct counting *counting = CONTAINER_OF(visitor, struct counting, visitor);
    (void)index;
    (void)digest;
    counting->is_cut_short = clock_now_ns() > counting->until_ns;
    return !counting->is_cut_short;
}

/* ---- the report ---- */

/* Returns the directory or prefix of a scheduled backup, which the caller frees; or NULL. */
static char *find_place(const char *backup, struct placed_backup *ret_placed)
{
    const char *slash = strrchr(backup, '/');
    if (!backup_place_read_name(slash == NULL ? backup : slash + 1, ret_placed)) {
        return NULL;
    }
    char *path = memory_copy_string(backup);
    char *place = memory_copy_string(dirname(path));
    free(path);
    return place;
}

static void print_command(const char *subcommand, const char *place)
{
    printf("\n\n    kvapp %s", subcommand);
    shell_quote_print_path(stdout, place);
}

static void report_unknown(const char *place, const char *cause)
{
    printf("\nWarning: only the backup was restored. An archived log may have later writes, but it "
           "could not be used:\n%s\nTo see what can be restored:",
           cause);
    print_command("inspect", place);
    printf("\n");
}

static const struct history_base *find_base(const struct history *history, const char *name)
{
    for (size_t i = 0; i < history->base_count; i++) {
        if (strcmp(history->bases[i].name, name) == 0) {
            return &history->bases[i];
        }
    }
    return NULL;
}

static void report_range(const struct history *history, const struct history_range *range,
                         const struct counting *counting, const char *set)
{
    const uint64_t last = range->last.index;
    printf("\nNot restored: the archived log has %s%" PRIu64
           " later write%s, up to revision %" PRIu64
           " at %s.\nTo include the log, write a backup of its end, and restore that into empty "
           "directories instead:",
           counting->is_cut_short ? "at least " : "", counting->count,
           counting->count == 1 ? "" : "s", last, time_text_local(range->last.time_ms).text);
    if (set != NULL) {
        print_command("rewind", set);
        printf(" --to-end --output end\n");
        return;
    }
    print_command("rewind", history->name);
    if (history->range_count > 1) {
        printf(" --chain %016" PRIx64, range->chain);
    }
    printf(" --to-revision %" PRIu64 " --output until-%" PRIu64 ".backup\n", last, last);
}

static void report(struct history *history, const char *name, const char *set)
{
    const struct history_base *base = find_base(history, name);
    if (base == NULL) {
        report_unknown(history->name, "the log does not continue this backup");
        return;
    }
    struct counting counting = {
        .visitor = {.on_entry = on_entry, .on_mark = on_mark},
        .writes.on_write = on_write,
        .until_ns = clock_now_ns() + COUNT_NS_MAX,
    };
    const bool is_read = history->source->read(history, &history->ranges[base->range],
                                               base->at.index + 1, &counting.visitor);
    logged_writes_done(&counting.writes);
    if (!is_read && history->loss_count == 0) {
        report_unknown(history->name, history->error);
        return;
    }
    const size_t position = find_base(history, name)->range; /* A gap has changed the ranges. */
    const struct history_range *range = &history->ranges[position];
    if (counting.count > 0 || counting.is_cut_short) {
        report_range(history, range, &counting, set);
    }
    const bool is_newest = position + 1 == history->range_count;
    if (range->ends_at_gap || (!is_newest && range[1].cluster_id == range->cluster_id)) {
        printf("\nThe archive continues after a gap at revision %" PRIu64
               ". To see what else `kvapp rewind` can restore:",
               range->last.index + 1);
        print_command("inspect", history->name);
        printf("\n");
    }
}

void later_log_report(const char *backup, const char *set)
{
    struct placed_backup placed;
    char *place = find_place(backup, &placed);
    char error[HISTORY_ERROR_SIZE];
    const enum archive_log log =
        place == NULL ? ARCHIVE_LOG_NONE : archive_history_find_log(place, error, sizeof error);
    struct history *history =
        log == ARCHIVE_LOG_FOUND
            ? archive_history_open(place, ARCHIVE_CHECK_LAZILY, error, sizeof error)
            : NULL;
    if (history != NULL) {
        report(history, placed.name, set);
    } else if (log != ARCHIVE_LOG_NONE) {
        report_unknown(place, error);
    }
    history_free(history);
    free(place);
}

void later_log_suggest_fallback(const char *backup)
{
    struct placed_backup placed;
    char *place = find_place(backup, &placed);
    char error[HISTORY_ERROR_SIZE];
    if (place != NULL &&
        archive_history_find_log(place, error, sizeof error) == ARCHIVE_LOG_FOUND) {
        printf(
            "\nTo replay the archived log from an older backup, and restore the result instead:");
        print_command("rewind", place);
        printf(" --to-end --output end.backup\n");
    }
    free(place);
}
