/*
 * Where a request goes if the cluster has shards. src/shards maintains `struct shards`, which all
 * fronts read. In a cluster without shards it is zeroed, and requests go to this server's own log.
 */
#ifndef SERVER_ROUTE_H
#define SERVER_ROUTE_H

#include "cluster/requests/request.h"
#include "store/encoding/shard_directory.h"

struct client_connection;
struct front;

struct shards {
    bool is_sharded; /* by the option --shard, or by the replicated state */
    unsigned number; /* of this shard */
    /* Why this shard serves no keys, with the remedy; NULL: it does. */
    const char *obstacle;
    /* Whether the obstacle will probably end in a moment, so that a request should wait. */
    bool is_obstacle_brief;
    /* NULL unless this cluster was assembled. It may be newer than the replicated one. */
    struct shard_directory *directory;
    bool has_direct_port; /* So the client port serves the keys of all shards. */
    bool has_old_server;  /* One of release 0.8 is connected from another shard. */
    bool lacks_users;     /* Another shard has newer users, or may have. */
    bool checks_slots;    /* the setting check-slots, as of the last turn */
    uint64_t slot_losses; /* how often this shard has lost slots or prefixes since the start */
    struct pins pins;     /* those of the state, also in a cluster without shards */
};

enum { SHARD_SENTENCE_SIZE = 512 };

/* Why a native request is refused. */
struct shard_refusal {
    struct result result;
    char sentence[SHARD_SENTENCE_SIZE];
    struct buf directory; /* the data of the result, which the caller frees */
};

/* A feature's hooks for routing. Each may be NULL, and at most one feature has `submit_own`. */
struct route_hooks {
    /* The log has a split, so a server without --shard must not pass for a cluster without shards
     * while it replays that log. */
    void (*expect_split)(struct shards *shards);
    /* Updates `shards` from the state now, for a request that a split has overtaken. */
    void (*refresh)(struct shards *shards);
    /* Checks whether this shard executes a native request. `addressed` is 1 plus the shard for
     * which the client has meant it, or 0. Otherwise fills the refusal, whose result and buffer
     * must be zeroed. */
    bool (*admit)(const struct shards *shards, const struct command *command, unsigned addressed,
                  struct shard_refusal *ret_refusal);
    /* Fills a zeroed refusal for an admitted request that has ended with KV_ERR_WRONG_SHARD. */
    void (*explain_move)(struct shards *shards, struct shard_refusal *ret_refusal);
    /* Sees each native request while `is_sharded` or `checks_slots` is set. Returns true if it has
     * taken the request, because that concerns other shards, too. */
    bool (*submit)(struct client_connection *connection, const struct request *request,
                   const struct command *command, struct slice bytes);
    /* Replaces submit_own for a command that may change the users or settings, which all shards
     * share. The request ends when this shard has the change. */
    void (*submit_own)(struct shards *shards, struct request request,
                       const struct command *command);
};

/* Whether this server passes the connection's requests on to the shards that own their keys.
 * Otherwise it serves only its own shard, and redirects the client. */
bool route_forwards(const struct client_connection *connection);

void route_expect_split(struct shards *shards);
void route_refresh(struct shards *shards);
bool route_admit(const struct shards *shards, const struct command *command, unsigned addressed,
                 struct shard_refusal *ret_refusal);
void route_explain_move(struct shards *shards, struct shard_refusal *ret_refusal);
bool route_submit(struct client_connection *connection, const struct request *request,
                  const struct command *command, struct slice bytes);
void route_submit_own(struct shards *shards, struct request request, const struct command *command);

#endif
