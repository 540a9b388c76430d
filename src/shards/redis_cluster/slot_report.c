#include "shards/redis_cluster/slot_report.h"

#include "base/slots.h"
#include "redis/replicas/replication.h"
#include "redis/state/request_slots.h"
#include "shards/shards.h"
#include "shards/slot_check.h"
#include "store/records/source.h"

static struct slot_source client_of(const struct handler_call *call)
{
    struct slot_source source = slot_source_of(call->connection);
    slot_source_set(&source, SLOT_NAME, buf_slice(&call->redis->name));
    slot_source_set(&source, SLOT_LIBRARY, buf_slice(&call->redis->library));
    return source;
}

/* ---- requests ---- */

/* Counts a connection once in each period. kvapp's own tools find the shards without CLUSTER. */
static void note_key_use(const struct handler_call *call)
{
    struct redis_connection *redis = call->redis;
    if (redis->slot_period == call->front->slot_check->period || redis->may_span_slots ||
        call->connection->console.is_active) {
        return;
    }
    redis->slot_period = call->front->slot_check->period;
    const struct slot_source source = client_of(call);
    if (!slot_check_has_asker(call->front, &source)) {
        slot_check_count(call->front, slot_problem_bit(SLOT_PLAIN_CLIENT), &source);
    }
}

/* Watched keys need not share the transaction's slot, but they must be in its shard. */
static void compare_with_watched(const struct handler_call *call, unsigned slot)
{
    struct redis_transaction *transaction = &call->redis->transaction;
    const bool watches =
        redis_id(call->row) == REDIS_WATCH || redis_id(call->row) == REDIS_KV_FENCE;
    if (transaction->watched.count == 0 || !transaction->has_watched_slot) {
        transaction->has_watched_slot = watches;
        transaction->watched_slot = (uint16_t)slot;
    } else if (slot != transaction->watched_slot &&
               (watches || (call->redis->mode == REDIS_MODE_MULTI && !transaction->has_slot))) {
        call->redis->slot_problems |= slot_problem_bit(SLOT_CROSS_WATCH);
    }
}

void slot_report_begin(const struct handler_call *call)
{
    struct redis_connection *redis = call->redis;
    struct request_slots slots;
    unsigned slot = 0;
    slot_check_step(call->front);
    redis->slot_problems = slot_problems_of_command(call->row, call->request, redis_database(redis),
                                                    redis->transaction.has_slot);
    request_slots_begin(&slots, call->row, call->request, redis_database(redis));
    if (request_slots_next(&slots, &slot)) {
        note_key_use(call);
        compare_with_watched(call, slot);
    }
}

bool slot_report_refuses(const struct handler_call *call, enum slot_problem problem)
{
    if (call->front->shards->is_sharded) {
        return true;
    }
    call->redis->slot_problems |= slot_problem_bit(problem);
    return slot_check_mode(call->front) == SLOT_CHECK_ENFORCE;
}

void slot_report_taken(const struct handler_call *call)
{
    const uint16_t problems = call->redis->slot_problems;
    call->redis->slot_problems = 0;
    if (problems == 0 || call->request->count == 0) {
        return;
    }
    /* The call's row may be that of a substitute, such as KV.CONFIG for CONFIG SET. */
    const struct command_row *row = redis_find(redis_index_of(call->front), call->request);
    struct slot_source source = client_of(call);
    slot_source_set(&source, SLOT_COMMAND, slice_of_string(row == NULL ? "" : row->name));
    slot_check_count(call->front, problems, &source);
}

void slot_report_asked(const struct handler_call *call)
{
    if (!call->front->shards->is_sharded) {
        const struct slot_source source = client_of(call);
        slot_check_add_asker(call->front, &source);
    }
}

