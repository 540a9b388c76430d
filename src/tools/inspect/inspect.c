/* kvapp inspect: prints a data directory as text; inspect_json.c prints it as JSON. */
#include "tools/inspect/inspect.h"

#include "tools/common/time_text.h"
#include "tools/history/history_place.h"

#include <inttypes.h>
#include <stdio.h>

enum { ENTRIES_SHOWN = 5 };

/* Which entries to print: at most `limit` of those with an index in from..to. */
struct shown {
    uint64_t from;
    uint64_t to;
    uint64_t limit;
};

/* Returns the size of the unused space behind the last batch of a segment. */
static uint64_t free_space(const struct log_segment *segment)
{
    return segment->readable ? segment->header.size - segment->end : 0;
}

/* ---- identity, lock, votes ---- */

static void print_initial_members(const struct inspection *inspection)
{
    if (inspection->dir.initial_members.size == 0) {
        printf("  founders  none; the server joined an existing cluster\n");
        return;
    }
    struct buf line = {0};
    membership_describe(buf_slice(&inspection->dir.initial_members), &line);
    printf("  founders  %.*s\n", SLICE_ARGS(line));
    buf_done(&line);
}

static void print_identity(const struct inspection *inspection)
{
    const struct identity *identity = data_dir_owner(&inspection->dir);
    if (identity == NULL) {
        printf("  identity  %s\n", inspection->dir.has_identity ? "damaged" : "missing");
    } else {
        printf("  identity  node %" PRIu64 " of cluster %016" PRIx64 ", incarnation %016" PRIx64
               "\n",
               identity->node_id, identity->cluster_id, identity->incarnation);
        print_initial_members(inspection);
    }
    printf("  lock      %s\n",
           inspection->server_running
               ? "held by a running server; writes in progress may look incomplete"
               : "free, no server is running");
}

static void print_vote(const struct vote *vote, bool counts)
{
    char voted_for[24] = "nobody";
    if (vote->voted_for != 0) {
        (void)snprintf(voted_for, sizeof voted_for, "%" PRIu64, vote->voted_for);
    }
    printf("  %10" PRIu64 "  %9s  %8" PRIu64 "  %12" PRIu64 "  %13" PRIu64 "  ok%s\n", vote->term,
           voted_for, vote->sequence, vote->synced_sequence, vote->first_segment,
           counts ? ", in use" : "");
}

static void print_votes(const struct inspection *inspection)
{
    printf("\nVotes\n");
    if (!inspection->dir.has_vote) {
        printf("  missing\n");
        return;
    }
    printf("  %6s  %10s  %9s  %8s  %12s  %13s  %s\n", "OFFSET", "TERM", "VOTED FOR", "RECORD",
           "SYNCED BATCH", "FIRST SEGMENT", "CHECKSUM");
    for (unsigned slot = 0; slot < 2; slot++) {
        printf("  %6" PRIu64, vote_slot_offset(slot, inspection->dir.votes.file_size));
        if (inspection->dir.votes.errs[slot] != 0) {
            printf("  failed, see below\n");
        } else {
            print_vote(&inspection->dir.votes.at[slot], (int)slot == inspection->dir.votes.newest);
        }
    }
}

/* ---- the log ---- */

/* Whether there is a finding in the file. */
static bool has_findings(const struct inspection *inspection, const char *name)
{
    for (size_t i = 0; i < inspection->finding_count && i < FINDINGS_MAX; i++) {
        if (strcmp(inspection->findings[i].file.text, name) == 0) {
            return true;
        }
    }
    return false;
}

static void print_log(const struct inspection *inspection)
{
    printf("\nLog\n");
    if (inspection->segment_count == 0) {
        printf("  no segments\n");
        return;
    }
    printf("  %-20s  %11s  %8s  %8s  %-21s  %11s  %s\n", "FILE", "SIZE", "BATCHES", "ENTRIES",
           "INDEXES", "FREE", "CHECKSUMS");
    for (size_t i = 0; i < inspection->segment_count; i++) {
        const struct log_segment *segment = &inspection->segments[i];
        char indexes[48] = "-";
        const struct file_name name = segment_name(segment->number);
        if (segment->entries > 0) {
            (void)snprintf(indexes, sizeof indexes, "%" PRIu64 "..%" PRIu64, segment->first_index,
                           segment->last_index);
        }
        printf("  %-20s  %11" PRIu64 "  %8" PRIu64 "  %8" PRIu64 "  %-21s  %11" PRIu64 "  %s%s\n",
               name.text, segment->file_size, segment->batches, segment->entries, indexes,
               free_space(segment),
               has_findings(inspection, name.text) ? "failed, see below" : "ok",
               segment->readable && segment->header.recycled ? " (recycled file)" : "");
    }
}

