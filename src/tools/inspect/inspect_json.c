/*
 * Prints the inspection as one JSON document. Writes the entries one by one, because there may be
 * any number of them. Everything else is small and is written in one go.
 *
 *     {"directory":..., "server_running":..., "identity":{...}, "votes":[...], "snapshots":[...],
 *      "segments":[...], "findings":[...], "notes":[...], "restorable":[...],
 *      "omitted_entries":..., "entries":[...]}
 */
#include "tools/inspect/inspect.h"

#include "base/escape.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/encoding/command_iterator.h"
#include "tools/history/history_place.h"
#include "tools/shell/output.h"
#include "wire/peer_frames/membership.h"

#include <stdio.h>

static json_t *member_json(const struct raft_member *member)
{
    struct buf address = {0};
    escape_text(slice_of_string(member->address), &address);
    json_t *object = json_object();
    output_set_number(object, "id", member->id);
    output_set(object, "address", json_stringn((const char *)address.data, address.size));
    output_set(object, "incarnation", output_json_hash(member->incarnation));
    output_set(object, "voter", json_boolean(member->voter));
    output_set(object, "voter_old", json_boolean(member->voter_old));
    output_set(object, "keep_learner", json_boolean(member->keep_learner));
    buf_done(&address);
    return object;
}

/* Returns null when the membership cannot be decoded. */
static json_t *membership_json(struct slice encoded)
{
    struct raft_membership membership;
    if (membership_decode(encoded, &membership) != 0) {
        return json_null();
    }
    json_t *members = json_array();
    for (size_t i = 0; i < membership.count; i++) {
        output_add(members, member_json(&membership.members[i]));
    }
    json_t *object = json_object();
    output_set(object, "joint", json_boolean(membership.joint));
    output_set(object, "members", members);
    return object;
}

static json_t *identity_json(const struct inspection *inspection)
{
    const struct identity *identity = data_dir_owner(&inspection->dir);
    if (identity == NULL) {
        return json_null();
    }
    json_t *object = json_object();
    output_set(object, "cluster", output_json_hash(identity->cluster_id));
    output_set_number(object, "node", identity->node_id);
    output_set(object, "incarnation", output_json_hash(identity->incarnation));
    if (inspection->dir.initial_members.size > 0) {
        output_set(object, "founders",
                   membership_json(buf_slice(&inspection->dir.initial_members)));
    }
    return object;
}

static json_t *votes_json(const struct inspection *inspection)
{
    json_t *votes = json_array();
    for (unsigned slot = 0; slot < 2 && inspection->dir.has_vote; slot++) {
        const struct vote *vote = &inspection->dir.votes.at[slot];
        bool right = inspection->dir.votes.errs[slot] == 0;
        json_t *object = json_object();
        output_set_number(object, "offset",
                          vote_slot_offset(slot, inspection->dir.votes.file_size));
        output_set(object, "checksum_right", json_boolean(right));
        output_set(object, "counts", json_boolean((int)slot == inspection->dir.votes.newest));
        if (right) {
            output_set_number(object, "term", vote->term);
            output_set_number(object, "voted_for", vote->voted_for);
            output_set_number(object, "record", vote->sequence);
            output_set_number(object, "synced_batch", vote->synced_sequence);
            output_set_number(object, "first_segment", vote->first_segment);
            output_set(object, "lost_until",
                       output_json_number(vote->lost_until != UINT64_MAX, vote->lost_until));
            output_set_number(object, "lost_term", vote->lost_term);
            output_set_number(object, "aside", vote->quarantine);
            output_set(object, "outdated", json_boolean(vote->outdated));
        }
        output_add(votes, object);
    }
    return votes;
}

static json_t *segments_json(const struct inspection *inspection)
{
    json_t *segments = json_array();
    for (size_t i = 0; i < inspection->segment_count; i++) {
        const struct log_segment *segment = &inspection->segments[i];
        json_t *object = json_object();
        output_set(object, "file", json_string(segment_name(segment->number).text));
        output_set_number(object, "number", segment->number);
        output_set_number(object, "size", segment->file_size);
        output_set(object, "header_right", json_boolean(segment->readable));
        output_set_number(object, "batches", segment->batches);
        output_set_number(object, "entries", segment->entries);
        if (segment->entries > 0) {
            output_set_number(object, "first_index", segment->first_index);
            output_set_number(object, "last_index", segment->last_index);
        }
        if (segment->readable) {
            output_set_number(object, "sector_size", segment->header.sector_size);
            output_set_number(object, "free", segment->header.size - segment->end);
            output_set(object, "recycled", json_boolean(segment->header.recycled));
        }
        output_add(segments, object);
    }
    return segments;
}

