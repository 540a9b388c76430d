/*
 * A pressure run tests memory instead of consistency. Its servers have a low ceiling (ceiling.h),
 * and its only clients send requests that are large compared with it (load.h).
 *
 *     ├─ fill ─┼─ random load, slow readers and faults ─┼─ one probe, without faults ─┤
 *
 * During the random load any request may be rejected, but no server may exceed its ceiling or stop.
 * The probe checks the converse: a request that clearly fits must be served.
 */
#ifndef SIM_REDIS_PRESSURE_PRESSURE_H
#define SIM_REDIS_PRESSURE_PRESSURE_H

#include "sim/clients/tcp_link.h"
#include "sim/redis/pressure/load.h"

enum { PRESSURE_CLIENTS = 8 };

struct pressure_client {
    struct tcp_link link;
    struct sim_event read_again;
    uint64_t stall_us;    /* how long to stop reading when a large reply begins; 0: never */
    size_t replies_left;  /* of this round */
    uint64_t values_left; /* of the reply that it is reading */
    uint64_t bytes_left;  /* of the string that it is reading */
    uint64_t received;    /* bytes in this round */
    char error[200];      /* the first error in this round; "": none */
};

struct pressure {
    struct load load;
    struct pressure_client clients[PRESSURE_CLIENTS];
    uint64_t room;         /* of each server */
    bool is_cache;         /* The cluster evicts keys once the eviction policy is set. */
    bool has_policy;       /* The eviction policy has been set. */
    uint32_t kinds;        /* the rows of load_kinds that this run uses */
    uint64_t unfilled;     /* bytes that remain to be written before the random load */
    uint64_t traffic_left; /* bytes that the random load may still send and receive */
};

/* Adjusts the options for a pressure run, if the options or the seed select one. */
void pressure_choose(struct simulation_options *options);

/* Sends pressure->load as the client's next round. */
void pressure_send(struct pressure *pressure, struct pressure_client *client);

/* probes.c: the hook `recover`. */
void pressure_probe(void *state);

#endif
