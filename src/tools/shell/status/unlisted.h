/*
 * Finds the members that --cluster does not list, because it has only one address or predates a
 * membership change.
 */
#ifndef TOOLS_SHELL_STATUS_UNLISTED_H
#define TOOLS_SHELL_STATUS_UNLISTED_H

#include "tools/shell/commands.h"

#include "base/limits.h"

enum { KNOWN_SERVERS_MAX = 3 * MEMBERS_MAX }; /* those listed, and two memberships */

struct known_servers {
    size_t count;
    struct kvapp_member at[KNOWN_SERVERS_MAX];
    struct kvapp_peers membership; /* the newest one that a server has reported; may be empty */
    const struct kvapp_member *unanswered; /* NULL, or the server that failed to list the members */
};

/* Given the status of the listed servers, adds the status of all other members. */
void unlisted_add(struct cli *cli, struct known_servers *servers);

/* Returns the server that has replied as this member, or NULL. */
const struct kvapp_member *unlisted_find(const struct known_servers *servers, uint64_t id);

/* Appends why the member has not replied, and the remedy. */
void unlisted_explain(struct cli *cli, const struct kvapp_peer *member, struct buf *out);

#endif