static json_t *snapshots_json(const struct inspection *inspection)
{
    json_t *snapshots = json_array();
    for (size_t i = 0; i < inspection->dir.snapshot_count; i++) {
        const uint64_t index = inspection->dir.snapshots[i].index;
        const struct snapshot_walk *walk = &inspection->dir.snapshots[i].walk;
        json_t *object = json_object();
        output_set(object, "file", json_string(snapshot_name(index).text));
        output_set_number(object, "index", index);
        output_set_number(object, "size", walk->size);
        output_set(object, "checksums_right", json_boolean(walk->err == 0));
        output_set(object, "counts", json_boolean(i + 1 == inspection->dir.snapshot_chosen));
        if (walk->has_header) {
            output_set_number(object, "term", walk->header.term);
            output_set(object, "digest", output_json_hash(walk->header.digest));
            output_set_number(object, "chunks", walk->sequence);
            output_set_number(object, "uncompressed", walk->raw_size);
            output_set(object, "membership", membership_json(buf_slice(&walk->membership)));
        }
        output_add(snapshots, object);
    }
    return snapshots;
}

static const char *const verdict_names[] = {"refused",   "torn",   "repaired",
                                            "set-aside", "unused", "outdated"};

static json_t *findings_json(const struct inspection *inspection)
{
    json_t *findings = json_array();
    for (size_t i = 0; i < inspection->finding_count && i < FINDINGS_MAX; i++) {
        const struct finding *finding = &inspection->findings[i];
        json_t *object = json_object();
        output_set(object, "file", json_string(finding->file.text));
        if (finding->has_offset) {
            output_set_number(object, "offset", finding->offset);
        }
        output_set(object, "what", json_string(finding->what));
        output_set(object, "verdict", json_string(verdict_names[finding->verdict]));
        output_add(findings, object);
    }
    return findings;
}

static json_t *notes_json(const struct inspection *inspection)
{
    json_t *notes = json_array();
    const char *text = (const char *)inspection->notes.data;
    for (size_t at = 0; at < inspection->notes.size; at += strlen(text + at) + 1) {
        output_add(notes, json_string(text + at));
    }
    return notes;
}

/* ---- entries ---- */

struct entry_list {
    struct output output;
    uint64_t count;
};

/* Adds the expiry of the key and the conditions of the command. */
static void set_terms(json_t *object, const struct command *command)
{
    if (command->has_expected) {
        output_set_number(object, "expected_revision", command->expected_revision);
    }
    for (const struct write_condition *at = write_conditions; at->option != 0; at++) {
        if ((command->options & at->option) != 0) {
            output_set(object, at->json_name, json_true());
        }
    }
    if (command->expiry.kind == EXPIRY_KEEP) {
        output_set(object, "keep_ttl", json_true());
    } else if (command->expiry.kind != EXPIRY_NEVER) {
        output_set(object, command->expiry.kind == EXPIRY_AFTER ? "ttl_ms" : "expires_ms",
                   json_integer(command->expiry.ms));
    }
}

static void set_call(struct output *output, json_t *object, const struct command *call)
{
    json_t *arguments = json_array();
    struct reader reader = reader_of(call->arguments);
    while (reader.left > 0) {
        json_t *element = json_object();
        output_set_bytes(output, element, "argument", reader_sized(&reader));
        output_add(arguments, element);
    }
    output_set(object, "command", json_string(call_row(call->number)->name));
    output_set(object, "arguments", arguments);
}

