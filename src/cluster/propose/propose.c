/*
 * Group commit. All writes that have gathered become one write batch: their entries are staged in
 * the storage's memory, and one event proposes them to the Raft core. write_delay.h decides when
 * the next batch begins. Commands are checked on arrival, so the state machine can decode every
 * logged command.
 *
 * The leader copies the value of a SET four times, because references would cost more: with the
 * request, which SLOWLOG, MONITOR and the second permission check need as it was received; into the
 * command; into the log cache; and into the tree.
 */
#include "cluster/propose/propose.h"

#include "base/amounts.h"
#include "base/mutation.h"
#include "cluster/cluster_clock.h"
#include "cluster/disk/disk_full.h"
#include "cluster/feature.h"
#include "cluster/founding.h"
#include "cluster/interface/submit.h"
#include "cluster/members/other_cluster.h"
#include "cluster/memory/entry_budget.h"
#include "cluster/memory/eviction.h"
#include "cluster/memory/refusal.h"
#include "cluster/node.h"
#include "cluster/propose/user_changes.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/reads/reads.h"
#include "cluster/staging/stage.h"
#include "cluster/waits/waits.h"
#include "cluster/writes/commit_stall.h"
#include "cluster/writes/pending_writes.h"
#include "cluster/writes/write_phases.h"
#include "cluster/writes/write_queue.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/encoding/command.h"
#include "store/strings/growth.h"

/* A batch begins at once when this many bytes are queued: a larger batch would not cost less for
 * each write. */
enum { BATCH_BYTES = 64 * 1024 };

/* A script waits until the log has this much room, because it is not known in advance what the
 * script will write. */
enum { SCRIPT_ROOM = 128 * 1024 };

static void fail_scripts(struct kvapp_node *node, int err, const char *sentence)
{
    struct request request;
    struct slice command;
    features_cancel_scripts(node);
    while (request_queue_peek(write_queue_scripts(node->queue), &request, &command)) {
        request_queue_take(write_queue_scripts(node->queue));
        request_fail(&request, err, sentence);
    }
    request_queue_tidy(write_queue_scripts(node->queue));
}

/* Rejects all queued writes and scripts. reads.c decides about the reads. */
static void reject_writes(struct kvapp_node *node, int err, const char *sentence)
{
    struct request request;
    struct slice command;
    fail_scripts(node, err, sentence);
    while (write_queue_peek(node->queue, &request, &command)) {
        write_queue_take(node->queue);
        if (request.is_read) {
            reads_queue(node, &request, command);
        } else {
            request_fail(&request, err, sentence);
        }
    }
}

bool propose_is_drained(const struct kvapp_node *node)
{
    return pending_writes_empty(node->pending_writes) &&
           orphaned_writes_none(node->orphaned_writes) && write_queue_size(node->queue) == 0 &&
           write_queue_scripts_size(node->queue) == 0;
}

void propose_stop(struct kvapp_node *node)
{
    struct request request;
    struct slice command;
    pending_writes_lose_leadership(node, 0);
    orphaned_writes_expire(node->orphaned_writes, UINT64_MAX);
    fail_scripts(node, KV_ERR_STOPPED, NULL);
    while (write_queue_peek(node->queue, &request, &command)) {
        write_queue_take(node->queue);
        request_fail(&request, KV_ERR_STOPPED, NULL);
    }
    write_queue_tidy(node->queue);
    buf_done(&node->proposer->first_command);
}

/*
 * Keys expire by the cluster time in log entries. So when the next key expires, an entry has to
 * carry that time before a read can see the key again. An entry that is staged anyway does;
 * otherwise this function stages a PURGE, which also frees expired keys. A PURGE is also the daily
 * entry of an idle log. Returns the number of entries that it staged.
 */
static uint64_t stage_expiry(struct kvapp_node *node, uint64_t first, uint64_t count,
                             uint64_t time_ms)
{
    uint64_t expires_ms = least(kv_next_expiry(node_kv(node)), cluster_clock_entry_due_ms(node));
    if (expires_ms > time_ms || disk_full_expiry_us(node) > io_now_us(node->io) ||
        node->proposer->purge_index > kv_applied_index(node_kv(node))) {
        return 0;
    }
    node->proposer->purge_index = first + count;
    if (count > 0 && expires_ms > kv_time_ms(node_kv(node))) {
        node->proposer->purge_index = first;
        return 0;
    }
    disk_full_note_expiry(node);
    stage_purge(node, node->proposer->purge_index, time_ms);
    return 1;
}

