/* The members of the cluster as a table, or as one JSON object with `leader`, `members` and
 * `problems`. */
#ifndef CLI_STATUS_H
#define CLI_STATUS_H

#include "cli/commands.h"

/* Returns the leader's id according to the members that replied; the highest term counts. Returns 0
 * if they know no leader. */
uint64_t status_leader(const struct kvapp_member *members, size_t count);

/* Takes the reference to `problems`, which only JSON shows. */
void status_print(struct output *output, const struct kvapp_member *members, size_t count,
                  json_t *problems);

/* Says that a server is asked in vain, since the list of servers is older than the members. Says
 * nothing if the list has other names for the members than they have among themselves. */
void status_show_old_address(struct cli *cli, const struct kvapp_member *members, size_t count);

#endif
