/*
 * Finds and polls servers that --cluster does not list, because it has only one address, predates a
 * membership change, or names another shard.
 */
#ifndef TOOLS_SHELL_STATUS_CLUSTER_MAP_H
#define TOOLS_SHELL_STATUS_CLUSTER_MAP_H

#include "tools/shell/commands.h"

#include "base/limits.h"
#include "store/encoding/shard_directory.h"

/* The status of each server of a list. */
struct server_poll {
    size_t count; /* 0: the list is empty or cannot be used */
    struct kvapp_member at[MEMBERS_MAX];
    char error[1024]; /* why no data member has replied, if none has */
};

/* Asks the servers of a list like --cluster in parallel, with the TLS options and login of
 * `client`. */
struct server_poll cluster_map_poll(struct kvapp_client *client, const char *list,
                                    uint32_t client_port_offset, uint32_t wait_ms);

/* The same for the members of a shard. */
struct server_poll cluster_map_poll_shard(struct kvapp_client *client, const struct shard_row *row,
                                          uint32_t wait_ms);

/* If the user gave a single server instead of a list, replaces that server's status with the status
 * of all members. */
void cluster_map_expand(struct cli *cli, uint32_t wait_ms, struct kvapp_member *members,
                        size_t *count);

/* If the member denies access, as during a rolling change of TLS options, appends a line that says
 * so and returns true. */
bool cluster_map_explain_denial(const struct cli *cli, const struct kvapp_member *member,
                                struct buf *out);

/* ---- all members, for `health` ---- */

enum { KNOWN_SERVERS_MAX = 3 * MEMBERS_MAX }; /* those listed, and two memberships */

struct cluster_map {
    size_t count;
    struct kvapp_member at[KNOWN_SERVERS_MAX];
    struct kvapp_peers membership; /* the newest one that a server has reported; may be empty */
    const struct kvapp_member *unanswered; /* NULL, or the server that failed to list the members */
};

/* Given the status of the listed servers, adds the status of all other members. */
void cluster_map_add_unlisted(struct cli *cli, struct cluster_map *servers);

/* Returns the server that has replied as this member, or NULL. */
const struct kvapp_member *cluster_map_find(const struct cluster_map *servers, uint64_t id);

/* Appends why the member has not replied, and the remedy. */
void cluster_map_explain(struct cli *cli, const struct kvapp_peer *member, struct buf *out);

#endif
