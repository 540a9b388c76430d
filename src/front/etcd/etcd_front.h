/* What a server stores for all clients of etcd, and their stages in its turn. */
#ifndef FRONT_ETCD_ETCD_FRONT_H
#define FRONT_ETCD_ETCD_FRONT_H

#include <stdint.h>

struct etcd_services;
struct kvapp_node;

/* node->front->etcd */
struct etcd_front {
    struct etcd_services *services;
};

void etcd_front_init(struct kvapp_node *node);
/* Call it when every connection is closed. */
void etcd_front_done(struct kvapp_node *node);

/* Continues the calls that wait. Call it in each turn, after entries were applied. */
void etcd_front_step(struct kvapp_node *node);
/* Returns when the next step is due, or UINT64_MAX. */
uint64_t etcd_front_next_us(const struct kvapp_node *node);
/* The server stops: ends the calls that are still open. */
void etcd_front_stop(struct kvapp_node *node);

#endif
