/*
 * Writes the manifests of scheduled backups. Each shard has its own schedule, so that an outage of
 * one does not stop the backups of the others. After each backup, a new manifest lists the newest
 * file of every shard. Only then may old files be deleted, so the newest manifest stays complete.
 * After a split, no manifest is written until the child has a file.
 */
#ifndef TOOLS_BACKUP_PUBLISHER_H
#define TOOLS_BACKUP_PUBLISHER_H

#include "tools/backup/set.h"
#include "tools/common/shard_facts.h"
#include "tools/shell/commands.h"

#include <pthread.h>

/* The threads of all shards share it. */
struct set_publisher {
    const char *place; /* that of the set */
    const char *identity;
    uint64_t origin;
    time_t plain_time; /* of the place's newest backup without shards; 0: there is none */

    pthread_mutex_t mutex; /* guards the rest */
    size_t count;          /* of the shards in the last manifest */
    struct known_file {
        uint64_t cluster_id;
        uint64_t index;
        size_t shard_count; /* that the file knows of */
    } files[SHARDS_MAX];    /* the last one of each shard that this process has read */
};

/* Call it before a file gets its name. It saves the other threads from reading that file. */
void set_publisher_note_file(struct set_publisher *publisher, struct shard_facts facts,
                             uint64_t cluster_id, uint64_t index);

/* Both return 0 or KV_ERR_* with a message. `cli` is that of the calling shard. */

/* Returns KV_ERR_NOT_FOUND, without a message, while some shard has no backup yet. */
int set_publisher_publish(struct set_publisher *publisher, struct cli *cli,
                          char error[BACKUP_ERROR_SIZE]);

/* Call it after old files were deleted. */
int set_publisher_trim(struct set_publisher *publisher, struct cli *cli,
                       char error[BACKUP_ERROR_SIZE]);

#endif
