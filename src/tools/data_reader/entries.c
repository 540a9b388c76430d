/* Finds the entries to show by reading the log again, and describes them in words. Leaves out
 * entries that a later batch has replaced. */
#include "tools/data_reader/inspection.h"

#include "base/escape.h"
#include "etcd/state/calls.h"
#include "log/log_walk.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/encoding/command_iterator.h"
#include "store/slots/records.h"
#include "wire/peer_frames/membership.h"
#include "wire/peer_frames/quarantine.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { KEY_SHOWN_MAX = 200, VALUE_SHOWN_MAX = 100, COMMANDS_SHOWN_MAX = 20 };

/* ---- choosing entries ---- */

struct selection {
    const struct inspection *inspection;
    uint64_t from;
    uint64_t to;
    uint64_t left;
    entry_fn each;
    void *context;
    struct pieces pieces;
    struct log_walk log;
};

/* Returns the first index that a batch after `sequence` has replaced. */
static uint64_t replaced_from(const struct inspection *inspection, uint64_t sequence)
{
    for (size_t i = 0; i < inspection->replacement_count; i++) {
        if (inspection->replacements[i].sequence > sequence) {
            return inspection->replacements[i].first_index;
        }
    }
    return UINT64_MAX;
}

static void select_from_batch(struct selection *selection, const struct batch *batch,
                              struct slice entries)
{
    uint64_t end = replaced_from(selection->inspection, batch->sequence);
    struct entry entry;
    size_t size;
    while (selection->left > 0 && entries.size > 0 && entry_decode(entries, &entry, &size) == 0) {
        if (entry.index >= selection->from && entry.index <= selection->to && entry.index < end) {
            selection->left = selection->each(selection->context, &entry) ? selection->left - 1 : 0;
        }
        entries = slice_after(entries, size);
    }
}

static const uint8_t *segment_bytes(struct log_walk *log, uint64_t size)
{
    struct selection *selection = CONTAINER_OF(log, struct selection, log);
    return pieces_at(&selection->pieces, log->position, (size_t)size);
}

/* Selects entries from all undamaged batches, also from those behind damage. */
static void select_from_segment(struct selection *selection, const struct log_segment *segment)
{
    struct log_walk *log = &selection->log;
    log_walk_enter(log, &segment->header, segment->end);
    while (selection->left > 0) {
        log->gap.open = false;
        log->resyncs = true;
        enum log_event event = log_walk_next(log);
        if (event == LOG_NO_BYTES || event == LOG_SEGMENT_END) {
            return;
        }
        if (event == LOG_BATCH) {
            select_from_batch(selection, &log->batch, log->entries);
            log_walk_skip_batch(log);
        } else {
            log->position += log->segment.sector_size;
        }
    }
}

void inspection_entries(const struct inspection *inspection, uint64_t from, uint64_t to,
                        uint64_t limit, entry_fn each, void *context)
{
    struct selection selection = {
        .inspection = inspection,
        .from = from,
        .to = to,
        .left = limit,
        .each = each,
        .context = context,
        .pieces = {.file = -1},
    };
    log_walk_init(&selection.log, 1, segment_bytes);
    for (size_t i = 0; i < inspection->segment_count && selection.left > 0; i++) {
        const struct log_segment *segment = &inspection->segments[i];
        if (segment->entries > 0 && segment->last_index >= from &&
            pieces_open(&selection.pieces, inspection, segment_name(segment->number).text) == 0) {
            select_from_segment(&selection, segment);
            pieces_close(&selection.pieces);
        }
    }
    pieces_done(&selection.pieces);
}

/* ---- entries in words ---- */

/* Appends a space and the bytes as the shell would read them: in quotes if necessary. Cuts them
 * after `size_max` bytes. */
static void append_word(struct buf *out, struct slice bytes, size_t size_max)
{
    struct buf escaped = {0};
    bool cut = bytes.size > size_max;
    escape_text(slice_of(bytes.data, cut ? size_max : bytes.size), &escaped);
    bool plain = escaped.size > 0;
    for (size_t i = 0; i < escaped.size; i++) {
        uint8_t byte = escaped.data[i];
        plain = plain && byte != ' ' && byte != '"' && byte != '\'' && byte != '\\';
    }
    buf_print(out, plain ? " " : " \"");
    for (size_t i = 0; i < escaped.size; i++) {
        if (escaped.data[i] == '"') {
            buf_put_u8(out, '\\');
        }
        buf_put_u8(out, escaped.data[i]);
    }
    buf_print(out, plain ? "" : "\"");
    if (cut) {
        buf_print(out, "... (%zu bytes)", bytes.size);
    }
    buf_done(&escaped);
}

const struct write_condition write_conditions[] = {
    {OPTION_ABSENT, " if absent", "if_absent"},
    {OPTION_PRESENT, " if present", "if_present"},
    {OPTION_UNLIMITED, " if it has no TTL", "if_it_stays"},
    {OPTION_LIMITED, " if it has a TTL", "if_it_goes"},
    {OPTION_LATER, " if later than its expiry", "if_later"},
    {OPTION_EARLIER, " if earlier than its expiry", "if_earlier"},
    {0},
};

