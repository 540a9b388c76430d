#include "tools/migrate/from_etcd/source.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/protobuf.h"
#include "etcd/state/auth.h"
#include "etcd/state/import.h"
#include "etcd/state/messages.h"
#include "store/users/user.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    PAGE_SIZE_WANTED = 4 * 1024 * 1024,
    PAGE_KEYS_MIN = 16,
    PAGE_KEYS_MAX = 100,    /* etcd limits a page only by its keys, whose values may be large. */
    RANGE_KEYS_MAX = 10000, /* etcd counts all keys of the range for each page. */
    KNOWN_TTLS = 256 * 1024,
    TIMEOUT_MS = 30 * 1000,
};

/* The fields of etcd's messages. */
enum { FIELD_HEADER = 1, HEADER_CLUSTER_ID = 1, HEADER_REVISION = 3 };
enum { RANGE_KEY = 1, RANGE_END, RANGE_LIMIT, RANGE_REVISION, RANGE_COUNT_ONLY = 9 };
enum { PAGE_KVS = 2, PAGE_MORE, PAGE_COUNT };
enum { WATCH_CREATE = 1, CREATE_START_REVISION = 3 };
enum { WATCH_CANCELED = 4, WATCH_COMPACTED, WATCH_REASON, WATCH_EVENTS = 11 };
enum { LEASE_ID = 1, LEASE_TTL_LEFT = 3, LEASE_GRANTED_TTL = 4, LEASES_LISTED = 2 };
enum { ASKED_NAME = 1, STATUS_ENABLED = 2 };
enum { MEMBER_RAFT_INDEX = 5 };
enum { ALARM_ACTION = 1, ALARM_MEMBER_ID, ALARM_TYPE, ALARMS_LISTED = 2, LISTED_MEMBER_ID = 1 };
enum { ALARM_ACTIVATE = 1, ALARM_DEACTIVATE = 2, ALARM_CORRUPT = 2 };

/* A fence's alarm names a member that does not exist: "kvapp" in ASCII, then the fence's number. */
static const uint64_t FENCE_PREFIX = 0x6b76617070;
enum { FENCE_BITS = 24 };

struct known_ttl {
    int64_t id;
    uint64_t ttl;
};

/* The smallest key. As the end of a range, it means that there is no end. */
static const struct slice ZERO_BYTE = {(const uint8_t *)"", 1};

static bool has_failed_with(const struct etcd_source *source, enum etcd_error error)
{
    return strstr(source->failure.text, etcd_error_text(error)) != NULL;
}

bool etcd_source_has_compacted(const struct etcd_source *source)
{
    return has_failed_with(source, ETCD_ERR_COMPACTED);
}

bool etcd_source_is_stopped(const struct etcd_source *source)
{
    return strstr(source->failure.text, io_error_sentence(-ECONNREFUSED)) != NULL;
}

/* ---- connecting ---- */

/* Returns whether the call has succeeded. Otherwise sets source->failure. */
static bool check(struct etcd_source *source, struct grpc_channel *grpc, enum grpc_outcome outcome)
{
    const struct grpc_client *client = &grpc->client;
    struct etcd_failure *failure = &source->failure;
    if (outcome == GRPC_CALL_MALFORMED) {
        (void)channel_fail(&grpc->channel,
                           "the response is not gRPC; check the port, and whether it "
                           "needs etcd:// or etcds://");
    }
    if (outcome == GRPC_CALL_FAILED) {
        (void)snprintf(failure->text, sizeof failure->text, "%s", client->error);
        failure->is_temporary = client->code == GRPC_OK || client->code == GRPC_DEADLINE_EXCEEDED ||
                                client->code == GRPC_UNAVAILABLE ||
                                client->code == GRPC_UNAUTHENTICATED ||
                                strstr(client->error, "auth store is old") != NULL ||
                                strstr(client->error, "too many requests") != NULL;
    } else if (outcome != GRPC_CALL_OK) {
        (void)snprintf(failure->text, sizeof failure->text, "%s", grpc->channel.error);
        failure->is_temporary = !grpc->channel.is_refused;
    }
    return outcome == GRPC_CALL_OK;
}

