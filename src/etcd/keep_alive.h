/*
 * The LeaseKeepAlive method. A keepalive is logged like any write. While it waits for the log, its
 * server also asks the leader for a renewal (leader/renewals.h), and the client gets whichever
 * reply comes first.
 *
 * A client counts the TTL from the response, so a reply that may have been held up by a pause or a
 * failover is discarded, and the server asks again.
 */
#ifndef ETCD_KEEP_ALIVE_H
#define ETCD_KEEP_ALIVE_H

#include "base/list.h"
#include "etcd/call.h"

struct renew_response;

/* The keepalives of this server's clients that have no response yet. */
struct keep_alives {
    struct list waiting; /* by the time of their next request for a renewal */
    uint64_t next_tag;   /* 0: none was used yet */
};

/* The state of a call. */
struct keep_alive_stream {
    size_t unanswered;
    bool has_last;
};

/* The functions of the method. */
void keep_alive_on_message(struct etcd_call *call, struct slice request);
void keep_alive_on_last_message(struct etcd_call *call);

/* Call it once a turn. */
void keep_alives_step(struct front *front);
/* The server stops: ends the calls that wait. */
void keep_alives_stop(struct front *front);

void keep_alives_take_response(struct front *front, const struct renew_response *response);

#endif