/* Appends the conditions under which the command changes something. */
static void describe_conditions(const struct command *command, struct buf *out)
{
    if (command->has_expected) {
        const bool is_size =
            command->operation == OPERATION_PART || command->operation == OPERATION_JOIN;
        buf_print(out, is_size ? " with room for %" PRIu64 " bytes" : " if at revision %" PRIu64,
                  command->expected_revision);
    }
    for (const struct write_condition *at = write_conditions; at->option != 0; at++) {
        buf_print(out, "%s", (command->options & at->option) != 0 ? at->clause : "");
    }
    if (command->operation == OPERATION_GUARD) {
        buf_print(out, ", else skip the next %" PRId64, command->number);
    }
}

static void describe_expiry(const struct command *command, struct buf *out)
{
    switch (command->expiry.kind) {
    case EXPIRY_AFTER:
        buf_print(out, " for %" PRId64 " ms", command->expiry.ms);
        break;
    case EXPIRY_AT:
        buf_print(out, " until Unix time %" PRId64 " ms", command->expiry.ms);
        break;
    case EXPIRY_KEEP:
        buf_print(out, " keeping its TTL");
        break;
    default:
        buf_print(out, "%s", command->operation == OPERATION_EXPIRE ? " never" : "");
    }
}

/* Whether an argument is the hash of a password. People show others what this program prints. */
static bool is_password(const struct command_row *row, struct slice argument)
{
    return (row->flags & ROW_CHANGES_USERS) != 0 && argument.size > 0 &&
           strchr("#!><", argument.data[0]) != NULL;
}

static void append_etcd_word(struct buf *out, struct slice bytes)
{
    append_word(out, bytes, VALUE_SHOWN_MAX);
}

static void describe_directory(struct slice bytes, struct buf *out)
{
    struct shard_directory *directory = shard_directory_decode(bytes);
    if (directory == NULL) {
        append_word(out, bytes, VALUE_SHOWN_MAX);
        return;
    }
    buf_print(out, " (slots of each shard:");
    for (unsigned i = 0; i < directory->count; i++) {
        buf_print(out, "%s %u", i == 0 ? "" : ",", shard_directory_count_slots(directory, i));
    }
    buf_print(out, ")");
    free(directory);
}

/* The arguments of KV.SHARD are binary, and a page of users has password hashes. */
static void describe_shard_call(const struct command *call, struct buf *out)
{
    struct reader arguments = reader_of(call->arguments);
    const struct slice word = reader_sized(&arguments);
    append_word(out, word, VALUE_SHOWN_MAX);
    if (slice_is_word(word, "users")) {
        append_word(out, reader_sized(&arguments), VALUE_SHOWN_MAX);
        buf_print(out, " (a page of users and settings)");
        return;
    }
    for (size_t i = 0; i < COMMANDS_SHOWN_MAX && arguments.left > 0; i++) {
        describe_directory(reader_sized(&arguments), out);
    }
}

/* Appends the first COMMANDS_SHOWN_MAX arguments. */
static void describe_call(const struct command *call, struct buf *out)
{
    const struct command_row *row = call_row(call->number);
    if (command_is_internal(call)) {
        etcd_call_describe(call, append_etcd_word, out);
        return;
    }
    if (call->number == SHARD_NUMBER) {
        describe_shard_call(call, out);
        return;
    }
    struct reader arguments = reader_of(call->arguments);
    for (size_t i = 0; i < COMMANDS_SHOWN_MAX && arguments.left > 0; i++) {
        const struct slice argument = reader_sized(&arguments);
        if (is_password(row, argument)) {
            buf_print(out, " %c(redacted)", argument.data[0]);
        } else {
            append_word(out, argument, VALUE_SHOWN_MAX);
        }
    }
    buf_print(out, "%s", arguments.left > 0 ? " ..." : "");
}

void command_describe_arguments(const struct command *command, struct buf *out)
{
    if (command->operation == OPERATION_CALL) {
        describe_call(command, out);
        return;
    }
    bool range = command->operation == OPERATION_DELETE_RANGE;
    if (command_has_key(command)) {
        buf_print(out, "%s", range ? " from" : "");
        append_word(out, command->key, KEY_SHOWN_MAX);
    }
    if (command->operation == OPERATION_ADD || command->operation == OPERATION_SET_RANGE ||
        (command->operation == OPERATION_OPEN_SESSION && command->number != 0)) {
        buf_print(out, " %" PRId64, command->number);
    }
    if (command->operation == OPERATION_PUT || command->value.size > 0) {
        append_word(out, command->value, VALUE_SHOWN_MAX);
    }
    struct slice end = command->end.size > 0 ? command->end : command->target;
    if (end.size > 0) {
        buf_print(out, " to");
        append_word(out, end, KEY_SHOWN_MAX);
    }
    if (command_target_database(command) != command->database) {
        buf_print(out, " in database %u", command_target_database(command));
    }
    if (command->prefix.size > 0) {
        buf_print(out, " prefix");
        append_word(out, command->prefix, KEY_SHOWN_MAX);
    }
    describe_expiry(command, out);
    describe_conditions(command, out);
}

