/*
 * Finds the history of each shard in a place: the archives of a set (tools/backup/set.h), or the
 * subdirectories shard-N of any other directory, which may also be data directories.
 */
#include "tools/history/history_place.h"

#include "base/fixed_text.h"
#include "tools/data_reader/inspection.h"

#include <stdlib.h>

/* Returns the highest N of the subdirectories shard-N, plus one. */
static size_t count_subdirectories(const char *word)
{
    size_t count = 0;
    for (size_t i = 0; i < SHARDS_MAX; i++) {
        struct stat about;
        char *path = backup_set_shard_place(word, i);
        count = stat(path, &about) == 0 && S_ISDIR(about.st_mode) ? i + 1 : count;
        free(path);
    }
    return count > 0 && (inspection_is_possible(word) || archive_history_is_at(word)) ? 0 : count;
}

bool shard_places_find(struct shard_places *places, const char *word, char *error,
                       size_t error_size)
{
    *places = (struct shard_places){0};
    const enum set_result result = backup_set_open(&places->set, word, error, error_size);
    places->has_set = result == SET_FOUND;
    if (places->has_set) {
        places->count = places->set.manifest.count;
    } else if (result == SET_NONE && !s3_is_url(word)) {
        places->count = count_subdirectories(word);
    }
    for (size_t i = 0; places->count > 0 && i < SHARDS_MAX; i++) {
        places->at[i] = backup_set_shard_place(places->has_set ? places->set.place : word, i);
    }
    return result != SET_FAILED;
}

void shard_places_done(struct shard_places *places)
{
    for (size_t i = 0; i < SHARDS_MAX; i++) {
        free(places->at[i]);
    }
    if (places->has_set) {
        backup_set_close(&places->set);
    }
}

const char *shard_places_choose(const struct shard_places *places, const char *word,
                                const struct options *options, char *error, size_t error_size)
{
    const size_t shard = options_number(options, OPTION_SHARD);
    if (places->count == 0 || !options_given(options, OPTION_SHARD)) {
        return word;
    }
    char ignored[HISTORY_ERROR_SIZE];
    const bool exists =
        shard < places->count ||
        (shard < SHARDS_MAX &&
         archive_history_find_log(places->at[shard], ignored, sizeof ignored) == ARCHIVE_LOG_FOUND);
    return exists ? places->at[shard]
                  : EXPLAINED(NULL, error, error_size, "%s has no shard %zu", word, shard);
}

struct history *shard_places_open(const struct shard_places *places, size_t shard, char *error,
                                  size_t error_size)
{
    char cause[HISTORY_ERROR_SIZE];
    struct history *history = history_open(places->at[shard], cause, sizeof cause);
    return history != NULL
               ? history
               : EXPLAINED(NULL, error, error_size,
                           "the history of shard %zu is missing: %.800s. To work on another shard "
                           "alone, use --shard",
                           shard, cause);
}

bool shard_places_check_options(const struct options *options, char *error, size_t error_size)
{
    static const enum option_id of_one_shard[] = {OPTION_TO_REVISION, OPTION_TO_ETCD_REVISION,
                                                  OPTION_FROM,        OPTION_TO,
                                                  OPTION_MISTAKE,     OPTION_CHAIN};
    const bool is_inspect = options->subcommand->owner == OWNER_INSPECT;
    for (size_t i = 0; i < sizeof of_one_shard / sizeof of_one_shard[0]; i++) {
        if (options_given(options, of_one_shard[i])) {
            return EXPLAINED(false, error, error_size,
                             "each shard has its own revisions and chains, so --%s needs %s; for "
                             "all shards, specify times",
                             option_table[of_one_shard[i]].name,
                             is_inspect ? "the subdirectory of one shard" : "--shard");
        }
    }
    return true;
}
