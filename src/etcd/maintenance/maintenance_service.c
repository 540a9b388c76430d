/* The Maintenance service, except for Snapshot (snapshot_service.c). */
#include "base/protobuf.h"
#include "etcd/maintenance/cluster.h"
#include "etcd/rights.h"
#include "etcd/state/keyspace.h"
#include "etcd/state/range.h"
#include "etcd/submit.h"
#include "server/connections/front.h"
#include "server/logins/current_rules.h"

enum {
    STATUS_VERSION = 2,
    STATUS_DB_SIZE,
    STATUS_LEADER,
    STATUS_RAFT_INDEX,
    STATUS_RAFT_TERM,
    STATUS_APPLIED_INDEX,
    STATUS_ERRORS,
    STATUS_DB_SIZE_IN_USE,
    STATUS_IS_LEARNER,
    STATUS_STORAGE_VERSION,
    STATUS_DB_SIZE_QUOTA,
    STATUS_DOWNGRADE_INFO,
};
enum { ALARM_ACTION = 1, ALARMS = 2, ALARM_MEMBER_ID = 1, ALARM_TYPE = 2 };
enum { ACTION_GET, ACTION_ACTIVATE, ACTION_DEACTIVATE };
enum { TYPE_NOSPACE = 1 };
enum { HASH_REVISION = 1, HASH_VALUE = 2 };
enum { MOVE_TARGET = 1 };

static int64_t revision_if_known(const struct front *front)
{
    const struct map *map = view_map(front->node);
    return map == NULL ? 0 : etcd_revision(map);
}

/* ---- Status ---- */

uint64_t etcd_database_size(const struct front *front)
{
    const uint64_t size = kv_memory(view_keys(front->node));
    return size > 0 ? size : 1; /* etcdctl divides by it. */
}

uint64_t etcd_database_quota(const struct front *front)
{
    const uint64_t most = front->memory->members.nearest.memory.state_max;
    return front->memory->members.nearest.id == 0 || most > INT64_MAX ? 0 : most;
}

static void send_status(struct etcd_call *call)
{
    struct front *front = call->front;
    struct buf fields = {0};
    struct health health;
    view_health(front->node, HEALTH_WITH_KEYS, &health);
    protobuf_put_bytes(&fields, STATUS_VERSION, slice_of_string(ETCD_VERSION));
    protobuf_put_number(&fields, STATUS_DB_SIZE, etcd_database_size(front));
    protobuf_put_number(&fields, STATUS_LEADER, view_leader(front->node));
    protobuf_put_number(&fields, STATUS_RAFT_INDEX, view_of(front->node).commit_index);
    protobuf_put_number(&fields, STATUS_RAFT_TERM, view_of(front->node).term);
    protobuf_put_number(&fields, STATUS_APPLIED_INDEX, kv_applied_index(view_keys(front->node)));
    if (view_leader(front->node) == 0) {
        protobuf_put_bytes(&fields, STATUS_ERRORS,
                           slice_of_string(etcd_error_text(ETCD_ERR_NO_LEADER)));
    }
    for (size_t i = 0; i < health.count; i++) {
        if (etcd_is_nospace(&health.findings[i])) {
            const size_t begin = protobuf_begin(&fields, STATUS_ERRORS);
            buf_print(&fields, "alarm:NOSPACE %s", health.findings[i].sentence);
            protobuf_end(&fields, begin);
        }
    }
    protobuf_put_number(&fields, STATUS_DB_SIZE_IN_USE, etcd_database_size(front));
    protobuf_put_number(&fields, STATUS_IS_LEARNER,
                        view_of_member(front->node, front->config->id).is_learner);
    protobuf_put_bytes(&fields, STATUS_STORAGE_VERSION, slice_of_string(ETCD_CLUSTER_VERSION));
    protobuf_put_number(&fields, STATUS_DB_SIZE_QUOTA, etcd_database_quota(front));
    protobuf_put_head(&fields, STATUS_DOWNGRADE_INFO, 0);
    etcd_respond(call, revision_if_known(front), buf_slice(&fields));
    buf_done(&fields);
}

static void on_status(struct etcd_call *call, struct slice)
{
    if (!etcd_fail(call, etcd_rights_of_user(call))) {
        etcd_await_turn(call, 0, send_status);
    }
}

/* ---- Alarm ---- */

static bool is_problem(const struct admin_finding *finding, enum health_problem problem)
{
    return slice_equal(finding->problem, slice_of_string(health_problem_name(problem)));
}

/* The leader knows the memory and the disks of all members. */
static void send_alarms(struct etcd_call *call, const struct admin_response *response)
{
    struct buf fields = {0};
    if (etcd_fail_by_answer(call, response)) {
        return;
    }
    for (size_t i = 0; i < response->health.finding_count; i++) {
        const struct admin_finding *finding = &response->health.findings[i];
        if (is_problem(finding, HEALTH_MEMORY_FULL) || is_problem(finding, HEALTH_DISK_FULL)) {
            const size_t begin = protobuf_begin(&fields, ALARMS);
            protobuf_put_number(&fields, ALARM_MEMBER_ID, finding->member);
            protobuf_put_number(&fields, ALARM_TYPE, TYPE_NOSPACE);
            protobuf_end(&fields, begin);
        }
    }
    etcd_respond(call, revision_if_known(call->front), buf_slice(&fields));
    buf_done(&fields);
}

