#include "tools/history/later_log.h"

#include "base/memory.h"
#include "config/program/clock.h"
#include "tools/backup/place.h"
#include "tools/common/exit_status.h"
#include "tools/common/terminal.h"
#include "tools/common/time_text.h"
#include "tools/data_reader/logged_writes.h"
#include "tools/history/archive_history.h"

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

static bool on_mark(struct history_visitor *visitor, uint64_t, uint64_t)
{
    struct counting *counting = CONTAINER_OF(visitor, struct counting, visitor);
    counting->is_cut_short = clock_now_ns() > counting->until_ns;
    return !counting->is_cut_short;
}

/* ---- examining an archive ---- */

/* What an archive has after a backup. */
struct later_log {
    char *place;                /* NULL: the backup is not a scheduled one */
    uint64_t count;             /* of the writes that continue the backup, */
    bool is_cut_short;          /* or at least so many */
    struct history_range range; /* that has those writes */
    bool has_other_ranges;
    bool continues_after_gap;
    char unusable[HISTORY_ERROR_SIZE]; /* why a log that may have later writes is of no use */
};

static bool has_writes(const struct later_log *later)
{
    return later->count > 0 || later->is_cut_short;
}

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

static const struct history_base *find_base(const struct history *history, const char *name)
{
    for (size_t i = 0; i < history->base_count; i++) {
        if (strcmp(history->bases[i].name, name) == 0) {
            return &history->bases[i];
        }
    }
    return NULL;
}

static void count_writes(struct later_log *later, struct history *history, const char *name)
{
    const struct history_base *base = find_base(history, name);
    struct counting counting = {
        .visitor = {.on_entry = on_entry, .on_mark = on_mark},
        .writes.on_write = on_write,
        .until_ns = clock_now_ns() + COUNT_NS_MAX,
    };
    const bool is_read = history->source->read(history, &history->ranges[base->range],
                                               base->at.index + 1, &counting.visitor);
    logged_writes_done(&counting.writes);
    base = find_base(history, name); /* A gap has changed the ranges. */
    if (base == NULL || (!is_read && history->loss_count == 0)) {
        memcpy(later->unusable, history->error, sizeof later->unusable);
        return;
    }
    later->count = counting.count;
    later->is_cut_short = counting.is_cut_short;
    later->range = history->ranges[base->range];
    later->has_other_ranges = history->range_count > 1;
    later->continues_after_gap =
        later->range.ends_at_gap ||
        archive_history_goes_beyond(history, later->range.cluster_id, later->range.last);
}

/* Examines the log in later->place. Without a cluster id, only the backup's time counts. */
static void examine_place(struct later_log *later, const struct placed_backup *backup,
                          uint64_t cluster_id)
{
    char *error = later->unusable;
    const size_t size = sizeof later->unusable;
    struct history *history =
        archive_history_find_log(later->place, error, size) == ARCHIVE_LOG_FOUND
            ? archive_history_open_any(later->place, ARCHIVE_CHECK_LAZILY, error, size)
            : NULL;
    const struct history_point point = {backup->index, (uint64_t)backup->time * 1000};
    if (history != NULL && find_base(history, backup->name) != NULL) {
        count_writes(later, history, backup->name);
    } else if (history != NULL && archive_history_goes_beyond(history, cluster_id, point)) {
        (void)snprintf(error, size, "%s",
                       history->range_count == 0 ? history->error
                                                 : "the log does not continue this backup");
    }
    history_free(history);
}

/* The caller frees ret_later->place. Returns whether the log may have later writes. */
static bool examine(const char *backup, uint64_t cluster_id, struct later_log *ret_later)
{
    struct placed_backup placed;
    *ret_later = (struct later_log){.place = find_place(backup, &placed)};
    if (ret_later->place != NULL) {
        examine_place(ret_later, &placed, cluster_id);
    }
    return has_writes(ret_later) || ret_later->continues_after_gap ||
           ret_later->unusable[0] != '\0';
}

/* A shard that a split has created has a log before any backup lists it. */
static bool has_log_of_new_shard(const char *place, size_t shard,
                                 const struct placed_backup *backup)
{
    struct later_log later = {.place = backup_set_shard_place(place, shard)};
    char ignored[HISTORY_ERROR_SIZE];
    if (archive_history_find_log(later.place, ignored, sizeof ignored) == ARCHIVE_LOG_FOUND) {
        examine_place(&later, &(struct placed_backup){.time = backup->time}, 0);
    }
    free(later.place);
    return later.unusable[0] != '\0';
}

/* ---- printing ---- */

static void print_command(FILE *out, const char *subcommand, const char *place)
{
    (void)fprintf(out, "\n\n    kvapp %s", subcommand);
    shell_quote_print_path(out, place);
}

static void print_writes(FILE *out, const struct later_log *later)
{
    (void)fprintf(
        out, "the archived log has %s%" PRIu64 " later write%s, up to revision %" PRIu64 " at %s.",
        later->is_cut_short ? "at least " : "", later->count, later->count == 1 ? "" : "s",
        later->range.last.index, time_text_local(later->range.last.time_ms).text);
}

struct output_name {
    char text[48];
};

