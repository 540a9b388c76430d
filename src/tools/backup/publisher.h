/*
 * Writes the manifests of scheduled backups. Each shard has its own schedule, so that an outage of
 * one does not stop the backups of the others. After each backup, a new manifest lists the newest
 * file of every shard. Only then may old files be deleted, so the newest manifest stays complete.
 */
#ifndef TOOLS_BACKUP_PUBLISHER_H
#define TOOLS_BACKUP_PUBLISHER_H

#include "tools/backup/set.h"
#include "tools/shell/commands.h"

#include <pthread.h>

/* The threads of all shards share it. */
struct set_publisher {
    const char *place; /* that of the set */
    uint64_t origin;
    size_t count;
    pthread_mutex_t mutex;
};

/* Both return 0 or KV_ERR_* with a message. `cli` is that of the calling shard. */

/* Returns KV_ERR_NOT_FOUND, without a message, while some shard has no backup yet. */
int set_publisher_publish(struct set_publisher *publisher, struct cli *cli,
                          char error[BACKUP_ERROR_SIZE]);

/* Call it after old files were deleted. */
int set_publisher_trim(struct set_publisher *publisher, struct cli *cli,
                       char error[BACKUP_ERROR_SIZE]);

#endif