static void print_snapshot_members(const struct inspection *inspection)
{
    struct buf line = {0};
    for (size_t i = 0; i < inspection->dir.snapshot_count; i++) {
        const struct data_snapshot *snapshot = &inspection->dir.snapshots[i];
        if (snapshot->walk.membership.size > 0) {
            buf_clear(&line);
            membership_describe(buf_slice(&snapshot->walk.membership), &line);
            printf("  at %" PRIu64 ": members %.*s\n", snapshot->index, SLICE_ARGS(line));
        }
    }
    buf_done(&line);
}

static void print_snapshots(const struct inspection *inspection)
{
    printf("\nSnapshots\n");
    if (inspection->dir.snapshot_count == 0) {
        printf("  none\n");
        return;
    }
    printf("  %-25s  %11s  %10s  %6s  %8s  %12s  %-16s  %s\n", "FILE", "SIZE", "INDEX", "TERM",
           "CHUNKS", "UNCOMPRESSED", "DIGEST", "CHECKSUMS");
    for (size_t i = 0; i < inspection->dir.snapshot_count; i++) {
        const uint64_t index = inspection->dir.snapshots[i].index;
        const struct snapshot_walk *walk = &inspection->dir.snapshots[i].walk;
        printf("  %-25s  %11" PRIu64 "  %10" PRIu64 "  %6" PRIu64 "  %8" PRIu64 "  %12" PRIu64
               "  %016" PRIx64 "  %s%s\n",
               snapshot_name(index).text, walk->size, index, walk->header.term, walk->sequence,
               walk->raw_size, walk->header.digest, walk->err == 0 ? "ok" : "failed, see below",
               i + 1 == inspection->dir.snapshot_chosen ? ", in use" : "");
    }
    print_snapshot_members(inspection);
}

static bool print_entry(void *context, const struct entry *entry)
{
    struct buf *line = context;
    buf_clear(line);
    entry_describe(entry, line);
    printf("  %10" PRIu64 "  %6" PRIu64 "  %-24s  %.*s\n", entry->index, entry->term,
           time_text_utc(entry->time_ms).text, (int)line->size, (const char *)line->data);
    return true;
}

static void print_entries(const struct inspection *inspection, const struct shown *shown)
{
    uint64_t first = inspection->first_index;
    uint64_t last = inspection->last_index;
    if (first == 0 || last < first) {
        printf("\nEntries\n  none\n");
        return;
    }
    printf("\nEntries %" PRIu64 " to %" PRIu64 ", last term %" PRIu64 " (--entries shows all)\n",
           first, last, inspection->last_term);
    printf("  %10s  %6s  %-24s  %s\n", "INDEX", "TERM", "TIME", "COMMAND");
    struct buf line = {0};
    inspection_entries(inspection, shown->from, shown->to, shown->limit, print_entry, &line);
    buf_done(&line);
}

/* ---- findings ---- */

static const char *const verdict_clauses[] = {
    "the server refuses to start",
    "the server truncates it at startup",
    "the server uses the other copy and rewrites this one",
    "the server sets it aside, and uses the log and any earlier snapshot",
    "the server does not read this data",
    "the server refuses to start; as a last resort, use `kvapp recover`",
};

void finding_print(const struct finding *finding)
{
    /* Other servers can repair log and snapshots, but not votes. */
    const bool repairable =
        strcmp(finding->file.text, "VOTE") != 0 && strcmp(finding->file.text, "IDENTITY") != 0;
    printf("%s: ", finding->file.text);
    if (finding->has_offset) {
        printf("offset %" PRIu64 ": ", finding->offset);
    }
    printf("%s; %s\n", finding->what,
           finding->verdict == VERDICT_REFUSED && repairable
               ? "the server refuses to start unless a leader can repair it"
               : verdict_clauses[finding->verdict]);
}

