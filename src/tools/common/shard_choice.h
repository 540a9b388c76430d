/* For the tools that connect to a cluster: the option --shard, and the wait for a split before a
 * shard's state is copied. */
#ifndef TOOLS_COMMON_SHARD_CHOICE_H
#define TOOLS_COMMON_SHARD_CHOICE_H

#include "base/limits.h"
#include "kvapp/client.h"

struct shard_directory;

enum { SHARD_LIST_SIZE = MEMBERS_MAX * (ADDRESS_SIZE_MAX + 24) };

struct cli_connection;

/*
 * Applies --shard to the connection's options. If they list only one shard, that may be any shard
 * of the cluster, so this asks it for the members of the chosen one. Returns false, with a message
 * in `reason`, if the servers say that the chosen shard does not exist, or do not know where it is.
 * If no server replies, the first request will say why.
 */
bool shard_choice_apply(struct cli_connection *connection);

/* Makes the options those of one shard. Unless they list that shard among several, its members come
 * from the directory, and are stored in `list`. */
void shard_choice_pin(struct kvapp_client_options *options, const struct shard_directory *directory,
                      size_t shard, char list[SHARD_LIST_SIZE]);

/*
 * Asks the leader which shard its state is. The directory lists a child shortly before that child
 * takes its slots, so this waits while the state is still the frozen one of the parent, for at most
 * the client's timeout. The caller must still check the copy. Returns 0 or an error of the client.
 */
int shard_await_own_state(struct kvapp_client *client, const struct kvapp_client_options *options);

#endif