static bool connect_peer(struct etcd_source *source, struct grpc_channel *grpc)
{
    const char *address = source->members->at[source->member].address;
    channel_close(&grpc->channel);
    grpc->channel =
        (struct channel){.io = source->io, .tls = source->tls, .timeout_ms = TIMEOUT_MS};
    grpc_reset(grpc, address);
    return channel_connect(&grpc->channel, address) || check(source, grpc, GRPC_CALL_LOST);
}

static bool call_once(struct etcd_source *source, const char *method, struct slice message)
{
    if (!check(source, &source->calls, grpc_call(&source->calls, method, message))) {
        return false;
    }
    buf_set(&source->response, source->calls.response);
    return true;
}

static bool log_in(struct etcd_source *source)
{
    return check(source, &source->calls,
                 grpc_log_in(&source->calls, source->user, source->password));
}

/* Frees the request. Renews an expired token, because a copy can outlast a JWT. */
static bool call(struct etcd_source *source, const char *method, struct buf *request)
{
    bool is_done = call_once(source, method, buf_slice(request));
    if (!is_done && source->calls.token.size > 0 &&
        source->calls.client.code == GRPC_UNAUTHENTICATED) {
        is_done = log_in(source) && call_once(source, method, buf_slice(request));
    }
    buf_done(request);
    return is_done;
}

bool etcd_source_connect_member(struct etcd_source *source)
{
    return connect_peer(source, &source->calls) && (source->user == NULL || log_in(source)) &&
           etcd_source_probe(source, 0);
}

bool etcd_source_connect(struct etcd_source *source)
{
    for (size_t tried = 1; !etcd_source_connect_member(source); tried++) {
        source->member = (source->member + 1) % source->members->count;
        if (tried == source->members->count || !source->failure.is_temporary) {
            return false;
        }
    }
    return true;
}

void etcd_source_disconnect(struct etcd_source *source)
{
    grpc_close(&source->calls);
    grpc_close(&source->watch);
    buf_done(&source->response);
    free(source->ttls);
    source->ttls = NULL;
}

/* Counts the keys from the smallest one up to `end`. An empty `end` means only that key. */
static bool call_count(struct etcd_source *source, struct slice end, int64_t revision)
{
    struct buf request = {0};
    protobuf_put_bytes(&request, RANGE_KEY, ZERO_BYTE);
    protobuf_put_bytes(&request, RANGE_END, end);
    protobuf_put_number(&request, RANGE_REVISION, (uint64_t)revision);
    protobuf_put_number(&request, RANGE_COUNT_ONLY, true);
    return call(source, "KV/Range", &request);
}

bool etcd_source_probe(struct etcd_source *source, int64_t revision)
{
    if (!call_count(source, slice_of(NULL, 0), revision)) {
        return false;
    }
    const struct slice header = protobuf_bytes(buf_slice(&source->response), FIELD_HEADER);
    source->cluster_id = protobuf_number(header, HEADER_CLUSTER_ID);
    source->revision = (int64_t)(protobuf_number(header, HEADER_REVISION) & INT64_MAX / 2);
    return true;
}

bool etcd_source_read_raft_index(struct etcd_source *source, int64_t *ret_index)
{
    if (!call(source, "Maintenance/Status", &(struct buf){0})) {
        return false;
    }
    const uint64_t index = protobuf_number(buf_slice(&source->response), MEMBER_RAFT_INDEX);
    *ret_index = (int64_t)(index & INT64_MAX / 2);
    return true;
}

bool etcd_source_count(struct etcd_source *source, int64_t revision, uint64_t *ret_count)
{
    if (!call_count(source, ZERO_BYTE, revision)) {
        return false;
    }
    *ret_count = protobuf_number(buf_slice(&source->response), PAGE_COUNT);
    return true;
}

bool etcd_source_find_compacted(struct etcd_source *source, int64_t *oldest, int64_t newest)
{
    /* Usually, the first probe shows that nothing has changed. */
    for (int64_t tried = *oldest; *oldest < newest; tried = *oldest + (newest - *oldest) / 2) {
        if (etcd_source_probe(source, tried)) {
            newest = tried;
        } else if (etcd_source_has_compacted(source)) {
            *oldest = tried + 1;
        } else {
            return false;
        }
    }
    return true;
}

/* ---- keys ---- */

/* Sets scan->end to the first key after all that share `depth` bytes with scan->start. It is empty
 * if there is no such key. */
static void choose_end(struct etcd_scan *scan)
{
    (void)buf_set_prefix_end(&scan->end,
                             slice_of(scan->start.data, least(scan->depth, scan->start.size)));
}