/* Describes a command that is not a batch, or a batch without its commands. */
static void describe_single(const struct command *command, struct buf *out)
{
    const bool is_for_all = command->database == ALL_DATABASES;
    if (command->database != 0 && !is_for_all) {
        buf_print(out, "database %u: ", command->database);
    }
    buf_print(out, "%s%s",
              command->operation == OPERATION_CALL ? call_row(command->number)->name
                                                   : operation_name(command->operation),
              is_for_all ? " all databases" : "");
    if (command->operation == OPERATION_CLEAR) {
        buf_print(out, is_for_all ? " (flushall)" : " (flushdb)");
    }
    command_describe_arguments(command, out);
}

static void describe_command(const struct command *command, struct buf *out)
{
    describe_single(command, out);
    struct command_iterator rest = command_iterator_of_batch(command->commands);
    struct command one;
    for (size_t i = 0; command_next(&rest, &one); i++) {
        buf_print(out, i == 0 ? ": " : "; ");
        if (i == COMMANDS_SHOWN_MAX) {
            buf_print(out, "...");
            break;
        }
        describe_single(&one, out);
    }
    if (command->operation == OPERATION_CLOSE_SESSION) {
        buf_print(out, " %" PRIu64, command->session);
    } else if (command->session != 0) {
        buf_print(out, " (session %" PRIu64 ", sequence %" PRIu64 ")", command->session,
                  command->sequence);
    }
}

/* Appends the member's id and address, its role if it is not just a voter, and its incarnation if
 * that is known. */
static void describe_member(const struct raft_member *member, bool joint, struct buf *out)
{
    const char *role = member->voter ? (joint && !member->voter_old ? "becoming a voter" : "")
                       : member->voter_old
                           ? (member->keep_learner ? "becoming a learner" : "leaving")
                       : member->keep_learner ? "permanent learner"
                                              : "learner";
    char of_child[sizeof "new server of shard 255"];
    if (member->child != 0) {
        (void)snprintf(of_child, sizeof of_child, "new server of shard %u", member->child);
        role = of_child;
    }
    buf_print(out, "%" PRIu64 "=", member->id);
    escape_text(slice_of_string(member->address), out);
    buf_print(out, "%s", member->witness ? " as a witness" : "");
    bool known = member->incarnation != 0;
    if (role[0] == '\0' && !known) {
        return;
    }
    buf_print(out, " (%s%s", role, role[0] != '\0' && known ? ", " : "");
    if (known) {
        buf_print(out, "incarnation %016" PRIx64, member->incarnation);
    }
    buf_print(out, ")");
}

uint32_t membership_level(struct slice encoded)
{
    struct raft_membership membership;
    return membership_decode(encoded, &membership) == 0 ? membership.level : 0;
}

void membership_describe(struct slice encoded, struct buf *out)
{
    struct raft_membership membership;
    if (membership_decode(encoded, &membership) != 0) {
        buf_print(out, "in an encoding that this version does not support (%zu bytes)",
                  encoded.size);
        return;
    }
    buf_print(out, membership.joint ? "in joint consensus: " : "");
    for (size_t i = 0; i < membership.count; i++) {
        buf_print(out, i == 0 ? "" : ", ");
        describe_member(&membership.members[i], membership.joint, out);
    }
}

static void describe_decision(const struct entry *entry, struct buf *out)
{
    struct decision decision;
    if (decision_decode(entry->payload, entry->index, &decision) != 0) {
        buf_print(out, "a quarantine decision that this version does not support");
        return;
    }
    buf_print(out, "quarantine: %s", decision_name(decision.kind));
    for (size_t i = 0; i < decision.range_count; i++) {
        buf_print(out, "%s%" PRIu64, i == 0 ? " " : ",", decision.ranges[i].first);
        if (decision.ranges[i].last > decision.ranges[i].first) {
            buf_print(out, "-%" PRIu64, decision.ranges[i].last);
        }
    }
}

void entry_describe(const struct entry *entry, struct buf *out)
{
    struct command command;
    if (entry->kind == ENTRY_NOOP) {
        buf_print(out, "no-op from a new leader");
    } else if (entry->kind == ENTRY_MEMBERSHIP) {
        buf_print(out, "members ");
        membership_describe(entry->payload, out);
    } else if (entry->kind == ENTRY_DECISION) {
        describe_decision(entry, out);
    } else if (command_decode(entry_command(entry->kind, entry->payload), &command) != 0 ||
               command_check_logged(&command) != 0) {
        buf_print(out, "a command that this version does not support (%zu bytes)",
                  entry->payload.size);
    } else {
        describe_command(&command, out);
    }
}
