#include "cluster/quarantine/quarantine.h"

#include "base/hash.h"
#include "cluster/node.h"
#include "cluster/quarantine/explain.h"
#include "cluster/quarantine/voiding.h"
#include "cluster/snapshots/compaction.h"
#include "log/data_dir.h"
#include "log/snapshot.h"

#include <inttypes.h>

enum {
    RECORD_FORMAT = 3, /* Raise it whenever a field of struct crash_record moves. */
    RECORD_SIZE = IO_MAPPING_SIZE_MAX,
    STARVED_MS = 5000,
    PERIOD_MS = 1000,
};

STATIC_CHECK(sizeof(struct crash_record) <= RECORD_SIZE, "the record is one page");

/* ---- start and stop ---- */

static void use_record(struct kvapp_node *node, struct crash_record *record)
{
    node->quarantine->record = record;
    state_machine_use_record(&node->machine, record);
}

void quarantine_init(struct kvapp_node *node)
{
    node->core.decisions = &node->quarantine->decisions;
    use_record(node, &node->quarantine->private_record);
    node->quarantine->starved_ms = STARVED_MS;
}

static uint64_t environment_of(const struct shared *shared)
{
    struct io_memory memory;
    io_memory(shared->io, &memory);
    uint64_t hash = shared->options->watchdog_ms;
    for (size_t i = 0; i < memory.limit_count; i++) {
        hash = hash_bytes_seeded(&memory.limits[i].size, sizeof memory.limits[i].size, hash);
    }
    return shared->options->handle_signals ? hash ^ io_program_id() : hash;
}

/* Returns the record's owner, or 0 if the record will not outlive this process. */
static uint64_t map_record(struct kvapp_node *node, const struct storage_recovered *recovered)
{
    struct quarantine *quarantine = node->quarantine;
    struct buf path = {0};
    buf_print(&path, "%s/%s", recovered->path, CRASH_RECORD_NAME);
    buf_put_u8(&path, '\0');
    const int err = io_map(node->io, (const char *)path.data, RECORD_SIZE, &quarantine->mapping);
    if (err != 0) {
        TRACE(&node->trace, TRACE_WARN,
              "%s cannot be mapped (%s): until its next start, this server cannot quarantine a "
              "write that crashes it",
              (const char *)path.data, io_error_sentence(err));
    } else {
        use_record(node, quarantine->mapping.bytes);
    }
    buf_done(&path);
    const uint64_t facts[] = {RECORD_FORMAT, quarantine->mapping.generation, recovered->cluster_id,
                              recovered->incarnation};
    return quarantine->mapping.generation == 0 ? 0 : hash_bytes(facts, sizeof facts) | 1;
}

int quarantine_start(struct kvapp_node *node, const struct storage_recovered *recovered)
{
    struct quarantine *quarantine = node->quarantine;
    const struct crash_record_start start = {
        .owner = map_record(node, recovered),
        .environment = environment_of(&node->shared),
        .oom_kills = node->options.handle_signals ? io_oom_kills() : 0,
        .wall_ms = io_wall_ms(node->io),
    };
    struct crash_record *record = quarantine->record;
    const bool is_old = quarantine->mapping.is_outdated || storage_is_copy(node->core.storage);
    record->doubts |= is_old ? DOUBTS_ALL : 0;
    crash_record_open(record, &start);
    if (node->config.is_witness) {
        /* A witness applies no memberships, so it notices no removal. And if it becomes a data
         * member, it must catch up with a leader before it serves, like a new member. */
        record->doubts |= DOUBT_REMOVED;
        if (record->mark.applied_index != 0) {
            record->mark = (struct replay_mark){0};
        }
    }
    (void)io_mapping_unseal(&quarantine->mapping, UINT32_MAX);
    quarantine->knows_own_past = recovered->is_new || (record->doubts & DOUBT_OWN) == 0;
    quarantine->removal_ms = shared_now_ms(&node->shared);
    if (record->has_news) {
        quarantine_log_crash(node);
        record->has_news = false;
    }
    if (node->options.handle_signals) {
        watchdog_start(node);
    }
    return decisions_restore(&quarantine->decisions, recovered);
}

/* A restart is how an operator asks for another attempt. That is pointless after a bug in a new
 * entry, until the executable changes. */
void quarantine_stop(struct quarantine *quarantine)
{
    struct crash_record *record = quarantine->record;
    const struct crash *crash = &record->entry;
    record->has_sample = false;
    if (crash->cause == CRASH_MEMORY || crash->cause == CRASH_KILLED ||
        crash->evidence.index <= record->finished_index) {
        crash_record_allow_retry(record);
    }
}

