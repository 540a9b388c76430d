/* The leader's set of renewals. A lease stays in the set until a keepalive that was logged after
 * its last renewal is committed. */
#include "etcd/leader/renewals.h"

#include "base/protobuf.h"
#include "cluster/interface/observe.h"
#include "etcd/etcd_front.h"
#include "server/connections/front.h"

#include <stdlib.h>

static struct renewal *records_of(const struct renewals *renewals, size_t *ret_count)
{
    *ret_count = renewals->set.size / sizeof(struct renewal);
    return (struct renewal *)(void *)renewals->set.data;
}

void renewals_done(struct renewals *renewals)
{
    buf_done(&renewals->copy.leases);
    buf_done(&renewals->set);
    buf_done(&renewals->requests);
    buf_done(&renewals->answers);
}

void renewals_add(struct front *front, uint64_t lease)
{
    struct renewals *renewals = &front->etcd->duties.renewals;
    const struct renewal renewal = {.lease = lease};
    buf_append(&renewals->set, &renewal, sizeof renewal);
    renewals->has_unlogged = true;
    renewals->has_duplicates = true;
    node_wake(front->node);
}

/* Orders by lease. Among the records of one lease, the one that is not logged comes first. */
static int compare(const void *left, const void *right)
{
    const struct renewal *a = left;
    const struct renewal *b = right;
    if (a->lease != b->lease) {
        return a->lease < b->lease ? -1 : 1;
    }
    return (a->index > b->index) - (a->index < b->index);
}

void renewals_tidy(struct front *front)
{
    struct renewals *renewals = &front->etcd->duties.renewals;
    const uint64_t commit_index = view_of(front->node).commit_index;
    size_t count = 0;
    size_t kept = 0;
    struct renewal *records = records_of(renewals, &count);
    if (renewals->has_duplicates) {
        qsort(records, count, sizeof *records, compare);
        renewals->has_duplicates = false;
    }
    for (size_t i = 0; i < count; i++) {
        const bool is_duplicate = kept > 0 && records[kept - 1].lease == records[i].lease;
        const bool is_committed = records[i].index != 0 && records[i].index <= commit_index;
        if (!is_duplicate && !is_committed) {
            records[kept++] = records[i];
        }
    }
    renewals->set.size = kept * sizeof *records;
    if (kept == 0) {
        buf_done(&renewals->set);
    }
}

bool renewals_stage(struct front *front)
{
    struct etcd_duties *duties = &front->etcd->duties;
    if (!duties->renewals.has_unlogged) {
        return true;
    }
    if (duties->duties[DUTY_RENEW_LEASES].next_us > io_now_us(front->io) ||
        !submit_now_has_room(front->node)) {
        return false;
    }
    renewals_tidy(front);
    size_t count = 0;
    struct renewal *records = records_of(&duties->renewals, &count);
    for (size_t i = 0; i < count; i++) {
        if (records[i].index == 0) {
            records[i].index =
                duty_stage(front, DUTY_RENEW_LEASES, ETCD_CALL_LEASE_KEEP_ALIVE, records[i].lease);
        }
        if (records[i].index == 0) {
            return false;
        }
    }
    duties->renewals.has_unlogged = false;
    return true;
}

static int compare_id(const void *sought, const void *stored)
{
    const uint64_t lease = *(const uint64_t *)sought;
    return (lease > get_u64(stored)) - (lease < get_u64(stored));
}

bool renewals_cover(const struct front *front, uint64_t lease)
{
    const struct renewals *renewals = &front->etcd->duties.renewals;
    if (view_of_member(front->node, view_leader(front->node)).level == 0) {
        return false; /* Without a leader, no round replaces the copy. */
    }
    const struct buf *leases = &renewals->copy.leases;
    return renewals->copy.has_all ||
           (leases->size > 0 &&
            bsearch(&lease, leases->data, leases->size / 8, 8, compare_id) != NULL);
}

void renewals_note_applied(struct front *front, const struct applied_entry *entry)
{
    enum { LATE_MS = 250, RESPONSE_ID = 2, RESPONSE_TTL = 3 };
    struct kvapp_node *node = front->node;
    const int64_t number = command_call_number(entry->command);
    if ((number != ETCD_CALL_LEASE_KEEP_ALIVE && number != ETCD_CALL_LEASE_GRANT) ||
        entry->reply->status != 0 || view_time_ms(node) < kv_time_ms(view_keys(node)) + LATE_MS) {
        return;
    }
    struct command command;
    const struct slice fields = etcd_reply_decode(entry->reply->data).fields;
    if (command_decode(entry->command, &command) == 0 && internal_call_of(&command).has_caller &&
        protobuf_number(fields, RESPONSE_TTL) != 0) {
        renewals_add(front, protobuf_number(fields, RESPONSE_ID));
    }
}
