/*
 * kvapp inspect for a history: lists the restorable ranges, and searches the writes of a data
 * directory or an archive. With --json:
 *
 *     {"restorable":[{"first_revision":...}, ...], "omitted_entries":...,
 *      "writes":[{"revision":..., "time_ms":..., "command":"flushall", "text":"FLUSHALL"}, ...]}
 *
 * A write may also have a "user", and a "script" or a "function".
 */
#include "tools/inspect/inspect.h"

#include "base/amounts.h"
#include "base/escape.h"
#include "store/commands/internal_call.h"
#include "tools/common/terminal.h"
#include "tools/common/time_text.h"
#include "tools/data_reader/logged_writes.h"
#include "tools/data_reader/write_search.h"
#include "tools/history/history.h"
#include "tools/history/history_place.h"
#include "tools/shell/output.h"

#include <inttypes.h>

/* ---- suggestions ---- */

/*
 * Suggests the undo and rewind commands for the writes that a search has listed. The undo command
 * repeats the search, with revisions in place of times, so it selects no write that was not listed.
 */

struct suspect_writes {
    uint64_t first; /* 0: there are none */
    uint64_t last;
    unsigned targets; /* a bit for each enum write_target */
};

/* The caller zeroes it, and sets `options`. */
struct suggestion {
    const struct options *options; /* of the search */
    bool is_cut;                   /* More writes match than --limit allows. */
    uint64_t chain; /* the last chain with a match, which the fields below describe */
    struct suspect_writes all;
    bool has_deletions;
    bool has_others;
    /* The latest run of deletions with the same command name; of any writes if there is no
     * deletion. */
    struct suspect_writes latest;
    const char *latest_name;
};

static void add_write(struct suspect_writes *writes, const struct logged_write *write)
{
    writes->first = writes->first == 0 ? write->entry->index : writes->first;
    writes->last = write->entry->index;
    writes->targets |= 1U << logged_write_target(write);
}

static void suggestion_add(struct suggestion *suggestion, const struct history_range *range,
                           const struct logged_write *write)
{
    if (suggestion->chain != range->chain) {
        *suggestion = (struct suggestion){.options = suggestion->options, .chain = range->chain};
    }
    const bool deletes = logged_write_deletes(write);
    add_write(&suggestion->all, write);
    if (deletes || !suggestion->has_deletions) {
        const bool is_etcd_delete = deletes && command_is_internal(write->command);
        const char *name = is_etcd_delete ? "etcd.del" : logged_write_name(write);
        if (suggestion->latest_name == NULL || strcmp(name, suggestion->latest_name) != 0) {
            suggestion->latest = (struct suspect_writes){0};
        }
        suggestion->latest_name = name;
        add_write(&suggestion->latest, write);
    }
    suggestion->has_deletions = suggestion->has_deletions || deletes;
    suggestion->has_others = suggestion->has_others || !deletes;
}

static void print_place(const struct suggestion *suggestion, const struct history *history,
                        const char *subcommand)
{
    printf("    kvapp %s", subcommand);
    shell_quote_print_path(stdout, history->name);
    if (options_given(suggestion->options, OPTION_SHARD)) {
        printf(" --shard %" PRIu64, options_number(suggestion->options, OPTION_SHARD));
    }
    if (history->range_count > 1 && suggestion->chain != 0) {
        printf(" --chain %016" PRIx64, suggestion->chain);
    }
}

static bool has_target(struct suspect_writes writes, enum write_target target)
{
    return (writes.targets >> target & 1) != 0;
}

/* Whether the mistake may continue after the last of these writes: --limit has ended the list, or a
 * series of writes reaches the end of a history that may lag. */
static bool may_continue(const struct suggestion *suggestion, struct suspect_writes writes)
{
    const struct options *options = suggestion->options;
    const bool has_end = options_given(options, OPTION_UNTIL) || options_given(options, OPTION_TO);
    return suggestion->is_cut || (!has_end && writes.first < writes.last);
}

