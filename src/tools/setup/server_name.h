/*
 * Finds the machine that an operator means by a number or a host. With shards, a number can be a
 * node id in any shard, or the number of a file, and these can belong to different machines. A
 * revocation cannot be undone, so nothing is guessed.
 */
#ifndef TOOLS_SETUP_SERVER_NAME_H
#define TOOLS_SETUP_SERVER_NAME_H

#include "kvapp/client.h"
#include "tools/setup/cluster_directory.h"

struct server_name {
    uint64_t id;      /* 0: The name is `host`. */
    const char *host; /* as in an address, with or without a port */
    bool has_shard;   /* Only the servers of `shard` count. */
    unsigned shard;
};

struct named_machine {
    size_t host_count; /* 0: none has the name; more than 1: it is ambiguous */
    char address[ADDRESS_SIZE_MAX];
    struct buf files;    /* u64: the numbers of its files */
    struct buf meanings; /* text: each server and file that has the name, with its host */
};

/* `shards` has the members of each shard, or of the cluster. The files also name the servers that
 * were removed. Call named_machine_done afterwards. */
void server_name_find(const struct server_name *name, const struct cluster_directory *directory,
                      const struct kvapp_peers *shards, size_t shard_count,
                      struct named_machine *ret_machine);
void named_machine_done(struct named_machine *machine);

#endif
