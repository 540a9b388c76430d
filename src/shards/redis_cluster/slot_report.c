#include "shards/redis_cluster/slot_report.h"

#include "base/memory.h"
#include "base/slots.h"
#include "redis/replicas/replication.h"
#include "redis/state/request_slots.h"
#include "shards/proxy/scope.h"
#include "shards/shards.h"
#include "shards/slot_check.h"
#include "store/slots/pin_commands.h"
#include "store/values/links.h"

#include <stdlib.h>

static struct slot_source client_of(const struct handler_call *call)
{
    struct slot_source source = slot_source_of(call->connection);
    slot_source_set(&source, SLOT_NAME, buf_slice(&call->redis->name));
    slot_source_set(&source, SLOT_LIBRARY, buf_slice(&call->redis->library));
    return source;
}

/* ---- requests ---- */

static enum redis_taken check_span(const struct handler_call *call, enum slot_problem problem)
{
    if (call->redis->may_span_slots || !slot_report_refuses(call, problem)) {
        return REDIS_NOT_HANDLED;
    }
    scope_refuses(SCOPE_CROSS_SLOT, call->writer);
    return REDIS_REJECTED;
}

/* A single shard cannot refuse keys for their database, or for a watched key. It refuses the
 * patterns of SORT with another error. */
static enum redis_taken check_group(const struct handler_call *call, const struct key_group *group,
                                    bool may_divide, bool spans_by_keys, enum slot_problem problem)
{
    if (!group->placed.spans || (may_divide && !group->has_tight_key) ||
        (call->redis->slot_problems & slot_problem_bit(SLOT_SORT_PATTERN)) != 0) {
        return REDIS_NOT_HANDLED;
    }
    if (!spans_by_keys && !call->redis->may_span_slots) {
        call->redis->slot_problems |= slot_problem_bit(problem);
    }
    return spans_by_keys ? check_span(call, problem) : REDIS_NOT_HANDLED;
}

/* Whether the keys or shard channels that the request names have another slot than `span`. */
static bool leaves_slot(const struct handler_call *call, struct slot_span *span)
{
    struct request_slots slots;
    request_slots_begin(&slots, call->row, call->request, redis_database(call->redis),
                        &call->front->shards->pins);
    for (unsigned slot; request_slots_next(&slots, &slot);) {
        slot_span_add(span, slot);
    }
    return span->spans;
}

static void add_request(const struct handler_call *call, struct key_group *group)
{
    key_group_add_request(group, &call->front->shards->pins, call->row, call->request,
                          redis_database(call->redis));
}

static enum redis_taken check_request(const struct handler_call *call)
{
    const struct slice name = slice_of_string(call->row->name);
    const bool spans_by_keys = leaves_slot(call, &(struct slot_span){0});
    struct key_group group;
    key_group_clear(&group);
    add_request(call, &group);
    if ((call->row->flags & ROW_PUBSUB) != 0) {
        return spans_by_keys ? check_span(call, SLOT_CROSS_CHANNEL) : REDIS_NOT_HANDLED;
    }
    if (slice_is_one_of(name, "mget exists touch del unlink")) {
        return REDIS_NOT_HANDLED; /* A server divides them. */
    }
    if (!call->redis->may_span_slots) {
        slot_check_note_keys(call->front, &group);
    }
    return check_group(call, &group, slice_equal_string(name, "mset"), spans_by_keys,
                       SLOT_CROSS_REQUEST);
}

static bool covers_all_keys(const struct handler_call *call)
{
    const unsigned scope =
        scope_of(call->front->shards, call->row, call->request, redis_database(call->redis));
    return redis_needs_store(call->row) && (scope == SCOPE_ALL || scope == SCOPE_CURSOR);
}