static void print_undo(const struct suggestion *suggestion, const struct history *history,
                       struct suspect_writes writes, const char *command)
{
    print_place(suggestion, history, "undo");
    if (command != NULL) {
        shell_quote_print_option(stdout, "command", command);
    }
    write_search_print(suggestion->options, stdout);
    printf(" --from %" PRIu64 " --to %" PRIu64, writes.first, writes.last);
    if (!has_target(writes, WRITES_KEYS)) {
        printf("%s%s", has_target(writes, WRITES_FUNCTIONS) ? " --functions '*'" : "",
               has_target(writes, WRITES_USERS) ? " --users '*'" : "");
    }
    printf("%s\n", may_continue(suggestion, writes) ? " --check-end" : "");
}

/* Functions and users come back only if the operator has searched for their commands. */
static void suggest_undo(const struct suggestion *suggestion, const struct history *history,
                         struct suspect_writes writes, const char *command, bool is_window)
{
    const bool has_code_or_users =
        has_target(writes, WRITES_FUNCTIONS) || has_target(writes, WRITES_USERS);
    if (!has_target(writes, WRITES_KEYS) && !has_code_or_users) {
        printf("\nUndo restores only keys, functions and users, not settings.\n");
        return;
    }
    if (!has_target(writes, WRITES_KEYS) && !options_given(suggestion->options, OPTION_COMMAND)) {
        printf("\nTo undo a change of functions or users, search for it with --command.\n");
        return;
    }
    if (writes.first == writes.last) {
        printf("\nTo preview an undo of revision %" PRIu64 ":\n\n", writes.first);
    } else {
        printf("\nTo preview an undo of all these writes in revisions %" PRIu64 " to %" PRIu64
               ":\n\n",
               writes.first, writes.last);
    }
    print_undo(suggestion, history, writes, command);
    if (writes.first < writes.last && !is_window) {
        printf("\nIf the earlier ones were intended, raise --from. For only the last one:\n\n");
        writes.first = writes.last;
        print_undo(suggestion, history, writes, command);
    }
    if (has_target(writes, WRITES_KEYS) && has_code_or_users) {
        printf("\nThis restores only keys. --functions and --users restore the rest.\n");
    }
}

/*
 * A search with both ends is the mistake, and so is a search for a command, field, path, script or
 * user. Any other search also lists ordinary writes, so the suggestion narrows it to the last
 * deletion or series of flushes.
 */
static void suggestion_print(const struct suggestion *suggestion, const struct history *history)
{
    const struct options *options = suggestion->options;
    const char *command = options_string(options, OPTION_COMMAND);
    const bool is_window =
        (options_given(options, OPTION_SINCE) || options_given(options, OPTION_FROM)) &&
        (options_given(options, OPTION_UNTIL) || options_given(options, OPTION_TO));
    const bool is_mixed = suggestion->has_deletions && suggestion->has_others;
    struct suspect_writes writes = suggestion->all;
    if (suggestion->is_cut) {
        printf("\nWarning: more writes match than --limit allows. The commands below cover only "
               "the\nlisted ones.\n");
    }
    if (writes.first <= 1) {
        return;
    }
    if (!is_window && !write_search_is_specific(options) && (command == NULL || is_mixed)) {
        const bool is_flush = strncmp(suggestion->latest_name, "flush", strlen("flush")) == 0;
        writes = suggestion->latest;
        writes.first = command != NULL || is_flush ? writes.first : writes.last;
        command = suggestion->latest_name;
    }
    suggest_undo(suggestion, history, writes, command, is_window);
    printf("\nTo write a backup of the moment before revision %" PRIu64 ":\n\n", writes.first);
    print_place(suggestion, history, "rewind");
    printf(" --to-revision %" PRIu64 " --output before-%" PRIu64 ".backup\n", writes.first - 1,
           writes.first);
}

/* ---- the search ---- */

enum { SHA_DIGITS_SHOWN = 12 };

struct search {
    struct history_visitor visitor;
    struct logged_writes writes;
    struct write_filter filter;
    struct history_point from; /* Both ends are included. */
    struct history_point to;
    uint64_t chain;
    uint64_t limit;
    bool is_json;
    struct progress progress;