/* Prints the command that writes a backup of the log's end. `set` is NULL without shards. */
static struct output_name print_rewind(FILE *out, const struct later_log *later, const char *set)
{
    const uint64_t last = later->range.last.index;
    struct output_name name = {"end"};
    print_command(out, "rewind", set != NULL ? set : later->place);
    if (set != NULL) {
        (void)fputs(" --to-end", out);
    } else {
        if (later->has_other_ranges) {
            (void)fprintf(out, " --chain %016" PRIx64, later->range.chain);
        }
        (void)fprintf(out, " --to-revision %" PRIu64, last);
        (void)snprintf(name.text, sizeof name.text, "until-%" PRIu64 ".backup", last);
    }
    (void)fprintf(out, " --output %s", name.text);
    return name;
}

/* Prints what rewind cannot simply append to the backup, if there is anything. */
static void print_problem(FILE *out, const struct later_log *later)
{
    if (later->unusable[0] != '\0') {
        (void)fprintf(out,
                      "\nAn archived log may have later writes, but it could not be used:\n%s\n"
                      "To see what can be restored:",
                      later->unusable);
    } else if (later->continues_after_gap) {
        (void)fprintf(out,
                      "\nThe archive continues after a gap at revision %" PRIu64
                      ". To see what else `kvapp rewind` can restore:",
                      later->range.last.index + 1);
    } else {
        return;
    }
    print_command(out, "inspect", later->place);
    (void)fputc('\n', out);
}

/* Repeats the options that were typed. */
static void print_options(FILE *out, const struct options *options)
{
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (id == OPTION_WITNESS) {
            continue; /* It is among the hosts of --onto. */
        }
        if (options_typed(options, id) && option_table[id].type == OPTION_FLAG) {
            (void)fprintf(out, " --%s", option_table[id].name);
        } else if (options_typed(options, id)) {
            shell_quote_print_option(out, option_table[id].name, options_string(options, id));
        }
        for (size_t i = 1; id == OPTION_ONTO && i < options->argument_count; i++) {
            shell_quote_print(out, (const char *)options->arguments[i].data);
        }
    }
    (void)fputc('\n', out);
}

/* `named` is the file or manifest that restores only the backup. */
static void refuse(const struct later_log *later, const char *set, const char *named,
                   const struct options *options)
{
    (void)tool_error("restore", EXIT_FAILED,
                     "the log in %s goes beyond the newest backup, so nothing was restored",
                     later->place);
    if (has_writes(later)) {
        (void)fputs("\nAfter that backup, ", stderr);
        print_writes(stderr, later);
    }
    if (has_writes(later) || (!later->continues_after_gap && later->unusable[0] == '\0')) {
        (void)fputs("\nTo include the log, run this. For several servers, rewind only once, and "
                    "copy its output:",
                    stderr);
        const struct output_name output = print_rewind(stderr, later, set);
        (void)fprintf(stderr, " && kvapp restore %s", output.text);
        print_options(stderr, options);
    }
    print_problem(stderr, later);
    (void)fputs("\nTo restore only the backup, and lose the later writes:", stderr);
    print_command(stderr, "restore", named);
    print_options(stderr, options);
}

/* ---- restore ---- */

bool later_log_check(const char *backup, uint64_t cluster_id, const struct options *options)
{
    struct later_log later;
    struct placed_backup placed;
    bool is_later = examine(backup, cluster_id, &later);
    const char *set = NULL;
    free(find_place(backup, &placed));
    if (later.place != NULL && has_log_of_new_shard(later.place, 0, &placed)) {
        is_later = true;
        set = later.place;
    }
    if (is_later) {
        refuse(&later, set, backup, options);
    }
    free(later.place);
    return !is_later;
}

bool later_log_check_set(const struct backup_set *set, const struct options *options)
{
    const struct manifest *manifest = &set->manifest;
    const bool is_one = options_given(options, OPTION_SHARD);
    bool is_later = false;
    for (size_t shard = 0; shard < manifest->count && !is_later; shard++) {
        struct later_log later = {0};
        char *backup = backup_set_file_path(set, shard);
        is_later = (!is_one || shard == options_number(options, OPTION_SHARD)) &&
                   examine(backup, manifest->files[shard].cluster_id, &later);
        if (is_later) {
            refuse(&later, set->place, set->path, options);
        }
        free(later.place);
        free(backup);
    }
    if (!is_later &&
        has_log_of_new_shard(set->place, manifest->count, &manifest->files[0].backup)) {
        is_later = true;
        refuse(&(struct later_log){.place = set->place}, set->place, set->path, options);
    }
    return !is_later;
}

void later_log_report(const char *backup, uint64_t cluster_id, const char *set)
{
    struct later_log later;
    if (examine(backup, cluster_id, &later)) {
        printf("\nNote: only the backup was restored.\n");
    }
    if (has_writes(&later)) {
        printf("Not restored: ");
        print_writes(stdout, &later);
        printf("\nTo include the log, write a backup of its end, and restore that into empty "
               "directories instead:");
        (void)print_rewind(stdout, &later, set);
        printf("\n");
    }
    print_problem(stdout, &later);
    free(later.place);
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
        print_command(stdout, "rewind", place);
        printf(" --to-end --output end.backup\n");
    }
    free(place);
}