void quarantine_done(struct kvapp_node *node)
{
    watchdog_stop(&node->quarantine->watchdog);
    use_record(node, &node->quarantine->private_record);
    if (node->quarantine->mapping.bytes != NULL) {
        io_unmap(node->io, &node->quarantine->mapping);
    }
    decisions_done(&node->quarantine->decisions);
}

void quarantine_on_death(struct kvapp_node *node, enum crash_cause cause,
                         const struct evidence *evidence)
{
    crash_record_add_death(node->quarantine->record, cause, evidence, io_wall_ms(node->io));
    quarantine_send_warning(node, &node->quarantine->record->suspects);
}

/* ---- the next entry ---- */

static uint64_t next_index(const struct kvapp_node *node)
{
    return kv_applied_index(node_kv(node)) + 1;
}

static struct logged_decision *find_void(const struct kvapp_node *node, uint64_t index)
{
    return decisions_find_void(&node->quarantine->decisions, index, node->core.commit_index);
}

static bool is_under_hold(const struct kvapp_node *node, uint64_t index)
{
    const struct logged_decision *hold =
        decisions_open_hold(&node->quarantine->decisions, index - 1, node->core.commit_index);
    return hold != NULL && decision_subject(hold) <= index;
}

static bool has_crashed_in(const struct kvapp_node *node, uint64_t index)
{
    const struct crash_record *record = node->quarantine->record;
    return crash_record_held_index(record) == index &&
           (record->entry.is_void || find_void(node, index) == NULL);
}

/* An entry that was applied before cannot be voided, so it just waits for memory. */
static bool is_starved(const struct kvapp_node *node)
{
    const struct state_machine *machine = &node->machine;
    return state_machine_paused_call(machine) == STATE_CALL_APPLY &&
           state_machine_lacks_memory(machine) &&
           state_machine_entry_index(machine) > node->quarantine->record->finished_index &&
           shared_now_ms(&node->shared) - state_machine_missing_since_ms(machine) >=
               node->quarantine->starved_ms;
}

uint64_t quarantine_own_hold(const struct kvapp_node *node)
{
    const uint64_t index = next_index(node);
    return has_crashed_in(node, index) || is_starved(node) ? index : 0;
}

/* Only an operator can void an entry that an absent member has applied. */
static bool has_diverged(struct kvapp_node *node, uint64_t applied)
{
    const struct logged_decision *pending =
        decisions_pending_void(&node->quarantine->decisions, applied, node->core.commit_index);
    if (pending == NULL || pending->is_obeyed) {
        return false;
    }
    shared_stop(&node->shared, KV_ERR_DIVERGED,
                "this server has %s entry %" PRIu64
                ", which the cluster has since voided, and is shutting down. Restart it: it then "
                "moves its log and snapshots aside and recovers from the other servers",
                node->config.is_witness ? "a snapshot with" : "applied", decision_subject(pending));
    node->shared.more_work = true;
    return true;
}

bool quarantine_admits(struct kvapp_node *node)
{
    const uint64_t index = next_index(node);
    return !has_diverged(node, index - 1) && !is_under_hold(node, index) &&
           !has_crashed_in(node, index);
}

bool quarantine_skips(struct kvapp_node *node, const struct entry *entry)
{
    struct logged_decision *decision = find_void(node, entry->index);
    if (decision == NULL) {
        return false;
    }
    struct crash *crash = &node->quarantine->record->entry;
    if (crash->evidence.index == entry->index && !crash->is_void) {
        *crash = (struct crash){.evidence.index = entry->index, .is_void = true};
    }
    const bool is_new = entry->index > node->quarantine->record->finished_index;
    if (entry->index == decision_subject(decision)) {
        decision->is_obeyed = true;
        quarantine_log_void(node, decision, is_new);
    }
    const bool has_command = entry_command(entry->kind, entry->payload).size > 0;
    node->quarantine->voided_count += has_command && is_new;
    return has_command;
}

bool quarantine_allows_snapshot(const struct kvapp_node *node)
{
    return decisions_pending_void(&node->quarantine->decisions, next_index(node) - 1, UINT64_MAX) ==
           NULL;
}

/* ---- what finished_index proves ---- */

static void doubt_removed(struct kvapp_node *node)
{
    node->quarantine->record->doubts |= DOUBT_REMOVED;
    node->quarantine->removal_ms = shared_now_ms(&node->shared);
}

