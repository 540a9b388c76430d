/*
 * Gets the read index for reads (Ongaro's thesis, 6.4). All reads that have gathered form one batch
 * with one tag; read_delay.h decides how long a leader's batch waits. The leader confirms with a
 * heartbeat round that it still led after they arrived; then its commit index is the read index. A
 * follower asks the leader for it (follower_reads.c). reads_reply.c serves the reads.
 *
 *     requested in this turn ──reads_request_index──► waiting for the index
 *         ──reads_set_index──► waiting for this entry to be applied ──reads_reply_ready──► replied
 *
 * With a lease, the read index is known immediately, and stale reads need none. A stale read
 * reports the age of the state that it saw. That age comes from the other batches: once a batch is
 * served, the state is at least as new as the time of that batch's request. A periodic empty batch
 * keeps the age known, and is sent more often while clients make stale reads.
 *
 * A recent message from the leader would not prove the age: it may have been delayed, or the leader
 * deposed. A leader reports an age too, since it may have lost its role without knowing.
 */
#include "cluster/reads/reads.h"

#include "base/memory.h"
#include "base/mutation.h"
#include "base/rules_lease.h"
#include "cluster/cluster_clock.h"
#include "cluster/disk/disk_full.h"
#include "cluster/known_members.h"
#include "cluster/members/membership.h"
#include "cluster/node.h"
#include "store/records/users.h"

#include <stdlib.h>

/* How many heartbeats later an empty batch follows while no client sends stale reads. */
enum { REFRESH_HEARTBEATS = 20 };

void reads_init(struct reads *reads)
{
    list_init(&reads->waiting);
    list_init(&reads->spare);
}

void reads_start(struct reads *reads, uint64_t chance)
{
    reads->first_tag = chance / 2 + 1;
    reads->next_tag = reads->first_tag;
}

static void free_batches(struct list *list)
{
    struct list *at = list->next;
    while (at != list) {
        struct read_batch *batch = CONTAINER_OF(at, struct read_batch, link);
        at = at->next;
        buf_done(&batch->bytes);
        free(batch);
    }
    list_init(list);
}

void reads_done(struct reads *reads)
{
    free_batches(&reads->waiting);
    free_batches(&reads->spare);
    for (size_t kind = 0; kind < READ_KINDS; kind++) {
        buf_done(&reads->asked[kind]);
    }
    buf_done(&reads->confirmed);
    buf_done(&reads->answering);
    buf_done(&reads->resumed);
    buf_done(&reads->starved.queue.records);
}

/* Whether no client's read is open. Empty batches and questions of followers do not count. */
bool reads_none(const struct kvapp_node *node)
{
    const struct reads *reads = node->reads;
    if (reads->answered < reads->answering.size || reads->resumed.size > 0 ||
        reads->starved.queue.size > 0) {
        return false;
    }
    for (size_t kind = 0; kind < READ_REMOTE; kind++) {
        if (reads->asked[kind].size > 0) {
            return false;
        }
    }
    for (const struct list *at = reads->waiting.next; at != &reads->waiting; at = at->next) {
        const struct read_batch *batch = CONTAINER_OF(at, struct read_batch, link);
        if (batch->kind != READ_REMOTE && batch->bytes.size > 0) {
            return false;
        }
    }
    return true;
}

static struct read_batch *take_spare(struct reads *reads)
{
    struct list *spare = list_pop(&reads->spare);
    if (spare != NULL) {
        return CONTAINER_OF(spare, struct read_batch, link);
    }
    struct read_batch *batch = memory_new(1, sizeof *batch);
    list_init(&batch->link);
    return batch;
}

static void put_spare(struct reads *reads, struct read_batch *batch)
{
    list_remove(&batch->link);
    buf_clear(&batch->bytes);
    buf_shrink(&batch->bytes, 256 * 1024);
    list_push(&reads->spare, &batch->link);
}

enum read_kind reads_kind(const struct kvapp_node *node, enum kvapp_reads how)
{
    if (node->config.is_witness && !MUTATION(witness_serves_reads)) {
        return READ_LEADER; /* which reject_reads refuses */
    }
    switch (how == KVAPP_READS_DEFAULT ? node->options.reads : how) {
    case KVAPP_READS_LINEARIZABLE:
        return READ_LINEARIZABLE;
    case KVAPP_READS_LEASE:
        return READ_LEASE;
    case KVAPP_READS_STALE:
        return READ_STALE;
    default:
        return READ_LEADER;
    }
}