    const struct history_range *range; /* that is being read */
    uint64_t count;
    struct write_span unknown; /* The log does not tell whether these writes match. */
    struct buf line;
    struct suggestion suggestion;
};

/* ---- ranges ---- */

static void print_json(json_t *value)
{
    CHECK(json_dumpf(value, stdout, JSON_COMPACT) == 0 || ferror(stdout));
    json_decref(value);
}

void inspect_print_ranges(const struct history *history, bool is_json)
{
    if (!is_json) {
        struct buf text = {0};
        history_describe_ranges(history, &text);
        buf_print(&text, "%s", history->range_count == 0 ? "  none\n" : "");
        printf("\nRestorable\n%.*s", SLICE_ARGS(buf_slice(&text)));
        buf_done(&text);
        return;
    }
    json_t *ranges = json_array();
    for (size_t i = 0; i < history->range_count; i++) {
        const struct history_range *range = &history->ranges[i];
        if (range->last.index == 0) {
            continue;
        }
        json_t *object = json_object();
        output_set_number(object, "first_revision", larger(range->first.index, 1));
        output_set_number(object, "first_time_ms", range->first.time_ms);
        output_set_number(object, "last_revision", range->last.index);
        output_set_number(object, "last_time_ms", range->last.time_ms);
        output_set(object, "cluster", output_json_hash(range->cluster_id));
        if (range->chain != 0) {
            output_set(object, "chain", output_json_hash(range->chain));
        }
        output_set(object, "checked", json_boolean(!history->is_unchecked));
        output_add(ranges, object);
    }
    printf("\"restorable\":");
    print_json(ranges);
    printf(",\"omitted_entries\":%" PRIu64, history->omitted_count);
}

/* ---- searching ---- */

static void set_origin(json_t *object, struct write_origin origin)
{
    struct buf text = {0};
    if (origin_has_user(origin)) {
        escape_text(origin.user, &text);
        output_set(object, "user", json_stringn((char *)text.data, text.size));
    }
    buf_clear(&text);
    origin_put_script(origin, &text);
    if (text.size > 0) {
        output_set(object, origin.kind == ORIGIN_SCRIPT ? "script" : "function",
                   json_stringn((char *)text.data, text.size));
    }
    buf_done(&text);
}

static void describe_origin(struct write_origin origin, struct buf *out)
{
    if (origin.kind == ORIGIN_SCRIPT || origin.kind == ORIGIN_FUNCTION) {
        buf_print(out, "  (%s ", origin.kind == ORIGIN_SCRIPT ? "script" : "function");
        origin_put_script(origin, out);
        out->size -= origin.kind == ORIGIN_SCRIPT ? 2 * ORIGIN_SHA_SIZE - SHA_DIGITS_SHOWN : 0;
        buf_print(out, ")");
    }
    if (origin_has_user(origin)) {
        buf_print(out, "  (user ");
        escape_text(origin.user, out);
        buf_print(out, ")");
    }
}

static void print_write(struct search *search, const struct logged_write *write,
                        struct write_origin origin)
{
    const struct entry *entry = write->entry;
    buf_clear(&search->line);
    logged_write_describe(write, &search->line);
    progress_end(&search->progress);
    if (search->is_json) {
        json_t *object = json_object();
        output_set_number(object, "revision", entry->index);
        output_set_number(object, "time_ms", entry->time_ms);
        if (search->range->chain != 0) {
            output_set(object, "chain", output_json_hash(search->range->chain));
        }
        output_set(object, "command", json_string(logged_write_name(write)));
        output_set(object, "text", json_stringn((char *)search->line.data, search->line.size));
        set_origin(object, origin);
        printf("%s", search->count > 0 ? "," : "");
        print_json(object);
        return;
    }
    const struct time_text time = time_text_local(entry->time_ms);
    if (search->count == 0) {
        printf("  %10s  %-*s  %s\n", "REVISION", (int)strlen(time.text), "TIME", "COMMAND");
    }
    describe_origin(origin, &search->line);
    const bool is_by_key = search->filter.key.data != NULL || search->filter.pattern != NULL;
    printf("  %10" PRIu64 "  %s  %.*s%s\n", entry->index, time.text,
           SLICE_ARGS(buf_slice(&search->line)),
           is_by_key && search->writes.has_several ? "  (one of several writes in the request)"
                                                   : "");
}

