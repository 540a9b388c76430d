/* What Redis and gRPC links share: a blocking connection to the client port of one server. */
#ifndef CLIENT_LINKS_LINK_H
#define CLIENT_LINKS_LINK_H

#include "client/client.h"

struct link {
    struct kvapp_client *client;
    struct connection connection;
    struct buf in;                 /* received bytes, which the protocol consumes */
    struct buf out;                /* bytes for link_wait to send */
    char server[ADDRESS_SIZE_MAX]; /* the only address to use; empty: any server's */
    uint64_t timeout_us;           /* of silence */
};

/* Consumes `in`. Returns 0 when the reply is complete, KV_ERR_INCOMPLETE or KV_ERR_MALFORMED. */
typedef int (*link_take_fn)(struct link *link);

void link_init(struct link *link, struct kvapp_client *client);
/* Closes the connection and frees all memory. The link can be opened again. */
void link_close(struct link *link);

/* Unless the link is still open, tries the servers, the leader first, until `greet` succeeds on a
 * new connection. Only a failure of the connection leads to the next server. */
int link_open(struct link *link, int (*greet)(struct link *link));

/* Sends `out`, and receives until `take` has a reply. An error closes the connection. */
int link_wait(struct link *link, link_take_fn take);

#endif
