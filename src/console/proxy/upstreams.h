/*
 * The servers of one cluster or shard that the proxy knows, their health, and the choice among
 * them.
 *
 * A request may legitimately wait for a long time, as MONITOR does, so its own silence does not
 * reveal a frozen server. Instead, each server has a probe: a tunnel that first verifies the
 * server's identity, and then asks twice per second whether the server has a leader.
 */
#ifndef CONSOLE_PROXY_UPSTREAMS_H
#define CONSOLE_PROXY_UPSTREAMS_H

#include "console/proxy/wire.h"

/* From worst to best. */
enum upstream_health {
    UPSTREAM_DOWN,
    UPSTREAM_SILENT, /* The response to its probe is overdue. */
    UPSTREAM_LEADERLESS,
    UPSTREAM_READY,
};

struct upstream {
    char address[ADDRESS_SIZE_MAX]; /* of the client port; "": the slot is free */
    uint64_t id;                    /* 0: unknown */
    bool is_configured; /* It is in --cluster, which may name a forwarded port, so it stays. */
    bool is_listed;     /* in the membership */
    bool is_witness;
    enum upstream_health health;
    char error[TUNNEL_ERROR_SIZE]; /* why it is down; "": its first probe is still running */

    struct tunnel probe;
    struct buf body; /* of the probe's response */
    bool is_identified;
    bool is_asking;    /* The probe awaits a response. */
    uint64_t asked_us; /* when the probe last connected, asked or failed */
    uint64_t heard_us; /* when the probe last got a response */
    uint64_t ready_us; /* when the server last became ready */
};

enum { UPSTREAMS_MAX = 2 * MEMBERS_MAX };

/* The owner sets the first three fields, and zeroes the others. */
struct upstreams {
    struct wires *wires;
    const struct io_tls *tls; /* NULL: none */
    uint64_t timeout_us;      /* A server that is silent for this long is down. */

    struct upstream servers[UPSTREAMS_MAX];
    struct upstream *current; /* serves the requests that name no member; may be NULL */
    char cluster[32];         /* the id of the cluster; "": no server has reported it yet */
    uint64_t served_us;       /* when a probe last found a server ready */
    bool is_shard; /* The owner may set it in advance. Otherwise the servers report it. */
    unsigned shard;
};

/* A member in the cluster's membership. */
struct listed_upstream {
    uint64_t id;
    char address[ADDRESS_SIZE_MAX]; /* of the client port */
    bool is_witness;
};

/* Adds a server from --cluster. */
void upstreams_configure(struct upstreams *upstreams, const char *address);
/* Replaces all other servers. */
void upstreams_set(struct upstreams *upstreams, const struct listed_upstream *list, size_t count);
void upstreams_done(struct upstreams *upstreams);

/* Runs the probes. Call it after each turn of the event loop. */
void upstreams_step(struct upstreams *upstreams);

/* Returns the server for the member with this id, or for any member if `id` is 0. Returns NULL if
 * no such server is up. The result is valid until the next turn. */
const struct upstream *upstreams_choose(struct upstreams *upstreams, uint64_t id);
/* Returns the health of the best server. During an election, that still counts as ready. */
enum upstream_health upstreams_health(struct upstreams *upstreams);
/* Appends why upstreams_choose has returned NULL. */
void upstreams_explain(const struct upstreams *upstreams, uint64_t id, struct buf *out);
/* Whether upstreams_choose has returned NULL only because a first probe is still running. */
bool upstreams_are_pending(const struct upstreams *upstreams, uint64_t id);

/* Reports that a request could not use the server, which is then down until its next probe. */
void upstreams_report_failure(struct upstreams *upstreams, const char *address, const char *error);
/* Whether the server's probe has had no response for the whole timeout. */
bool upstreams_is_lost(struct upstreams *upstreams, const char *address);

#endif
