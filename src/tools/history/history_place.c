#include "tools/history/history_place.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/number.h"
#include "config/program/clock.h"
#include "etcd/state/keyspace.h"
#include "tools/common/exit_status.h"
#include "tools/common/storage_blocking.h"
#include "tools/common/time_text.h"
#include "tools/data_reader/inspection.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <unistd.h>

/* Returns what the directory is, or NULL. */
static const char *kind_of_place(const char *path)
{
    if (inspection_is_possible(path)) {
        return "a data directory";
    }
    return archive_history_is_at(path) ? "an archive" : NULL;
}

/* Keeps the sentence in `error` if it is about permissions. */
static void explain_wrong_place(const char *word, char *error, size_t error_size)
{
    if (access(word, R_OK) != 0) {
        if (errno != EACCES) {
            (void)snprintf(error, error_size, "%s: %s; specify an archive or a data directory",
                           word, strerror(errno));
        }
        return;
    }
    char *path = realpath(word, NULL);
    const char *parent = path == NULL ? NULL : dirname(path);
    const char *kind = parent == NULL ? NULL : kind_of_place(parent);
    if (kind != NULL) {
        (void)snprintf(
            error, error_size,
            "%s is not an archive or a data directory; specify its parent, %s, which is %s", word,
            parent, kind);
    } else {
        (void)snprintf(error, error_size,
                       "%s is not an archive or a data directory; specify the destination of "
                       "`kvapp client backup --log-every`, or a server's --data-dir",
                       word);
    }
    free(path);
}

static struct history *open_place(const char *word, enum archive_check check, char *error,
                                  size_t error_size)
{
    struct inspection inspection;
    if (inspection_open(&inspection, word, error, error_size) != 0) {
        if (archive_history_is_at(word)) {
            return joined_history_open(word, check, error, error_size);
        }
        explain_wrong_place(word, error, error_size);
        return NULL;
    }
    struct history *history = directory_history_read(&inspection, DIRECTORY_COMMITTED);
    if (history->range_count == 0) {
        history_free(history);
        return EXPLAINED(NULL, error, error_size,
                         "%s: has neither an intact snapshot nor a log that begins with entry 1; "
                         "`kvapp verify` shows the details",
                         word);
    }
    return history;
}

/* Cluster time never goes back, so it stays ahead for weeks after the clocks were ahead. */
static void warn_if_ahead(const struct history *history)
{
    const uint64_t end_ms = history->ranges[history->range_count - 1].last.time_ms;
    const uint64_t lead_ms = minus(end_ms, clock_wall_ms());
    char text[DURATION_TEXT_SIZE];
    if (lead_ms > HISTORY_CLOCK_ERROR_MS) {
        (void)fflush(stdout);
        (void)fprintf(stderr,
                      "kvapp: warning: the log in %s ends %s in the future, so cluster time is "
                      "ahead of this machine's clock. Times in the log, and those that you "
                      "specify, are cluster time\n",
                      history->name, number_describe_duration(lead_ms, text));
    }
}

struct history *history_open_checked(const char *word, enum archive_check check, char *error,
                                     size_t error_size)
{
    struct history *history = open_place(word, check, error, error_size);
    if (history != NULL) {
        warn_if_ahead(history);
    }
    return history;
}

struct history *history_open(const char *word, char *error, size_t error_size)
{
    return history_open_checked(word, ARCHIVE_CHECK_LAZILY, error, error_size);
}

bool history_load_file(struct history *history, const char *path, struct history_state *ret_state)
{
    struct blocking_storage store = {.path = path};
    if (io_new(IO_BACKEND_PORTABLE, history->error, sizeof history->error, &store.io) != 0) {
        return false;
    }
    struct blocking_snapshot reading;
    blocking_snapshot_init(&reading, store.io, path, 0);
    reading.progress = progress_of(false);
    const bool is_loaded = blocking_storage_load(&store, &reading, &ret_state->kv) == 0;
    if (is_loaded) {
        ret_state->term = reading.walk.header.term;
        buf_append_slice(&ret_state->membership, buf_slice(&reading.walk.membership));
    }
    snapshot_walk_done(&reading.walk);
    io_free(store.io);
    return is_loaded || history_fail(history, "%s", store.sentence);
}

void history_describe_omitted(const struct history *history, struct buf *out)
{
    const uint64_t last = history->ranges[history->range_count - 1].last.index;
    buf_print(out,
              "revisions %" PRIu64 " to %" PRIu64
              " are left out, because this member does not know "
              "them to be committed, or has not applied them. Try another member's directory. If "
              "the cluster is lost, `kvapp recover` keeps the whole log",
              last + 1, last + history->omitted_count);
}