/* Takes WATCH, MULTI, a queued request or EXEC. */
static enum redis_taken check_transaction(const struct handler_call *call)
{
    struct redis_connection *redis = call->redis;
    struct redis_transaction *transaction = &redis->transaction;
    const bool is_queued = redis->mode == REDIS_MODE_MULTI;
    if (redis->slot_keys == NULL) {
        redis->slot_keys = memory_new(1, sizeof *redis->slot_keys);
    } else if (!is_queued && transaction->watched.count == 0) {
        key_group_clear(redis->slot_keys);
    }
    struct key_group *group = redis->slot_keys;
    if (redis_id(call->row) == REDIS_EXEC && !redis->may_span_slots) {
        slot_check_note_keys(call->front, group);
    }
    if (redis_id(call->row) == REDIS_EXEC || redis_id(call->row) == REDIS_MULTI) {
        return REDIS_NOT_HANDLED;
    }
    if (is_queued && covers_all_keys(call)) {
        transaction->queued.traits |= TRAIT_ALL_KEYS | TRAIT_APPLIED_HERE;
        return check_span(call, SLOT_ALL_KEYS);
    }
    const bool may_divide = is_queued && transaction->watched.count == 0;
    const bool was_counted = group->placed.spans && (group->has_tight_key || !may_divide);
    struct slot_span named = {.has_slot = is_queued && transaction->has_slot,
                              .slot = transaction->slot};
    const bool spans_by_keys = leaves_slot(call, &named);
    if (is_queued && !transaction->has_slot) {
        transaction->has_slot = named.has_slot;
        transaction->slot = named.slot;
    }
    add_request(call, group);
    if ((call->row->flags & ROW_PUBSUB) != 0) {
        return spans_by_keys ? check_span(call, SLOT_CROSS_CHANNEL) : REDIS_NOT_HANDLED;
    }
    return was_counted && !spans_by_keys
               ? REDIS_NOT_HANDLED
               : check_group(call, group, may_divide, spans_by_keys, SLOT_CROSS_TRANSACTION);
}

enum redis_taken slot_report_begin(const struct handler_call *call)
{
    struct redis_connection *redis = call->redis;
    const enum redis_id id = redis_id(call->row);
    slot_check_step(call->front);
    redis->slot_problems = slot_problems_of_command(call->row, call->request, redis_database(redis),
                                                    &call->front->shards->pins);
    const bool is_of_transaction = redis->mode == REDIS_MODE_MULTI || id == REDIS_MULTI ||
                                   id == REDIS_WATCH || id == REDIS_KV_FENCE;
    return is_of_transaction ? check_transaction(call) : check_request(call);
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

void slot_report_closed(struct client_connection *connection)
{
    free(redis_of(connection)->slot_keys);
    redis_of(connection)->slot_keys = NULL;
}

/* Scripts run on the leader, which knows their user, but not their client. */
void slot_report_script(void *front, const struct script_findings *findings)
{
    slot_check_note_keys(front, findings->keys);
    if (findings->problems == 0) {
        return;
    }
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
    if (!links_allow_split(kv_map(kv))) {
        obstacles[count++] = "a cut-over has fenced the cluster, or it follows etcd or an older "
                             "`kvapp migrate`: end that, or restart it with this version";
    }
    if (replication_prevents_split(call->front, call->front->slot_check->reset_ms)) {
        obstacles[count++] = "a Redis replica is connected, or was recently, and cannot follow a "
                             "split: stop it for good, and run `shard check reset`. If it is a "
                             "standby site, upgrade it, and let it finish its copy";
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

/* docs/reference/pins.md describes the reply. */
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
    size_t size = 0;
    for (size_t i = 0; i < SLOT_PROBLEMS; i++) {
        size += check->findings[i].size;
    }
    resp_array(call->writer, 5);
    resp_bulk_string(call->writer, view_setting(front->node, SETTING_CHECK_SLOTS));
    resp_integer(call->writer, front->shards->checks_slots
                                   ? (int64_t)(front_now_ms(front) - check->since_ms)
                                   : 0);
    put_obstacles(call);
    resp_array(call->writer, size / sizeof(struct slot_finding));
    for (size_t i = 0; i < SLOT_PROBLEMS; i++) {
        put_findings(call, slot_problem_rows[i].name, &check->findings[i]);
    }
    const struct slot_stem *stems = (const struct slot_stem *)check->stems.data;
    resp_array(call->writer, check->stems.size / sizeof *stems);
    for (size_t i = 0; i < check->stems.size / sizeof *stems; i++) {
        const struct map *map = kv_map(view_keys(front->node));
        resp_array(call->writer, 3);
        resp_bulk(call->writer, stem_slice(&stems[i].stem));
        resp_integer(call->writer, stems[i].needs);
        resp_integer(call->writer,
                     (int64_t)count_keys_with_prefix(map, stem_slice(&stems[i].stem)));
    }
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