void reads_queue(struct kvapp_node *node, const struct request *request, struct slice command)
{
    const enum read_kind kind = reads_kind(node, request->reads);
    if (kind == READ_LEADER || kind == READ_LINEARIZABLE) {
        read_delay_add_client(&node->reads->delay, io_now_us(node->io),
                              &request->caller->read_delay);
    }
    request_append(&node->reads->asked[kind], request, command);
}

/* The reads of a caller must see its earlier writes. Returns the highest log index of such a write
 * among all callers in the records. */
static uint64_t newest_write(const struct buf *records)
{
    struct reader reader = reader_of(buf_slice(records));
    struct request request;
    struct slice command;
    uint64_t newest = 0;
    while (request_next(&reader, &request, &command)) {
        if (request.caller->write_index > newest) {
            newest = request.caller->write_index;
        }
    }
    return newest;
}

/* ---- the read index ---- */

/* Makes a batch of the reads of one kind, and empties their buffer. */
static struct read_batch *make_batch(struct kvapp_node *node, enum read_kind kind,
                                     struct buf *bytes)
{
    struct read_batch *batch = take_spare(node->reads);
    struct buf empty = batch->bytes;
    batch->bytes = *bytes;
    *bytes = empty;
    batch->kind = kind;
    batch->tag = node->reads->next_tag++;
    batch->index = 0;
    batch->time_ms = 0;
    batch->leaderless_failed = false;
    batch->late_failed = false;
    batch->is_vouched = false;
    batch->asked_ms = shared_now_ms(&node->shared);
    batch->deadline_ms = batch->asked_ms + REQUEST_TIMEOUT_MS;
    batch->busy_ms = state_machine_busy_ms(&node->machine);
    list_push(&node->reads->waiting, &batch->link);
    return batch;
}

static struct read_batch *begin_batch(struct kvapp_node *node, enum read_kind kind)
{
    return make_batch(node, kind, &node->reads->asked[kind]);
}

/* Returns the newest tag of a batch that has no read index yet; 0: there is none. */
static uint64_t newest_waiting(const struct reads *reads)
{
    for (const struct list *at = reads->waiting.prev; at != &reads->waiting; at = at->prev) {
        const struct read_batch *batch = CONTAINER_OF(at, struct read_batch, link);
        if (batch->index == 0) {
            return batch->tag;
        }
    }
    return 0;
}

/* Whether this server has users, and so must keep renewing its lease on their rules. */
static bool needs_rules_lease(const struct kvapp_node *node)
{
    const struct map *map = node_kv(node) == NULL ? NULL : kv_map(node_kv(node));
    return map != NULL && (users_digest(map) != 0 || kv_etcd_users_digest(map) != 0);
}

/* Whether to begin an empty batch now, which finds out how new the state is. */
static bool refresh_is_due(struct kvapp_node *node)
{
    struct reads *reads = node->reads;
    uint64_t now_ms = shared_now_ms(&node->shared);
    if (node->shared.state != NODE_SERVING || node->core.leader == 0 ||
        newest_waiting(reads) != 0) {
        return false;
    }
    uint64_t heartbeat_ms = node->config.timing.heartbeat_ms;
    uint64_t due_ms = reads->stale_served ? reads->refresh_ms
                                          : reads->refresh_ms + REFRESH_HEARTBEATS * heartbeat_ms;
    const uint64_t renewal_ms =
        reads->refresh_ms - heartbeat_ms + rules_lease_ms(heartbeat_ms) / RULES_LEASE_RENEWALS;
    if (now_ms < due_ms && (now_ms < renewal_ms || !needs_rules_lease(node))) {
        return false;
    }
    reads->stale_served = false;
    reads->refresh_ms = now_ms + heartbeat_ms;
    return true;
}

static void begin_batches(struct kvapp_node *node)
{
    static const enum read_kind kinds[] = {READ_LEADER, READ_LINEARIZABLE, READ_REMOTE};
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (node->reads->asked[kinds[i]].size > 0) {
            (void)begin_batch(node, kinds[i]);
        }
    }
    if (refresh_is_due(node)) {
        (void)begin_batch(node, READ_LINEARIZABLE);
    }
}

/* Moves the reads of callers with a write above `index` to a second batch, which it returns. The
 * other reads need not wait for those writes. */
