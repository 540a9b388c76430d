/* What the steps of a split do to the state. src/shards/split/README.md describes the steps. */
#ifndef STORE_SLOTS_SPLIT_H
#define STORE_SLOTS_SPLIT_H

#include "store/slots/records.h"

struct reader;
struct store;

/* Executes a subcommand of KV.SHARD. Returns false if `word` is not one of a split, or has the
 * wrong number of arguments. */
bool split_execute(struct store *store, struct slice word, struct reader *arguments);

/* Stores a directory, and the row that this state has in it. Starts a sweep if the state has lost
 * slots, and ends a split whose child has run. */
void split_store_directory(struct map *map, const struct shard_directory *directory,
                           struct shard_own own);

/* Deletes the `is_doomed` keys among the next ones of database 0, for about a millisecond. Keys are
 * not stored by slot, so a sweep visits all of them. Returns false at the end, and otherwise
 * appends the next cursor. */
bool split_sweep_keys(struct map *map, struct slice cursor,
                      bool (*is_doomed)(const struct map *map, struct slice key,
                                        const void *context),
                      const void *context, struct buf *next);

/* Forgets a split that is in progress. */
void split_forget(struct map *map);

#endif
