/*
 * Applies committed entries to the state machine, in order and exactly once. They come from the log
 * cache or, after a restart and on a lagging server, from the disk in large chunks. Applying a
 * chunk takes many turns, so that the server can reply to peers and clients meanwhile. A single
 * expensive entry may also take several turns: state_machine.h.
 */
#include "cluster/apply/apply.h"

#include "base/rules_lease.h"
#include "cluster/apply/script_results.h"
#include "cluster/feature.h"
#include "cluster/memory/ceiling.h"
#include "cluster/node.h"
#include "cluster/propose/propose.h"
#include "cluster/propose/user_changes.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/reads/reads.h"
#include "cluster/snapshots/catch_up.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/waits/waits.h"
#include "cluster/writes/pending_writes.h"
#include "cluster/writes/write_queue.h"
#include "store/commands/internal_call.h"
#include "store/encoding/command_iterator.h"
#include "store/executor/executor.h"
#include "store/feature.h"

#include <limits.h>

enum {
    /* bytes of entries that one disk read returns, and that one turn applies at most: a command
     * batch of a few thousand bytes may already take a millisecond */
    READ_BYTES = 1024 * 1024,
    PREFETCH_ENTRIES = 64,
    /* entries that one turn applies at most: see entries_max */
    FIRST_ENTRIES = 16,
    MORE_ENTRIES = 128,
};

/* Returns the command of the first of the encoded entries. */
static struct slice first_command(struct slice encoded)
{
    return entry_command((enum entry_kind)encoded.data[ENTRY_KIND_OFFSET],
                         slice_of(encoded.data + ENTRY_HEADER_SIZE,
                                  entry_size_at(encoded.data) - ENTRY_HEADER_SIZE));
}

/* Loads the keys of the next entries into the processor's cache. */
static void prefetch(struct kvapp_node *node)
{
    const uint64_t first = kv_applied_index(node_kv(node)) + 1;
    struct slice commands[PREFETCH_ENTRIES];
    size_t count = 0;
    struct slice encoded;
    while (count < PREFETCH_ENTRIES && first + count <= node->core.commit_index &&
           storage_get(node->core.storage, first + count, &encoded) == 0) {
        commands[count++] = first_command(encoded);
    }
    CHECK(count > 0);
    node->apply->prefetched_index = first + kv_prefetch(node_kv(node), commands, count) - 1;
}

static void drop_piece(struct apply *apply)
{
    buf_done(&apply->piece);
    apply->piece_used = 0;
}

/* Skips an applied entry in the piece that was read from the disk, if there is one. */
static void skip_applied(struct apply *apply, size_t size)
{
    if (apply->piece.size > 0) {
        apply->piece_used += size;
        if (apply->piece_used == apply->piece.size) {
            drop_piece(apply);
        }
    }
}

/* Begins with the first of the encoded entries. Returns false if it has paused. */
static bool begin_entry(struct kvapp_node *node, struct slice encoded, struct reply *ret_reply)
{
    struct entry *entry = &node->apply->entry;
    CHECK(entry_decode(encoded, entry, &node->apply->entry_size) == 0);
    CHECK(entry->index == kv_applied_index(node_kv(node)) + 1);
    CHECK(entry->index <= node->core.commit_index);
    if (entry->kind == ENTRY_MEMBERSHIP) {
        quarantine_note_membership(node, entry->index);
    }
    node->apply->is_void = node->core.decisions->count > 0 && quarantine_skips(node, entry);
    const struct slice command =
        node->apply->is_void ? slice_of(NULL, 0) : entry_command(entry->kind, entry->payload);
    if (state_machine_apply(&node->machine, entry->index, entry->time_ms, command, ret_reply)) {
        return true;
    }
    if (node->apply->piece.size == 0) {
        storage_hold(node->core.storage, entry->index);
    }
    return false;
}

