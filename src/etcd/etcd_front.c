#include "etcd/etcd_front.h"

#include "base/memory.h"
#include "cluster/interface/observe.h"
#include "etcd/gateway/gateway.h"
#include "etcd/http2/http2.h"
#include "etcd/rights.h"
#include "etcd/services.h"
#include "etcd/state/auth.h"
#include "server/connections/front.h"

#include <stdlib.h>

enum { PIECE_KEPT = 512 * 1024, STUCK_MS = 1000 };

extern const struct observer etcd_observer;

void etcd_front_init(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    struct etcd_front *etcd = memory_new(1, sizeof *etcd);
    front->etcd = etcd;
    calls_init(&etcd->calls);
    port_add_protocol(front->clients, &http2_protocol);
    front->clients->grpc = &http2_protocol;
    front->clients->gateway = &gateway_protocol;
    etcd_duties_init(&etcd->duties, front->node);
    etcd->services = memory_new(1, sizeof *etcd->services);
    etcd_submitter_init(&etcd->services->submitter, front);
    list_init(&etcd->services->keep_alives.waiting);
    etcd_watches_init(&etcd->services->watches, front);
    observe_entries(node, &etcd_observer);
}

void etcd_front_done(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    struct etcd_front *etcd = front->etcd;
    calls_step(&etcd->calls);
    etcd_watches_done(&etcd->services->watches);
    etcd_submitter_done(&etcd->services->submitter);
    buf_done(&etcd->services->piece);
    free(etcd->services);
    call_stats_done(&etcd->stats);
    etcd_users_done(front);
    etcd_duties_done(&etcd->duties);
    free(etcd->token_uses);
    free(etcd);
}

static void on_applied(struct kvapp_node *node, const struct applied_entry *entry)
{
    struct front *front = front_of(node);
    (void)etcd_users(front); /* The next entry may pause, and then the map cannot be read. */
    if (entry->is_own && entry->command.size > 0 && command_is_call(entry->command.data[0])) {
        renewals_note_applied(front, entry);
    }
}

const struct observer etcd_observer = {.before_reply = on_applied};

/* Whether the cluster has committed entries for which this follower's disk has no room. */
static bool is_stuck(const struct front *front)
{
    return view_of(front->node).drops_entries &&
           front_now_ms(front) >= view_lag(front->node).late_since_ms + STUCK_MS;
}

static void step_services(struct front *front)
{
    struct etcd_services *services = etcd_services_of(front);
    if (!view_is_serving(front->node)) {
        etcd_front_stop(front->node);
        return;
    }
    etcd_submitter_step(&services->submitter);
    keep_alives_step(front);
    if (!list_empty(&front->etcd->calls.open) && is_stuck(front)) {
        calls_end(&front->etcd->calls, CALLS_LASTING, ETCD_ERR_TIMEOUT);
    }
    if (!list_empty(&services->watches.streams) || !list_empty(&services->watches.index.all)) {
        etcd_watches_step(&services->watches);
    }
    services->range_work = 0;
    buf_reset(&services->piece, PIECE_KEPT);
}

void etcd_front_step(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    struct etcd_front *etcd = front->etcd;
    if (!view_is_serving(node) && view_of(node).state == NODE_DRAINING && !etcd->is_leaving) {
        etcd->is_leaving = true;
        http2_send_away(front);
        calls_end(&etcd->calls, CALLS_STREAMS, ETCD_ERR_STOPPED);
    }
    if (etcd_lacks_leader(front)) {
        calls_end(&etcd->calls, CALLS_NEEDING_LEADER, ETCD_ERR_NO_LEADER);
    }
    (void)etcd_users(front); /* A snapshot may have brought others. */
    step_services(front);
    calls_step(&etcd->calls);
}

uint64_t etcd_front_next_us(struct kvapp_node *node)
{
    const struct etcd_services *services = etcd_services_of(front_of(node));
    const uint64_t progress_ms = services->watches.progress_ms;
    const uint64_t later_ms = services->submitter.later_ms;
    const uint64_t next_ms = progress_ms < later_ms ? progress_ms : later_ms;
    return next_ms == UINT64_MAX ? UINT64_MAX : next_ms * 1000;
}

bool etcd_front_is_drained(const struct kvapp_node *node)
{
    const struct front *front = front_of(node);
    return front->etcd->is_leaving && front->etcd->unsent == 0;
}

void etcd_front_stop(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    struct etcd_services *services = etcd_services_of(front);
    calls_end(&front->etcd->calls, CALLS_LASTING, ETCD_ERR_STOPPED);
    etcd_submitter_stop(&services->submitter);
    keep_alives_stop(front);
    services->watches.progress_ms = UINT64_MAX;
}

bool etcd_auth_is_enabled(const struct map *map)
{
    return auth_digest(map) != 0 && auth_facts(auth_items(map)).enabled != 0;
}

bool etcd_auth_has_user(const struct map *map, struct slice name)
{
    struct slice user;
    return name.size > 0 && name.size <= AUTH_NAME_SIZE_MAX &&
           auth_find(auth_items(map), AUTH_USER, name, &user);
}

/* ---- the services ---- */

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

struct etcd_services *etcd_services_of(const struct front *front)
{
    return front->etcd->services;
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
