/*
 * Adds the members of a shard to the files of their machines, and removes them.
 * The shard is that of the directory (cluster_directory.has_shard).
 *
 * A machine keeps its file, so the number in a file's name need not be the node id in a section.
 *
 * A file never loses its last section, because it would then start a new cluster without shards.
 * That section is marked as retired instead, and is deleted when the machine gets a member again.
 */
#ifndef TOOLS_SETUP_MACHINE_FILES_H
#define TOOLS_SETUP_MACHINE_FILES_H

#include "tools/setup/cluster_directory.h"

struct server_list;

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

/* ---- sections that exist ---- */

/* A machine as the user has named it. */
struct machine_place {
    char name[ADDRESS_SIZE_MAX];
    char address[ADDRESS_SIZE_MAX];
    bool has_port; /* Otherwise any port of the host matches. */
};

bool machine_place_has(const struct machine_place *place, const char *address);

struct machine_section {
    uint64_t number; /* of its file */
    char address[ADDRESS_SIZE_MAX];
    char data_dir[CLUSTER_FILE_SIZE]; /* empty: it depends on how the service is started */
    bool is_witness;
    bool is_last; /* The file has no other section. */
};

/* Finds the shard's section in the newest file that has one at this place. */
bool machine_files_find(const struct cluster_directory *directory,
                        const struct machine_place *place, struct machine_section *ret_section);

/* Appends the addresses of all shards' sections on the host of `address`, except retired ones. */
void machine_files_list(const struct cluster_directory *directory, const char *address,
                        struct server_list *servers);

/* Sets the options that a successor at `address` takes from a section, and not from the shard's
 * other members: the priority, and the first free HTTP port from the section's on. */
void machine_files_inherit(const struct cluster_directory *directory,
                           const struct machine_section *section, const char *address,
                           struct option_set *options);

/* Deletes the section, or retires it if it is the last one. It may be called again. Returns as
 * machine_files_put does. */
int machine_files_remove(struct cluster_directory *directory,
                         const struct machine_section *section);

#endif