static struct read_batch *split_off_late(struct reads *reads, struct read_batch *batch,
                                         uint64_t index)
{
    struct read_batch *late = take_spare(reads);
    struct buf empty = late->bytes;
    *late = *batch;
    late->bytes = empty;
    list_init(&late->link);
    list_push(batch->link.next, &late->link);

    struct buf all = batch->bytes;
    batch->bytes = (struct buf){0};
    struct reader reader = reader_of(buf_slice(&all));
    struct request request;
    struct slice command;
    while (request_next(&reader, &request, &command)) {
        struct buf *bytes = request.caller->write_index > index ? &late->bytes : &batch->bytes;
        request_append(bytes, &request, command);
    }
    buf_done(&all);
    return late;
}

/* Leader: the batch has its read index. Its callers' own writes must be applied as well, and an
 * entry that tells which keys have expired by now. */
static void set_index(struct kvapp_node *node, struct read_batch *batch, uint64_t index)
{
    batch->index = index;
    batch->confirmed_us = io_now_us(node->io);
    batch->time_ms = cluster_clock_now_ms(node);
    uint64_t write = batch->kind == READ_REMOTE ? 0 : newest_write(&batch->bytes);
    if (write > index) {
        split_off_late(node->reads, batch, index)->index = write;
    }
}

/* Whether the state may still show a key that had expired when the batch got its index.
 * stage_expiry logs the new time as soon as the log has room. */
static bool waits_for_expiry(const struct kvapp_node *node, const struct read_batch *batch)
{
    return !MUTATION(read_expired) && kv_time_ms(node_kv(node)) < batch->time_ms &&
           kv_next_expiry(node_kv(node)) <= batch->time_ms;
}

static bool is_ready(const struct kvapp_node *node, const struct read_batch *batch)
{
    return batch->index != 0 && batch->index <= node_progress(node) &&
           !waits_for_expiry(node, batch);
}

/* The lease counts from the time of this turn (io_now_us), which is later than the arrival of these
 * reads. */
static void use_lease(struct kvapp_node *node)
{
    struct buf *asked = &node->reads->asked[READ_LEASE];
    if (asked->size == 0) {
        return;
    }
    if (raft_lease_holds(node->core.raft, shared_now_ms(&node->shared))) {
        struct read_batch *batch = begin_batch(node, READ_LEASE);
        set_index(node, batch, node->core.commit_index);
        return;
    }
    buf_append_slice(&node->reads->asked[READ_LEADER], buf_slice(asked));
    buf_clear(asked);
}

/* Leader: gives the read index to the questions for which the follower completes the quorum. */
static void use_follower_terms(struct kvapp_node *node)
{
    read_index_take_confirmed(node, &node->reads->confirmed);
    if (node->reads->confirmed.size > 0) {
        struct read_batch *batch = make_batch(node, READ_REMOTE, &node->reads->confirmed);
        batch->is_vouched = true;
        set_index(node, batch, node->core.commit_index);
        reads_announce_commit(node, batch->index);
    }
}

static void request_round(struct kvapp_node *node)
{
    struct reads *reads = node->reads;
    reads->core_tag = reads->next_tag++;
    const struct raft_event event = {.type = RAFT_READ_ASKED, .read_tag = reads->core_tag};
    int err = step_event(node, event);
    /* inputs_time ran before in this turn, so the core still leads. */
    CHECK(err == 0);
    if (node->core.effects.message_count > 0) { /* Otherwise it waits for the previous round. */
        reads->announced_index = node->core.commit_index;
    }
}

static void reject_reads(struct kvapp_node *node)
{
    struct reads *reads = node->reads;
    request_fail_all(&reads->asked[READ_LEADER], KV_ERR_NOT_LEADER);
    request_fail_all(&reads->asked[READ_LEASE], KV_ERR_NOT_LEADER);
    read_index_answer(node, &reads->asked[READ_REMOTE], 0);
    buf_clear(&reads->asked[READ_LEADER]);
    buf_clear(&reads->asked[READ_LEASE]);
    buf_clear(&reads->asked[READ_REMOTE]);
}

/* Leader: whether the reads wait for more clients; never in the timing modes for demonstrations, as
 * in propose.c. */
static bool is_delayed(struct kvapp_node *node)
{
    struct reads *reads = node->reads;
    const uint64_t now_us = io_now_us(node->io);
    if (newest_waiting(reads) == 0) {
        read_delay_batch_done(&reads->delay, now_us);
    }
    bool any = reads->asked[READ_LEADER].size > 0 || reads->asked[READ_LINEARIZABLE].size > 0 ||
               reads->asked[READ_REMOTE].size > 0;
    return !node->config.timing.paced && any && read_delay_is_active(&reads->delay, now_us);
}

