/*
 * Serves reads from the state machine, one at a time. A read that takes longer than a turn
 * continues in the next one, while the others wait. If a caller is not accepting replies, its reads
 * are held unexecuted, because commands are smaller than replies.
 */
#include "base/amounts.h"
#include "cluster/cluster_clock.h"
#include "cluster/feature.h"
#include "cluster/interface/submit.h"
#include "cluster/members/other_cluster.h"
#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/reads/reads.h"
#include "store/commands/call.h"
#include "store/commands/internal_call.h"

/* The most bytes that one reply sends without copying. They count toward the client's output. */
enum { SHARED_SIZE_MAX = 4 * 1024 * 1024 };

/* Fails a stale read while the state is being loaded or replayed. Other reads have waited. */
static bool can_answer(const struct kvapp_node *node, const struct request *request)
{
    if (node->shared.has_dropped_state) {
        request_fail(request, KV_ERR_BUSY, NULL);
        return false;
    }
    if (!replay_is_done(node->replay) && reads_kind(node, request->reads) == READ_STALE) {
        request_fail(request, KV_ERR_NO_LEADER, replay_sentence);
        return false;
    }
    return true;
}

void reads_finish(struct kvapp_node *node, const struct request *request, struct reply reply,
                  uint64_t fresh_ms)
{
    struct result result = {.reply = reply};
    if (reads_kind(node, request->reads) == READ_STALE) {
        node->reads->stale_served = true;
        result.is_stale = true;
        result.age_ms =
            fresh_ms == UINT64_MAX ? UINT64_MAX : shared_now_ms(&node->shared) - fresh_ms;
    }
    request_finish(request, &result);
}

static void answer(struct kvapp_node *node, const struct request *request, struct reply reply)
{
    state_machine_count_keys(&node->machine, true);
    uint8_t stat[KEY_STAT_SIZE];
    if (operation_returns_stat(state_machine_command(&node->machine)->operation) &&
        reply.status == 0) {
        reply.data = key_stat_later(reply.data, cluster_clock_now_ms(node), stat);
    }
    reads_finish(node, request, reply, node->shared.fresh_ms);
}

static size_t reply_size_max(const struct request *request, const struct command *command)
{
    /* A batch that may be executed in part gets small replies; the rest follows later. */
    const bool is_large = request->has_large_reply && (command->options & OPTION_PARTLY) == 0;
    return is_large ? LOCAL_REPLY_SIZE_MAX : REPLY_SIZE_MAX;
}

static bool reads_cursor(const struct command *command)
{
    return command->operation == OPERATION_READ_CALL && command_has_trait(command, READS_CURSOR);
}

/* Fails a read that must not begin. The server's own reads continue, because operators could not
 * log in otherwise. */
static bool rejects(struct kvapp_node *node, const struct request *request, struct slice command)
{
    if (dispute_is_open(node) && !request->caller->is_maintenance) {
        request_fail(request, KV_ERR_BUSY, dispute_sentence);
        return true;
    }
    if (level_is_below_floor(node) && !request->caller->is_maintenance) {
        request_fail(request, KV_ERR_NO_LEADER, level_floor_sentence);
        return true;
    }
    if (other_cluster_refuses_clients(node) && !request->caller->is_maintenance) {
        char sentence[HEALTH_SENTENCE_SIZE];
        CHECK(other_cluster_explain(node, sentence));
        request_fail(request, KV_ERR_REFUSED, sentence);
        return true;
    }
    if (other_cluster_is_suspected(node) && !request->caller->is_maintenance) {
        request_fail(request, KV_ERR_BUSY,
                     "this server's data may belong to another cluster: see `kvapp client health`");
        return true;
    }
    return quarantine_rejects(node->quarantine, request, command);
}

/* Returns false if the read has paused. */
static bool execute(struct kvapp_node *node, const struct request *request,
                    const struct command *command, struct reply *ret_reply)
{
    struct state_machine *machine = &node->machine;
    node->reads->room = memory_reply_room(&node->memory);
    /* Scratch memory is freed before the reply is copied. etcd's replies may become JSON, which
     * makes them a third larger. */
    kv_limit_scratch(node_kv(node), (REPLY_COPIES - 1) * node->reads->room);
    const size_t room = command_is_internal(command) && node->reads->room > 2 * REPLY_ROOM_MIN
                            ? node->reads->room / 4 * 3
                            : node->reads->room;
    /* A stream needs buffers too, so under memory pressure the read waits instead. A stream
     * executes its read again later, when a cursor would have moved on. */
    if (request->takes_stream && room >= REPLY_ROOM_MIN && !reads_cursor(command)) {
        kv_stream_reply(node_kv(node));
    }
    if (request->takes_loans && request->has_large_reply) { /* Its client is on this server. */
        kv_share_values(node_kv(node), least(room, SHARED_SIZE_MAX));
    }
    return state_machine_query(machine, command, least(room, reply_size_max(request, command)),
                               request->takes_loans, ret_reply);
}

