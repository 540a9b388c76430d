/*
 * Finds out whether a cluster has shards, for tools that must also work while it is down. Unlike
 * kvapp_shard_count, this asks all listed servers in parallel, and never retries.
 */
#ifndef TOOLS_CONNECTION_SHARD_DISCOVERY_H
#define TOOLS_CONNECTION_SHARD_DISCOVERY_H

#include "kvapp/client.h"
#include "store/encoding/shard_directory.h"

enum shard_presence {
    SHARDS_UNKNOWN, /* No server could tell. */
    SHARDS_NONE,
    SHARDS_UNASSEMBLED, /* The servers belong to a shard that does not know the others. */
    SHARDS_PRESENT,     /* The client has the directory now. */
};

struct shard_discovery {
    enum shard_presence presence;
    bool has_timed_out;
    bool has_leader;    /* SHARDS_PRESENT: whether the following shard has one */
    unsigned responder; /* SHARDS_PRESENT: the shard that has replied */
};

/* How long shard_discover waits at most. */
uint32_t shard_discovery_wait_ms(const struct kvapp_client *client);

/* Leaves kvapp_client_error unchanged. */
struct shard_discovery shard_discover(struct kvapp_client *client);

/* For when shard_discover cannot tell: waits and retries as long as any other request. It also
 * leaves kvapp_client_error unchanged. */
struct shard_discovery shard_discover_patiently(struct kvapp_client *client);

/* Returns the directory that the client has, without a request, or NULL. If the client lists
 * several shards, it has one from the start, with guessed owners and without rows. The result is
 * valid until the client's next call. */
const struct shard_directory *shard_known_directory(const struct kvapp_client *client);

/* Whether that directory has come from a server. */
bool shard_directory_is_confirmed(const struct kvapp_client *client);

/* Returns the shard in which the client has a write with an unknown outcome, or -1. A `session` of
 * 0 matches any. */
int shard_of_doubtful_write(const struct kvapp_client *client, uint64_t session);

#endif