/* Leader: one heartbeat round confirms all reads that have gathered. */
static void begin_round(struct kvapp_node *node)
{
    begin_batches(node);
    if (newest_waiting(node->reads) > node->reads->core_tag) {
        read_delay_batch_begun(&node->reads->delay, io_now_us(node->io));
        request_round(node);
    }
}

void reads_request_index(struct kvapp_node *node)
{
    node->reads->delay.until_us = 0;
    if (node_leads(node)) {
        use_lease(node);
        use_follower_terms(node);
        if (!is_delayed(node)) {
            begin_round(node);
        }
        reads_send_commit(node);
        return;
    }
    reject_reads(node);
    begin_batches(node);
    uint64_t tag = newest_waiting(node->reads);
    if (tag != 0) {
        read_index_ask(node, tag);
    }
}

void reads_set_index(struct kvapp_node *node, uint64_t tag, uint64_t index)
{
    struct list *waiting = &node->reads->waiting;
    for (struct list *at = waiting->next; at != waiting; at = at->next) {
        struct read_batch *batch = CONTAINER_OF(at, struct read_batch, link);
        if (batch->tag > tag) {
            break;
        }
        if (batch->index == 0) {
            set_index(node, batch, index);
        }
    }
}

/* ---- replies: see also reads_reply.c ---- */

/* The state is not older than the moment at which the batch was requested. */
static void note_fresh(struct kvapp_node *node, const struct read_batch *batch)
{
    struct shared *shared = &node->shared;
    /* This is the first time that the log is known to be as new as the leader's. */
    if (shared->fresh_ms == UINT64_MAX) {
        membership_check_address(node);
    }
    if (shared->fresh_ms == UINT64_MAX || shared->fresh_ms < batch->asked_ms) {
        shared->fresh_ms = batch->asked_ms;
        shared->fresh_index = batch->index;
    }
}

void reads_reply_ready(struct kvapp_node *node)
{
    struct reads *reads = node->reads;
    if (state_machine_paused_call(&node->machine) == STATE_CALL_APPLY ||
        state_machine_paused_call(&node->machine) == STATE_CALL_INDEX || !reads_reply_go_on(node) ||
        !reads_reply(node, &reads->resumed)) {
        return;
    }
    struct list *at = reads->waiting.next;
    while (at != &reads->waiting) {
        struct read_batch *batch = CONTAINER_OF(at, struct read_batch, link);
        at = at->next;
        if (!is_ready(node, batch)) {
            continue;
        }
        if (!batch->is_vouched) {
            note_fresh(node, batch);
        }
        reads->confirmed_us = batch->confirmed_us;
        reads->confirmed_kind = batch->kind;
        const bool has_ended = batch->kind == READ_REMOTE || reads_reply(node, &batch->bytes);
        if (batch->kind == READ_REMOTE) {
            read_index_answer(node, &batch->bytes, kv_applied_index(node_kv(node)));
            reads_announce_commit(node, kv_applied_index(node_kv(node)));
        }
        put_spare(reads, batch);
        if (!has_ended) {
            return;
        }
    }
    reads->confirmed_us = 0;
    (void)reads_reply(node, &reads->asked[READ_STALE]);
}

/* ---- ending ---- */

/* Leadership is lost. Reads that were already confirmed stay, and linearizable reads ask the next
 * leader. */
void reads_fail(struct kvapp_node *node)
{
    struct reads *reads = node->reads;
    uint64_t first_new = reads->next_tag;
    struct list *at = reads->waiting.next;
    while (at != &reads->waiting) {
        struct read_batch *batch = CONTAINER_OF(at, struct read_batch, link);
        at = at->next;
        if (batch->tag >= first_new) {
            break;
        }
        /* The batch has its read index, and only waits until that entry is applied. */
        if (batch->index != 0 && batch->index <= node->core.commit_index &&
            !waits_for_expiry(node, batch)) {
            continue;
        }
        if (batch->kind == READ_LINEARIZABLE) {
            /* Ask the next leader, which may be this server. */
            batch->index = 0;
            batch->time_ms = 0;
            batch->tag = reads->next_tag++;
            list_remove(&batch->link);
            list_push(&reads->waiting, &batch->link);
            continue;
        }
        if (batch->kind == READ_REMOTE) {
            read_index_answer(node, &batch->bytes, 0);
        } else {
            request_fail_all(&batch->bytes, KV_ERR_NOT_LEADER);
        }
        put_spare(reads, batch);
    }
}

