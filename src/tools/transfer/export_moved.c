#include "tools/transfer/export_moved.h"

#include "base/fixed_text.h"
#include "store/encoding/shard_directory.h"
#include "store/values/map.h"
#include "tools/backup/set_files.h"
#include "tools/common/shard_facts.h"

#include <stdio.h>
#include <stdlib.h>

/* The newest shard knows of all splits. Returns NULL with a message in `error`. */
static struct shard_directory *read_directory(const struct backup_set *set, char *error,
                                              size_t error_size)
{
    struct backup_file file;
    struct shard_facts facts;
    struct shard_directory *directory = NULL;
    if (backup_set_open_file(set, set->manifest.count - 1, &file, error, error_size)) {
        (void)shard_directory_of_backup(file.path, &facts, &directory, error, error_size);
        backup_file_close(&file);
    }
    return directory;
}

/* Leaves the state as it would be just before a sweep. Returns the number of slots that it loses.
 */
static unsigned disown(struct shard_state *shard, const struct shard_directory *directory,
                       size_t known_count)
{
    const struct shard_state before = *shard;
    unsigned count = 0;
    memset(shard->slots, 0, sizeof shard->slots);
    for (unsigned slot = 0; slot <= SLOT_OF_FIRST_SHARD; slot++) {
        const bool has_owned = shard_state_owns(&before, slot);
        const bool has_moved = has_owned && directory->owners[slot] >= known_count;
        shard_state_set(shard, slot, has_owned && !has_moved);
        count += has_moved;
    }
    shard->has_foreign_keys |= count > 0;
    return count;
}

static bool hide_in_set(struct map *map, const struct backup_set *set, char *error,
                        size_t error_size)
{
    const struct shard_facts facts = shard_facts_of(map);
    if (set->manifest.origin != facts.origin || set->manifest.count <= facts.count) {
        return true;
    }
    char cause[BACKUP_ERROR_SIZE] = "";
    struct shard_directory *directory = read_directory(set, cause, sizeof cause);
    if (directory == NULL) {
        return EXPLAINED(false, error, error_size,
                         "this backup is older than a split, and the moved slots are unknown: %s. "
                         "To export all its keys, specify the file",
                         cause);
    }
    const unsigned count = disown(&map->shard, directory, facts.count);
    free(directory);
    if (count > 0) {
        (void)fprintf(stderr,
                      "Note: a later split has moved %u slots to other shards of this backup, so "
                      "their keys are left out. To include them, specify the file\n",
                      count);
    }
    return true;
}

bool export_hide_moved_keys(struct map *map, const char *word, char *error, size_t error_size)
{
    uint64_t shard = 0;
    char *place = backup_set_parse_shard_place(word, &shard);
    struct backup_set set;
    const enum set_result result = place == NULL || !map->shard.is_set
                                       ? SET_NONE
                                       : backup_set_open(&set, place, error, error_size);
    free(place);
    if (result != SET_FOUND) {
        return result == SET_NONE;
    }
    const bool is_done = hide_in_set(map, &set, error, error_size);
    backup_set_close(&set);
    return is_done;
}
