/* Polls the cluster's membership with the native client, which needs no permission for that. */
#ifndef CONSOLE_PROXY_DISCOVERY_H
#define CONSOLE_PROXY_DISCOVERY_H

#include "client/client.h"
#include "console/proxy/upstreams.h"

/* The owner sets the first two fields, and zeroes the others. The struct must outlive the client,
 * which ends a pending request when it is freed. */
struct discovery {
    struct kvapp_client *client;
    struct upstreams *upstreams;

    struct admin_request request;
    bool is_asking;
    bool lacks_leader; /* The server that replied last may be cut off from the others. */
    bool is_denied;    /* Retries would count as password guesses, so polling has stopped. */
    uint64_t due_us;
    uint64_t index; /* of the newest membership so far */
};

/* Passes a membership on to `upstreams`, unless it is outdated. */
void discovery_take(struct discovery *discovery, const struct kvapp_peers *peers);

/* Sends the next request if it is due. Call it after each turn of the event loop. */
void discovery_step(struct discovery *discovery);

#endif