void quarantine_note_membership(struct kvapp_node *node, uint64_t index)
{
    if (index <= node->quarantine->record->finished_index) {
        return;
    }
    const struct raft_membership *before = raft_membership_at(node->core.raft, index - 1);
    const struct raft_membership *after = raft_membership_at(node->core.raft, index);
    for (size_t i = 0; i < before->count; i++) {
        if (before->members[i].child == 0 &&
            raft_find_member(after, before->members[i].id) == NULL) {
            doubt_removed(node);
        }
    }
}

/*
 * A completed linearizable read proves that this server has applied everything that was committed
 * when the read began, and so everything that any server had applied by then. Below
 * LEVEL_FLOOR, an older version could use the directory without updating the record.
 *
 * A witness may have been a data member before it lost its record. The read index is an upper bound
 * for what it applied then. Its commit index would not do, because that includes a held entry.
 */
static void update_own_doubt(struct kvapp_node *node)
{
    struct quarantine *quarantine = node->quarantine;
    struct crash_record *record = quarantine->record;
    if (!quarantine->knows_own_past && node->shared.fresh_ms != UINT64_MAX) {
        record->finished_index = larger(record->finished_index, node->shared.fresh_index);
        quarantine->knows_own_past = true;
    }
    if (quarantine->knows_own_past && node->level.used >= LEVEL_FLOOR) {
        record->doubts &= ~(uint32_t)DOUBT_OWN;
    }
}

static void update_doubts(struct kvapp_node *node)
{
    struct crash_record *record = node->quarantine->record;
    const uint64_t applied = next_index(node) - 1;
    if (applied > record->finished_index) { /* A snapshot was loaded, which may hide a removal. */
        doubt_removed(node);
        record->finished_index = applied;
    }
    const uint64_t fresh_ms = node->shared.fresh_ms;
    if (record->doubts == 0) {
        return;
    }
    update_own_doubt(node);
    if (fresh_ms != UINT64_MAX && fresh_ms > node->quarantine->removal_ms) {
        record->doubts &= ~(uint32_t)DOUBT_REMOVED;
    }
}

/* ---- the turn ---- */

/* The entry has changed the state in part, so only a restart can take it back. */
static void abandon_starved_entry(struct kvapp_node *node)
{
    const struct logged_decision *hold =
        decisions_open_hold(&node->quarantine->decisions, next_index(node) - 1, UINT64_MAX);
    if (hold == NULL || decision_subject(hold) != next_index(node) ||
        hold->index > raft_durable_index(node->core.raft) || node->shared.stopped_err != 0) {
        return;
    }
    const struct evidence evidence = watchdog_paused_evidence(node);
    crash_record_add_death(node->quarantine->record, CRASH_MEMORY, &evidence, io_wall_ms(node->io));
    crash_record_hold(node->quarantine->record);
    node->quarantine->record->environment = environment_of(&node->shared); /* Limits may change. */
    shared_stop(&node->shared, KV_ERR_NO_MEMORY,
                "a majority of the servers do not have enough memory for entry %" PRIu64
                ": this server is shutting down, so that the entry can be voided after its restart",
                evidence.index);
    node->shared.more_work = true;
}

/* A snapshot from the leader covers the held entry. Compacting the log makes apply.c load it. */
static void use_snapshot(struct kvapp_node *node)
{
    const uint64_t newest = storage_snapshot_newest(node->core.storage);
    if (quarantine_wants_snapshot(node, newest) && newest > raft_base_index(node->core.raft) &&
        newest <= node->core.commit_index && newest <= raft_durable_index(node->core.raft)) {
        TRACE(&node->trace, TRACE_INFO, "quarantine: a snapshot replaces the held entry %" PRIu64,
              next_index(node));
        compaction_force(node, newest);
    }
}

static void step_held(struct kvapp_node *node)
{
    struct quarantine *quarantine = node->quarantine;
    const uint64_t index = next_index(node);
    struct crash *crash = &quarantine->record->entry;
    if (crash->evidence.index < index) {
        /* An entry that is voided or replaced by a snapshot has not succeeded here. */
        if (!crash->is_void && crash->evidence.index > raft_base_index(node->core.raft)) {
            quarantine_clear(node, &crash->evidence);
        }
        *crash = (struct crash){0};
    }
    decisions_compact(&quarantine->decisions, raft_base_index(node->core.raft));
    const bool is_own = quarantine_own_hold(node) != 0;
    quarantine->blocks_cluster = is_under_hold(node, index) || voiding_has_majority(node, index);
    const bool is_held = quarantine->blocks_cluster || has_crashed_in(node, index);
    held_entry_step(node, is_held ? index : 0);
    if (is_own && held_entry_is_read(&quarantine->held) && quarantine->logged_index != index) {
        quarantine->logged_index = index;
        quarantine_log_held(node);
    }
    if (state_machine_lacks_memory(&node->machine) &&
        state_machine_paused_call(&node->machine) == STATE_CALL_APPLY) {
        abandon_starved_entry(node);
    }
    use_snapshot(node);
    if (node->core.role == RAFT_LEADER) {
        voiding_step(node);
        quarantine_offer_snapshots(node);
    }
}

