#include "sim/checks/reference_log.h"

#include "base/assert.h"
#include "base/memory.h"
#include "sim/checks/server_checks.h"
#include "sim/clients/client_kinds.h"
#include "sim/clients/workload.h"
#include "sim/cluster.h"
#include "sim/faults/faults.h"
#include "sim/model/model_parts.h"
#include "store/kv/kv.h"
#include "store/records/backups.h"
#include "wire/peer_frames/membership.h"
#include "wire/peer_frames/quarantine.h"

#include <inttypes.h>
#include <stdlib.h>

struct reference_log *reference_log_new(struct simulation *simulation)
{
    struct reference_log *log = arena_new(&simulation->arena, 1, sizeof *log);
    log->simulation = simulation;
    log->committed_capacity = 1024;
    log->committed = memory_new(log->committed_capacity, sizeof *log->committed);
    log->reference = kv_new(&kv_options_default);
    log->committed[0].digest = kv_digest(log->reference);
    log->model = model_new(clients_model_call, simulation);
    log->initial.membership = cluster_initial(simulation->cluster);
    log->membership = &log->initial;
    return log;
}

void reference_log_free(struct reference_log *log)
{
    free(log->seen);
    free(log->committed);
    free(log->leaders);
    kv_free(log->reference);
    model_free(log->model);
}

bool reference_log_has_committed(const struct reference_log *log, const struct record *record)
{
    return record->index == 0 || (record->index <= log->committed_count &&
                                  log->committed[record->index].record == record);
}

const struct record *reference_log_find(const struct reference_log *log, uint64_t index,
                                        uint64_t term)
{
    const struct record *record = index < log->seen_count ? log->seen[index] : NULL;
    while (record != NULL && record->term != term) {
        record = record->other;
    }
    return record;
}

bool record_command(const struct record *record, struct command *ret_command)
{
    const struct slice command = entry_command(record->entry.kind, record->entry.payload);
    return command_decode(command, ret_command) == 0;
}

static struct record *add_record(struct reference_log *log, const struct entry *entry,
                                 struct slice encoded)
{
    struct record *record = arena_new(&log->simulation->arena, 1, sizeof *record + encoded.size);
    memcpy(record + 1, encoded.data, encoded.size);
    record->index = entry->index;
    record->term = entry->term;
    record->encoded = slice_of(record + 1, encoded.size);
    CHECK(entry_decode(record->encoded, &record->entry, &(size_t){0}) == 0);
    if (entry->kind == ENTRY_MEMBERSHIP) {
        record->membership = arena_new(&log->simulation->arena, 1, sizeof *record->membership);
        CHECK(membership_decode(entry->payload, record->membership) == 0);
    }
    while (entry->index >= log->seen_count) {
        log->seen =
            memory_make_room(log->seen, log->seen_count, &log->seen_capacity, sizeof *log->seen);
        log->seen[log->seen_count++] = NULL;
    }
    record->other = log->seen[entry->index];
    log->seen[entry->index] = record;
    return record;
}

const struct record *reference_log_add(struct reference_log *log, struct slice encoded,
                                       uint64_t index, uint64_t previous_term, const char *who)
{
    struct simulation *simulation = log->simulation;
    struct entry entry;
    size_t size = 0;
    if (entry_decode(encoded, &entry, &size) != 0 || entry.index != index) {
        simulation_fail(simulation, "log-matching", "%s has no valid entry at %" PRIu64, who,
                        index);
        return NULL;
    }
    const struct record *known = reference_log_find(log, index, entry.term);
    if (known == NULL) {
        struct record *record = add_record(log, &entry, encoded);
        record->previous_term = previous_term;
        clocks_check_entry(simulation->clocks, record,
                           reference_log_find(log, index - 1, previous_term), entry.time_ms, who);
        return record;
    }
    if (!slice_equal(known->encoded, encoded)) {
        simulation_fail(simulation, "log-matching",
                        "%s has an entry %" PRIu64 ":%" PRIu64
                        " that differs from another server's",
                        who, index, entry.term);
        return NULL;
    }
    if (known->previous_term != previous_term) {
        simulation_fail(simulation, "log-matching",
                        "%s has entry %" PRIu64 ":%" PRIu64 " after an entry of term %" PRIu64
                        ", but another server has it after one of term %" PRIu64,
                        who, index, entry.term, previous_term, known->previous_term);
        return NULL;
    }
    return known;
}

/* Checks the keys that have expired with this entry. */
static void check_expired(const struct reference_log *log, const struct record *record)
{
    const struct model_expired *expired = NULL;
    size_t count = model_expired(log->model, &expired);
    for (size_t i = 0; i < count; i++) {
        const struct record *written = log->committed[expired[i].before.index].record;
        clocks_check_expired(log->simulation->clocks, record, written, &expired[i]);
    }
}

/* Applies the entry to the reference state machine and to the model. Both must give the same reply.
 */
