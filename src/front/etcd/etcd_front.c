#include "front/etcd/etcd_front.h"

#include "base/memory.h"
#include "front/etcd/auth/token_expiry.h"
#include "front/etcd/auth/users.h"
#include "front/etcd/gateway/gateway.h"
#include "front/etcd/http2/http2.h"
#include "front/etcd/services.h"
#include "front/front.h"

#include <stdlib.h>

void etcd_front_init(struct front *front)
{
    struct etcd_front *etcd = memory_new(1, sizeof *etcd);
    front->etcd = etcd;
    calls_init(&etcd->calls);
    port_add_protocol(front->clients, &http2_protocol);
    front->clients->grpc = &http2_protocol;
    front->clients->gateway = &gateway_protocol;
    etcd_duties_init(&etcd->duties, front->node);
    etcd->services = etcd_services_new(front);
}

void etcd_front_done(struct front *front)
{
    struct etcd_front *etcd = front->etcd;
    calls_step(&etcd->calls);
    etcd_services_free(etcd->services);
    call_stats_done(&etcd->stats);
    etcd_users_done(front);
    caller_done(&etcd->duties.caller);
    free(etcd->token_uses);
    free(etcd);
}

void etcd_front_step(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    struct etcd_front *etcd = front->etcd;
    if (!view_is_serving(node) && view_of(node).state == NODE_DRAINING && !etcd->is_leaving) {
        etcd->is_leaving = true;
        http2_send_away(front);
        calls_end_streams(&etcd->calls);
    }
    if (etcd_lacks_leader(front)) {
        calls_end_without_leader(&etcd->calls);
    }
    (void)etcd_users(front); /* A snapshot may have brought others. */
    token_expiry_step(front);
    etcd_services_step(front);
    calls_step(&etcd->calls);
}

uint64_t etcd_front_next_us(const struct kvapp_node *node)
{
    const struct front *front = front_of(node);
    return etcd_services_next_us(front);
}

bool etcd_front_is_drained(const struct kvapp_node *node)
{
    const struct front *front = front_of(node);
    return front->etcd->is_leaving && front->etcd->unsent == 0;
}

void etcd_front_stop(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    etcd_services_stop(front);
}
