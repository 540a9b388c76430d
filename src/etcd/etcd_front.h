/* The state that all etcd clients of a server share, and the etcd front's steps in a turn. */
#ifndef ETCD_ETCD_FRONT_H
#define ETCD_ETCD_FRONT_H

#include "etcd/call_stats.h"
#include "etcd/leader/duties.h"
#include "etcd/maintenance/cluster.h"
#include "etcd/transport.h"
#include "store/tree/items.h"

struct etcd_services;
struct kvapp_node;
struct token_uses;

/* node->etcd */
struct etcd_front {
    struct etcd_services *services;
    struct calls calls;
    struct call_stats stats;
    struct etcd_ports ports;
    struct etcd_duties duties;
    struct items users;            /* see etcd_users */
    struct token_uses *token_uses; /* NULL until a token is used */
    size_t snapshots;              /* calls of Snapshot that are not freed */
    size_t unsent;                 /* bytes that wait in all streams of HTTP/2 */
    bool is_leaving;               /* The clients were told that the server stops. */
};

void etcd_front_init(struct kvapp_node *node);
/* Call it when every connection is closed. */
void etcd_front_done(struct kvapp_node *node);

/* Continues the calls that wait. Call it in each turn, after entries were applied. */
void etcd_front_step(struct kvapp_node *node);
/* Returns when the next step is due, or UINT64_MAX. */
uint64_t etcd_front_next_us(struct kvapp_node *node);
/* Whether a stopping server has notified its clients and sent all pending output. */
bool etcd_front_is_drained(const struct kvapp_node *node);
/* The server stops: ends the calls that are still open. */
void etcd_front_stop(struct kvapp_node *node);

/* Whether `auth enable` is in effect, and whether etcd's own authentication has this user. */
bool etcd_auth_is_enabled(const struct map *map);
bool etcd_auth_has_user(const struct map *map, struct slice name);

#endif