static void apply(struct reference_log *log, struct committed *committed)
{
    const struct record *record = committed->record;
    const struct entry entry = record->entry;
    struct slice command =
        committed->is_void ? slice_of(NULL, 0) : entry_command(entry.kind, entry.payload);
    struct reply reply;
    kv_apply(log->reference, entry.index, entry.time_ms, command, &reply);
    committed->digest = kv_digest(log->reference);
    committed->time_ms = kv_time_ms(log->reference);
    committed->is_in_series = kv_is_in_series(log->reference);
    struct model_reply *expected = &committed->reply;
    struct command decoded;
    const bool has_command = command.size > 0 && command_decode(command, &decoded) == 0;
    struct client_entry applied = {
        .record = record, .bytes = command, .command = has_command ? &decoded : NULL};
    if (clients_intercept(log->simulation, &applied) || (has_command && backups_is_note(command))) {
        /* These clients check their own keys, and the archiver's notes change none. For the other
         * checks, the entry is empty. */
        command = slice_of(NULL, 0);
        applied.command = NULL;
        reply = (struct reply){0};
    }
    const bool is_purge = slice_equal(command, command_encoded_purge());
    model_apply(log->model, entry.index, entry.time_ms, command, expected);
    if (is_purge && clients_have_expired_keys(log->simulation)) {
        expected->count = reply.count; /* The model does not know all keys that expire. */
    }
    committed->has_uploads = model_uploads_of(log->model)->count > 0;
    check_expired(log, record);
    if (reply.status != expected->status || reply.revision != expected->revision ||
        reply.count != expected->count || !slice_equal(reply.data, expected->data)) {
        simulation_fail(log->simulation, "model",
                        "applying entry %" PRIu64 " returns status %d, revision %" PRIu64
                        ", count %" PRIu64 "; the model expects %d, %" PRIu64 ", %" PRIu64,
                        entry.index, reply.status, reply.revision, reply.count, expected->status,
                        expected->revision, expected->count);
    }
    if (expected->repeated) {
        bool stale = expected->status == KV_ERR_SEQUENCE_STALE;
        simulation_reached(log->simulation, stale ? REACHED_STALE : REACHED_DUPLICATE);
    }
    if (is_purge) {
        simulation_reached(log->simulation, REACHED_PURGED);
    }
    clients_check_state(log->simulation, entry.index);
    applied.reply = expected;
    if (applied.command != NULL && !clients_applied(log->simulation, &applied)) {
        workload_applied(log->simulation->workload, entry.index, applied.command, expected);
    }
}

/* Counts rare branches of membership changes. */
static void note_change(struct reference_log *log, const struct record *record,
                        const struct server *by)
{
    struct simulation *simulation = log->simulation;
    const struct record *before = log->membership;
    if (before->membership->joint && !record->membership->joint) {
        simulation_reached(simulation, REACHED_JOINT_LEFT);
    }
    if (record->term != by->view.term ||
        (before->membership->joint && before->term != record->term)) {
        simulation_reached(simulation, REACHED_CHANGE_INTERRUPTED);
    }
    if (by->view.led_term == by->view.term &&
        raft_find_member(record->membership, by->number + 1) == NULL) {
        simulation_reached(simulation, REACHED_LEADER_REMOVED);
    }
    for (size_t i = 0; i < record->membership->count; i++) {
        const struct raft_member *member = &record->membership->members[i];
        const struct raft_member *was = raft_find_member(before->membership, member->id);
        if (was == NULL) {
            continue;
        }
        if (member->voter && !was->voter && !was->voter_old) {
            simulation_reached(simulation, REACHED_PROMOTED);
        }
        if (strcmp(member->address, was->address) != 0) {
            simulation_reached(simulation, REACHED_MOVED);
        }
    }
}

static void note_decision(struct reference_log *log, const struct record *record)
{
    struct decision decision;
    CHECK(decision_decode(record->entry.payload, record->index, &decision) == 0);
    crash_faults_decided(log->simulation->crashes, &decision);
    for (size_t i = 0; decision.kind == DECISION_VOID && i < decision.range_count; i++) {
        for (uint64_t index = decision.ranges[i].first; index <= decision.ranges[i].last; index++) {
            log->committed[index].is_void = true;
        }
    }
}

void reference_log_catch_up(struct reference_log *log)
{
    const uint64_t open = crash_faults_open_index(log->simulation->crashes);
    for (uint64_t index = kv_applied_index(log->reference) + 1;
         index <= log->committed_count && index != open; index++) {
        apply(log, &log->committed[index]);
    }
}

void reference_log_commit(struct reference_log *log, const struct record *record,
                          const struct server *by)
{
    CHECK(record->index == log->committed_count + 1);
    log->committed_count++;
    log->committed = memory_make_room(log->committed, log->committed_count,
                                      &log->committed_capacity, sizeof *log->committed);
    struct committed *committed = &log->committed[log->committed_count];
    *committed = (struct committed){
        .record = record, .term = by->view.term, .time_us = sim_world_now(log->simulation->world)};
    log->simulation->result->commits++;
    durability_check_commit(log->simulation, record, by);
    clocks_check_commit(log->simulation->clocks, record);
    if (record->membership != NULL) {
        note_change(log, record, by);
        log->membership = record;
    }
    if (record->entry.kind == ENTRY_DECISION) {
        note_decision(log, record);
    }
    reference_log_catch_up(log);
}

uint64_t reference_log_committed_at(const struct reference_log *log, uint64_t time_us)
{
    uint64_t index = log->committed_count;
    while (index > 0 && log->committed[index].time_us > time_us) {
        index--;
    }
    return index;
}

struct slice reference_log_membership_at(const struct reference_log *log, uint64_t index)
{
    for (; index > 0; index--) {
        const struct record *record = log->committed[index].record;
        if (record->membership != NULL) {
            return record->entry.payload;
        }
    }
    return slice_of(NULL, 0);
}

size_t *reference_log_leader(struct reference_log *log, uint64_t term)
{
    while (term >= log->term_count) {
        uint64_t count = log->term_count == 0 ? 64 : log->term_count * 2;
        log->leaders = memory_grow(log->leaders, count * sizeof *log->leaders);
        memset(log->leaders + log->term_count, 0, (count - log->term_count) * sizeof *log->leaders);
        log->term_count = count;
    }
    log->term_max = larger(log->term_max, term);
    return &log->leaders[term];
}
