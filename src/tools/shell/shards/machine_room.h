/* Whether a machine has the ports and the memory for one more member of a shard. */
#ifndef TOOLS_SHELL_SHARDS_MACHINE_ROOM_H
#define TOOLS_SHELL_SHARDS_MACHINE_ROOM_H

#include "tools/setup/cluster_directory.h"
#include "tools/shell/commands.h"

/* Raises the port of `address` until it is free of all members in the shards' directory, and of all
 * sections in `files`, which may be NULL. Returns false if there is no such port. */
bool machine_room_find_port(const struct shard_directory *shards,
                            const struct cluster_directory *files, uint32_t offset,
                            char address[ADDRESS_SIZE_MAX]);

/* Returns the bytes that a data member's keys and indexes need, or 0 if it does not reply. */
uint64_t machine_room_size_of(struct cli *cli, const char *member);

/* A machine divides its memory equally among its data members. */
struct machine_room {
    size_t member_count; /* the data members that have replied. If it is 0, nothing is known. */
    uint64_t share;      /* bytes of data that each could hold if there were one more */
    uint64_t largest;    /* bytes of data in the largest of them */
};

/* Asks the data members on the host of `address`. */
struct machine_room machine_room_ask(struct cli *cli, const struct shard_directory *shards,
                                     const char *address);

#endif
