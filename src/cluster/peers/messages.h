/* Messages that fronts exchange with other servers outside of the log, such as those of PUBLISH. */
#ifndef CLUSTER_PEERS_MESSAGES_H
#define CLUSTER_PEERS_MESSAGES_H

#include "base/limits.h"
#include "cluster/requests/request.h"
#include "io/send_buffer.h"

struct peers;

enum {
    OUTBOUNDS_MAX = 2 * MEMBERS_MAX, /* including connections to former members */
    FORWARDED_MAX = 1 << 20,         /* requests without a reply, at a time */
};

/* Whether the peer has a connection to this server. */
bool inbound_is_connected(const struct peers *peers, uint64_t from);

/* Returns the buffer for another message to a peer. NULL: the peer is not connected, or has not
 * read earlier messages. */
struct send_buffer *peers_send_buffer(struct peers *peers, uint64_t to);

/* The same for a reply. It needs no limit, since the peer limits its requests. */
struct send_buffer *peers_reply_buffer(struct peers *peers, uint64_t to);

/* Whether a server is known to belong to the other side of a split. */
bool peers_is_of_other_shard(const struct peers *peers, uint64_t id);

/* Accepts a read-only request (request_accept), and sends it to a server. The request ends like a
 * forwarded read. Returns false if it was neither accepted nor sent. */
bool ask_server(const struct request *request, uint64_t to, struct slice question);

/* The same for WAIT: asks the leader which entries its followers have stored. The result's data are
 * their last indexes, u64 each. */
bool ask_for_replicas(const struct request *request);

#endif