uint64_t propose_expiry_us(struct kvapp_node *node)
{
    if (node->config.timing.paced || !node_leads(node) || node->proposer->holds_writes ||
        node->proposer->purge_index > kv_applied_index(node_kv(node))) {
        return UINT64_MAX;
    }
    const uint64_t first_us = disk_full_expiry_us(node);
    uint64_t expires_ms = kv_next_expiry(node_kv(node));
    uint64_t time_ms = cluster_clock_now_ms(node);
    uint64_t left_ms = expires_ms > time_ms ? expires_ms - time_ms : 1;
    const uint64_t wake_us =
        left_ms > 1000 * 1000 ? UINT64_MAX : io_now_us(node->io) + 1000 * left_ms;
    return wake_us > first_us ? wake_us : first_us;
}

/*
 * A put of etcd with `ignore_value` stores a value again that is not in the request. Its size is
 * only known when the writes before it are applied. So it counts with the largest size, `kept_max`,
 * and waits for those writes if that might not fit into the memory. `index` would be its entry.
 */
static bool waits_for_sizes(struct kvapp_node *node, uint64_t kept_max, uint64_t index)
{
    struct proposer *proposer = node->proposer;
    const uint64_t applied = kv_applied_index(node_kv(node));
    const bool are_known = !kv_is_suspended(node_kv(node)) &&
                           (applied >= proposer->write_index || applied + 1 == index);
    proposer->kept_size = are_known ? 0 : proposer->kept_size;
    proposer->waits_for_sizes =
        !are_known && proposer->kept_size + kept_max > memory_growth_left(&node->memory);
    return proposer->waits_for_sizes;
}

/* Returns the size of a write's result, if that may be much more than one value. */
static uint64_t growth_of(const struct kvapp_node *node, struct slice command, uint64_t kept_max)
{
    const struct map *map = kv_map(node_kv(node));
    return kept_max > ETCD_REQUEST_SIZE_MAX ? kv_kept_size(map, command)
                                            : result_growth(map, command);
}

static bool clock_rejects(struct kvapp_node *node, const struct request *request,
                          struct slice command)
{
    const uint64_t ahead_ms = cluster_clock_far_ahead_ms(node);
    if (ahead_ms == 0 || !absolute_expiry_comes_early_in(kv_map(node_kv(node)), command,
                                                         cluster_clock_now_ms(node), ahead_ms)) {
        return false;
    }
    request_fail(request, KV_ERR_REFUSED, absolute_expiry_sentence);
    return true;
}

/* Leader: whether the first request of the queue needs no log entry. This function passes a read on
 * to reads.c, because every write before the read is staged or was rejected, and it rejects writes
 * on a full disk. */
static bool needs_no_entry(struct kvapp_node *node, const struct request *request,
                           struct slice command, uint64_t kept_max)
{
    if (request->is_read) {
        reads_queue(node, request, command);
        return true;
    }
    return stage_rejects_level(node, request, command) ||
           quarantine_rejects(node->quarantine, request, command) ||
           user_changes_rejects(node, request, command) || clock_rejects(node, request, command) ||
           disk_full_rejects(node, request, command) ||
           memory_rejects_growth(&node->memory, request, growth_of(node, command, kept_max)) ||
           memory_rejects_large_write(&node->memory, request, command) ||
           eviction_rejects_upload(node, request, command) ||
           wait_queue_answers(node, request, command);
}

/* Nobody knows what scripts will write, so all of them wait while a cache makes room. */
static bool may_run_scripts(struct kvapp_node *node)
{
    const size_t size = write_queue_scripts_size(node->queue);
    return size > 0 &&
           (disk_is_full(node->disk_full) || disk_full_has_room(node->disk_full, SCRIPT_ROOM)) &&
           (!eviction_is_active(node->eviction) || node->shared.is_script_running ||
            eviction_admits_scripts(node, size));
}

/* When the queue runs empty, waiting clients may add their pops of what was staged. */
static bool peek_write(struct kvapp_node *node, struct request *ret_request,
                       struct slice *ret_command)
{
    if (write_queue_size(node->queue) == 0) {
        waits_offer_expected(node);
    }
    return write_queue_peek(node->queue, ret_request, ret_command);
}

bool submit_now_has_room(const struct kvapp_node *node)
{
    enum { COMMAND_SIZE = 128 };
    return node->proposer->duty_room.next_index < node->proposer->duty_room.end_index &&
           disk_full_has_room(node->disk_full, COMMAND_SIZE);
}

uint64_t submit_now(struct request request, const struct command *command)
{
    struct kvapp_node *node = request.caller->node;
    struct duty_room *room = &node->proposer->duty_room;
    struct buf bytes = {0};
    CHECK(submit_now_has_room(node));
    command_encode(command, &bytes);
    request.started_us = io_now_us(node->io);
    request.size = (uint32_t)bytes.size;
    request_accept(&request);
    struct entry entry = {.time_ms = room->time_ms, .payload = buf_slice(&bytes)};
    if (!needs_no_entry(node, &request, entry.payload, 0)) {
        const struct entry_budget budget = entry_budget_for(node, entry.payload);
        entry.index = room->next_index++;
        stage_request(node, entry, slice_of(NULL, 0), &request, &budget);
    }
    buf_done(&bytes);
    return entry.index;
}

