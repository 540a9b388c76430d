/*
 * What the administrator's commands do with the description of the machines
 * (store/encoding/description.h): they read it, place new members, and enroll new machines.
 * Functions that return an exit status print their errors.
 */
#ifndef TOOLS_SHELL_MACHINES_H
#define TOOLS_SHELL_MACHINES_H

#include "store/encoding/description.h"
#include "tools/setup/instructions.h"
#include "tools/shell/commands.h"

struct machines {
    struct cli *cli;
    struct kvapp_client *client; /* of one shard, or of a cluster without shards */
    bool has_directory;          /* of `kvapp init`, with the CA's key */
    struct cluster_directory directory;
    /* Otherwise the operator starts each server: the cluster has no TLS, or its feature level is
     * too low, or its servers have no files from `kvapp init`. */
    bool is_described;
    struct buf description;
    uint64_t cluster_id;
    struct instructions files; /* that this command has written */
};

/* Call machines_done even after a failure. */
enum exit_status machines_open(struct machines *machines, struct cli *cli,
                               struct kvapp_client *client);
void machines_done(struct machines *machines);

/* Returns false if the member has no placement. */
bool machines_find_member(const struct machines *machines, unsigned shard,
                          const struct kvapp_peer *peer, struct placement *ret_placement);

/* Returns the highest id up to `limit` that the shard has ever placed, or 0. */
uint64_t machines_highest_id(const struct machines *machines, unsigned shard, uint64_t limit);

/* Chooses the machine of a new member whose shard, id and address are set. `peers` are the members
 * of that shard, of which none shares a machine with it unless it is disconnected and `leaving`. A
 * host without a suitable machine gets a new one, which needs the directory. */
enum exit_status machines_choose(struct machines *machines, const struct kvapp_peers *peers,
                                 uint64_t leaving, struct placement *member);

/* Records the placement. If its machine has never reported, or with `needs_file`, also writes a
 * file for it, with the `options` of the running members. */
enum exit_status machines_place(struct machines *machines, const struct placement *member,
                                const struct option_set *options, bool needs_file);

/* Writes a file for the member's machine, and says so. */
enum exit_status machines_create_file(struct machines *machines, const struct placement *member,
                                      const struct option_set *options);

/* Issues a new key for a machine, and writes it into the file with this number. A new file gets the
 * `options`. Without them, an existing file keeps its own. */
enum exit_status machines_write_file(struct machines *machines, const char *name, uint64_t number,
                                     const struct option_set *options);

/* ---- for any client; these return its status ---- */

int machines_read(struct kvapp_client *client, struct buf *ret_description);

/* Calls KV.MACHINE. */
int machines_change(struct kvapp_client *client, const char *action, struct slice argument);

/* Records the first certificate in the PEM text. */
int machines_record(struct kvapp_client *client, const char *name, struct slice text);

#endif
