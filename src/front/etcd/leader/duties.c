#include "front/etcd/leader/duties.h"

#include "base/protobuf.h"
#include "front/etcd/etcd_front.h"
#include "front/front.h"
#include "state/etcd/keyspace.h"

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
    if (result->reply.status != 0 || view_stats(front->node).is_disk_full) {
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

void duty_submit(struct front *front, enum etcd_duty duty, enum etcd_call_number call,
                 uint64_t number)
{
    struct buf message = {0};
    struct buf arguments = {0};
    protobuf_put_number(&message, 1, number);
    const struct command command = etcd_call_make(call, buf_slice(&message), 0, &arguments);
    const struct request request = {
        .caller = &front->etcd->duties.caller,
        .id = duty,
        .context = kv_applied_index(view_keys(front->node)),
    };
    front->etcd->duties.duties[duty].open++;
    submit_own(request, &command);
    buf_done(&message);
    buf_done(&arguments);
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
    const struct map *map = kv_map(view_keys(front->node));
    const bool ends_outage = outage_step(&duties->outage, front);
    duties->wake_us = UINT64_MAX;
    if (!view_is_leader(front->node) || !view_is_serving(front->node)) {
        return;
    }
    if (ends_outage || duties->term != view_of(front->node).term) {
        duties->term = view_of(front->node).term;
        duties->bytes_max = UINT64_MAX;
        lease_expiry_begin_leading(front);
    }
    if (map == NULL || !etcd_is_used(map) ||
        view_space(front->node).expiry_us > io_now_us(front->io)) {
        return;
    }
    const bool is_making_room = history_compaction_make_room(front, map);
    lease_expiry_step(front, map, is_making_room);
    history_compaction_step(front, map);
}

uint64_t etcd_duties_next_us(struct kvapp_node *node)
{
    const struct front *front = front_of(node);
    return front->config->timing.paced ? UINT64_MAX : front->etcd->duties.wake_us;
}
