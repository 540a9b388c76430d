/*
 * Finds the history of each shard in a place: the archives of a set (tools/backup/set.h), or the
 * subdirectories shard-N of any other directory, which may also be data directories.
 */
#ifndef TOOLS_HISTORY_SHARD_PLACES_H
#define TOOLS_HISTORY_SHARD_PLACES_H

#include "config/options.h"
#include "tools/backup/set.h"
#include "tools/history/history.h"

struct shard_places {
    size_t count; /* 0: the place has the history of one cluster or shard, if any */
    /* Unless `count` is 0, all are set: a new shard has a log before a manifest lists it. */
    char *at[SHARDS_MAX];
    bool has_set;
    struct backup_set set; /* zero without a manifest */
};

/* Returns false with a message in `error` if the place has a damaged manifest. Call
 * shard_places_done in any case. */
bool shard_places_find(struct shard_places *places, const char *word, char *error,
                       size_t error_size);
void shard_places_done(struct shard_places *places);

/* Returns the place of the shard that --shard chooses, or else `word`. Returns NULL with a message
 * in `error` if there is no such shard. */
const char *shard_places_choose(const struct shard_places *places, const char *word,
                                const struct options *options, char *error, size_t error_size);

/* As history_open. The message names the shard. */
struct history *shard_places_open(const struct shard_places *places, size_t shard, char *error,
                                  size_t error_size);

/* Checks that no option selects by revision or chain, which differ between shards. Returns false
 * with a message in `error`. */
bool shard_places_check_options(const struct options *options, char *error, size_t error_size);

#endif
