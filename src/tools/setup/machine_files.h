/*
 * Adds a member of a shard to the file of its machine, for `member add`, `replace` and `move`.
 * The shard is that of the directory (cluster_directory.has_shard).
 *
 * A machine keeps its file, so the number in a file's name need not be the node id in a section.
 */
#ifndef TOOLS_SETUP_MACHINE_FILES_H
#define TOOLS_SETUP_MACHINE_FILES_H

#include "tools/setup/cluster_directory.h"

/* Returns the highest node id up to `limit` that any file has for the shard, or 0. */
uint64_t machine_files_highest_id(const struct cluster_directory *directory, uint64_t limit);

/* Raises the port of `address` until it is free of the other shards in `lists`, which is a value of
 * --cluster. Returns false if there is no such port. */
bool machine_files_find_port(const struct cluster_directory *directory, const char *lists,
                             uint32_t offset, char address[ADDRESS_SIZE_MAX]);

struct machine_change {
    const struct option_set *options; /* of the member, with node-id, bind and join */
    struct address_list staying;      /* the shard's other members, except one that leaves */
    const char *lists;                /* the members of all shards, or NULL */
    struct buf *notes;                /* gets lines for the user */
};

/* Writes the member's section, and creates the file if the machine has none. Sets the number of the
 * file, and whether it is new. Returns 0, or a KV_ERR_* with a message in cluster_directory_error.
 */
int machine_files_put(struct cluster_directory *directory, const struct machine_change *change,
                      uint64_t *ret_number, bool *ret_is_new);

#endif
