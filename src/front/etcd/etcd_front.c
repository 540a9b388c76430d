#include "front/etcd/etcd_front.h"

#include "base/memory.h"
#include "front/etcd/auth/token_expiry.h"
#include "front/etcd/gateway/gateway.h"
#include "front/etcd/http2/http2.h"
#include "front/etcd/services.h"
#include "front/front.h"
#include "node/node.h"

#include <stdlib.h>

void etcd_front_init(struct kvapp_node *node)
{
    struct etcd_front *etcd = memory_new(1, sizeof *etcd);
    node->front->etcd = etcd;
    calls_init(&etcd->calls);
    front_add_protocol(node->front, &http2_protocol);
    node->front->grpc = &http2_protocol;
    node->front->gateway = &gateway_protocol;
    etcd->services = etcd_services_new(node);
}

void etcd_front_done(struct kvapp_node *node)
{
    struct etcd_front *etcd = node->front->etcd;
    calls_step(&etcd->calls);
    etcd_services_free(etcd->services);
    call_stats_done(&etcd->stats);
    free(etcd->token_uses);
    free(etcd);
}

void etcd_front_step(struct kvapp_node *node)
{
    struct etcd_front *etcd = node->front->etcd;
    if (node->shared.state == NODE_DRAINING && !etcd->is_leaving) {
        etcd->is_leaving = true;
        http2_send_away(node);
        calls_end_streams(&etcd->calls);
    }
    if (etcd_lacks_leader(node)) {
        calls_end_without_leader(&etcd->calls);
    }
    token_expiry_step(node);
    etcd_services_step(node);
    calls_step(&etcd->calls);
}

uint64_t etcd_front_next_us(const struct kvapp_node *node)
{
    return etcd_services_next_us(node);
}

bool etcd_front_is_drained(const struct kvapp_node *node)
{
    return node->front->etcd->is_leaving && node->front->etcd->unsent == 0;
}

void etcd_front_stop(struct kvapp_node *node)
{
    etcd_services_stop(node);
}
