/*
 * The Lease service. The expiry time of each lease is replicated, so every server knows it.
 * LeaseKeepAlive is in keep_alive.c.
 */
#include "etcd/services.h"

#include "base/protobuf.h"
#include "etcd/etcd_front.h"
#include "etcd/rights.h"
#include "etcd/state/keyspace.h"
#include "server/connections/front.h"

enum { LISTED_PER_STEP = 5000, RESTART_HEARTBEATS_MAX = 40 };

enum { ASKED_ID = 1, ASKED_KEYS };
enum { LEFT_ID = 2, LEFT_TTL, LEFT_GRANTED_TTL, LEFT_KEYS };
enum { LIST_LEASES = 2, STATUS_ID = 1 };

/* ---- LeaseRevoke, which responds when all keys of the lease are deleted ---- */

static void respond_if_ended(struct etcd_call *call)
{
    const int64_t *id = call->state;
    const struct map *map = view_map(call->front->node);
    struct etcd_lease lease;
    if (etcd_lease_find(map, *id, &lease) && etcd_lease_is_ending(&lease)) {
        etcd_await_turn(call, call->front->config->timing.heartbeat_ms, respond_if_ended);
    } else {
        etcd_respond(call, etcd_revision(map), slice_of(NULL, 0));
    }
}

static void on_revoked(struct etcd_call *call, const struct etcd_reply *reply)
{
    *(int64_t *)call->state = (int64_t)protobuf_number(reply->fields, ETCD_REVOKE_ENDING_ID);
    if (reply->fields.size > 0) {
        etcd_await_present(call, respond_if_ended);
    } else {
        etcd_respond(call, reply->revision, reply->fields);
    }
}

static void on_revoke(struct etcd_call *call, struct slice request)
{
    etcd_submit_request(call, ETCD_LEASE_REVOKE, request, ETCD_OK, on_revoked);
}

/* ---- LeaseTimeToLive and LeaseLeases, whose long lists grow in steps ---- */

struct listing {
    int64_t id; /* the lease that was asked for, or the last one that is listed */
    bool with_keys;
    unsigned heartbeats; /* for which LeaseTimeToLive has waited */
    int64_t checked_id;  /* LeaseLeases: the lease that `last_key` belongs to */
    struct buf last_key;
    struct buf fields;
};

/* Checks that the user may read the keys of a lease after `last_key`, and lists them if the call
 * has asked for that. Returns false if the call has failed, or continues with `step` in a later
 * turn. */
static bool walk_keys(struct etcd_call *call, int64_t id, int *work, etcd_step *step)
{
    struct listing *state = call->state;
    struct etcd_lease_walk walk;
    struct slice key;
    etcd_lease_keys_begin(&walk, view_map(call->front->node), id, buf_slice(&state->last_key));
    while (etcd_lease_keys_next(&walk, &key)) {
        if (etcd_fail(call, etcd_rights_to_read(call, key, slice_of(NULL, 0)))) {
            return false;
        }
        if (state->with_keys) {
            protobuf_put_message(&state->fields, LEFT_KEYS, key);
        }
        if (++*work >= LISTED_PER_STEP) {
            buf_set(&state->last_key, key);
            etcd_await_turn(call, 0, step);
            return false;
        }
    }
    return true;
}

static void list_keys(struct etcd_call *call)
{
    const struct listing *state = call->state;
    int work = 0;
    if (!state->with_keys || walk_keys(call, state->id, &work, list_keys)) {
        etcd_respond(call, etcd_revision(view_map(call->front->node)), buf_slice(&state->fields));
    }
}

