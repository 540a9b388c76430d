#include "tools/backup/set_files.h"

#include "base/fixed_text.h"
#include "tools/common/cli.h"
#include "tools/common/shard_facts.h"
#include "tools/common/storage_blocking.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

static bool fail_missing(size_t shard, const char *cause, char *error, size_t error_size)
{
    return EXPLAINED(false, error, error_size, "the backup of shard %zu is missing: %.900s", shard,
                     cause);
}

/* On success, the place must be released. */
static bool open_place(const struct backup_set *set, size_t shard, struct backup_place *place,
                       char *error, size_t error_size)
{
    char *path = backup_set_file_path(set, shard);
    char *word = backup_set_shard_place(set->place, shard);
    const bool is_open = s3_is_url(path) || access(path, R_OK) == 0
                             ? backup_place_init(place, word)
                             : EXPLAINED(false, place->error, sizeof place->error, "%.900s: %s",
                                         path, strerror(errno));
    free(word);
    free(path);
    return is_open || fail_missing(shard, place->error, error, error_size);
}

static bool is_listed(const struct backup_set *set, size_t shard, uint64_t cluster_id,
                      uint64_t index, char *error, size_t error_size)
{
    const struct manifest_file *listed = &set->manifest.files[shard];
    return (cluster_id == listed->cluster_id && index == listed->backup.index) ||
           EXPLAINED(false, error, error_size,
                     "%.400s/shard-%zu/%s is not the backup of shard %zu that the manifest lists",
                     set->place, shard, listed->backup.name, shard);
}

static bool check_file(const struct backup_set *set, size_t shard, const struct backup_file *file,
                       char *error, size_t error_size)
{
    const struct shard_facts wanted = {
        .count = set->manifest.count, .number = shard, .origin = set->manifest.origin};
    struct snapshot_header header;
    struct shard_facts facts;
    if (backup_header(file->path, &header, error, error_size) != 0 ||
        shard_facts_of_backup(file->path, &facts, error, error_size) != 0) {
        backup_file_name_it(file, error, error_size);
        return false;
    }
    return shard_facts_check_source(facts, wanted, file->name, error, error_size) &&
           is_listed(set, shard, header.cluster_id, header.index, error, error_size);
}

bool backup_set_open_file(const struct backup_set *set, size_t shard, struct backup_file *file,
                          char *error, size_t error_size)
{
    struct backup_place place;
    if (!open_place(set, shard, &place, error, error_size)) {
        return false;
    }
    bool is_open = backup_file_open_in(file, &place, set->manifest.files[shard].backup.name);
    if (!is_open && place.s3.failure == S3_MISSING) {
        (void)fail_missing(shard, place.error, error, error_size);
    } else if (!is_open) {
        (void)snprintf(error, error_size, "%s", place.error);
    } else if (!check_file(set, shard, file, error, error_size)) {
        backup_file_close(file);
        is_open = false;
    }
    backup_place_done(&place);
    return is_open;
}

bool backup_set_check_header(const struct backup_set *set, size_t shard, char *error,
                             size_t error_size)
{
    struct backup_place place;
    if (!open_place(set, shard, &place, error, error_size)) {
        return false;
    }
    struct buf start = {0};
    struct backup_facts facts = {0};
    (void)backup_place_read(&place, set->manifest.files[shard].backup.name, BACKUP_START_SIZE,
                            &start);
    (void)backup_read_facts(buf_slice(&start), &facts);
    const bool is_right =
        place.error[0] != '\0'
            ? fail_missing(shard, place.error, error, error_size)
            : is_listed(set, shard, facts.origin.cluster_id, facts.index, error, error_size);
    buf_done(&start);
    backup_place_done(&place);
    return is_right;
}
