/*
 * What the Redis front needs from the feature that passes requests on to other shards
 * (shards/proxy/README.md), which sets redis_server.relaying in its `init` hook. Without that
 * feature no request is relayed and no connection is a guest, so nothing here is called.
 */
#ifndef REDIS_RELAYING_H
#define REDIS_RELAYING_H

#include "cluster/requests/request.h"
#include "redis/state/handlers.h"
#include "wire/peer_frames/pubsub.h"

struct client_connection;

struct redis_relaying {
    /* Whether a request that begins with these arguments must be received whole. */
    bool (*needs_whole)(struct client_connection *connection, const struct resp_request *beginning);

    /* ---- a connection for which route_forwards holds ---- */
    /* The client has subscribed or unsubscribed, or has sent CLIENT TRACKING. */
    void (*on_subscription)(struct client_connection *connection, enum channel_kind kind,
                            struct slice name, bool is_subscribed);
    void (*on_tracking)(struct client_connection *connection);

    /* ---- a connection whose batch has TRAIT_RELAYED ---- */
    /* Sends the batch's requests, and makes the connection wait until all have their replies. */
    void (*send)(struct client_connection *connection);

    /* ---- a connection that has a `relay` ---- */
    /* Whether the other shards know all that the client listens to. */
    bool (*is_mirrored)(struct client_connection *connection);
    /* The client has left. */
    void (*on_end)(struct client_connection *connection);
    /* As waits_unblock. */
    bool (*unblock)(struct client_connection *connection, struct slice error);
    size_t (*memory)(const struct client_connection *connection);

    /* ---- a guest ---- */
    /* Completes the request for the batch's command, and deducts the time that a blocking command
     * has waited elsewhere. Returns a result if the request must end with that instead of being
     * submitted. */
    const struct result *(*prepare)(struct client_connection *connection, struct request *request,
                                    uint64_t *timeout_ms);
};

#endif