static void drop_batch(struct reads *reads, struct read_batch *batch, int err)
{
    if (batch->kind != READ_REMOTE) {
        request_fail_all(&batch->bytes, err);
    }
    put_spare(reads, batch);
}

/* A read that has paused needs its record until the state machine has ended the call. */
static void stop_answering(struct reads *reads)
{
    struct buf left = {0};
    buf_append(&left, reads->answering.data + reads->answered,
               reads->answering.size - reads->answered);
    reads->answered = reads->answering.size;
    while (starved_reads_resume(reads)) {
    }
    request_fail_all(&left, KV_ERR_STOPPED);
    request_fail_all(&reads->resumed, KV_ERR_STOPPED);
    buf_clear(&reads->resumed);
    buf_done(&left);
}

void reads_stop(struct kvapp_node *node)
{
    struct reads *reads = node->reads;
    for (size_t kind = 0; kind < READ_REMOTE; kind++) {
        request_fail_all(&reads->asked[kind], KV_ERR_STOPPED);
        buf_clear(&reads->asked[kind]);
    }
    stop_answering(reads);
    while (!list_empty(&reads->waiting)) {
        drop_batch(reads, CONTAINER_OF(reads->waiting.next, struct read_batch, link),
                   KV_ERR_STOPPED);
    }
}

uint64_t reads_late_since_ms(const struct kvapp_node *node)
{
    uint64_t since_ms = shared_now_ms(&node->shared);
    for (const struct list *at = node->reads->waiting.next; at != &node->reads->waiting;
         at = at->next) {
        const struct read_batch *batch = CONTAINER_OF(at, struct read_batch, link);
        if (batch->index > node_progress(node) && batch->asked_ms < since_ms) {
            since_ms = batch->asked_ms;
        }
    }
    return since_ms;
}

bool reads_need_leader(const struct kvapp_node *node)
{
    const struct core *core = &node->core;
    if (core->role == RAFT_LEADER || core->leader == 0) {
        return false;
    }
    const uint64_t late_ms = shared_now_ms(&node->shared) - reads_late_since_ms(node);
    const uint64_t limit_ms = REFRESH_HEARTBEATS * (uint64_t)node->config.timing.heartbeat_ms;
    return (disk_full_drops_entries(node->disk_full) || late_ms >= limit_ms) &&
           member_is_reached(&node->shared, core->leader);
}

/* KV_ERR_NO_LEADER ends the reads of a batch that fail without a leader. KV_ERR_NOT_LEADER ends
 * those that the leader can answer instead of this server. */
static void end_some(struct read_batch *batch, int err)
{
    struct buf left = {0};
    struct reader reader = reader_of(buf_slice(&batch->bytes));
    struct request request;
    struct slice command;
    while (request_next(&reader, &request, &command)) {
        if (err == KV_ERR_NO_LEADER ? request.fails_without_leader : request.fails_if_behind) {
            request_fail(&request, err, NULL);
        } else {
            request_append(&left, &request, command);
        }
    }
    buf_done(&batch->bytes);
    batch->bytes = left;
}

/* Checks every batch, because deadlines need not rise along the list: reads_fail moves batches to
 * its end, and they keep their deadlines. */
void reads_expire(struct kvapp_node *node)
{
    const bool are_late = reads_need_leader(node);
    struct list *waiting = &node->reads->waiting;
    struct list *at = waiting->next;
    while (at != waiting) {
        struct read_batch *batch = CONTAINER_OF(at, struct read_batch, link);
        at = at->next;
        /* The time for which the reads only waited for a long command does not count. */
        uint64_t now_ms =
            shared_now_ms(&node->shared) - (state_machine_busy_ms(&node->machine) - batch->busy_ms);
        bool needs_leader = batch->index == 0 || waits_for_expiry(node, batch);
        if (batch->deadline_ms <= now_ms) {
            drop_batch(node->reads, batch, KV_ERR_TIMEOUT);
        } else if (batch->kind == READ_REMOTE) {
            continue;
        } else if (needs_leader && !batch->leaderless_failed &&
                   now_ms >= leader_deadline_ms(node, batch->asked_ms)) {
            end_some(batch, KV_ERR_NO_LEADER);
            batch->leaderless_failed = true;
        } else if (are_late && !needs_leader && !batch->late_failed) {
            end_some(batch, KV_ERR_NOT_LEADER);
            batch->late_failed = true;
        }
    }
}