/* Returns the number of entries that the server's duties have staged. */
static uint64_t stage_duties(struct kvapp_node *node, uint64_t first, uint64_t room,
                             uint64_t time_ms)
{
    struct proposer *proposer = node->proposer;
    proposer->duty_room = (struct duty_room){first, first + room, time_ms};
    proposer->was_full = room == 0;
    features_stage(node);
    proposer->duty_room.end_index = 0;
    return proposer->duty_room.next_index - first;
}

/* Duties usually follow the queued writes, which may be keepalives. They come first if they might
 * otherwise never get a turn: when writes fill every batch, or failovers interrupt every script. */
static bool duties_come_first(struct kvapp_node *node)
{
    struct proposer *proposer = node->proposer;
    if (write_queue_scripts_size(node->queue) > 0 &&
        proposer->scripts_term != raft_term(node->core.raft)) {
        proposer->scripts_term = raft_term(node->core.raft);
        return !node->shared.is_script_running;
    }
    return proposer->was_full && !node->shared.is_script_running;
}

/* Returns the number of staged entries. */
static uint64_t stage_evictions(struct kvapp_node *node, uint64_t index, uint64_t time_ms)
{
    const struct slice command = eviction_take_command(node, index);
    if (command.size > 0) {
        stage_command(node, index, time_ms, command, slice_of(NULL, 0), NULL);
    }
    return command.size > 0;
}

/* Returns the number of staged entries. */
static uint64_t stage_founding(struct kvapp_node *node, uint64_t index, uint64_t time_ms)
{
    struct buf command = {0};
    const bool is_staged = founding_take_command(node, &command);
    if (is_staged) {
        stage_command(node, index, time_ms, buf_slice(&command), slice_of(NULL, 0), NULL);
    }
    buf_done(&command);
    return is_staged;
}

void propose_first(struct kvapp_node *node, const struct command *command)
{
    CHECK(!propose_has_first(node));
    command_encode(command, &node->proposer->first_command);
    node->shared.more_work = true;
}

bool propose_has_first(const struct kvapp_node *node)
{
    return node->proposer->first_command.size > 0 ||
           node->proposer->first_index > kv_applied_index(node_kv(node));
}

/* Returns the number of staged entries. */
static uint64_t stage_first(struct kvapp_node *node, uint64_t index, uint64_t time_ms)
{
    struct buf *command = &node->proposer->first_command;
    if (command->size == 0 || !disk_full_has_room(node->disk_full, command->size)) {
        return 0;
    }
    stage_command(node, index, time_ms, buf_slice(command), slice_of(NULL, 0), NULL);
    buf_done(command);
    node->proposer->first_index = index;
    return 1;
}

/* Returns a queued write as its entry has it. The result may point into `scratch`. */
static struct slice command_to_log(struct kvapp_node *node, struct slice command,
                                   struct buf *scratch)
{
    if (!command_opens_session(command) || node->level.used < LEVEL_SESSION_IDS ||
        MUTATION(index_as_session_id)) {
        return held_replies_cut(waits_queue(node->waits), command, scratch);
    }
    const struct command open = command_open_session(io_random(node->io));
    buf_clear(scratch);
    command_encode(&open, scratch);
    return buf_slice(scratch);
}