/* Answers an executed read, unless it must wait for memory for its reply. */
static void end_read(struct kvapp_node *node, const struct request *request, struct slice bytes,
                     struct reply reply)
{
    const size_t room = state_machine_reply_size_max(&node->machine);
    if (room >= reply_size_max(request, state_machine_command(&node->machine))) {
        answer(node, request, reply);
        return;
    }
    if (!reply.is_continued &&
        starved_reads_lacked_room(state_machine_command(&node->machine), &reply, room)) {
        state_machine_end_loans(&node->machine);
        memory_release_reply(node);
        starved_reads_add(node, request, bytes, node->reads->room);
    } else {
        answer(node, request, reply);
        memory_release_reply(node);
    }
}

/* Returns false if the read needs another turn. */
static bool serve(struct kvapp_node *node, const struct request *request, struct slice bytes)
{
    struct reply reply;
    if (state_machine_paused_call(&node->machine) == STATE_CALL_QUERY) {
        if (!state_machine_go_on(&node->machine, &reply)) {
            return false;
        }
    } else {
        struct command command;
        CHECK(command_decode(bytes, &command) == 0);
        if (features_claim_read(&command)) {
            return features_take_read(node, request, bytes, &command);
        }
        if (!execute(node, request, &command, &reply)) {
            return false;
        }
    }
    end_read(node, request, bytes, reply);
    return true;
}

static bool takes_replies(const struct caller *caller)
{
    return caller->takes_replies == NULL || caller->takes_replies(caller);
}

/* Loads the keys of the next reads into the CPU cache. Returns how many reads that covers. */
static size_t prefetch(const struct kv *kv, struct reader records)
{
    enum { PREFETCHED_READS = 32 };
    struct slice commands[PREFETCHED_READS];
    struct request request;
    size_t count = 0;
    while (count < PREFETCHED_READS && request_next(&records, &request, &commands[count])) {
        count++;
    }
    return kv_is_suspended(kv) ? 1 : kv_prefetch(kv, commands, count);
}

bool reads_reply_go_on(struct kvapp_node *node)
{
    struct reads *reads = node->reads;
    struct request request;
    struct slice command;
    struct reply reply;
    if (reads->answered == reads->answering.size &&
        state_machine_paused_call(&node->machine) == STATE_CALL_QUERY) {
        return state_machine_go_on(&node->machine, &reply); /* Its request has ended: reads_stop. */
    }
    for (size_t prefetched = 0; reads->answered < reads->answering.size; prefetched--) {
        struct reader reader = reader_of(buf_slice(&reads->answering));
        (void)reader_bytes(&reader, reads->answered);
        if (prefetched == 0) {
            prefetched = prefetch(node_kv(node), reader);
        }
        (void)request_next(&reader, &request, &command);
        struct caller *caller = request.caller;
        const bool has_begun = state_machine_paused_call(&node->machine) == STATE_CALL_QUERY;
        if (!has_begun && (caller->held.size > 0 || !takes_replies(caller))) {
            request = request_park(&request);
            request_append(&caller->held, &request, command);
        } else if (can_answer(node, &request) && (has_begun || !rejects(node, &request, command)) &&
                   !serve(node, &request, command)) {
            return false;
        }
        reads->answered = reads->answering.size - reader.left;
    }
    return true;
}

bool reads_reply(struct kvapp_node *node, struct buf *records)
{
    const struct buf empty = node->reads->answering;
    CHECK(node->reads->answered == empty.size);
    node->reads->answering = *records;
    node->reads->answered = 0;
    *records = empty;
    buf_clear(records);
    return reads_reply_go_on(node);
}

/* A later reply is as correct as an early one, because the state only becomes newer. */
void reads_reply_held(struct caller *caller)
{
    if (takes_replies(caller)) {
        buf_append_slice(&caller->node->reads->resumed, buf_slice(&caller->held));
        buf_done(&caller->held);
        caller->node->shared.more_work = true;
    }
}

void reads_drop_held(struct caller *caller)
{
    struct buf held = caller->held;
    caller->held = (struct buf){0};
    request_fail_all(&held, KV_ERR_CONNECTION);
    buf_done(&held);
}

void reads_look_up(const struct kvapp_node *node, struct timeline *timeline)
{
    const struct reads *reads = node->reads;
    if (reads->confirmed_us == 0) {
        return;
    }
    const bool leads = node->core.role == RAFT_LEADER;
    const enum step_kind kind = reads->confirmed_kind == READ_LEASE ? STEP_LEASE
                                : leads                             ? STEP_CONFIRMED
                                                                    : STEP_READ_INDEX;
    timeline_add(timeline, kind, node->core.leader, reads->confirmed_us);
}
