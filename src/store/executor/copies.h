/*
 * Under a savepoint or on a fork, a write copies each leaf that it changes, so a small request can
 * take as much memory as the whole state. That depends on the shape of the trees, so no budget can
 * count it, and an entry cannot be refused for it. A fork can: it runs only on the leader, and its
 * effects need no savepoint.
 *
 * A pop makes the same copies if its streamed reply holds the old value. There, the count gives an
 * estimate that is the same on all servers.
 */
#ifndef STORE_EXECUTOR_COPIES_H
#define STORE_EXECUTOR_COPIES_H

#include "store/commands/store.h"

/* Returns the most that a transaction in the log may copy. `commands` is the content of its
 * batch. `map` is NULL while the keys cannot be read. */
uint64_t transaction_copies(const struct map *map, struct slice commands);

/* A fork is refused only between two commands. So call this before changing `count` scattered
 * elements of a tree. Returns false with the status set: the command must then change nothing. */
bool copies_fit(struct store *store, const struct elements *tree, uint64_t count,
                struct reply *reply);

/* The same for a call on a fork that may change an element for each of its arguments. */
bool call_copies_fit(struct store *store, const struct command *call, struct reply *reply);

#endif