void history_describe_ranges(const struct history *history, struct buf *out)
{
    for (size_t i = 0; i < history->range_count; i++) {
        const struct history_range *range = &history->ranges[i];
        if (range->last.index == 0) {
            buf_print(out, "  none, because no entry is known to be committed\n");
            continue;
        }
        buf_print(out, "  %s to %s, revisions %" PRIu64 " to %" PRIu64,
                  time_text_local(range->first.time_ms).text,
                  time_text_local(range->last.time_ms).text, larger(range->first.index, 1),
                  range->last.index);
        if (range->chain != 0) {
            buf_print(out, ", chain %016" PRIx64, range->chain);
        }
        buf_print(out, "%s\n", range->ends_at_gap ? ", then a gap" : "");
    }
    if (history->omitted_count > 0) {
        buf_print(out, "  (");
        history_describe_omitted(history, out);
        buf_print(out, ")\n");
    }
    if (history->is_unchecked && history->range_count > 0) {
        buf_print(out, "  (if the remaining files are intact; `kvapp verify` reads all of them)\n");
    }
}

int history_report(struct history *history, const char *subcommand)
{
    struct buf ranges = {0};
    (void)fflush(stdout);
    (void)tool_error(subcommand, EXIT_FAILED, "%s", history->error);
    (void)archive_history_check(history, ARCHIVE_CHECK_IF_SMALL);
    history_describe_ranges(history, &ranges);
    buf_print(&ranges, "%s", history->range_count == 0 ? "  none\n" : "");
    (void)fprintf(stderr, "Restorable:\n%.*s", SLICE_ARGS(buf_slice(&ranges)));
    buf_done(&ranges);
    return EXIT_FAILED;
}

bool history_option_time(const struct options *options, enum option_id id, const char *subcommand,
                         FILE *out, uint64_t *ret_ms)
{
    char error[OPTIONS_ERROR_SIZE];
    const char *text = options_string(options, id);
    if (!time_text_parse(text, clock_wall_ms(), ret_ms, error, sizeof error)) {
        (void)tool_error(subcommand, EXIT_USAGE, "--%s '%s': %s", option_table[id].name, text,
                         error);
        return false;
    }
    const struct time_text local = time_text_local(*ret_ms);
    const struct time_text utc = time_text_utc(*ret_ms);
    const bool differs = strcmp(local.text, utc.text) != 0;
    (void)fprintf(out, "--%s '%s' is %s%s%s\n", option_table[id].name, text, local.text,
                  differs ? ", which is " : "", differs ? utc.text : "");
    return true;
}

bool history_option_chain(const struct options *options, const char *subcommand,
                          uint64_t *ret_chain)
{
    const char *text = options_string(options, OPTION_CHAIN);
    char *end = NULL;
    *ret_chain = text == NULL ? 0 : strtoull(text, &end, 16);
    if (text != NULL && (*ret_chain == 0 || *end != '\0' || !isxdigit((unsigned char)text[0]))) {
        (void)tool_error(subcommand, EXIT_USAGE,
                         "--chain takes the hexadecimal id that `kvapp inspect` shows");
        return false;
    }
    return true;
}

bool history_option_target(const struct options *options, const char *subcommand, FILE *out,
                           struct moment_target *ret_target)
{
    const bool has_time = options_given(options, OPTION_TO_TIME);
    const bool has_revision = options_given(options, OPTION_TO_REVISION);
    const bool has_end = options_number(options, OPTION_TO_END) != 0;
    if (has_time + has_revision + has_end + options_given(options, OPTION_TO_ETCD_REVISION) != 1) {
        (void)tool_error(subcommand, EXIT_USAGE,
                         "specify the point in time with one of --to-time, --to-revision and "
                         "--to-etcd-revision%s; `kvapp inspect` shows what can be restored",
                         strcmp(subcommand, "rewind") == 0 ? ", or use --to-end" : "");
        return false;
    }
    if (has_end) {
        *ret_target = (struct moment_target){.kind = MOMENT_END};
        return true;
    }
    if (has_time) {
        ret_target->kind = MOMENT_TIME;
        return history_option_time(options, OPTION_TO_TIME, subcommand, out, &ret_target->value);
    }
    ret_target->kind = has_revision ? MOMENT_REVISION : MOMENT_ETCD_REVISION;
    ret_target->etcd_revision = etcd_revision;
    ret_target->value =
        options_number(options, has_revision ? OPTION_TO_REVISION : OPTION_TO_ETCD_REVISION);
    return true;
}