static void tell_time_left(struct etcd_call *call)
{
    struct listing *state = call->state;
    struct etcd_lease lease = {0};
    const bool exists = etcd_lease_find(view_map(call->front->node), state->id, &lease);
    /* Right after an outage, a lease looks expired until the leader has restarted it. */
    if (exists && call->front->etcd->duties.outage.is_unhandled &&
        state->heartbeats++ < RESTART_HEARTBEATS_MAX) {
        etcd_await_turn(call, call->front->config->timing.heartbeat_ms, tell_time_left);
        return;
    }
    if (renewals_cover(call->front, (uint64_t)state->id)) {
        lease.end_ms = UINT64_MAX;
    }
    const int64_t left =
        exists ? etcd_lease_seconds_left(&lease, view_time_ms(call->front->node)) : -1;
    protobuf_put_number(&state->fields, LEFT_ID, (uint64_t)state->id);
    protobuf_put_number(&state->fields, LEFT_TTL, (uint64_t)left);
    protobuf_put_number(&state->fields, LEFT_GRANTED_TTL, (uint64_t)lease.ttl);
    list_keys(call);
}

static void on_time_to_live(struct etcd_call *call, struct slice request)
{
    struct listing *state = call->state;
    state->id = (int64_t)protobuf_number(request, ASKED_ID);
    state->with_keys = protobuf_number(request, ASKED_KEYS) != 0;
    if (!etcd_fail(call, etcd_rights_of_user(call))) {
        etcd_await_present_users(call, tell_time_left);
    }
}

/* A user may list the leases only if it may read all their keys. */
static void list_leases(struct etcd_call *call)
{
    struct listing *state = call->state;
    const struct map *map = view_map(call->front->node);
    struct etcd_lease_walk walk;
    struct etcd_lease lease;
    struct etcd_client client;
    if (etcd_fail(call, etcd_client_of(call, &client))) {
        return;
    }
    etcd_leases_begin(&walk, map, state->id);
    for (int work = 0; etcd_leases_next(&walk, &lease);) {
        if (state->checked_id != lease.id) {
            state->checked_id = lease.id;
            buf_clear(&state->last_key);
        }
        if (!client.is_root && !walk_keys(call, lease.id, &work, list_leases)) {
            return;
        }
        const size_t begin = protobuf_begin(&state->fields, LIST_LEASES);
        protobuf_put_number(&state->fields, STATUS_ID, (uint64_t)lease.id);
        protobuf_end(&state->fields, begin);
        state->id = lease.id;
        if (++work >= LISTED_PER_STEP) {
            etcd_await_turn(call, 0, list_leases);
            return;
        }
    }
    etcd_respond(call, etcd_revision(map), buf_slice(&state->fields));
}

static void on_leases(struct etcd_call *call, struct slice)
{
    if (!etcd_fail(call, etcd_rights_of_user(call))) {
        etcd_await_present_users(call, list_leases);
    }
}

static void free_listing(struct etcd_call *call)
{
    struct listing *state = call->state;
    buf_done(&state->last_key);
    buf_done(&state->fields);
}

static const struct etcd_method methods[] = {
    {.path = "/etcdserverpb.Lease/LeaseGrant",
     .operation = ETCD_LEASE_GRANT,
     .on_message = etcd_pass_request},
    {.path = "/etcdserverpb.Lease/LeaseRevoke",
     .state_size = sizeof(int64_t),
     .on_message = on_revoke},
    {.path = "/etcdserverpb.Lease/LeaseKeepAlive",
     .takes_stream = true,
     .returns_stream = true,
     .state_size = sizeof(struct keep_alive_stream),
     .on_message = keep_alive_on_message,
     .on_last_message = keep_alive_on_last_message},
    {.path = "/etcdserverpb.Lease/LeaseTimeToLive",
     .state_size = sizeof(struct listing),
     .on_message = on_time_to_live,
     .on_free = free_listing},
    {.path = "/etcdserverpb.Lease/LeaseLeases",
     .state_size = sizeof(struct listing),
     .on_message = on_leases,
     .on_free = free_listing},
};

const struct etcd_service etcd_lease_service = {methods, sizeof methods / sizeof methods[0]};