bool apply_has_client(struct loans *loans)
{
    const struct kvapp_node *node = CONTAINER_OF(loans, struct kvapp_node, machine.loans);
    const struct entry *entry = &node->apply->entry;
    if (entry_inner_kind(entry->kind, entry->payload) == ENTRY_FORWARDED) {
        const struct slice forwarded = entry_forwarded(entry->kind, entry->payload);
        if ((get_u64(forwarded.data) & TAG_RECEIPT) == 0) {
            return node->shared.callbacks->has_forwarded(node, forwarded);
        }
    }
    return !pending_writes_empty(node->pending_writes) ||
           !orphaned_writes_none(node->orphaned_writes);
}

static bool must_begin_turn(struct slice command)
{
    const struct command_row *row = internal_call_row(command_call_number(command));
    return row != NULL && (row->flags & ROW_BEGINS_BATCH) != 0;
}

/* ---- what follows from an applied entry ---- */

void observe_entries(struct kvapp_node *node, const struct observer *observer)
{
    CHECK(node->apply->observer_count < OBSERVERS_MAX);
    node->apply->observers[node->apply->observer_count++] = *observer;
}

void observe_written_keys(struct kvapp_node *node, bool are_listed)
{
    kv_journal_switch(node_kv(node), JOURNAL_TRACKING, are_listed);
}

void observe_effects(struct kvapp_node *node, size_t limit)
{
    kv_note_effects(node_kv(node), limit > 0);
    if (limit > 0) {
        features_effects()->set_limit(kv_store(node_kv(node))->effects, limit);
    }
}

static void tell_observers(struct kvapp_node *node, const struct applied_entry *applied,
                           bool has_replied)
{
    for (size_t i = 0; i < node->apply->observer_count; i++) {
        const struct observer *observer = &node->apply->observers[i];
        observer_function *function = has_replied ? observer->after_reply : observer->before_reply;
        if (function != NULL) {
            function(node, applied);
        }
    }
}

/* Ends the request that waits for the entry, if there is one here. Returns its caller. */
static const struct caller *reply_to_writer(struct kvapp_node *node, const struct entry *entry,
                                            const struct reply *reply)
{
    struct request request;
    const bool is_client = pending_writes_take(node->pending_writes, entry->index, &request);
    const bool has_orphans = !orphaned_writes_none(node->orphaned_writes);
    if (has_orphans) {
        orphaned_writes_applied(node, entry, reply);
    }
    state_machine_count_keys(&node->machine, is_client);
    const bool changes_users = user_changes_applied(node, entry->index);
    const uint64_t served_for = waits_applied(node, entry->index, reply);
    const struct caller *writer = is_client ? request.caller : NULL;
    if (entry_is_forwarded(entry_inner_kind(entry->kind, entry->payload))) {
        const struct caller *forwarder = node->shared.callbacks->on_forwarded_applied(
            node, entry_forwarded(entry->kind, entry->payload), reply);
        writer = forwarder != NULL ? forwarder : writer;
        receipts_add(node, entry, reply);
    }
    if (writer == NULL && !has_orphans) {
        state_machine_end_loans(&node->machine);
    }
    node->core.applied_term = entry->term;
    if (is_client && changes_users) {
        held_replies_hold(user_changes_held(node->user_changes), entry->index, &request, reply,
                          rules_lease_ms(node->config.timing.heartbeat_ms));
    } else if (is_client && !held_replies_add(node, served_for, &request, reply)) {
        request_finish(&request, &(struct result){.reply = *reply});
    }
    return writer;
}

