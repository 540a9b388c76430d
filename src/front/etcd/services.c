#include "front/etcd/services.h"

#include "base/memory.h"
#include "front/etcd/cluster/cluster.h"
#include "front/etcd/etcd_front.h"
#include "front/front.h"

#include <stdlib.h>

enum { PIECE_KEPT = 512 * 1024, STUCK_MS = 1000 };

static const struct etcd_service *const all_services[] = {
    &etcd_kv_service,
    &etcd_lease_service,
    &etcd_watch_service,
    &etcd_lock_service,
    &etcd_election_service,
    &etcd_auth_service,
    &etcd_cluster_service,
    &etcd_maintenance_service,
    &etcd_snapshot_service,
    &etcd_health_service,
    NULL,
};

struct etcd_services *etcd_services_new(struct front *front)
{
    struct etcd_services *services = memory_new(1, sizeof *services);
    etcd_submitter_init(&services->submitter, front);
    etcd_watches_init(&services->watches, front);
    list_init(&services->lasting);
    return services;
}

void etcd_services_free(struct etcd_services *services)
{
    etcd_watches_done(&services->watches);
    etcd_submitter_done(&services->submitter);
    buf_done(&services->piece);
    free(services);
}

struct etcd_services *etcd_services_of(const struct front *front)
{
    return front->etcd->services;
}

bool etcd_lasting_begin(struct etcd_lasting *lasting, struct etcd_call *call)
{
    CHECK(call->method->is_lasting);
    if (lasting->call != NULL) {
        return false;
    }
    lasting->call = call;
    list_init(&lasting->link);
    list_push(&etcd_services_of(call->front)->lasting, &lasting->link);
    return true;
}

void etcd_lasting_end(struct etcd_lasting *lasting)
{
    if (lasting->call != NULL) {
        list_remove(&lasting->link);
    }
}

static void end_lasting(struct etcd_services *services, enum etcd_error error)
{
    for (struct list *at = services->lasting.next; at != &services->lasting; at = at->next) {
        (void)etcd_fail(CONTAINER_OF(at, struct etcd_lasting, link)->call, error);
    }
}

/* Whether the cluster has committed entries for which this follower's disk has no room. */
static bool is_stuck(const struct front *front)
{
    return view_of(front->node).drops_entries &&
           front_now_ms(front) >= view_lag(front->node).late_since_ms + STUCK_MS;
}

void etcd_services_step(struct front *front)
{
    struct etcd_services *services = etcd_services_of(front);
    if (!view_is_serving(front->node)) {
        etcd_services_stop(front);
        return;
    }
    etcd_submitter_step(&services->submitter);
    if (!list_empty(&services->lasting)) {
        if (is_stuck(front)) {
            end_lasting(services, ETCD_ERR_TIMEOUT);
        }
        etcd_watches_step(&services->watches);
    }
    services->range_work = 0;
    buf_clear(&services->piece);
    buf_shrink(&services->piece, PIECE_KEPT);
}

uint64_t etcd_services_next_us(const struct front *front)
{
    const struct etcd_services *services = etcd_services_of(front);
    const uint64_t progress_ms = services->watches.progress_ms;
    const uint64_t later_ms = services->submitter.later_ms;
    const uint64_t next_ms = progress_ms < later_ms ? progress_ms : later_ms;
    return next_ms == UINT64_MAX ? UINT64_MAX : next_ms * 1000;
}

void etcd_services_stop(struct front *front)
{
    struct etcd_services *services = etcd_services_of(front);
    end_lasting(services, ETCD_ERR_STOPPED);
    etcd_submitter_stop(&services->submitter);
    services->watches.progress_ms = UINT64_MAX;
}

const struct etcd_method *etcd_method_named(struct slice path)
{
    for (const struct etcd_service *const *service = all_services; *service != NULL; service++) {
        for (size_t i = 0; i < (*service)->count; i++) {
            if (slice_equal(path, slice_of_string((*service)->methods[i].path))) {
                return &(*service)->methods[i];
            }
        }
    }
    return NULL;
}
