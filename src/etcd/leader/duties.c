#include "etcd/leader/duties.h"

#include "base/protobuf.h"
#include "etcd/etcd_front.h"
#include "etcd/state/keyspace.h"
#include "server/connections/front.h"

enum {
    RETRY_US = 100 * 1000,
    FULL_DISK_PAUSE_US = 1000 * 1000, /* The room that is left in the log is for deletes. */
};

static void on_done(struct caller *caller, const struct request *request,
                    const struct result *result)
{
    struct front *front = front_of(caller->node);
    struct etcd_duty_state *duty = &front->etcd->duties.duties[request->id];
    duty->open--;
    if (request->id == DUTY_RESTART_LEASES && result->reply.status != 0) {
        front->etcd->duties.restart.after = 0; /* The next walk finds this lease again. */
        front->etcd->duties.restart.count--;
    }
    duty->passed = request->index > request->context ? request->index - request->context - 1 : 0;
    if (result->reply.status != 0 ||
        (request->id != DUTY_RENEW_LEASES && view_stats(front->node).is_disk_full)) {
        duty->next_us = io_now_us(front->io) +
                        (view_stats(front->node).is_disk_full ? FULL_DISK_PAUSE_US : RETRY_US);
    }
}

void etcd_duties_init(struct etcd_duties *duties, struct kvapp_node *node)
{
    *duties = (struct etcd_duties){.wake_us = UINT64_MAX};
    caller_init(&duties->caller, node, on_done);
    duties->caller.is_maintenance = true;
    duties->caller.has_many_clients = true;
}

void etcd_duties_done(struct etcd_duties *duties)
{
    caller_done(&duties->caller);
    renewals_done(&duties->renewals);
}

static struct command command_of(enum etcd_call_number call, uint64_t number, struct buf *arguments)
{
    struct buf message = {0};
    protobuf_put_number(&message, 1, number);
    const struct command command = etcd_call_make(call, buf_slice(&message), 0, arguments);
    buf_done(&message);
    return command;
}

static struct request open_request(struct front *front, enum etcd_duty duty)
{
    front->etcd->duties.duties[duty].open++;
    return (struct request){
        .caller = &front->etcd->duties.caller,
        .id = duty,
        .context = kv_applied_index(view_keys(front->node)),
    };
}

void duty_submit(struct front *front, enum etcd_duty duty, enum etcd_call_number call,
                 uint64_t number)
{
    struct buf arguments = {0};
    const struct command command = command_of(call, number, &arguments);
    submit_own(open_request(front, duty), &command);
    buf_done(&arguments);
}

uint64_t duty_stage(struct front *front, enum etcd_duty duty, enum etcd_call_number call,
                    uint64_t number)
{
    if (!submit_now_has_room(front->node)) {
        return 0;
    }
    struct buf arguments = {0};
    const struct command command = command_of(call, number, &arguments);
    const uint64_t index = submit_now(open_request(front, duty), &command);
    buf_done(&arguments);
    return index;
}

void duty_wake_at(struct etcd_duties *duties, uint64_t moment_us)
{
    duties->wake_us = moment_us < duties->wake_us ? moment_us : duties->wake_us;
}

bool duty_may_begin(struct front *front, enum etcd_duty which)
{
    const struct etcd_duty_state *duty = &front->etcd->duties.duties[which];
    if (duty->next_us > io_now_us(front->io)) {
        duty_wake_at(&front->etcd->duties, duty->next_us);
        return false;
    }
    return duty->open == 0;
}

uint64_t duty_work(const struct etcd_duties *duties, enum etcd_duty duty)
{
    const uint64_t work = DUTY_WORK_MIN + 2 * duties->duties[duty].passed;
    return work < DUTY_WORK_MAX ? work : DUTY_WORK_MAX;
}

void etcd_duties_step(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    struct etcd_duties *duties = &front->etcd->duties;
    const bool ends_outage = outage_step(&duties->outage, front);
    duties->wake_us = UINT64_MAX;
    if (!view_is_leader(node) || !view_is_serving(node)) {
        duties->expiry.is_ready = false;
        return;
    }
    const uint64_t term = view_of(node).term;
    if (duties->term != term) {
        renewals_begin_term(front);
    }
    if (ends_outage || duties->term != term) {
        duties->term = term;
        duties->bytes_max = UINT64_MAX;
        lease_expiry_begin_leading(front);
    }
    const struct map *leases = view_lease_map(node);
    if (leases != NULL && !etcd_is_used(leases) && !duties->renewals.is_gathering) {
        return;
    }
    const struct map *map = view_map(node);
    if (map != NULL && etcd_is_used(map) && view_space(node).expiry_us <= io_now_us(front->io)) {
        duties->is_making_room = history_compaction_make_room(front, map);
        history_compaction_step(front, map);
    }
    renewals_step(front, leases);
    lease_expiry_step(front, leases);
}

void etcd_duties_stage(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    const struct etcd_duties *duties = &front->etcd->duties;
    if ((duties->renewals.has_unlogged || duties->expiry.is_ready) &&
        duties->term == view_of(node).term && renewals_stage(front) && duties->expiry.is_ready) {
        lease_expiry_stage(front);
    }
}

uint64_t etcd_duties_next_us(struct kvapp_node *node)
{
    const struct front *front = front_of(node);
    return front->config->timing.paced ? UINT64_MAX : front->etcd->duties.wake_us;
}

/* ---- outages ---- */

enum { OUTAGE_MS_MIN = 1000, OUTAGE_ELECTIONS = 3 };

uint64_t outage_min_ms(const struct front *front)
{
    const uint64_t elections_ms =
        OUTAGE_ELECTIONS * (uint64_t)front->config->timing.election_max_ms;
    return elections_ms > OUTAGE_MS_MIN ? elections_ms : OUTAGE_MS_MIN;
}

uint64_t outage_hiccup_ms(const struct front *front)
{
    return outage_min_ms(front) / 2;
}

bool outage_is_led_since(const struct outage *outage, const struct front *front, uint64_t since_ms)
{
    return outage->hiccup_ms <= since_ms &&
           front_now_ms(front) - outage->led_ms < outage_hiccup_ms(front);
}

bool outage_step(struct outage *outage, const struct front *front)
{
    if (view_leader(front->node) == 0 || view_outage(front->node) != NULL) {
        return false;
    }
    const uint64_t now_ms = front_now_ms(front);
    outage->gap_ms = now_ms - outage->led_ms;
    if (outage->gap_ms >= outage_hiccup_ms(front)) {
        outage->hiccup_ms = now_ms;
    }
    const bool has_ended = outage->term == 0 || outage->gap_ms >= outage_min_ms(front);
    if (has_ended || outage->term != view_of(front->node).term || view_is_leader(front->node) ||
        view_freshness(front->node).fresh_ms == UINT64_MAX) {
        outage->steady_ms = now_ms;
    }
    outage->is_unhandled =
        has_ended || (outage->is_unhandled && now_ms < outage->steady_ms + outage_min_ms(front));
    outage->led_ms = now_ms;
    outage->term = view_of(front->node).term;
    return has_ended;
}
