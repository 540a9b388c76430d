/* Messages of the same shape share one list of fields. */
#include "etcd/gateway/schema.h"

#define FIELD(kind, tag, called, ...)                                                              \
    {.name = (called), .number = (tag), .type = FIELD_##kind, __VA_ARGS__}
#define BYTES(tag, called) FIELD(BYTES, tag, called, )
#define STRING(tag, called) FIELD(STRING, tag, called, )
#define INT64(tag, called) FIELD(INT64, tag, called, )
#define UINT64(tag, called) FIELD(UINT64, tag, called, )
#define UINT32(tag, called) FIELD(UINT32, tag, called, )
#define BOOL(tag, called) FIELD(BOOL, tag, called, )
#define ENUM(tag, called, names) FIELD(ENUM, tag, called, .values = (names))
#define MESSAGE(tag, called, fields) FIELD(MESSAGE, tag, called, .message = (fields))
#define HEADER MESSAGE(1, "header", header)

/* Repeated fields. */
#define BYTES_LIST(tag, called) FIELD(BYTES, tag, called, .is_repeated = true)
#define STRINGS(tag, called) FIELD(STRING, tag, called, .is_repeated = true)
#define ENUMS(tag, called, names) FIELD(ENUM, tag, called, .values = (names), .is_repeated = true)
#define MESSAGES(tag, called, fields)                                                              \
    FIELD(MESSAGE, tag, called, .message = (fields), .is_repeated = true)

static const struct schema_field nothing[] = {{0}};
static const struct schema_field header[] = {
    UINT64(1, "cluster_id"),
    UINT64(2, "member_id"),
    INT64(3, "revision"),
    UINT64(4, "raft_term"),
    {0},
};
static const struct schema_field only_header[] = {HEADER, {0}};

/* ---- KV ---- */

static const char *const sort_orders[] = {"NONE", "ASCEND", "DESCEND", NULL};
static const char *const sort_targets[] = {"KEY", "VERSION", "CREATE", "MOD", "VALUE", NULL};
static const char *const compare_results[] = {"EQUAL", "GREATER", "LESS", "NOT_EQUAL", NULL};
static const char *const compare_targets[] = {"VERSION", "CREATE", "MOD", "VALUE", "LEASE", NULL};

static const struct schema_field key_value[] = {
    BYTES(1, "key"),
    INT64(2, "create_revision"),
    INT64(3, "mod_revision"),
    INT64(4, "version"),
    BYTES(5, "value"),
    INT64(6, "lease"),
    {0},
};
static const struct schema_field range_request[] = {
    BYTES(1, "key"),
    BYTES(2, "range_end"),
    INT64(3, "limit"),
    INT64(4, "revision"),
    ENUM(5, "sort_order", sort_orders),
    ENUM(6, "sort_target", sort_targets),
    BOOL(7, "serializable"),
    BOOL(8, "keys_only"),
    BOOL(9, "count_only"),
    INT64(10, "min_mod_revision"),
    INT64(11, "max_mod_revision"),
    INT64(12, "min_create_revision"),
    INT64(13, "max_create_revision"),
    {0},
};
static const struct schema_field range_response[] = {
    HEADER, MESSAGES(2, "kvs", key_value), BOOL(3, "more"), INT64(4, "count"), {0},
};
static const struct schema_field put_request[] = {
    BYTES(1, "key"),
    BYTES(2, "value"),
    INT64(3, "lease"),
    BOOL(4, "prev_kv"),
    BOOL(5, "ignore_value"),
    BOOL(6, "ignore_lease"),
    {0},
};
static const struct schema_field put_response[] = {HEADER, MESSAGE(2, "prev_kv", key_value), {0}};
static const struct schema_field delete_request[] = {
    BYTES(1, "key"),
    BYTES(2, "range_end"),
    BOOL(3, "prev_kv"),
    {0},
};
static const struct schema_field delete_response[] = {
    HEADER,
    INT64(2, "deleted"),
    MESSAGES(3, "prev_kvs", key_value),
    {0},
};
static const struct schema_field compare[] = {
    ENUM(1, "result", compare_results),
    ENUM(2, "target", compare_targets),
    BYTES(3, "key"),
    INT64(4, "version"),
    INT64(5, "create_revision"),
    INT64(6, "mod_revision"),
    BYTES(7, "value"),
    INT64(8, "lease"),
    BYTES(64, "range_end"),
    {0},
};

/* Transactions contain transactions. */
static const struct schema_field txn_request[4];
static const struct schema_field txn_response[4];

static const struct schema_field request_op[] = {
    MESSAGE(1, "request_range", range_request),
    MESSAGE(2, "request_put", put_request),
    MESSAGE(3, "request_delete_range", delete_request),
    MESSAGE(4, "request_txn", txn_request),
    {0},
};
static const struct schema_field response_op[] = {
    MESSAGE(1, "response_range", range_response),
    MESSAGE(2, "response_put", put_response),
    MESSAGE(3, "response_delete_range", delete_response),
    MESSAGE(4, "response_txn", txn_response),
    {0},
};
static const struct schema_field txn_request[4] = {
    MESSAGES(1, "compare", compare),
    MESSAGES(2, "success", request_op),
    MESSAGES(3, "failure", request_op),
    {0},
};
static const struct schema_field txn_response[4] = {
    HEADER,
    BOOL(2, "succeeded"),
    MESSAGES(3, "responses", response_op),
    {0},
};
static const struct schema_field compact_request[] = {
    INT64(1, "revision"),
    BOOL(2, "physical"),
    {0},
};

/* ---- Watch ---- */

static const char *const filters[] = {"NOPUT", "NODELETE", NULL};
static const char *const event_types[] = {"PUT", "DELETE", NULL};

static const struct schema_field watch_create[] = {
    BYTES(1, "key"),
    BYTES(2, "range_end"),
    INT64(3, "start_revision"),
    BOOL(4, "progress_notify"),
    ENUMS(5, "filters", filters),
    BOOL(6, "prev_kv"),
    INT64(7, "watch_id"),
    BOOL(8, "fragment"),
    {0},
};
static const struct schema_field watch_cancel[] = {INT64(1, "watch_id"), {0}};
static const struct schema_field watch_request[] = {
    MESSAGE(1, "create_request", watch_create),
    MESSAGE(2, "cancel_request", watch_cancel),
    MESSAGE(3, "progress_request", nothing),
    {0},
};
static const struct schema_field event[] = {
    ENUM(1, "type", event_types),
    MESSAGE(2, "kv", key_value),
    MESSAGE(3, "prev_kv", key_value),
    {0},
};
static const struct schema_field watch_response[] = {
    HEADER,
    INT64(2, "watch_id"),
    BOOL(3, "created"),
    BOOL(4, "canceled"),
    INT64(5, "compact_revision"),
    STRING(6, "cancel_reason"),
    BOOL(7, "fragment"),
    MESSAGES(11, "events", event),
    {0},
};

/* ---- Lease ---- */

static const struct schema_field lease_id[] = {INT64(1, "ID"), {0}};
static const struct schema_field grant_request[] = {INT64(1, "TTL"), INT64(2, "ID"), {0}};
static const struct schema_field lease_response[] = {
    HEADER, INT64(2, "ID"), INT64(3, "TTL"), STRING(4, "error"), {0},
};
static const struct schema_field time_to_live_request[] = {INT64(1, "ID"), BOOL(2, "keys"), {0}};
static const struct schema_field time_to_live_response[] = {
    HEADER, INT64(2, "ID"), INT64(3, "TTL"), INT64(4, "grantedTTL"), BYTES_LIST(5, "keys"), {0},
};
static const struct schema_field leases_response[] = {HEADER, MESSAGES(2, "leases", lease_id), {0}};

/* ---- Cluster ---- */

static const struct schema_field member[] = {
    UINT64(1, "ID"),          STRING(2, "name"),    STRINGS(3, "peerURLs"),
    STRINGS(4, "clientURLs"), BOOL(5, "isLearner"), {0},
};
static const struct schema_field member_id[] = {UINT64(1, "ID"), {0}};
static const struct schema_field member_add_request[] = {
    STRINGS(1, "peerURLs"),
    BOOL(2, "isLearner"),
    {0},
};
static const struct schema_field member_add_response[] = {
    HEADER,
    MESSAGE(2, "member", member),
    MESSAGES(3, "members", member),
    {0},
};
static const struct schema_field member_update_request[] = {
    UINT64(1, "ID"),
    STRINGS(2, "peerURLs"),
    {0},
};
static const struct schema_field member_list_request[] = {BOOL(1, "linearizable"), {0}};
static const struct schema_field members_response[] = {HEADER, MESSAGES(2, "members", member), {0}};

/* ---- Maintenance ---- */

static const char *const alarm_actions[] = {"GET", "ACTIVATE", "DEACTIVATE", NULL};
static const char *const alarm_types[] = {"NONE", "NOSPACE", "CORRUPT", NULL};
static const char *const downgrade_actions[] = {"VALIDATE", "ENABLE", "CANCEL", NULL};

static const struct schema_field alarm_request[] = {
    ENUM(1, "action", alarm_actions),
    UINT64(2, "memberID"),
    ENUM(3, "alarm", alarm_types),
    {0},
};
static const struct schema_field alarm_member[] = {
    UINT64(1, "memberID"),
    ENUM(2, "alarm", alarm_types),
    {0},
};
static const struct schema_field alarm_response[] = {
    HEADER,
    MESSAGES(2, "alarms", alarm_member),
    {0},
};
static const struct schema_field downgrade_info[] = {
    BOOL(1, "enabled"),
    STRING(2, "targetVersion"),
    {0},
};
static const struct schema_field status_response[] = {
    HEADER,
    STRING(2, "version"),
    INT64(3, "dbSize"),
    UINT64(4, "leader"),
    UINT64(5, "raftIndex"),
    UINT64(6, "raftTerm"),
    UINT64(7, "raftAppliedIndex"),
    STRINGS(8, "errors"),
    INT64(9, "dbSizeInUse"),
    BOOL(10, "isLearner"),
    STRING(11, "storageVersion"),
    INT64(12, "dbSizeQuota"),
    MESSAGE(13, "downgradeInfo", downgrade_info),
    {0},
};
static const struct schema_field hash_request[] = {INT64(1, "revision"), {0}};
static const struct schema_field hash_response[] = {
    HEADER, UINT32(2, "hash"), INT64(3, "compact_revision"), INT64(4, "hash_revision"), {0},
};
static const struct schema_field snapshot_response[] = {
    HEADER, UINT64(2, "remaining_bytes"), BYTES(3, "blob"), STRING(4, "version"), {0},
};
static const struct schema_field move_leader_request[] = {UINT64(1, "targetID"), {0}};
static const struct schema_field downgrade_request[] = {
    ENUM(1, "action", downgrade_actions),
    STRING(2, "version"),
    {0},
};
static const struct schema_field downgrade_response[] = {HEADER, STRING(2, "version"), {0}};

/* ---- Auth ---- */

static const char *const permission_types[] = {"READ", "WRITE", "READWRITE", NULL};

static const struct schema_field by_name[] = {STRING(1, "name"), {0}};
static const struct schema_field by_role[] = {STRING(1, "role"), {0}};
static const struct schema_field auth_status_response[] = {
    HEADER,
    BOOL(2, "enabled"),
    UINT64(3, "authRevision"),
    {0},
};
static const struct schema_field login_request[] = {STRING(1, "name"), STRING(2, "password"), {0}};
static const struct schema_field login_response[] = {HEADER, STRING(2, "token"), {0}};
static const struct schema_field user_options[] = {BOOL(1, "no_password"), {0}};
static const struct schema_field user_add_request[] = {
    STRING(1, "name"),
    STRING(2, "password"),
    MESSAGE(3, "options", user_options),
    STRING(4, "hashedPassword"),
    {0},
};
static const struct schema_field password_request[] = {
    STRING(1, "name"),
    STRING(2, "password"),
    STRING(3, "hashedPassword"),
    {0},
};
static const struct schema_field user_grant_request[] = {STRING(1, "user"), STRING(2, "role"), {0}};
static const struct schema_field user_revoke_request[] = {
    STRING(1, "name"),
    STRING(2, "role"),
    {0},
};
static const struct schema_field users_response[] = {HEADER, STRINGS(2, "users"), {0}};
static const struct schema_field roles_response[] = {HEADER, STRINGS(2, "roles"), {0}};
static const struct schema_field permission[] = {
    ENUM(1, "permType", permission_types),
    BYTES(2, "key"),
    BYTES(3, "range_end"),
    {0},
};
static const struct schema_field role_response[] = {HEADER, MESSAGES(2, "perm", permission), {0}};
static const struct schema_field role_grant_request[] = {
    STRING(1, "name"),
    MESSAGE(2, "perm", permission),
    {0},
};
static const struct schema_field role_revoke_request[] = {
    STRING(1, "role"),
    BYTES(2, "key"),
    BYTES(3, "range_end"),
    {0},
};

/* ---- Lock and Election ---- */

static const struct schema_field lock_request[] = {BYTES(1, "name"), INT64(2, "lease"), {0}};
static const struct schema_field lock_response[] = {HEADER, BYTES(2, "key"), {0}};
static const struct schema_field unlock_request[] = {BYTES(1, "key"), {0}};
static const struct schema_field leader_key[] = {
    BYTES(1, "name"), BYTES(2, "key"), INT64(3, "rev"), INT64(4, "lease"), {0},
};
static const struct schema_field campaign_request[] = {
    BYTES(1, "name"),
    INT64(2, "lease"),
    BYTES(3, "value"),
    {0},
};
static const struct schema_field campaign_response[] = {
    HEADER,
    MESSAGE(2, "leader", leader_key),
    {0},
};
static const struct schema_field proclaim_request[] = {
    MESSAGE(1, "leader", leader_key),
    BYTES(2, "value"),
    {0},
};
static const struct schema_field leader_request[] = {BYTES(1, "name"), {0}};
static const struct schema_field leader_response[] = {HEADER, MESSAGE(2, "kv", key_value), {0}};
static const struct schema_field resign_request[] = {MESSAGE(1, "leader", leader_key), {0}};

/* ---- the paths ---- */

#define KV "/etcdserverpb.KV/"
#define WATCH "/etcdserverpb.Watch/"
#define LEASE "/etcdserverpb.Lease/"
#define CLUSTER "/etcdserverpb.Cluster/"
#define MAINTENANCE "/etcdserverpb.Maintenance/"
#define AUTH "/etcdserverpb.Auth/"
#define LOCK "/v3lockpb.Lock/"
#define ELECTION "/v3electionpb.Election/"

const struct schema_route schema_routes[] = {
    {"kv/range", KV "Range", range_request, range_response},
    {"kv/put", KV "Put", put_request, put_response},
    {"kv/deleterange", KV "DeleteRange", delete_request, delete_response},
    {"kv/txn", KV "Txn", txn_request, txn_response},
    {"kv/compaction", KV "Compact", compact_request, only_header},
    {"watch", WATCH "Watch", watch_request, watch_response},
    {"lease/grant", LEASE "LeaseGrant", grant_request, lease_response},
    {"lease/revoke", LEASE "LeaseRevoke", lease_id, only_header},
    {"lease/keepalive", LEASE "LeaseKeepAlive", lease_id, lease_response},
    {"lease/timetolive", LEASE "LeaseTimeToLive", time_to_live_request, time_to_live_response},
    {"lease/leases", LEASE "LeaseLeases", nothing, leases_response},
    {"kv/lease/revoke", LEASE "LeaseRevoke", lease_id, only_header},
    {"kv/lease/timetolive", LEASE "LeaseTimeToLive", time_to_live_request, time_to_live_response},
    {"kv/lease/leases", LEASE "LeaseLeases", nothing, leases_response},
    {"cluster/member/add", CLUSTER "MemberAdd", member_add_request, member_add_response},
    {"cluster/member/remove", CLUSTER "MemberRemove", member_id, members_response},
    {"cluster/member/update", CLUSTER "MemberUpdate", member_update_request, members_response},
    {"cluster/member/list", CLUSTER "MemberList", member_list_request, members_response},
    {"cluster/member/promote", CLUSTER "MemberPromote", member_id, members_response},
    {"maintenance/alarm", MAINTENANCE "Alarm", alarm_request, alarm_response},
    {"maintenance/status", MAINTENANCE "Status", nothing, status_response},
    {"maintenance/defragment", MAINTENANCE "Defragment", nothing, only_header},
    {"maintenance/hash", MAINTENANCE "Hash", nothing, hash_response},
    {"maintenance/hashkv", MAINTENANCE "HashKV", hash_request, hash_response},
    {"maintenance/snapshot", MAINTENANCE "Snapshot", nothing, snapshot_response},
    {"maintenance/transfer-leadership", MAINTENANCE "MoveLeader", move_leader_request, only_header},
    {"maintenance/downgrade", MAINTENANCE "Downgrade", downgrade_request, downgrade_response},
    {"auth/enable", AUTH "AuthEnable", nothing, only_header},
    {"auth/disable", AUTH "AuthDisable", nothing, only_header},
    {"auth/status", AUTH "AuthStatus", nothing, auth_status_response},
    {"auth/authenticate", AUTH "Authenticate", login_request, login_response},
    {"auth/user/add", AUTH "UserAdd", user_add_request, only_header},
    {"auth/user/get", AUTH "UserGet", by_name, roles_response},
    {"auth/user/list", AUTH "UserList", nothing, users_response},
    {"auth/user/delete", AUTH "UserDelete", by_name, only_header},
    {"auth/user/changepw", AUTH "UserChangePassword", password_request, only_header},
    {"auth/user/grant", AUTH "UserGrantRole", user_grant_request, only_header},
    {"auth/user/revoke", AUTH "UserRevokeRole", user_revoke_request, only_header},
    {"auth/role/add", AUTH "RoleAdd", by_name, only_header},
    {"auth/role/get", AUTH "RoleGet", by_role, role_response},
    {"auth/role/list", AUTH "RoleList", nothing, roles_response},
    {"auth/role/delete", AUTH "RoleDelete", by_role, only_header},
    {"auth/role/grant", AUTH "RoleGrantPermission", role_grant_request, only_header},
    {"auth/role/revoke", AUTH "RoleRevokePermission", role_revoke_request, only_header},
    {"lock/lock", LOCK "Lock", lock_request, lock_response},
    {"lock/unlock", LOCK "Unlock", unlock_request, only_header},
    {"election/campaign", ELECTION "Campaign", campaign_request, campaign_response},
    {"election/proclaim", ELECTION "Proclaim", proclaim_request, only_header},
    {"election/leader", ELECTION "Leader", leader_request, leader_response},
    {"election/observe", ELECTION "Observe", leader_request, leader_response},
    {"election/resign", ELECTION "Resign", resign_request, only_header},
    {0},
};

const struct schema_route *schema_route_at(struct slice path)
{
    static const char *const prefixes[] = {"/v3/", "/v3beta/"};
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        const struct slice prefix = slice_of_string(prefixes[i]);
        if (!slice_has_prefix(path, prefix)) {
            continue;
        }
        const struct slice rest = slice_of(path.data + prefix.size, path.size - prefix.size);
        for (const struct schema_route *route = schema_routes; route->path != NULL; route++) {
            if (slice_equal_string(rest, route->path)) {
                return route;
            }
        }
    }
    return NULL;
}

const struct schema_field *schema_field_numbered(const struct schema_field *message,
                                                 uint32_t number)
{
    while (message->name != NULL && message->number != number) {
        message++;
    }
    return message->name != NULL ? message : NULL;
}

static bool is_name(struct slice text, const char *name)
{
    enum { LOWER_CASE = 0x20 };
    size_t at = 0;
    for (; *name != '\0'; name++) {
        if (at < text.size && (text.data[at] | LOWER_CASE) == (*name | LOWER_CASE)) {
            at++;
        } else if (*name != '_') {
            return false;
        }
    }
    return at == text.size;
}

const struct schema_field *schema_find_field(const struct schema_field *message, struct slice name)
{
    while (message->name != NULL && !is_name(name, message->name)) {
        message++;
    }
    return message->name != NULL ? message : NULL;
}
