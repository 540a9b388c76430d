/*
 * Quorums and the fault budget. The budget limits damaged disks: in every membership that is in
 * force on some server, or may soon be, only a minority of the voters may lose data. Otherwise
 * committed entries could be lost, and no implementation could prevent it.
 *
 * A set of servers is a bit mask, with bit `number` for each server.
 */
#ifndef SIM_CHECKS_QUORUMS_H
#define SIM_CHECKS_QUORUMS_H

#include "kvapp/raft.h"

#include <stdint.h>

struct cluster;
struct reference_log;
struct record;
struct server;

/* Returns the newest membership in a server's log, or the initial one if the log has none. Returns
 * NULL if the server does not know any membership. */
const struct record *quorums_newest_membership(const struct reference_log *log,
                                               const struct server *server);

/* Whether these servers are a quorum; while the membership is joint, of both voter sets. */
bool quorums_has_majority(const struct raft_membership *membership, uint32_t servers);

/* Whether each voter set still has a quorum without the `broken` members. Broken learners are
 * counted as voters, since they may be promoted. */
bool quorums_tolerates(const struct raft_membership *membership, uint32_t broken);

/* Returns the servers whose disks are or may be damaged. */
uint32_t quorums_broken_disks(const struct cluster *cluster);

/* Whether these servers are a minority in every membership that is in force, or may soon be. */
bool quorums_is_minority(const struct cluster *cluster, uint32_t servers);

/* Whether the fault budget allows this server's disk to be damaged. A founding needs every disk. */
bool quorums_may_damage(const struct cluster *cluster, const struct server *victim);

/*
 * Whether this server's disk may be wiped. The budget must allow it, and two more conditions hold:
 *   - All other servers know the incarnation of its data directory from a committed entry. Before
 *     that, they cannot notice that the disk is new, and may count entries that it no longer has.
 *   - The wiped servers are a minority of the initial members. A majority that restarts with empty
 *     disks and its original command line would create a new cluster.
 */
bool quorums_may_wipe(const struct cluster *cluster, const struct server *victim);

/* Whether any log contains a feature level above that of the last release. From then on, no server
 * can go back to that release. */
bool quorums_is_upgraded(const struct cluster *cluster);

enum { QUORUMS_LIST_SIZE = 256 };

/* Writes the members as "1=host:port,...", for --cluster of clients. Returns `text`. */
const char *quorums_member_list(const struct cluster *cluster, char text[QUORUMS_LIST_SIZE]);

#endif