/* Continues after the last key, or after the range. The ranges are prefixes, which get longer while
 * they have many keys. Otherwise a scan with small pages would cost etcd quadratic time. */
static void advance_range(struct etcd_scan *scan)
{
    const struct slice page = buf_slice(&scan->page);
    if (page.size == 0 || protobuf_number(page, PAGE_MORE) != 0) {
        buf_put_u8(&scan->start, 0);
        scan->depth += protobuf_number(page, PAGE_COUNT) > RANGE_KEYS_MAX;
    } else {
        buf_set(&scan->start, buf_slice(&scan->end));
        scan->depth = scan->end.size - 1;
    }
    choose_end(scan);
}

static bool read_page(struct etcd_source *source, struct etcd_scan *scan)
{
    const bool is_first = scan->limit == 0;
    const uint64_t limit = scan->page.size > PAGE_SIZE_WANTED ? scan->limit / 2 : scan->limit * 2;
    scan->limit = least(larger(limit, PAGE_KEYS_MIN), PAGE_KEYS_MAX);
    advance_range(scan);
    struct buf request = {0};
    protobuf_put_bytes(&request, RANGE_KEY, buf_slice(&scan->start));
    protobuf_put_bytes(&request, RANGE_END,
                       scan->end.size == 0 ? ZERO_BYTE : buf_slice(&scan->end));
    protobuf_put_number(&request, RANGE_LIMIT, scan->limit);
    protobuf_put_number(&request, RANGE_REVISION, (uint64_t)scan->revision);
    if (!call(source, "KV/Range", &request)) {
        return false;
    }
    const struct buf page = source->response;
    source->response = scan->page;
    scan->page = page;
    scan->rest = reader_of(buf_slice(&page));
    scan->is_last_page = scan->end.size == 0 && protobuf_number(buf_slice(&page), PAGE_MORE) == 0;
    scan->count = is_first ? protobuf_number(buf_slice(&page), PAGE_COUNT) : scan->count;
    return true;
}

bool etcd_source_scan(struct etcd_source *source, struct etcd_scan *scan,
                      struct slice *ret_key_value)
{
    while (!next_repeated(&scan->rest, PAGE_KVS, ret_key_value)) {
        if (scan->is_last_page) {
            *ret_key_value = slice_of(NULL, 0);
            return true;
        }
        if (!read_page(source, scan)) {
            return false;
        }
    }
    buf_set(&scan->start, protobuf_bytes(*ret_key_value, KV_KEY));
    return true;
}

void etcd_scan_done(struct etcd_scan *scan)
{
    buf_done(&scan->start);
    buf_done(&scan->end);
    buf_done(&scan->page);
}

/* Does not ask for fragments, because etcd takes quadratic time to split a response. */
bool etcd_source_watch(struct etcd_source *source, int64_t revision)
{
    if (!connect_peer(source, &source->watch)) {
        return false;
    }
    source->events = (struct reader){0};
    struct buf request = {0};
    const size_t begin = protobuf_begin(&request, WATCH_CREATE);
    protobuf_put_bytes(&request, RANGE_KEY, ZERO_BYTE);
    protobuf_put_bytes(&request, RANGE_END, ZERO_BYTE);
    protobuf_put_number(&request, CREATE_START_REVISION, (uint64_t)revision);
    protobuf_end(&request, begin);
    grpc_client_start(&source->watch.client,
                      &(struct grpc_request){.method = "Watch/Watch",
                                             .token = buf_slice(&source->calls.token),
                                             .message = buf_slice(&request),
                                             .is_stream = true});
    buf_done(&request);
    return true;
}

static bool fail_canceled(struct etcd_source *source, struct slice response)
{
    const struct slice reason = protobuf_number(response, WATCH_COMPACTED) != 0
                                    ? slice_of_string(etcd_error_text(ETCD_ERR_COMPACTED))
                                    : protobuf_bytes(response, WATCH_REASON);
    grpc_client_fail(&source->watch.client, GRPC_UNAVAILABLE,
                     reason.size > 0 ? reason : slice_of_string("the watch was canceled"));
    (void)check(source, &source->watch, GRPC_CALL_FAILED);
    source->failure.is_temporary = !has_failed_with(source, ETCD_ERR_PERMISSION_DENIED);
    return false;
}