static void end_entry(struct kvapp_node *node, struct reply reply)
{
    const struct entry entry = node->apply->entry;
    struct kv *kv = node_kv(node);
    struct applied_entry applied = {
        .index = entry.index,
        .reply = &reply,
        .events = kv_last_events(kv),
        .written = kv_journal_take(kv, JOURNAL_TRACKING),
        .effects = kv_store(kv)->effects,
        .is_own = node->core.role == RAFT_LEADER && entry.term == raft_term(node->core.raft),
        .is_replayed = replay_was_applied(node->replay, entry.index),
        .is_old = replay_is_old(node->replay, &entry),
    };
    if (reply.status != 0 && reply_lacks_memory(&reply)) {
        memory_refresh(&node->memory);
    }
    if (node->apply->is_void) {
        reply.status = KV_ERR_BUSY; /* The command had no effect, so it may be sent again. */
    } else {
        applied.command = entry_command(entry.kind, entry.payload);
        applied.messages = entry_messages(entry.kind, entry.payload);
    }
    if (applied.events.size > 0 || applied.messages.size > 0 || kv_has_new_changes(kv) ||
        command_call_number(applied.command) >= INTERNAL_CALL_FIRST) {
        reads_announce_commit(node, entry.index); /* Clients of followers may wait. */
    }
    if (applied.messages.size > 0) {
        held_replies_release_scripts(waits_queue(node->waits));
        node->shared.callbacks->release_scripts(node);
    }
    tell_observers(node, &applied, false);
    applied.writer = reply_to_writer(node, &entry, &reply);
    tell_observers(node, &applied, true);
    /* Blocked clients may get what was written. Scripts wait until everything is applied. */
    node->shared.more_work |= waits_follow_writes(node->waits) ||
                              write_queue_scripts_size(node->queue) > 0 ||
                              propose_awaits_apply(node->proposer);
    snapshot_count_entry(node->snapshot, node->apply->entry_size);
    skip_applied(node->apply, node->apply->entry_size);
}

/* ---- the next entries ---- */

static void on_read(struct storage_read *read, int err, struct slice entries, uint64_t count,
                    const char *sentence)
{
    struct kvapp_node *node = CONTAINER_OF(read, struct apply, read)->node;
    node->apply->is_reading = false;
    if (node->shared.state != NODE_SERVING && node->shared.state != NODE_DRAINING) {
        return;
    }
    if (kv_applied_index(node_kv(node)) < raft_base_index(node->core.raft)) {
        return; /* A snapshot has replaced these entries. */
    }
    if (err != 0) {
        node_fail(node, err, sentence);
        return;
    }
    (void)count;
    buf_append_slice(&node->apply->piece, entries);
    node->shared.more_work = true;
}

/* Finds the next entry to apply; encoded entries may follow it in *ret_encoded. Returns false while
 * the entry is being read from the disk. */
static bool next_entry(struct kvapp_node *node, struct slice *ret_encoded)
{
    struct apply *apply = node->apply;
    const uint64_t index = kv_applied_index(node_kv(node)) + 1;
    if (apply->piece.size > 0) {
        *ret_encoded =
            slice_of(apply->piece.data + apply->piece_used, apply->piece.size - apply->piece_used);
        return true;
    }
    int err = storage_get(node->core.storage, index, ret_encoded);
    if (err == KV_ERR_NOT_CACHED) {
        apply->is_reading = true;
        apply->read.on_done = on_read;
        storage_read_start(node->core.storage, &apply->read, index, node->core.commit_index,
                           READ_BYTES);
        return false;
    }
    CHECK(err == 0);
    if (index > apply->prefetched_index) {
        prefetch(node);
    }
    return true;
}

static void on_loaded(struct kvapp_node *node)
{
    node->shared.more_work = true;
}

/* A turn first applies only a few entries, so that their clients get replies and can go on while
 * the rest is applied. In the timing modes for demonstrations the rest would wait for the next
 * period, so there only bytes and work limit a turn. */
static int entries_max(const struct kvapp_node *node)
{
    if (node->config.timing.paced) {
        return INT_MAX;
    }
    return node->apply->has_more ? MORE_ENTRIES : FIRST_ENTRIES;
}

/* Goes on with the entry that has paused, if there is one. Returns false if it pauses again. */
static bool go_on(struct kvapp_node *node)
{
    struct reply reply;
    if (state_machine_paused_call(&node->machine) == STATE_CALL_NONE) {
        return true;
    }
    if (!state_machine_go_on(&node->machine, &reply)) {
        return false;
    }
    end_entry(node, reply);
    storage_release(node->core.storage);
    return true;
}

/* Returns the count that executing a script's entry would reply with. A follower learns from it
 * that the script has changed something. */
