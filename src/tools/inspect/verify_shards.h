/* kvapp verify for the backups, archives or data directories of several shards. */
#ifndef TOOLS_INSPECT_VERIFY_SHARDS_H
#define TOOLS_INSPECT_VERIFY_SHARDS_H

#include "tools/history/shard_places.h"

/* `word` is the user's argument. Returns the exit status. */
int verify_shards(const struct shard_places *places, const char *word,
                  const struct options *options);

#endif