/* Describes a command that is not a batch. */
static void set_single(struct output *output, json_t *object, const struct command *command)
{
    if (command->operation == OPERATION_CALL) {
        set_call(output, object, command);
        return;
    }
    output_set(object, "command", json_string(operation_name(command->operation)));
    if (command_has_key(command)) {
        output_set_bytes(output, object, "key", command->key);
    }
    if (command->operation == OPERATION_PUT || command->value.size > 0) {
        output_set_bytes(output, object, "value", command->value);
    }
    if (command->operation == OPERATION_ADD || command->number != 0) {
        output_set(object, "number", json_integer(command->number));
    }
    if (command_has_target(command)) {
        output_set_bytes(output, object, "target", command->target);
    }
    if (command->end.size > 0) {
        output_set_bytes(output, object, "end", command->end);
    }
    if (command->prefix.size > 0) {
        output_set_bytes(output, object, "prefix", command->prefix);
    }
    set_terms(object, command);
}

static void set_command(struct output *output, json_t *object, const struct command *command)
{
    set_single(output, object, command);
    if (command->operation == OPERATION_BATCH) {
        json_t *commands = json_array();
        struct command_iterator rest = command_iterator_of_batch(command->commands);
        for (struct command one; command_next(&rest, &one);) {
            json_t *element = json_object();
            set_single(output, element, &one);
            output_add(commands, element);
        }
        output_set(object, "commands", commands);
    }
    if (command->session != 0) {
        output_set_number(object, "session", command->session);
        output_set_number(object, "sequence", command->sequence);
    }
}

static bool print_entry(void *context, const struct entry *entry)
{
    struct entry_list *list = context;
    json_t *object = json_object();
    output_set_number(object, "index", entry->index);
    output_set_number(object, "term", entry->term);
    output_set_number(object, "time_ms", entry->time_ms);
    struct command command;
    if (entry->kind == ENTRY_NOOP) {
        output_set(object, "command", json_string("no-op"));
    } else if (entry->kind == ENTRY_MEMBERSHIP) {
        output_set(object, "command", json_string("membership"));
        output_set(object, "membership", membership_json(entry->payload));
    } else if (entry->kind == ENTRY_DECISION) {
        struct buf text = {0};
        entry_describe(entry, &text);
        output_set(object, "command", json_string("decision"));
        output_set_bytes(&list->output, object, "decision", buf_slice(&text));
        buf_done(&text);
    } else if (command_decode(entry_command(entry->kind, entry->payload), &command) == 0 &&
               command_check_logged(&command) == 0) {
        set_command(&list->output, object, &command);
    } else {
        output_set_bytes(&list->output, object, "payload", entry->payload);
    }
    (void)fputs(list->count == 0 ? "" : ",", stdout);
    CHECK(json_dumpf(object, stdout, JSON_COMPACT) == 0 || ferror(stdout));
    json_decref(object);
    list->count++;
    return true;
}

void inspection_print_json(const struct inspection *inspection, uint64_t from, uint64_t to,
                           uint64_t limit)
{
    json_t *object = json_object();
    json_t *path = json_string(inspection->path);
    output_set(object, "directory", path == NULL ? json_null() : path);
    output_set(object, "server_running", json_boolean(inspection->server_running));
    output_set(object, "identity", identity_json(inspection));
    output_set(object, "votes", votes_json(inspection));
    output_set(object, "snapshots", snapshots_json(inspection));
    output_set(object, "segments", segments_json(inspection));
    output_set_number(object, "batches", inspection->batches);
    output_set_number(object, "first_index", inspection->first_index);
    output_set_number(object, "last_index", inspection->last_index);
    output_set_number(object, "last_term", inspection->last_term);
    output_set(object, "findings", findings_json(inspection));
    output_set_number(object, "finding_count", inspection->finding_count);
    output_set(object, "notes", notes_json(inspection));
    (void)fputs("{", stdout);
    CHECK(json_dumpf(object, stdout, JSON_COMPACT | JSON_EMBED) == 0 || ferror(stdout));
    json_decref(object);
    (void)fputs(",", stdout);
    struct history *history = directory_history_new(inspection, DIRECTORY_COMMITTED);
    inspect_print_ranges(history, true);
    history_free(history);
    (void)fputs(",\"entries\":[", stdout);
    struct entry_list list = {.output = {.out = stdout, .complaints = stderr, .json = true}};
    inspection_entries(inspection, from, to, limit, print_entry, &list);
    output_done(&list.output);
    (void)fputs("]}\n", stdout);
}
