#include "tools/undo/selection.h"

#include "store/commands/internal_call.h"
#include "store/kv/kv.h"
#include "tools/data_reader/inspection.h"
#include "tools/undo/etcd_operations.h"
#include "types/effects/effects.h"

#include <inttypes.h>

/* Whether the write may be from an earlier run of undo, which uses a session and conditions. */
static bool may_be_undo(const struct logged_write *write)
{
    struct command request;
    if (etcd_command_is_marked(write->command)) {
        return true;
    }
    if (command_decode(entry_command(write->entry->kind, write->entry->payload), &request) != 0 ||
        request.session == 0) {
        return false;
    }
    const struct command first = command_first(&request);
    return first.has_expected || operation_is_guard(first.operation) ||
           (first.options & OPTION_ABSENT) != 0 || strcmp(logged_write_name(write), "kv.load") == 0;
}

/* Whether undo would restore what the write changes. */
static bool is_in_databases(const struct mistake *mistake, const struct logged_write *write)
{
    const struct command *command = write->command;
    const unsigned database = command_is_internal(command) ? ETCD_KEYS_DATABASE : command->database;
    switch (logged_write_target(write)) {
    case WRITES_KEYS:
        return (mistake->databases &
                (database == ALL_DATABASES ? REDIS_DATABASES : 1U << database)) != 0;
    case WRITES_FUNCTIONS:
        return mistake->functions != NULL;
    case WRITES_USERS:
        return mistake->users != NULL;
    default:
        return false;
    }
}

/* If a search has only keys and bounds, all later writes to these keys match it. */
static bool counts_later(const struct selection *selection)
{
    const struct write_filter *filter = &selection->mistake->filter;
    return selection->checks_end || filter->command != NULL || filter->field.data != NULL ||
           filter->path != NULL || filter->script != NULL || filter->user != NULL;
}

/* Below LEVEL_WORK, the effects of a script look like any other transaction. */
static bool may_be_effects(const struct entry *entry)
{
    struct command command;
    if (command_decode(entry_command(entry->kind, entry->payload), &command) != 0 ||
        (command.operation != OPERATION_BATCH && command.operation != OPERATION_JOIN)) {
        return false;
    }
    return command.budget.work_max != 0
               ? command.budget.replies == REPLIES_DISCARDED
               : command.session == 0 && (command.options & OPTION_PARTLY) == 0;
}

/* Below LEVEL_SCRIPT_READS, effects have no record of reads, so any of them may follow one. */
static struct origin_reads reads_of(const struct entry *entry)
{
    struct origin_reads reads;
    return origin_find_reads(entry_origin(entry->kind, entry->payload), &reads)
               ? reads
               : (struct origin_reads){.unknown_from = may_be_effects(entry) ? 0 : UINT32_MAX};
}

void selection_begin_entry(struct selection *selection, const struct history_state *state,
                           const struct entry *entry)
{
    selection->kv = state->kv;
    if (entry->kind == ENTRY_MEMBERSHIP) {
        selection->level = membership_level(entry->payload);
    } else if (entry->index != selection->next_index) {
        selection->level = membership_level(buf_slice(&state->membership));
    }
    selection->next_index = entry->index + 1;
    selection->reads = reads_of(entry);
}

bool selection_write_follows_read(const struct selection *selection)
{
    return origin_reads_have(&selection->reads,
                             effects_observed_position(kv_store(selection->kv)->effects));
}

bool selection_takes(struct selection *selection, const struct logged_write *write,
                     uint64_t first_index)
{
    const struct mistake *mistake = selection->mistake;
    const struct entry *entry = write->entry;
    const bool is_within = mistake_spans(mistake, entry, first_index);
    const bool is_later =
        !is_within && entry->index >= mistake->first && entry->time_ms >= mistake->since_ms;
    if (!is_within && !(is_later && counts_later(selection))) {
        return false;
    }
    const uint64_t position = effects_observed_position(kv_store(selection->kv)->effects);
    const enum write_match match = write_search_match(
        &mistake->filter, write, logged_write_origin(write, position, selection->level));
    if (match != WRITE_DIFFERS && !selection->is_reported && is_in_databases(mistake, write)) {
        if (is_within && match == WRITE_UNKNOWN) {
            write_span_add(&selection->unknown, entry->index);
        } else if (is_later && match == WRITE_MATCHES && !may_be_undo(write)) {
            write_span_add(&selection->later, entry->index);
        }
    }
    return is_within && match == WRITE_MATCHES;
}

void selection_report(struct selection *selection)
{
    const struct write_span later = selection->later;
    selection->is_reported = true;
    if (later.count == 0) {
        return;
    }
    if (later.count == 1) {
        printf("Warning: 1 more write matches the search, at revision %" PRIu64
               ", and is not undone.\n",
               later.last);
    } else {
        printf("Warning: %" PRIu64 " more writes match the search, in revisions %" PRIu64
               " to %" PRIu64 ", and are not undone.\n",
               later.count, later.first, later.last);
    }
    printf("If the mistake goes that far, use --to %" PRIu64 "%s.%s\n", later.last,
           selection->mistake->until_ms != UINT64_MAX ? " in place of --until" : "",
           selection->checks_end ? " Otherwise leave out --check-end." : "");
}