static void print_findings(const struct inspection *inspection)
{
    if (inspection->finding_count > 0) {
        printf("\nProblems\n");
    }
    for (size_t i = 0; i < inspection->finding_count && i < FINDINGS_MAX; i++) {
        const struct finding *finding = &inspection->findings[i];
        printf("  ");
        finding_print(finding);
    }
    if (inspection->finding_count > FINDINGS_MAX) {
        printf("  ... and %zu more\n", inspection->finding_count - FINDINGS_MAX);
    }
    const char *notes = (const char *)inspection->notes.data;
    for (size_t at = 0; at < inspection->notes.size; at += strlen(notes + at) + 1) {
        printf("%s  %s\n", at == 0 ? "\nNotes\n" : "", notes + at);
    }
}

/* ---- the command ---- */

/* Returns the last few entries, or those that the options choose. */
static struct shown choose(const struct options *options, const struct inspection *inspection)
{
    bool ranged = options_number(options, OPTION_ENTRIES) != 0 ||
                  options_given(options, OPTION_FROM) || options_given(options, OPTION_TO);
    struct shown shown = {
        .from = 1, .to = UINT64_MAX, .limit = ranged ? UINT64_MAX : ENTRIES_SHOWN};
    if (options_given(options, OPTION_LIMIT)) {
        shown.limit = options_number(options, OPTION_LIMIT);
    }
    if (!ranged && inspection->last_index > shown.limit) {
        shown.from = inspection->last_index - shown.limit + 1;
    }
    if (options_given(options, OPTION_FROM)) {
        shown.from = options_number(options, OPTION_FROM);
    }
    if (options_given(options, OPTION_TO)) {
        shown.to = options_number(options, OPTION_TO);
    }
    return shown;
}

int inspect_flush(const char *name, int exit_status)
{
    if (fflush(stdout) != 0 || ferror(stdout)) {
        return tool_error(name, EXIT_USAGE, "cannot write the output");
    }
    return exit_status;
}

int inspection_finish(struct inspection *inspection, const char *name)
{
    int status = inspection->finding_count == 0 ? EXIT_DONE : EXIT_FAILED;
    inspection_done(inspection);
    return inspect_flush(name, status);
}

int inspect_place(const char *place, const struct options *options)
{
    char error[OPTIONS_ERROR_SIZE];
    struct inspection inspection;
    if (inspect_is_search(options) ||
        inspection_open(&inspection, place, error, sizeof error) != 0) {
        return inspect_history(place, options);
    }
    inspection_read(&inspection);
    struct shown shown = choose(options, &inspection);
    if (options_number(options, OPTION_JSON) != 0) {
        inspection_print_json(&inspection, shown.from, shown.to, shown.limit);
    } else {
        printf("Data directory %s\n", inspection.path);
        print_identity(&inspection);
        print_votes(&inspection);
        print_snapshots(&inspection);
        print_log(&inspection);
        struct history *history = directory_history_new(&inspection, DIRECTORY_COMMITTED);
        inspect_print_ranges(history, false);
        history_free(history);
        print_entries(&inspection, &shown);
        print_findings(&inspection);
    }
    return inspection_finish(&inspection, "inspect");
}

int inspect_main(const struct options *options)
{
    char error[OPTIONS_ERROR_SIZE];
    if (options->argument_count != 1) {
        return tool_error(
            "inspect", EXIT_USAGE, "specify one data directory or archive%s",
            options->argument_count > 1 && options_given(options, OPTION_PATTERN)
                ? ", and quote the pattern so that the shell does not expand it: --pattern '*'"
                : ": kvapp inspect PLACE");
    }
    bool both = options_given(options, OPTION_FROM) && options_given(options, OPTION_TO);
    if (both && options_number(options, OPTION_FROM) > options_number(options, OPTION_TO)) {
        return tool_error("inspect", EXIT_USAGE, "--from must not be greater than --to");
    }
    const char *place = (const char *)options->arguments[0].data;
    struct shard_places places;
    int exit_status;
    if (!shard_places_find(&places, place, error, sizeof error) ||
        (places.count != 0 && !shard_places_check_options(options, error, sizeof error))) {
        exit_status = tool_error("inspect", EXIT_USAGE, "%s", error);
    } else {
        exit_status =
            places.count == 0 ? inspect_place(place, options) : inspect_shards(&places, options);
    }
    shard_places_done(&places);
    return exit_status;
}