bool etcd_source_next_event(struct etcd_source *source, bool waits, struct slice *ret_event)
{
    if (next_repeated(&source->events, WATCH_EVENTS, ret_event)) {
        return true;
    }
    if (!check(source, &source->watch, grpc_receive(&source->watch, waits))) {
        return false;
    }
    const struct slice response = source->watch.response;
    if (protobuf_number(response, WATCH_CANCELED) != 0) {
        return fail_canceled(source, response);
    }
    source->events = reader_of(response);
    if (!next_repeated(&source->events, WATCH_EVENTS, ret_event)) {
        *ret_event = slice_of(NULL, 0);
    }
    return true;
}

/* ---- leases ---- */

bool etcd_source_lease_left(struct etcd_source *source, int64_t id, int64_t *ret_seconds)
{
    struct buf request = {0};
    protobuf_put_number(&request, LEASE_ID, (uint64_t)id);
    if (!call(source, "Lease/LeaseTimeToLive", &request)) {
        return false;
    }
    *ret_seconds = (int64_t)protobuf_number(buf_slice(&source->response), LEASE_TTL_LEFT);
    return true;
}

bool etcd_source_lease_ttl(struct etcd_source *source, int64_t id, uint64_t *ret_ttl)
{
    if (source->ttls == NULL) {
        source->ttls = memory_new(KNOWN_TTLS, sizeof *source->ttls);
    }
    struct known_ttl *known = &source->ttls[hash_bytes(&id, sizeof id) % KNOWN_TTLS];
    if (known->id != id) {
        if (!etcd_source_lease_left(source, id, &(int64_t){0})) {
            return false;
        }
        known->id = id;
        known->ttl = protobuf_number(buf_slice(&source->response), LEASE_GRANTED_TTL);
    }
    *ret_ttl = known->ttl;
    return true;
}

bool etcd_source_list_leases(struct etcd_source *source, struct buf *ids)
{
    if (!call(source, "Lease/LeaseLeases", &(struct buf){0})) {
        return false;
    }
    struct reader reader = reader_of(buf_slice(&source->response));
    for (struct slice lease; next_repeated(&reader, LEASES_LISTED, &lease);) {
        buf_put_u64(ids, protobuf_number(lease, LEASE_ID));
    }
    return true;
}

bool etcd_source_put_leases(struct etcd_source *source, struct buf *out)
{
    struct buf ids = {0};
    bool is_done = etcd_source_list_leases(source, &ids);
    for (struct reader reader = reader_of(buf_slice(&ids)); is_done && reader.left > 0;) {
        const uint64_t id = reader_u64(&reader);
        uint64_t ttl = 0;
        is_done = etcd_source_lease_ttl(source, (int64_t)id, &ttl);
        const size_t begin = protobuf_begin(out, IMPORT_LEASE);
        protobuf_put_number(out, IMPORT_LEASE_TTL, ttl);
        protobuf_put_number(out, IMPORT_LEASE_ID, id);
        protobuf_end(out, begin);
    }
    buf_done(&ids);
    return is_done;
}

/* ---- users ---- */

/* Appends the role or user that the last response describes. */
static void put_described(const struct etcd_source *source, uint32_t field, struct slice name,
                          struct buf *out)
{
    const size_t begin = protobuf_begin(out, field);
    protobuf_put_bytes(out, IMPORT_NAME, name);
    struct reader reader = reader_of(buf_slice(&source->response));
    for (struct slice listed; next_repeated(&reader, AUTH_LISTED, &listed);) {
        protobuf_put_message(out, AUTH_LISTED, listed);
    }
    if (field == IMPORT_USER && source->calls.token.size > 0 &&
        slice_equal(name, slice_of_string(source->user))) {
        char hash[PASSWORD_HASH_SIZE + 1];
        password_hash(slice_of_string(source->password), hash);
        protobuf_put_bytes(out, IMPORT_PASSWORD_HASH, slice_of_string(hash));
    }
    protobuf_end(out, begin);
}