/* A suggestion needs to know whether the list is complete, so it takes one more match. */
static bool is_finished(const struct search *search)
{
    return search->is_json ? search->count >= search->limit : search->suggestion.is_cut;
}

static bool on_write(struct logged_writes *writes, const struct logged_write *write)
{
    struct search *search = CONTAINER_OF(writes, struct search, writes);
    const struct entry *entry = write->entry;
    if (entry->index < search->from.index || entry->time_ms < search->from.time_ms) {
        return true;
    }
    const struct write_origin origin = logged_writes_origin(writes, write);
    const enum write_match match = write_search_match(&search->filter, write, origin);
    const bool is_note = logged_write_is_backup_note(write) || logged_write_is_sweep(write);
    if (match == WRITE_DIFFERS || (is_note && search->filter.command == NULL)) {
        return true;
    }
    if (search->count >= search->limit) {
        search->suggestion.is_cut = true;
    } else if (match == WRITE_UNKNOWN) {
        write_span_add(&search->unknown, entry->index);
    } else {
        if (!is_note) {
            suggestion_add(&search->suggestion, search->range, write);
        }
        print_write(search, write, origin);
        search->count++;
    }
    return !is_finished(search);
}

static bool on_entry(struct history_visitor *visitor, const struct entry *entry, bool is_void)
{
    struct search *search = CONTAINER_OF(visitor, struct search, visitor);
    if (entry->index > search->to.index || entry->time_ms > search->to.time_ms) {
        return false;
    }
    if (entry->index % 256 == 0 && progress_is_due(&search->progress)) {
        (void)fprintf(stderr, "searching: revision %" PRIu64 " of %" PRIu64, entry->index,
                      search->range->last.index);
    }
    if (!is_void) {
        logged_writes_add(&search->writes, entry);
    }
    return !is_finished(search) && !ferror(stdout);
}

/* Returns the entry after the newest base that precedes the search, or 0 to skip the range. */
static uint64_t first_to_read(const struct search *search, const struct history *history)
{
    const struct history_range *range = search->range;
    if ((search->chain != 0 && search->chain != range->chain) ||
        range->last.index < search->from.index || range->last.time_ms < search->from.time_ms ||
        range->first.index >= search->to.index || is_finished(search)) {
        return 0;
    }
    uint64_t index = range->first.index;
    for (size_t i = 0; i < history->base_count; i++) {
        const struct history_base *base = &history->bases[i];
        if (&history->ranges[base->range] == range &&
            (base->at.index < search->from.index || base->at.time_ms < search->from.time_ms)) {
            index = base->at.index;
        }
    }
    return index + 1;
}

/* Returns false if a range could not be read to its end. */
static bool search_ranges(struct search *search, struct history *history)
{
    bool is_complete = true;
    for (size_t i = 0; i < history->range_count; i++) {
        search->range = &history->ranges[i];
        const uint64_t from = first_to_read(search, history);
        search->writes = (struct logged_writes){
            .on_write = on_write, .level = history_level_before(history, search->range, from)};
        const bool is_read =
            from == 0 || history->source->read(history, search->range, from, &search->visitor);
        progress_end(&search->progress);
        logged_writes_done(&search->writes);
        if (!is_read) {
            (void)fflush(stdout);
            (void)tool_error("inspect", EXIT_FAILED, "%s", history->error);
            is_complete = false;
        }
    }
    return is_complete;
}

static void suggest_commands(const struct search *search, const struct history *history)
{
    if (search->unknown.count > 0) {
        return; /* Undo would refuse the search, or miss a part of the mistake. */
    }
    if (search->count == 0) {
        printf("  none; scripts and transactions are logged as the commands that they run\n");
        if (history->ranges[history->range_count - 1].chain != 0) {
            printf("\nA very recent write may not be archived yet. Try again in a few seconds.\n");
        }
        return;
    }
    suggestion_print(&search->suggestion, history);
}