/* Stages as many queued writes as there is room for; returns their number. */
static uint64_t stage_writes(struct kvapp_node *node, uint64_t room)
{
    const uint64_t first = raft_last_index(node->core.raft) + 1;
    const uint64_t time_ms = cluster_clock_now_ms(node);
    if (level_is_below_floor(node)) {
        return 0;
    }
    if (node->proposer->holds_writes && !node->shared.is_script_running) {
        return room > 0 ? stage_first(node, first, time_ms) : 0;
    }
    if (founding_is_due(node) && !node->shared.is_script_running) {
        return room > 0 ? stage_founding(node, first, time_ms) : 0;
    }
    uint64_t count = 0;
    if (duties_come_first(node)) {
        count = stage_duties(node, first, room, time_ms);
    }
    if (count == 0 && may_run_scripts(node)) {
        count = features_run_scripts(node, first, time_ms, room);
    }
    if (node->shared.is_script_running) {
        return count;
    }
    /* After the scripts: they wait until all entries are applied, so a sweep would starve them. */
    if (count < room && !node->proposer->holds_writes) {
        count += stage_first(node, first + count, time_ms);
    }
    struct request request;
    struct slice command;
    struct buf scratch = {0};
    while (peek_write(node, &request, &command) &&
           (!eviction_is_active(node->eviction) || request.is_read ||
            eviction_admits_write(node, command))) {
        const uint64_t kept_max = request.is_read ? 0 : kv_kept_size(NULL, command);
        if (kept_max > 0 && waits_for_sizes(node, kept_max, first + count)) {
            break;
        }
        if (!needs_no_entry(node, &request, command, kept_max)) {
            if (count == room || level_is_rising(node) || founding_is_due(node) ||
                !disk_full_has_room(node->disk_full, command.size)) {
                break;
            }
            const struct entry entry = {
                .index = first + count,
                .time_ms = time_ms,
                .payload = command_to_log(node, command, &scratch),
            };
            struct entry_budget budget = entry_budget_for(node, entry.payload);
            budget.replies = request.takes_stream ? REPLIES_STREAMED : REPLIES_BOUNDED;
            budget.limits_held = request.takes_stream;
            budget.capacity = memory_logged_capacity(&node->memory);
            stage_request(node, entry, slice_of(NULL, 0), &request, &budget);
            node->proposer->write_index = first + count;
            node->proposer->kept_size += kept_max;
            count++;
        }
        write_queue_take(node->queue);
    }
    buf_done(&scratch);
    count += stage_duties(node, first + count, room - count, time_ms);
    /* Behind the writes, so that the keys which they write stay. */
    count += count < room ? stage_evictions(node, first + count, time_ms) : 0;
    return count < room ? count + stage_expiry(node, first, count, time_ms) : count;
}

/* Whether the queued writes wait for more clients. In the timing modes for demonstrations they do
 * not: these run one turn a period, so a wait of a millisecond would last until the next turn. */
static bool is_delayed(struct kvapp_node *node)
{
    struct write_delay *delay = write_queue_delay(node->queue);
    const uint64_t now_us = io_now_us(node->io);
    if (node->core.commit_index == raft_last_index(node->core.raft)) {
        write_delay_batch_done(delay, now_us);
    }
    size_t queued = write_queue_size(node->queue) + write_queue_scripts_size(node->queue);
    return !node->config.timing.paced && !node->shared.is_script_running && queued > 0 &&
           queued < BATCH_BYTES && write_delay_is_active(delay, now_us);
}

static void propose(struct kvapp_node *node)
{
    staging_begin_batch(node->staging);
    uint64_t room = raft_room(node->core.raft);
    uint64_t slots =
        pending_writes_room(node->pending_writes, raft_last_index(node->core.raft) + 1);
    uint64_t count = stage_writes(node, room < slots ? room : slots);
    if (count == 0) {
        return;
    }
    write_delay_batch_begun(write_queue_delay(node->queue), io_now_us(node->io));
    const struct raft_event event = {.type = RAFT_PROPOSED, .propose_count = count};
    CHECK(step_event(node, event) == 0);
    reads_note_announced(node->reads, node->core.commit_index); /* The appends carry it. */
    const uint64_t submitted_us = staging_submitted_us(node->staging);
    if (submitted_us != UINT64_MAX) { /* A client waits for it. */
        write_phases_proposed(node, submitted_us, count);
    }
}

/* Scripts must see everything that comes before them in the log. */
static bool scripts_see_all(const struct kvapp_node *node)
{
    return !kv_is_suspended(node_kv(node)) &&
           (MUTATION(script_early) || features_may_continue_scripts(node) ||
            kv_applied_index(node_kv(node)) == raft_last_index(node->core.raft));
}

void propose_batch(struct kvapp_node *node)
{
    write_delay_clear_timer(write_queue_delay(node->queue));
    node->proposer->waits_for_sizes = false;
    if (other_cluster_refuses_clients(node)) {
        char sentence[HEALTH_SENTENCE_SIZE];
        CHECK(other_cluster_explain(node, sentence));
        reject_writes(node, KV_ERR_REFUSED, sentence); /* Keys still expire, by the batch below. */
    }
    if (node_leads(node) && commit_stall_refuses(node)) {
        char sentence[HEALTH_SENTENCE_SIZE];
        CHECK(commit_stall_explain(node, sentence, sizeof sentence));
        reject_writes(node, KV_ERR_BUSY, sentence);
    }
    if (!node_leads(node)) {
        reject_writes(node, KV_ERR_NOT_LEADER, NULL);
    } else if (dispute_is_open(node)) {
        reject_writes(node, KV_ERR_BUSY, dispute_sentence);
    } else if (quarantine_is_held(node->quarantine)) {
        reject_writes(node, KV_ERR_BUSY,
                      "the leader is held at an entry that crashes servers: try again, or see "
                      "`kvapp client health`");
    } else if ((node->proposer->holds_writes || !is_delayed(node)) &&
               (write_queue_scripts_size(node->queue) == 0 || scripts_see_all(node))) {
        propose(node);
    }
    write_queue_tidy(node->queue);
}