/* Scripts run on the leader, which knows their user, but not their client. */
void slot_report_script(void *front, const struct script_findings *findings)
{
    struct slot_source source = {0};
    struct buf command = {0};
    if (findings->is_function) {
        buf_print(&command, "fcall %.*s", SLICE_ARGS(findings->name));
    } else {
        buf_print(&command, "evalsha ");
        for (size_t i = 0; i < findings->name.size; i++) {
            buf_print(&command, "%02x", findings->name.data[i]);
        }
    }
    slot_source_set(&source, SLOT_COMMAND, buf_slice(&command));
    buf_done(&command);
    slot_source_set(&source, SLOT_USER, slice_of_string(findings->user));
    slot_check_count(front, findings->problems, &source);
}

/* ---- KV.SLOTCHECK ---- */

static void put_obstacles(const struct handler_call *call)
{
    const struct kv *kv = view_keys(call->front->node);
    const char *obstacles[3];
    size_t count = 0;
    if (!stream_name_suits_shards(slice_of_string(kv_setting(kv, SETTING_CHANGES_STREAM)->text))) {
        obstacles[count++] = LOCAL_STREAM_RULE " (the setting changes-stream)";
    }
    if (kv_followed(kv) != 0) {
        obstacles[count++] = "the cluster follows a source, as a migration or a standby site: cut "
                             "over first, or stop following it";
    }
    /* While any server has a replica, it logs a checkpoint of the stream every second. */
    if (replication_count(call->front) > 0 ||
        source_of(kv_map(kv)).written_ms > call->front->slot_check->reset_ms) {
        obstacles[count++] = "a standby site or a Redis replica is connected, or was recently, and "
                             "cannot follow a split: stop it for good, and run `shard check reset`";
    }
    resp_array(call->writer, count);
    for (size_t i = 0; i < count; i++) {
        resp_bulk_string(call->writer, obstacles[i]);
    }
}

static void put_findings(const struct handler_call *call, const char *reason,
                         const struct buf *table)
{
    const struct slot_finding *findings = (const struct slot_finding *)table->data;
    for (size_t i = 0; i < table->size / sizeof *findings; i++) {
        resp_array(call->writer, 3 + SLOT_FIELDS);
        resp_bulk_string(call->writer, reason);
        for (size_t field = 0; field < SLOT_FIELDS; field++) {
            resp_bulk_string(call->writer, findings[i].source.fields[field]);
        }
        resp_integer(call->writer, (int64_t)findings[i].count);
        resp_integer(call->writer, (int64_t)(front_now_ms(call->front) - findings[i].last_ms));
    }
}

/* docs/reference/check-slots.md describes the reply. */
static void cmd_slotcheck(const struct handler_call *call)
{
    struct front *front = call->front;
    const struct slot_check *check = front->slot_check;
    if (call->request->count > 1 + (size_t)argument_is(call->request, 1, "reset")) {
        resp_error(call->writer, "ERR syntax error");
        return;
    }
    slot_check_step(front);
    if (call->request->count > 1) {
        slot_check_reset(front);
        front->slot_check->reset_ms = view_time_ms(front->node);
    }
    size_t size = check->askers.size;
    for (size_t i = 0; i < SLOT_PROBLEMS; i++) {
        size += check->findings[i].size;
    }
    resp_array(call->writer, 4);
    resp_bulk_string(call->writer, view_setting(front->node, SETTING_CHECK_SLOTS));
    resp_integer(call->writer, front->shards->checks_slots
                                   ? (int64_t)(front_now_ms(front) - check->since_ms)
                                   : 0);
    put_obstacles(call);
    resp_array(call->writer, size / sizeof(struct slot_finding));
    for (size_t i = 0; i < SLOT_PROBLEMS; i++) {
        put_findings(call, slot_problem_rows[i].name, &check->findings[i]);
    }
    put_findings(call, "asked", &check->askers);
}

static const struct command_row rows[] = {
    {.name = "kv.slotcheck",
     .arity = -1,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_NO_MULTI | ROW_STALE | ROW_BEGINS_BATCH,
     .group = "server",
     .since = "0.8",
     .complexity = "O(N), N findings",
     .summary = "Returns what this server has counted for the setting check-slots",
     .syntax = "[RESET]",
     .redis = HANDLER(.execute = cmd_slotcheck)},
};

const struct command_rows redis_slot_report_rows = COMMAND_ROWS(rows);