static void ask_for_alarms(struct etcd_call *call)
{
    static const struct admin_request health = {.verb = ADMIN_HEALTH};
    etcd_ask_leader(call, &health, send_alarms);
}

/* An alarm lasts as long as its cause, so there is nothing to disarm. */
static void on_alarm(struct etcd_call *call, struct slice request)
{
    const uint64_t action = protobuf_number(request, ALARM_ACTION);
    if (etcd_fail(call,
                  action == ACTION_GET ? etcd_rights_of_user(call) : etcd_rights_of_root(call))) {
        return;
    }
    if (action == ACTION_GET) {
        etcd_await_present(call, ask_for_alarms);
    } else if (action == ACTION_DEACTIVATE) {
        etcd_respond(call, revision_if_known(call->front), slice_of(NULL, 0));
    } else {
        etcd_call_finish(
            call, CALL_UNIMPLEMENTED,
            "clients cannot activate alarms: NOSPACE is raised and cleared automatically");
    }
}

/* ---- Hash and HashKV ---- */

struct hash_call {
    struct etcd_hash *hash;
    bool is_brief; /* The response has only the hash. */
};

static void continue_hash(struct etcd_call *call)
{
    const struct hash_call *state = call->state;
    struct buf fields = {0};
    const struct etcd_progress progress =
        etcd_hash_step(state->hash, view_map(call->front->node), &fields);
    if (state->is_brief) {
        const uint64_t value = protobuf_number(buf_slice(&fields), HASH_VALUE);
        buf_clear(&fields);
        protobuf_put_number(&fields, HASH_VALUE, value);
    }
    if (progress.is_done) {
        etcd_respond(call, progress.revision, buf_slice(&fields));
    } else if (!etcd_fail(call, progress.error)) {
        etcd_await_turn(call, 0, continue_hash);
    }
    buf_done(&fields);
}

static void on_hash_kv(struct etcd_call *call, struct slice request)
{
    struct hash_call *state = call->state;
    if (!etcd_fail(call, etcd_rights_of_root(call))) {
        state->hash = etcd_hash_new((int64_t)protobuf_number(request, HASH_REVISION));
        if (rules_are_current(call->front)) {
            etcd_await_turn(call, 0, continue_hash);
        } else {
            etcd_await_present_users(call, continue_hash);
        }
    }
}

static void on_hash(struct etcd_call *call, struct slice)
{
    ((struct hash_call *)call->state)->is_brief = true;
    on_hash_kv(call, slice_of(NULL, 0));
}

static void free_hash(struct etcd_call *call)
{
    etcd_hash_free(((struct hash_call *)call->state)->hash);
}

/* ---- MoveLeader ---- */

static void on_moved(struct etcd_call *call, const struct admin_response *response)
{
    if (response->status == KV_ERR_INVALID) {
        (void)etcd_fail(call, ETCD_ERR_BAD_TRANSFEREE);
    } else if (!etcd_fail_by_answer(call, response)) {
        etcd_respond(call, 0, slice_of(NULL, 0));
    }
}

static void move_leader(struct etcd_call *call)
{
    const struct admin_request request = {.verb = ADMIN_TRANSFER,
                                          .target = *(const uint64_t *)call->state};
    if (!etcd_fail(call, request.target == 0 ? ETCD_ERR_BAD_TRANSFEREE : ETCD_OK)) {
        etcd_ask_leader(call, &request, on_moved);
    }
}

static void on_move_leader(struct etcd_call *call, struct slice request)
{
    *(uint64_t *)call->state = protobuf_number(request, MOVE_TARGET);
    if (!etcd_fail(call, etcd_rights_of_root(call))) {
        etcd_await_present_users(call, move_leader);
    }
}

/* ---- what is not needed here ---- */

/* The state has no holes, so there is nothing to do. */
static void on_defragment(struct etcd_call *call, struct slice)
{
    if (!etcd_fail(call, etcd_rights_of_root(call))) {
        etcd_respond(call, revision_if_known(call->front), slice_of(NULL, 0));
    }
}

static void on_downgrade(struct etcd_call *call, struct slice)
{
    etcd_call_finish(call, CALL_UNIMPLEMENTED,
                     "downgrade is not supported, because etcd cannot read kvapp's data: to "
                     "migrate to etcd, copy the keys with `etcdctl make-mirror`");
}

#define PATH(name) "/etcdserverpb.Maintenance/" name

static const struct etcd_method methods[] = {
    {.path = PATH("Status"), .on_message = on_status},
    {.path = PATH("Alarm"), .on_message = on_alarm},
    {.path = PATH("Hash"),
     .state_size = sizeof(struct hash_call),
     .on_message = on_hash,
     .on_free = free_hash},
    {.path = PATH("HashKV"),
     .state_size = sizeof(struct hash_call),
     .on_message = on_hash_kv,
     .on_free = free_hash},
    {.path = PATH("MoveLeader"), .state_size = sizeof(uint64_t), .on_message = on_move_leader},
    {.path = PATH("Defragment"), .on_message = on_defragment},
    {.path = PATH("Downgrade"), .on_message = on_downgrade},
};

const struct etcd_service etcd_maintenance_service = {methods, sizeof methods / sizeof methods[0]};
