/*
 * What the command-line client needs beyond the public library: Redis's databases, the commands
 * that only a Redis connection has, and etcd's keyspace. The client port speaks Redis's protocol
 * and gRPC, too, so links use those protocols.
 *
 * A link borrows the servers, TLS, login and timeout of its client, and must be freed before it. It
 * connects on first use. All calls block, and return 0 or an error that kvapp_client_error
 * explains. A write is never sent twice, so a lost reply results in KV_ERR_OUTCOME_UNKNOWN. The
 * data of a reply are valid until the link's next call.
 */
#ifndef TOOLS_CONNECTION_LINKS_H
#define TOOLS_CONNECTION_LINKS_H

#include "base/bytes.h"
#include "kvapp/client.h"

struct redis_link;
struct grpc_link;

/* Selects the database for kvapp_call and for the blocking calls for keys and ranges. */
void client_select(struct kvapp_client *client, uint8_t database);

/* Returns "host:port" of the client port of the server that the client would use for a write. */
const char *client_server_address(struct kvapp_client *client);

/* ---- Redis ---- */

/* `member` is the peer address of the only server to use, or NULL for any server. `wait_ms`
 * replaces the client's timeout if it is shorter and not 0. */
struct redis_link *redis_link_new(struct kvapp_client *client, const char *member,
                                  uint32_t wait_ms);
void redis_link_free(struct redis_link *link); /* Takes NULL. */

/* Executes a read-only command on any server. The result has the same form as kvapp_call's; text
 * replies such as INFO's become an array of lines. */
int redis_link_call(struct redis_link *link, uint8_t database, const struct slice *words,
                    size_t count, struct kvapp_reply *ret_reply);

/* After a successful call, counts this process's connections to the link's server: those of all
 * clients that share its event loop, the link itself, and two more links, which may be NULL. */
size_t redis_link_own_connections(const struct redis_link *link, const struct redis_link *other,
                                  const struct grpc_link *etcd);

enum redis_target {
    REDIS_TO_ANY,
    REDIS_TO_LEADER, /* for writes; waits for an election */
    REDIS_TO_FIRST,  /* the first server that the client was given, and never another one */
};

/* Returns a link whose server serves the keys of all shards: `link` itself if the cluster has none,
 * or if its client is for one shard. The result is valid until the next call of this function. */
struct redis_link *redis_link_for_keys(struct redis_link *link);

/* Executes any command. The link must not be bound to a member. */
int redis_link_call_at(struct redis_link *link, enum redis_target target, uint8_t database,
                       const struct slice *words, size_t count, struct kvapp_reply *ret_reply);

/* ---- etcd: each call behaves like its counterpart in kvapp/client.h ---- */

struct grpc_link *grpc_link_new(struct kvapp_client *client);
void grpc_link_free(struct grpc_link *link); /* Takes NULL. */

/* Connects and logs in, without a request for keys. */
int grpc_link_open(struct grpc_link *link);
/* Whether the etcd API authenticates the user. Leaves kvapp_client_error unchanged. */
bool grpc_link_accepts_login(struct grpc_link *link);

int etcd_keys_get(struct grpc_link *link, struct slice key, struct kvapp_reply *ret_reply);
/* A time to live becomes a new lease, rounded up to seconds. */
int etcd_keys_put(struct grpc_link *link, struct slice key, struct slice value,
                  const struct kvapp_how *how, struct kvapp_reply *ret_reply);
int etcd_keys_delete(struct grpc_link *link, struct slice key, const struct kvapp_how *how,
                     struct kvapp_reply *ret_reply);
int etcd_keys_stat(struct grpc_link *link, struct slice key, struct kvapp_reply *ret_reply,
                   struct kvapp_stat *ret_stat);
int etcd_keys_list(struct grpc_link *link, const struct kvapp_range *range,
                   struct kvapp_reply *ret_reply);
int etcd_keys_delete_range(struct grpc_link *link, const struct kvapp_range *range,
                           struct kvapp_reply *ret_reply);

#endif