static void step_periodic(struct kvapp_node *node)
{
    struct crash_record *record = node->quarantine->record;
    const uint64_t wall_ms = io_wall_ms(node->io);
    node->quarantine->periodic_ms = shared_now_ms(&node->shared) + PERIOD_MS;
    const struct held_entry *held = &node->quarantine->held;
    if (held_entry_is_read(held) && has_crashed_in(node, held->index) &&
        held->index > record->finished_index) {
        /* The time counts from the VOID. */
        evidence_add_to(&held->evidence, &record->suspects, wall_ms + SUSPECT_MS);
    }
    suspects_expire(&record->suspects, wall_ms);
    suspects_expire(&node->quarantine->cleared, wall_ms);
    record->oom_kills = node->quarantine->watchdog.is_started ? io_oom_kills() : 0;
}

void quarantine_step(struct kvapp_node *node)
{
    struct quarantine *quarantine = node->quarantine;
    struct crash_record *record = quarantine->record;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    quarantine->watchdog.turn_ms = 0;
    if (record->has_sample && state_machine_paused_call(&node->machine) == STATE_CALL_NONE &&
        !node->shared.is_script_running) {
        record->has_sample = false;
        record->request = (struct crash){0};
    }
    update_doubts(node);
    if (now_ms >= quarantine->periodic_ms) {
        step_periodic(node);
    }
    if (quarantine_is_active(quarantine) || quarantine_is_held(quarantine) ||
        state_machine_lacks_memory(&node->machine) || now_ms < quarantine->asked_until_ms ||
        quarantine_has_suspects(quarantine) || quarantine->cleared.count > 0) {
        step_held(node);
        quarantine_send_reports(node);
    }
}

void quarantine_step_witness(struct kvapp_node *node)
{
    struct quarantine *quarantine = node->quarantine;
    if (has_diverged(node, storage_snapshot_newest(node->core.storage))) {
        return;
    }
    update_own_doubt(node);
    if (shared_now_ms(&node->shared) >= quarantine->periodic_ms) {
        step_periodic(node);
    }
    decisions_compact(&quarantine->decisions, raft_base_index(node->core.raft));
    if (node->core.role == RAFT_LEADER) {
        quarantine_offer_snapshots(node);
    }
    quarantine_send_reports(node);
}

void quarantine_save_record_soon(struct quarantine *quarantine)
{
    io_mapping_save_soon(&quarantine->mapping);
}

void quarantine_put_stats(const struct quarantine *quarantine, struct view_stats *stats)
{
    stats->quarantine.held_index = quarantine->held.index;
    stats->quarantine.crashes = quarantine->record->crash_count;
    stats->quarantine.voided = quarantine->voided_count;
    stats->quarantine.refused = quarantine->refused_count;
}

/* ---- refusals ---- */

/* Refuses requests that have crashed a server. Each check sits right before the execution. */

STATIC_CHECK(SUSPECT_MINUTES == 15, "the sentence names the time");

const char quarantine_refusal_sentence[] =
    "this request has crashed a server and is quarantined for 15 minutes: do not retry it, and "
    "report the bug";

static bool count(struct quarantine *quarantine, bool is_refused)
{
    quarantine->refused_count += is_refused;
    return is_refused;
}

bool quarantine_refuses(struct quarantine *quarantine, struct slice command)
{
    return count(quarantine, suspects_match(&quarantine->record->suspects, command) != 0);
}

bool quarantine_refuses_words(struct quarantine *quarantine, const struct raw_request *words)
{
    return count(quarantine,
                 suspects_have(&quarantine->record->suspects, fingerprint_words(words)));
}

bool quarantine_rejects_suspect(struct quarantine *quarantine, const struct request *request,
                                struct slice command)
{
    const uint64_t suspect = suspects_match(&quarantine->record->suspects, command);
    if (suspect != 0) {
        quarantine->maintenance =
            request->caller->is_maintenance ? suspect : quarantine->maintenance;
        quarantine_fail(request);
    }
    return count(quarantine, suspect != 0);
}

void quarantine_fail(const struct request *request)
{
    request_fail(request, KV_ERR_REFUSED, quarantine_refusal_sentence);
}