/* ---- the command ---- */

bool inspect_is_search(const struct options *options)
{
    return options_given(options, OPTION_KEY) || options_given(options, OPTION_PATTERN) ||
           options_given(options, OPTION_COMMAND) || options_given(options, OPTION_SINCE) ||
           options_given(options, OPTION_UNTIL) || write_search_is_specific(options);
}

static uint64_t number_or(const struct options *options, enum option_id id, uint64_t fallback)
{
    return options_given(options, id) ? options_number(options, id) : fallback;
}

static bool read_options(struct search *search, const struct options *options)
{
    search->is_json = options_number(options, OPTION_JSON) != 0;
    search->from.index = number_or(options, OPTION_FROM, 0);
    search->to = (struct history_point){number_or(options, OPTION_TO, UINT64_MAX), UINT64_MAX};
    search->limit = number_or(options, OPTION_LIMIT, UINT64_MAX);
    FILE *out = search->is_json ? stderr : stdout;
    if (!history_option_chain(options, "inspect", &search->chain) ||
        (options_given(options, OPTION_SINCE) &&
         !history_option_time(options, OPTION_SINCE, "inspect", out, &search->from.time_ms)) ||
        (options_given(options, OPTION_UNTIL) &&
         !history_option_time(options, OPTION_UNTIL, "inspect", out, &search->to.time_ms))) {
        return false;
    }
    if (search->from.time_ms > search->to.time_ms) {
        (void)tool_error("inspect", EXIT_USAGE, "--since must not be later than --until");
        return false;
    }
    search->suggestion.options = options;
    return write_filter_init(&search->filter, options, "inspect");
}

static bool print_history(struct search *search, struct history *history, bool lists_writes)
{
    if (search->is_json) {
        printf("{");
        inspect_print_ranges(history, true);
        printf(",\"writes\":[");
        const bool is_complete = !lists_writes || search_ranges(search, history);
        printf("]}\n");
        return is_complete;
    }
    printf("History in %s\n", history->name);
    inspect_print_ranges(history, false);
    if (!lists_writes) {
        printf("\nTo list recent writes (--key, --pattern and --command narrow the search):\n\n"
               "    kvapp inspect");
        shell_quote_print_path(stdout, history->name);
        printf(" --since '10m ago'\n");
        return true;
    }
    printf("\nWrites\n");
    const bool is_complete = search_ranges(search, history);
    suggest_commands(search, history);
    return is_complete;
}

int inspect_history(const char *place, const struct options *options)
{
    struct search search = {.visitor = {on_entry, history_skip_mark},
                            .progress = progress_of(false)};
    if (!read_options(&search, options)) {
        return EXIT_USAGE;
    }
    char error[HISTORY_ERROR_SIZE];
    const bool lists_writes = inspect_is_search(options) || options_given(options, OPTION_FROM) ||
                              options_given(options, OPTION_TO) ||
                              options_given(options, OPTION_LIMIT) ||
                              options_number(options, OPTION_ENTRIES) != 0;
    struct history *history = history_open_checked(
        place, lists_writes ? ARCHIVE_CHECK_IF_SMALL : ARCHIVE_CHECK_RANGES, error, sizeof error);
    int exit_status = EXIT_DONE;
    if (history == NULL) {
        exit_status = tool_error("inspect", EXIT_USAGE, "%s", error);
    } else if (!print_history(&search, history, lists_writes)) {
        exit_status = EXIT_FAILED;
    } else if (search.unknown.count > 0) {
        exit_status = write_search_fail_unknown(&search.filter, search.unknown, "inspect");
    } else if (lists_writes && history_has_gap(history, search.from, search.to)) {
        (void)fflush(stdout);
        exit_status = tool_error("inspect", EXIT_FAILED,
                                 "the search omits the writes from a gap to "
                                 "the next backup; a member's data directory may still have them");
    }
    history_free(history);
    write_filter_done(&search.filter);
    buf_done(&search.line);
    return inspect_flush("inspect", exit_status);
}
