/* Waits for the end of a split, for tools that copy a shard's state. */
#ifndef TOOLS_COMMON_SHARD_WAIT_H
#define TOOLS_COMMON_SHARD_WAIT_H

#include "kvapp/client.h"

/*
 * Asks the leader which shard its state is. The directory lists a child shortly before that child
 * takes its slots, so this waits while the state is still the frozen one of the parent, for at most
 * the client's timeout. The caller must still check the copy. Returns 0 or an error of the client.
 */
int shard_await_own_state(struct kvapp_client *client, const struct kvapp_client_options *options);

#endif
