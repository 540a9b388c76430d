/*
 * Decides which leases the leader may renew ahead of the log. A lease must exist in the applied
 * state, and must survive every entry that is in the log but not applied yet.
 *
 * A request that fails gets no response, and its client gets the result of the logged keepalive.
 */
#include "base/mutation.h"
#include "base/protobuf.h"
#include "etcd/etcd_front.h"
#include "etcd/state/auth.h"
#include "etcd/state/keyspace.h"
#include "server/connections/front.h"

#include <stdlib.h>

enum { LEASE_ID = 1 };

/* The answers that are being checked, sorted by lease. A refused one has a TTL of 0. */
struct candidates {
    struct renewal_answer *at;
    size_t count;
};

/* Whether the applied state has the present permissions. A committed change may already have been
 * acknowledged by a server that applies faster. */
static bool knows_permissions(const struct front *front)
{
    const uint64_t commit_index = view_of(front->node).commit_index;
    for (uint64_t index = kv_applied_index(view_keys(front->node)) + 1; index <= commit_index;
         index++) {
        struct logged_entry entry;
        if (!view_logged_entry(front->node, index, &entry) ||
            command_call_number(entry.command) == ETCD_CALL_AUTH) {
            return false;
        }
    }
    return true;
}

static bool is_permitted(const struct map *map, const struct renew_request *request)
{
    struct buf message = {0};
    protobuf_put_number(&message, LEASE_ID, request->lease);
    const enum etcd_error error =
        auth_check_call(map, request->caller, ETCD_LEASE_KEEP_ALIVE, buf_slice(&message));
    buf_done(&message);
    return error == ETCD_OK;
}

void renewal_check_enqueue(struct renewals *renewals, uint64_t from,
                           const struct renew_request *request)
{
    buf_put_u64(&renewals->requests, from);
    buf_append(&renewals->requests, request, sizeof *request);
    buf_append_slice(&renewals->requests, request->caller);
}

static struct renew_request dequeue(struct reader *requests, uint64_t *ret_from)
{
    struct renew_request request;
    *ret_from = reader_u64(requests);
    memcpy(&request, reader_bytes(requests, sizeof request).data, sizeof request);
    request.caller = reader_bytes(requests, request.caller.size);
    return request;
}

/* Appends an answer for each request that the applied state allows. */
static void check_state(struct renewals *renewals, const struct map *map, uint64_t round)
{
    const uint64_t revision = (uint64_t)etcd_revision(map);
    for (struct reader requests = reader_of(buf_slice(&renewals->requests)); requests.left > 0;) {
        uint64_t from;
        const struct renew_request request = dequeue(&requests, &from);
        struct etcd_lease lease;
        if (etcd_lease_find(map, (int64_t)request.lease, &lease) && is_permitted(map, &request)) {
            const struct renewal_answer answer = {
                .to = from,
                .round = round,
                .lease = request.lease,
                .end_ms = lease.end_ms,
                .response = {request.tag, request.asked_ms, (uint64_t)lease.ttl, revision},
            };
            buf_append(&renewals->answers, &answer, sizeof answer);
        }
    }
}

/* Returns the place of the first candidate whose lease is not below this one. */
static size_t seek(struct candidates candidates, uint64_t lease)
{
    size_t low = 0;
    for (size_t high = candidates.count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (candidates.at[middle].lease < lease) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Predicts what an entry will do to the candidates. A client's keepalive may be refused when it is
 * applied, so only those of leaders count. */
static void check_entry(struct candidates candidates, int64_t number, struct logged_entry entry)
{
    struct command command;
    if (command_decode(entry.command, &command) != 0) {
        return;
    }
    const struct internal_call call = internal_call_of(&command);
    const bool is_expiry = number == ETCD_CALL_END_LEASES;
    const uint64_t lease = protobuf_number(call.request, LEASE_ID);
    for (size_t i = is_expiry ? 0 : seek(candidates, lease);
         i < candidates.count && (is_expiry || candidates.at[i].lease == lease); i++) {
        struct renewal_answer *answer = &candidates.at[i];
        if (number == ETCD_CALL_LEASE_REVOKE ||
            (is_expiry && answer->end_ms <= entry.time_ms && !MUTATION(renew_despite_expiry))) {
            answer->response.ttl = 0;
        } else if (!is_expiry && !call.has_caller) {
            answer->end_ms = entry.time_ms + 1000 * answer->response.ttl;
        }
    }
}

/* Returns false if an entry is only on the disk, so that no candidate may be renewed. */
static bool check_log(struct front *front, struct candidates candidates)
{
    const struct group_view view = view_of(front->node);
    for (uint64_t index = kv_applied_index(view_keys(front->node)) + 1; index <= view.last_index;
         index++) {
        struct logged_entry entry;
        if (!view_logged_entry(front->node, index, &entry)) {
            return false;
        }
        const int64_t number = command_call_number(entry.command);
        if (number == ETCD_CALL_END_LEASES || number == ETCD_CALL_LEASE_REVOKE ||
            number == ETCD_CALL_LEASE_KEEP_ALIVE) {
            check_entry(candidates, number, entry);
        }
    }
    return true;
}

static int compare_leases(const void *left, const void *right)
{
    const struct renewal_answer *a = left;
    const struct renewal_answer *b = right;
    return (a->lease > b->lease) - (a->lease < b->lease);
}

static int compare_tags(const void *left, const void *right)
{
    const struct renewal_answer *a = left;
    const struct renewal_answer *b = right;
    if (a->to != b->to) {
        return a->to < b->to ? -1 : 1;
    }
    if (a->response.tag != b->response.tag) {
        return a->response.tag < b->response.tag ? -1 : 1;
    }
    return (a->response.asked_ms < b->response.asked_ms) -
           (a->response.asked_ms > b->response.asked_ms);
}

void renewal_check_requests(struct front *front, const struct map *map, uint64_t round)
{
    struct renewals *renewals = &front->etcd->duties.renewals;
    const size_t size = renewals->answers.size;
    if (renewals->requests.size > 0 && knows_permissions(front)) {
        check_state(renewals, map, round);
    }
    if (renewals->answers.size == size) {
        return;
    }
    const struct candidates candidates = {
        .at = (struct renewal_answer *)(void *)(renewals->answers.data + size),
        .count = (renewals->answers.size - size) / sizeof *candidates.at};
    qsort(candidates.at, candidates.count, sizeof *candidates.at, compare_leases);
    const size_t count = check_log(front, candidates) ? candidates.count : 0;
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (candidates.at[i].response.ttl != 0) {
            renewals_add(front, candidates.at[i].lease);
            candidates.at[kept++] = candidates.at[i];
        }
    }
    /* A stream gets its responses in the order of its keepalives. */
    qsort(candidates.at, kept, sizeof *candidates.at, compare_tags);
    renewals->answers.size = size + kept * sizeof *candidates.at;
}