static uint64_t count_changes(const struct entry *entry)
{
    struct command command;
    CHECK(command_decode(entry_command(entry->kind, entry->payload), &command) == 0);
    return command_batch_count(command.commands);
}

/* Applies the next entries without executing them, if they are those of scripts whose result this
 * server has kept. */
static bool adopt_entries(struct kvapp_node *node)
{
    struct script_results *results = node->script_results;
    struct kv *kv = node_kv(node);
    const uint64_t first = kv_applied_index(kv) + 1;
    if (results->queue.size == 0 ||
        !script_results_adopt(node, results, node->apply->piece.size == 0)) {
        return false;
    }
    state_machine_count_keys(&node->machine, true);
    kv_store(kv)->map.counts = (struct map_counts){0};
    node->apply->is_void = false;
    const uint64_t last = kv_applied_index(kv);
    for (uint64_t index = first; index <= last; index++) {
        struct slice encoded;
        CHECK(storage_get(node->core.storage, index, &encoded) == 0);
        CHECK(entry_decode(encoded, &node->apply->entry, &node->apply->entry_size) == 0);
        kv_report_adopted(kv);
        end_entry(node, (struct reply){.revision = kv_reported_revision(kv),
                                       .count = count_changes(&node->apply->entry)});
    }
    return true;
}

/* Whether the first of the encoded entries has to wait for memory before it begins. */
static bool awaits_memory(struct kvapp_node *node, struct slice encoded, bool is_own)
{
    struct memory_account *memory = &node->memory;
    if (!is_own) {
        (void)memory_pressure(memory); /* takes a reading if the last one is outdated */
        if (memory_is_overfull(memory) &&
            catch_up_stops_before(node, get_u64(encoded.data + ENTRY_TIME_OFFSET))) {
            return true;
        }
    }
    node->apply->awaits_compaction =
        memory_has_holes(memory) &&
        memory_awaits_compaction(memory, is_own ? slice_of(NULL, 0) : first_command(encoded));
    return node->apply->awaits_compaction;
}

static bool is_held_by_query(const struct state_machine *machine)
{
    const enum state_call call = state_machine_paused_call(machine);
    return call != STATE_CALL_NONE && call != STATE_CALL_APPLY;
}

void apply_committed(struct kvapp_node *node)
{
    if (node->apply->is_reading || snapshot_is_loading(node->load) ||
        is_held_by_query(&node->machine) || !go_on(node)) {
        return;
    }
    if (kv_applied_index(node_kv(node)) < raft_base_index(node->core.raft)) {
        drop_piece(node->apply);
        snapshot_load_again(node, on_loaded);
        return;
    }
    if (features_delay_apply(node)) {
        return;
    }
    const int count = entries_max(node);
    const bool are_own =
        node->core.role == RAFT_LEADER && node->core.applied_term == node->core.leader_term;
    size_t bytes = 0;
    node->apply->has_more = false;
    for (int n = 0;
         n < count && bytes < READ_BYTES && !state_machine_has_worked_enough(&node->machine); n++) {
        struct slice encoded;
        struct reply reply;
        state_digest_compare(node);
        if (kv_applied_index(node_kv(node)) >= node->core.commit_index ||
            (memory_had_large_reply(&node->memory) && memory_holds_writes(&node->memory)) ||
            (quarantine_is_active(node->quarantine) && !quarantine_admits(node))) {
            return;
        }
        if (adopt_entries(node)) {
            continue;
        }
        if (!next_entry(node, &encoded) || awaits_memory(node, encoded, are_own)) {
            return;
        }
        if (n > 0 && must_begin_turn(first_command(encoded))) {
            break;
        }
        if (!begin_entry(node, encoded, &reply)) {
            return;
        }
        end_entry(node, reply);
        bytes += node->apply->entry_size;
    }
    node->apply->has_more = kv_applied_index(node_kv(node)) < node->core.commit_index;
    node->shared.more_work = node->shared.more_work || node->apply->has_more;
}
