#include "tools/backup/publisher.h"

#include "base/fixed_text.h"
#include "client/client.h"
#include "tools/backup/backup_file.h"

#include <stdlib.h>

/* The place may also have the files of a copy of this cluster, or of the time before a restore. */
enum { CANDIDATES_MAX = 8 };

/* Finds the newest backup that has file->cluster_id. */
static int find_file(struct cli *cli, struct backup_place *place, struct manifest_file *file)
{
    struct placed_backups list;
    if (!backup_place_list(place, &list)) {
        return KV_ERR_IO;
    }
    int err = KV_ERR_NOT_FOUND;
    struct buf header = {0};
    for (size_t i = 0; i < CANDIDATES_MAX && list.count > 0 && err == KV_ERR_NOT_FOUND; i++) {
        struct backup_facts facts;
        file->backup = placed_backups_take_newest(&list);
        buf_clear(&header);
        if (!backup_place_read(place, file->backup.name, BACKUP_START_SIZE, &header)) {
            err = KV_ERR_IO;
        } else if (cli->backups->read(buf_slice(&header), &facts) &&
                   facts.origin.cluster_id == file->cluster_id) {
            err = 0;
        }
    }
    buf_done(&header);
    free(list.at);
    if (err == KV_ERR_NOT_FOUND && place->unreadable[0] != '\0') {
        return EXPLAINED(KV_ERR_IO, place->error, sizeof place->error, "%s", place->unreadable);
    }
    return err;
}

void set_publisher_note_file(struct set_publisher *publisher, struct shard_facts facts,
                             uint64_t cluster_id, uint64_t index)
{
    (void)pthread_mutex_lock(&publisher->mutex);
    publisher->files[facts.number] = (struct known_file){cluster_id, index, facts.count};
    (void)pthread_mutex_unlock(&publisher->mutex);
}

static bool read_file(struct cli *cli, struct backup_place *place, size_t shard, const char *name,
                      struct shard_facts *ret_facts)
{
    struct backup_place own;
    struct backup_file file;
    bool is_read = backup_set_init_place(&own, place, shard);
    if (is_read) {
        is_read = backup_file_open_in(&file, &own, name);
        if (is_read) {
            is_read = cli->backups->verify(file.path, ret_facts, own.error, sizeof own.error) == 0;
            backup_file_name_it(&file, own.error, sizeof own.error);
            backup_file_close(&file);
        }
        backup_place_done(&own);
    }
    return is_read || EXPLAINED(false, place->error, sizeof place->error, "%s", own.error);
}

/* The directory may be older than a file, which then lacks the slots of a shard that the manifest
 * does not list. Reads a file only if another process has stored it, and no manifest has it yet. */
static int check_coverage(struct set_publisher *publisher, struct cli *cli,
                          struct backup_place *place, const struct manifest *manifest)
{
    struct manifest newest;
    backup_set_read_newest(place, &newest);
    for (size_t i = 0; i < manifest->count; i++) {
        const struct manifest_file *file = &manifest->files[i];
        struct known_file *known = &publisher->files[i];
        if (newest.count <= manifest->count && manifest_has_file(&newest, i, manifest)) {
            continue;
        }
        if (known->cluster_id != file->cluster_id || known->index != file->backup.index) {
            struct shard_facts facts;
            if (!read_file(cli, place, i, file->backup.name, &facts)) {
                return KV_ERR_IO;
            }
            *known = (struct known_file){file->cluster_id, file->backup.index, facts.count};
        }
        if (known->shard_count > manifest->count) {
            return KV_ERR_NOT_FOUND;
        }
    }
    return 0;
}

static int publish_in(struct set_publisher *publisher, struct cli *cli, struct backup_place *place,
                      const struct shard_directory *directory)
{
    struct manifest manifest = {.origin = directory->origin, .count = directory->count};
    for (size_t i = 0; i < manifest.count; i++) {
        struct backup_place own;
        int err = KV_ERR_IO;
        manifest.files[i].cluster_id = directory->rows[i].cluster_id;
        if (backup_set_init_place(&own, place, i)) {
            err = find_file(cli, &own, &manifest.files[i]);
            backup_place_done(&own);
        }
        if (err != 0) {
            return EXPLAINED(err, place->error, sizeof place->error, "%s", own.error);
        }
    }
    const int err = check_coverage(publisher, cli, place, &manifest);
    if (err != 0) {
        return err;
    }
    publisher->count = manifest.count;
    char name[BACKUP_NAME_SIZE];
    if (!backup_set_write(place, &manifest, name)) {
        return KV_ERR_IO;
    }
    /* A spare manifest does no harm, and only --keep needs the permission to delete. */
    (void)backup_set_drop_superseded(place);
    return 0;
}

int set_publisher_publish(struct set_publisher *publisher, struct cli *cli,
                          char error[BACKUP_ERROR_SIZE])
{
    struct shard_report report = {0};
    struct backup_place place;
    int err = client_shard_report(cli->client, false, &report);
    const char *cause = place.error;
    if (err != 0) {
        cause = kvapp_client_error(cli->client);
    } else if (report.directory == NULL || report.directory->origin != publisher->origin) {
        err = KV_ERR_REFUSED;
        cause = "the servers now belong to another cluster; restart this command";
    } else if (backup_place_init(&place, publisher->place)) {
        place.s3.interrupted = cli->interrupted;
        (void)pthread_mutex_lock(&publisher->mutex);
        err = publish_in(publisher, cli, &place, report.directory);
        (void)pthread_mutex_unlock(&publisher->mutex);
        backup_place_done(&place);
    } else {
        err = KV_ERR_IO;
    }
    free(report.directory);
    if (err != 0 && err != KV_ERR_NOT_FOUND) {
        (void)snprintf(error, BACKUP_ERROR_SIZE, "no manifest was written: %.900s", cause);
    }
    return err;
}

int set_publisher_trim(struct set_publisher *publisher, struct cli *cli,
                       char error[BACKUP_ERROR_SIZE])
{
    struct backup_place place;
    bool is_done = backup_place_init(&place, publisher->place);
    if (is_done) {
        place.s3.interrupted = cli->interrupted;
        (void)pthread_mutex_lock(&publisher->mutex);
        is_done = backup_set_drop_incomplete(&place, publisher->origin, publisher->count);
        (void)pthread_mutex_unlock(&publisher->mutex);
        backup_place_done(&place);
    }
    return is_done ? 0 : EXPLAINED(KV_ERR_IO, error, BACKUP_ERROR_SIZE, "%s", place.error);
}
