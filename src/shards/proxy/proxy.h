/* Lets the client port serve the keys of all shards: README.md. */
#ifndef SHARDS_PROXY_PROXY_H
#define SHARDS_PROXY_PROXY_H

#include "redis/hooks.h"
#include "redis/relaying.h"
#include "wire/peer_frames/shards.h"

struct link;
struct shard_server;

/* ---- the server: proxy.c ---- */

void proxy_attach(struct shard_server *server);
void proxy_detach(struct shard_server *server);
/* Call it in each turn of a sharded cluster, before the clients' part. */
void proxy_step(struct shard_server *server);
/* Whether no client waits for another shard. proxy_stop answers such clients. */
bool proxy_is_drained(const struct shard_server *server);
void proxy_stop(struct shard_server *server);
/* The first split was cancelled, so the directory is gone. */
void proxy_forget_shards(struct shard_server *server);

extern const struct redis_relaying proxy_relaying;

/* ---- links for tunnels: proxy.c ---- */

/* Takes the hello of one that another server has opened. Returns why it is refused, or NULL. */
const char *proxy_accept_link(struct link *link, const struct shard_hello *hello);
extern const char proxy_not_leading[];
void proxy_link_has_status(struct link *link);
int proxy_take_message(struct link *link, struct slice payload);
void proxy_link_lost(struct link *link);

/* Takes a FRAME_RECEIPTS from another member: resume.c. */
int proxy_take_receipts(struct front *front, uint64_t from, struct slice payload);

/* ---- Redis connections: see redis/hooks.h ---- */

/* Decides where a request runs, or rejects it: routes.c. */
enum redis_taken proxy_route(const struct handler_call *call);
bool proxy_may_use_batch(struct client_connection *connection);
void proxy_reset(struct client_connection *connection);
void proxy_closed(struct client_connection *connection);

/* ---- guests: guest_requests.c ---- */

extern const struct command_rows guest_rows;
enum redis_taken guest_before(const struct handler_call *call);
void guest_taken(const struct handler_call *call);
/* Whether the request may have been executed already, before its keys moved. */
bool guest_may_replay(const struct redis_connection *redis);
/* Appends the error after which the client's server sends the request elsewhere. */
void guest_put_moved(const struct redis_connection *redis, const struct resp_writer *writer);

#endif
