#include "tools/inspect/suggestion.h"

#include "store/commands/internal_call.h"
#include "tools/common/terminal.h"
#include "tools/data_reader/write_search.h"

#include <inttypes.h>

static void add_write(struct suspect_writes *writes, const struct logged_write *write)
{
    writes->first = writes->first == 0 ? write->entry->index : writes->first;
    writes->last = write->entry->index;
    writes->targets |= 1U << logged_write_target(write);
}

void suggestion_add(struct suggestion *suggestion, const struct history_range *range,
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
void suggestion_print(const struct suggestion *suggestion, const struct history *history)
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