static bool put_all(struct etcd_source *source, uint32_t field, struct buf *out)
{
    const bool is_role = field == IMPORT_ROLE;
    bool is_done = call(source, is_role ? "Auth/RoleList" : "Auth/UserList", &(struct buf){0});
    struct buf names = {0};
    buf_move(&names, &source->response);
    struct reader reader = reader_of(buf_slice(&names));
    for (struct slice name; is_done && next_repeated(&reader, AUTH_LISTED, &name);) {
        struct buf request = {0};
        protobuf_put_bytes(&request, ASKED_NAME, name);
        if (call(source, is_role ? "Auth/RoleGet" : "Auth/UserGet", &request)) {
            put_described(source, field, name, out);
        } else {
            is_done = has_failed_with(source, ETCD_ERR_ROLE_NOT_FOUND) ||
                      has_failed_with(source, ETCD_ERR_USER_NOT_FOUND);
        }
    }
    buf_done(&names);
    return is_done;
}

static bool put_whether_enabled(struct etcd_source *source, struct buf *out)
{
    if (call(source, "Auth/AuthStatus", &(struct buf){0})) {
        protobuf_put_number(out, IMPORT_ENABLES_AUTH,
                            protobuf_number(buf_slice(&source->response), STATUS_ENABLED));
        return true;
    }
    /* etcd 3.4 lacks that call, so infer the status from the error for an empty login. */
    const bool is_enabled = source->calls.token.size > 0 ||
                            call(source, "Auth/Authenticate", &(struct buf){0}) ||
                            has_failed_with(source, ETCD_ERR_AUTH_FAILED);
    protobuf_put_number(out, IMPORT_ENABLES_AUTH, is_enabled);
    return is_enabled || has_failed_with(source, ETCD_ERR_AUTH_NOT_ENABLED);
}

bool etcd_source_has_auth(struct etcd_source *source, bool *ret_has_auth)
{
    struct buf message = {0};
    const bool is_read = put_whether_enabled(source, &message);
    if (is_read) {
        *ret_has_auth = protobuf_number(buf_slice(&message), IMPORT_ENABLES_AUTH) != 0;
    }
    buf_done(&message);
    return is_read;
}

bool etcd_source_put_users(struct etcd_source *source, struct buf *out)
{
    const size_t begin = out->size;
    return put_all(source, IMPORT_ROLE, out) && put_all(source, IMPORT_USER, out) &&
           (out->size == begin || put_whether_enabled(source, out));
}

/* ---- fences ---- */

static uint64_t fence_member(uint64_t number)
{
    return FENCE_PREFIX << FENCE_BITS | number % (1U << FENCE_BITS);
}

static bool set_alarm(struct etcd_source *source, uint64_t member, uint64_t action)
{
    struct buf request = {0};
    protobuf_put_number(&request, ALARM_ACTION, action);
    protobuf_put_number(&request, ALARM_MEMBER_ID, member);
    protobuf_put_number(&request, ALARM_TYPE, ALARM_CORRUPT);
    return call(source, "Maintenance/Alarm", &request);
}

/* Finds the member of a matching fence; 0: there is none. */
static bool find_fence(struct etcd_source *source, uint64_t number, uint64_t *ret_member)
{
    if (!call(source, "Maintenance/Alarm", &(struct buf){0})) {
        return false;
    }
    *ret_member = 0;
    struct reader reader = reader_of(buf_slice(&source->response));
    for (struct slice alarm; next_repeated(&reader, ALARMS_LISTED, &alarm);) {
        const uint64_t member = protobuf_number(alarm, LISTED_MEMBER_ID);
        if (number == ANY_FENCE ? member >> FENCE_BITS == FENCE_PREFIX
                                : member == fence_member(number)) {
            *ret_member = member;
        }
    }
    return true;
}

bool etcd_source_fence(struct etcd_source *source, uint64_t number)
{
    return set_alarm(source, fence_member(number), ALARM_ACTIVATE);
}

bool etcd_source_unfence(struct etcd_source *source, uint64_t number)
{
    enum { FENCES_MAX = 1000 };
    uint64_t member = 0;
    for (size_t i = 0; i < FENCES_MAX; i++) {
        if (!find_fence(source, number, &member) ||
            (member != 0 && !set_alarm(source, member, ALARM_DEACTIVATE))) {
            return false;
        }
        if (member == 0) {
            break;
        }
    }
    return true;
}

bool etcd_source_is_fenced(struct etcd_source *source, uint64_t number, bool *ret_is_fenced)
{
    uint64_t member = 0;
    const bool is_read = find_fence(source, number, &member);
    *ret_is_fenced = member != 0;
    return is_read;
}
