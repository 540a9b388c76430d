/*
 * A client of a sharded cluster has a client for each shard, which it creates on first use. It
 * learns the directory from the first request that a server refuses with KV_ERR_WRONG_SHARD, so a
 * cluster without shards costs no extra request.
 *
 * When it learns where the slots are, the client moves all pending requests to their owners, also
 * those that it has sent, so the requests for one key keep their order. A shard never executes a
 * foreign key, so that is safe, unless the key may have moved from there, or the directory is
 * too old to know that shard. Such a write is *stranded*: it stays until that shard has applied or
 * refused it, and the other requests for the moved slots are parked meanwhile.
 */
#ifndef CLIENT_SHARDS_H
#define CLIENT_SHARDS_H

#include "client/requests.h"
#include "store/encoding/shard_assembly.h"

struct client_shards {
    char *lists; /* the option `cluster` if it lists several shards; else NULL */
    /* Until `is_confirmed`, this has no rows, and guesses that the slots are divided evenly.
     * Its count is 0 while the client knows of no shards. */
    struct shard_directory *directory;
    bool is_confirmed;
    /* The clients that await a directory. The last entry is for the application's own client. */
    bool is_asked[SHARDS_MAX + 1];
    unsigned report_count;    /* the replies with a directory, */
    unsigned refusal_count;   /* those without one, */
    int last_error;           /* and why the latest request has failed */
    uint64_t next_refresh_us; /* when client_doubt_directory may ask again */
    unsigned home;            /* the shard to which the client itself is connected */
    struct kvapp_client *clients[SHARDS_MAX];
};

/* For a new client whose option `cluster` lists several shards. */
void client_shards_init(struct kvapp_client *client, const char *lists);
/* Frees the clients of the shards. */
void client_shards_free(struct kvapp_client *client);

/* Returns the client that should send a command: `client` itself, or that of a shard. */
struct kvapp_client *client_route(struct kvapp_client *client, const struct command *command);

/* Takes a request that was just added to the client that client_route has chosen. */
void client_park_if_moved(struct kvapp_client *client, struct pending_request *pending);
/* Moves a client's parked requests if it has no stranded write left. */
void client_move_parked(struct kvapp_client *client);

/* Takes over the directory that a member of the shard `source` has sent. */
void client_learn_shards(struct kvapp_client *client, struct shard_directory *directory,
                         unsigned source);

/* Call it when a server says that it has no shards, as it does after a cancelled first split. */
void client_forget_only_shard(struct kvapp_client *client);

/* Asks the known shards, or else its own servers, for the directory. Does not wait. */
void client_refresh_directory(struct kvapp_client *client);

/* Handles KV_ERR_WRONG_SHARD. Returns true if the request has moved to another client. */
bool client_follow_shard(struct kvapp_client *client, struct pending_request *pending,
                         const struct reply *refusal);

/* Call it when a client's shard does not serve. Asks the other shards for the directory, because
 * the slots may have been guessed wrong, or the shard may have moved to other machines. Requests
 * that the application has addressed to a shard do not count: it may mean a restored copy. */
void client_doubt_directory(struct kvapp_client *client);

/* Decodes the reply to KV.SHARDS. The caller frees the directory. */
bool shard_report_decode(struct slice bytes, struct shard_report *ret_report);

/* Asks the cluster to which the client itself is connected. The caller frees the directory. With
 * `is_for_assembly`, the leader replies, even if the shard is not assembled. Otherwise any member
 * does, but only if its shard serves. */
int client_shard_report(struct kvapp_client *client, bool is_for_assembly,
                        struct shard_report *ret_report);

/* Returns the directory, which belongs to the client, or NULL without shards. Asks for it unless
 * the client has it already. */
int client_shard_directory(struct kvapp_client *client,
                           const struct shard_directory **ret_directory);

#endif
